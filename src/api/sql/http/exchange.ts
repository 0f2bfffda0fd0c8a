import type { RegionEndpoint } from '../../../account/index.ts';
import type { ContainerPath, Engine, RequestForwarder, StrictContext } from '../../../engine/index.ts';
import type { SlowLog } from '../../../monitor/index.ts';
import type { HttpRequest, HttpResponse, Runtime } from '../../../runtime/index.ts';
import type { QuerySpec } from '../../../sql/index.ts';
import type { Statement, StatementResult } from '../../protocol/index.ts';
import type { BatchOperation } from './batch-body.ts';
import type { Route } from './route.ts';

/** How a client reached this server. The endpoints advertised to it should be reachable the same way. */
export interface ClientOrigin {
  readonly secure: boolean;
  /** The request's Host header, with its port. */
  readonly host: string | undefined;
}

export interface Service extends StrictContext {
  readonly engine: Engine;
  readonly forwarder?: RequestForwarder | undefined;
  readonly runtime: Runtime;
  readonly slowLog?: SlowLog | undefined;
  readonly warn: (line: string) => void;
  /** Runs a statement in the language of another API. */
  readonly runStatement?: ((api: string, statement: Statement) => Promise<StatementResult>) | undefined;
  /** Tells the API that owns a container that its change feed is followed. */
  readonly noteFeedRead?: ((path: ContainerPath) => void) | undefined;
  readonly endpoints: (origin: ClientOrigin) => readonly RegionEndpoint[];
}

/** The context of one request, which every handler receives. */
export interface Exchange {
  readonly service: Service;
  readonly request: HttpRequest;
  readonly route: Route;
  /** Whether the request was signed with a read-only key. */
  readonly isReadOnly?: boolean;
  /** For a request about permissions: the account key to which their tokens are bound. */
  readonly tokenKey?: string | undefined;
  readonly activityId: string;
  /** When the request arrived, on the monotonic clock. */
  readonly startedMs: number;
  /** Handlers set these for the report of a slow operation. */
  query?: QuerySpec | undefined;
  itemsRead?: number | undefined;
  scan?: 'here' | 'azure' | undefined;
  isUnselective?: boolean | undefined;
  /** Of a bulk request: its operations. Of any batch: the statuses of those that failed. */
  batch?: readonly BatchOperation[];
  failedStatuses?: readonly number[];
  /** The error of the request, or of its first operation that failed. */
  failure?: unknown;
  /** Of `POST /_statements`. */
  statement?: Statement;
  /** Why one region decides the write, and the region that has. A home decides without a reason. */
  reasonToDecide?: string | undefined;
  decidedIn?: string | undefined;
  /** Why `--strict` would refuse the request. A function is called only if the request has succeeded. */
  strictRefusal?: string | (() => string) | undefined;
  /** An injected fault closes the connection in place of the response. */
  isReplyLost?: true;
}

export type Reply = HttpResponse | Promise<HttpResponse>;
