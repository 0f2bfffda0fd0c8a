/** The inputs of a running statement (node, session, options and bound values) and its results. */
import type { Json, WorkBudget } from '../../base/index.ts';
import type { CellTime } from '../../resource/index.ts';
import type { ApiContext, RequestSteps } from '../protocol/index.ts';
import type { Slice } from './rows/keys.ts';
import type { Catalog, SchemaChange } from './schema/catalog.ts';
import type { Table } from './schema/table.ts';
import type { CqlType } from './types/cql-type.ts';

/** Indexed by their codes in the protocol. */
export const CONSISTENCY_LEVELS = [
  'ANY',
  'ONE',
  'TWO',
  'THREE',
  'QUORUM',
  'ALL',
  'LOCAL_QUORUM',
  'EACH_QUORUM',
  'SERIAL',
  'LOCAL_SERIAL',
  'LOCAL_ONE',
] as const;

/** Removes the rows that range tombstones cover, in slices of the partition `key`. */
export interface Sweeps {
  /** The request removes the first rows, and leaves the others to the background. */
  afterDelete(request: Request, table: Table, key: string, slices: readonly Slice[]): Promise<void>;
  /** Delays the next step of a running sweep until a read of its partition has ended. */
  yieldTo(table: Table, key: string, read: Promise<unknown>): void;
  /** Sweeps under all range tombstones of a static item, unless a sweep of its partition is under way. */
  resume(table: Table, staticItem: Buffer): void;
}

export interface Clock {
  /** Unix microseconds, strictly increasing. */
  tick(): number;
}

/** One region's API instance. */
export interface Node {
  readonly context: ApiContext;
  readonly catalog: Catalog;
  readonly sweeps: Sweeps;
}

/** The state of a connection. */
export interface Session {
  /** The address that the client connected to. */
  readonly host: string;
  readonly port: number;
  /** Whether `port` is the global port, which after a failover leads to the new first region. */
  readonly isGlobal: boolean;
  keyspace: string | undefined;
  isReadOnly: boolean;
  isClosed: boolean;
  /** The open transaction whose snapshot an export reads. */
  readonly transaction?: string | undefined;
  /** The DRIVER_NAME option of the STARTUP message. */
  driverName?: string | undefined;
  /** The user name ends in `+regions`: the client wants to be shown every region. */
  asksForRegions?: boolean;
}

export interface QueryOptions {
  /** Undefined for the account's level. */
  readonly consistency?: (typeof CONSISTENCY_LEVELS)[number];
  readonly pageSize?: number | undefined;
  readonly pagingState?: Buffer | undefined;
  /** If set, a full page gets a paging state only if more rows follow. */
  readonly avoidsEmptyPage?: boolean;
  /** The caller needs the rows as values, not already encoded for the wire. */
  readonly needsValues?: boolean;
  readonly timestamp?: CellTime | undefined;
  /**
   * The client's `now_in_seconds`. It replaces the clock for testing expiry and for the expiry of new cells.
   */
  readonly nowSeconds?: number | undefined;
}

/** A partition, by its stored key. */
export interface PartitionName {
  readonly table: Table;
  readonly key: { readonly _pk: string };
}

export interface Request {
  readonly node: Node;
  /** Dates the request's writes. It is that of the client's node, in whichever process they run. */
  clock: Clock;
  readonly session: Session;
  readonly options: QueryOptions;
  /** By bind marker; undefined where unset. */
  readonly values: readonly (Json | undefined)[];
  readonly nowSeconds: number;
  /**
   * Runs each write, and each read that may follow one, so that no client retries a partly applied request.
   */
  readonly steps: RequestSteps;
  readonly budget: WorkBudget;
  /** The work of testing and projecting a row, apart from its bytes. */
  readonly rowWork: number;
  /** The request units spent so far. */
  charge: number;
  /** The items that were loaded so far. */
  examined: number;
  /** Those that the suggested index would have spared. */
  spared: number;
  /** The partitions that the statement names, once it has been bound. */
  partitions?: readonly PartitionName[] | undefined;
  /** An operator has cancelled it. A read ends at its next batch of rows. */
  isCancelled?: boolean;
  /** When the request arrived, by the monotonic clock. */
  readonly arrivedMs: number;
  /** Called when the request begins to wait for another region. */
  onForward?: (() => void) | undefined;
  /** The client's `traceparent` and `tracestate`. */
  trace?: Readonly<Record<string, string | undefined>> | undefined;
}

export const nowMsOf = ({ node }: Request): number => Math.floor(node.context.runtime.nowMs());

/** A result column or a bind marker. */
export interface ColumnSpec {
  readonly name: string;
  readonly type: CqlType;
  readonly table?: Table;
}

export interface Rows {
  readonly kind: 'rows';
  readonly columns: readonly ColumnSpec[];
  /** The values of each row, or its cells as they are on the wire. */
  readonly rows: readonly (readonly Json[] | Buffer)[];
  readonly pagingState?: Buffer | undefined;
}

export type Result =
  | Rows
  | { readonly kind: 'void' }
  | { readonly kind: 'keyspace'; readonly name: string }
  | { readonly kind: 'schema'; readonly change: SchemaChange };

export const VOID: Result = { kind: 'void' };
