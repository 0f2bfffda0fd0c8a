import type { ApiContext } from '../protocol/index.ts';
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
  /** The request units used so far. The operations of a batch share the meter. */
  readonly meter: { charge: number };
}
