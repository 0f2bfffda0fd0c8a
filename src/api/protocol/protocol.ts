/** What the MongoDB, Cassandra, Gremlin and Table APIs implement, and what their region gives them. */

import type { Json, JsonObject } from '../../base/index.ts';
import type { ContainerPath, Engine, Position, RequestForwarder, Served } from '../../engine/index.ts';
import type { SlowLog } from '../../monitor/index.ts';
import type { AcceptConnection, HttpHandler, Runtime, SpillFolder } from '../../runtime/index.ts';
import type { ScriptRunner } from '../../script/index.ts';
import type { AccessControl } from './access.ts';
import type { RequestFaults } from './request-faults.ts';

export type ApiName = 'mongo' | 'cassandra' | 'gremlin' | 'table';

/** An account key. The user name that goes with it is `engine.account.id`. */
export interface ApiKey {
  /** Base64, as clients have it. */
  readonly key: string;
  readonly isReadOnly: boolean;
}

/** Where a client reaches an API in one region. */
export interface RegionAddress {
  readonly name: string;
  readonly host: string;
  readonly port: number;
}

/** `unreached`: the message had no effect. `unknown`: it may or may not have taken effect. */
export type NodeOutcome = { readonly answer: unknown } | 'unreached' | 'unknown';

/** State of an API on its way to another node. */
export interface Parcel {
  /** Plain data. */
  readonly content: unknown;
  readonly bytes: number;
  /** The parcel is dropped if nobody takes it in this time. */
  readonly lifetimeMs: number;
}

/** Where the nodes of a region keep parcels. It outlives an API, and the planned stop of a node. */
export interface ApiDepot {
  /** `parcel` must not reject. */
  put(key: string, parcel: Promise<Parcel>): void;
  /** Removes the parcel, and first waits until it is packed. It may miss one that is changing nodes. */
  take(key: string): Promise<Parcel | undefined>;
}

/** The nodes of a cluster's region that share the work of an API. */
export interface ApiNodes {
  /** This node's address. */
  readonly self: string;
  /** The nodes' addresses, in the order of the shards that they lead. The same array until one changes. */
  all(): readonly string[];
  /** Those of them that are about to stop running the APIs. */
  leaving?(): readonly string[];
  readonly depot?: ApiDepot;
  /** Passes plain data to `answerNode` of the API on the node at `address`. Never rejects. */
  call(address: string, api: ApiName, message: unknown): Promise<NodeOutcome>;
}

/** See `partition/cache/wire-forms.ts`. */
export interface WireForms {
  get(text: Buffer): Buffer | undefined;
  offer(text: Buffer, form: Buffer): void;
}

/** The dependencies of one API instance, which serves one region until that region stops. */
export interface ApiContext {
  readonly engine: Engine;
  readonly runtime: Runtime;
  /** The keys that are valid now. The array is the same object until a key changes. */
  readonly keys: () => readonly ApiKey[];
  /** Absent: no bearer token is valid. */
  readonly access?: AccessControl | undefined;
  /** Set by `--mongo-no-auth` or `--cassandra-no-auth`, for an account whose key is the public one. */
  readonly trustsLoopback?: boolean | undefined;
  /** The origins of `--cors`. */
  readonly origins?: readonly string[] | undefined;
  /** Whether the account's budgets are enforced now. */
  readonly isRateLimited?: (() => boolean) | undefined;
  /** Whether they are enforced only by default: neither a flag nor the account has asked for it. */
  readonly isRateLimitImplied?: (() => boolean) | undefined;
  /** Whether to refuse what the hosted service refuses. */
  readonly strict: boolean;
  /** This API in each serving region, by failover priority, as the given connection's client reaches it. */
  readonly addresses: (client: { readonly host: string }) => readonly RegionAddress[];
  /** Whether a region is known to serve no client. A broken replication link does not count. */
  readonly isRegionDown?: ((region: string) => boolean) | undefined;
  /** Whether all of a region's leaders report that they have lost their logs. It commits nothing then. */
  readonly isRegionLapsed?: ((region: string) => boolean) | undefined;
  /** For each region that this shard does not replicate from now: for how long it has been silent. */
  readonly silencesMs?: (() => Readonly<Record<string, number>> | undefined) | undefined;
  /** For each shard that answers, by region: the age of the shard's oldest write that the region lacks. */
  readonly peerLagsMs?: (() => Promise<Record<string, number>[]>) | undefined;
  /** Whether the API has released its clients, and is about to close. */
  readonly isReleasing?: (() => boolean) | undefined;
  /** `--cassandra-peers`. */
  readonly listsAllPeers?: boolean | undefined;
  /** Absent: this process has all of the region's connections. */
  readonly nodes?: ApiNodes | undefined;
  /** Absent: the engine forwards a request's operations one by one. */
  readonly forwarder?: RequestForwarder | undefined;
  /** In a region with several shards, each has its own instance of the API. */
  readonly shard?: number | undefined;
  /** Absent: no operation is listed as slow. */
  readonly slowLog?: SlowLog | undefined;
  /** Absent: no injected fault strikes a request. */
  readonly faults?: RequestFaults | undefined;
  /** Absent: no query may run JavaScript. */
  readonly runner?: ScriptRunner | undefined;
  /** Absent: no query may use the disk. */
  readonly spillFolder?: SpillFolder | undefined;
  /** The memory at which a stage of a query spills to disk, in place of the API's own limit. */
  readonly stageBytesMax?: number | undefined;
  /** The region's cache of what MongoDB has made of large items. Absent: nothing is kept. */
  readonly wireForms?: WireForms | undefined;
  /** Writes a warning to the server's log. */
  readonly warn?: ((line: string) => void) | undefined;
  /** Reports an unexpected error: one that is neither a DatabaseError nor caused by the client. */
  readonly onFault: (error: unknown) => void;
}

/** A statement in an API's own language, sent to `POST /_statements/{api}`. */
export interface Statement {
  /** Empty if the request names none; the same holds for `container`. */
  readonly database: string;
  readonly container: string;
  readonly text: string;
  readonly continuation?: string | undefined;
  /** The key is read-only, or the request asks only to read: a statement that writes must be refused. */
  readonly isReadOnly?: boolean;
  /** Each row is a JSON text that keeps the types and the order of its fields. */
  readonly isTyped?: boolean;
  /** A tool wrote the text, not an application, so it may use what Azure's language lacks. */
  readonly isLenient?: boolean;
  /** Gremlin only: the script's variables, as the text of a GraphSON map. */
  readonly bindings?: string | undefined;
  /** The text is an item in stored form. The result is that item as this API presents it, if the API can. */
  readonly isStored?: boolean;
  /** Table only: the text is not a filter, but entities to write, or the throughput of a new table. */
  readonly write?: string | undefined;
  /** In place of `text`. */
  readonly transfer?: Transfer | undefined;
  /** For a transfer's `read`: the open transaction whose snapshot it reads. */
  readonly transaction?: string | undefined;
}

/** A step of an import, export or copy; see `transfer.ts`. */
export interface Transfer {
  readonly action: 'describe' | 'create' | 'read' | 'write' | 'classify';
  /** For `write`: one JSON text for each item. For `classify`: see `ItemTransfer.isTransaction`. */
  readonly rows: readonly string[];
  readonly keepsExisting: boolean;
  /** The rows are in stored form. Without this, the API tells that form from its own. */
  readonly isStored: boolean;
  /** For `read` of a Cassandra table: each row is an array of the texts that cqlsh writes. */
  readonly asCells: boolean;
  /** The result of `describe`: what to create, or the container that stored rows come from. */
  readonly definition: JsonObject;
}

export interface StatementResult {
  readonly rows: readonly Json[];
  /** Request units. */
  readonly charge: number;
  readonly continuation?: string | undefined;
}

/** A statement that the API refuses. `position` is a zero-based offset into the statement's text. */
export class StatementError extends Error {
  override readonly name = 'StatementError';
  readonly position: number | undefined;

  constructor(message: string, position?: number) {
    super(message);
    this.position = position;
  }
}

/** The refusal of a read-only statement that would write. Nothing has changed. */
export class StatementWriteError extends StatementError {}

interface ApiBase {
  /** Rejects with StatementError or DatabaseError. */
  runStatement(statement: Statement): Promise<StatementResult>;
  /** Moves its clients' state to other nodes, before the clients are released. The API serves on. */
  handOver?(): Promise<void>;
  /** Answers a message of the same API on another node; see `ApiNodes.call` and `RequestForwarder.offer`. */
  answerNode?(message: unknown): Promise<unknown>;
  /** Runs a request that the same API in another region has given to its `forwarder`; see its `listen`. */
  serveForwarded(message: unknown, lacking: readonly Position[]): Promise<Served>;
  /** Cancels the API's timers. The region has already closed the connections. */
  close(): void;
  /** Called when a NoSQL client reads the change feed of one of the API's containers. */
  noteFeedRead?(path: ContainerPath): void;
}

/** An API over byte streams or WebSockets. A handler that throws loses its connection. */
export interface ConnectionApi extends ApiBase {
  readonly accept: AcceptConnection;
}

export interface HttpApi extends ApiBase {
  readonly handle: HttpHandler;
}

export type Api = ConnectionApi | HttpApi;

/** The one export of an API's `index.ts` that the server uses. */
export type ApiFactory = (context: ApiContext) => Api;
