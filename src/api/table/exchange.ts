import type { ApiContext } from '../protocol/index.ts';
import type { Condition } from './filter.ts';
import type { Grant } from './grant.ts';
import type { ODataWriter } from './odata-writer.ts';
import type { TableRequest } from './request.ts';

/** An authenticated request, or one operation of a batch. */
export interface Exchange {
  readonly context: ApiContext;
  readonly request: TableRequest;
  readonly requestId: string;
  readonly grant: Grant;
  readonly writer: ODataWriter;
  /** The operations of a batch share the meter. */
  readonly meter: Meter;
}

/** What a request has used so far. */
export interface Meter {
  /** A reading of the monotonic clock. */
  readonly arrivedMs: number;
  /** Request units. */
  charge: number;
  /** The table of a transaction. */
  table?: string;
  /** The status of the request's error, or of the failed operation of a transaction. */
  failedStatus?: number;
  failure?: unknown;
  /** Of a write. */
  partitionKey?: string;
  decidedIn?: string;
  /** Of a read: its filter, and the entities that were loaded and returned. */
  condition?: Condition;
  examined?: number;
  returned?: number;
}
