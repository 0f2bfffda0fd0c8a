/** The public types of the package. This file is shipped as it is, so it imports nothing. */

/** The flags of `orrery start` in camel case. Ports are free ones and data is ephemeral unless given. */
export interface StartOptions extends Partial<Record<OtherFlag, FlagValue>> {
  regions?: readonly string[] | string;
  write?: 'multi' | 'single';
  consistency?: 'Strong' | 'BoundedStaleness' | 'Session' | 'ConsistentPrefix' | 'Eventual';
  apis?: readonly ('nosql' | 'sql' | keyof Apis)[] | string;
  /** A file or folder of databases, containers and items. */
  seed?: string;
  strict?: boolean;
  serverless?: boolean;
  rateLimit?: boolean;
  /** Count the requests for `report()`. */
  report?: boolean;
  probeSeconds?: number;
  slowMs?: number;
  data?: string;
  port?: number;
  host?: string;
  key?: string;
  latency?: 'none' | 'real' | number;
  isolation?: 'none' | 'process';
  workers?: number;
  /** Bytes, or a size such as `'4GB'`. */
  memory?: number | string;
  cacheSize?: number | string;
  vectorMemory?: number | string;
  logLevel?: 'debug' | 'info' | 'warn' | 'error' | 'silent';
}

type FlagValue = string | number | boolean | readonly (string | number)[] | undefined;

/** `orrery start --help` describes them. */
type OtherFlag =
  | 'acceptAnyToken'
  | 'allVersionsFeed'
  | 'allowFaults'
  | 'allowKeyDowngrade'
  | 'allowPublicKey'
  | 'allowedRegions'
  | 'automaticFailover'
  | 'cassandraNoAuth'
  | 'cassandraPeers'
  | 'cassandraPort'
  | 'changeHistory'
  | 'checkpointBytes'
  | 'cors'
  | 'directory'
  | 'encryptionKeyFile'
  | 'ephemeral'
  | 'gremlinPort'
  | 'httpFastPath'
  | 'json'
  | 'log'
  | 'logKeep'
  | 'mongoAddress'
  | 'mongoNoAuth'
  | 'mongoPort'
  | 'oidcAudience'
  | 'oidcIssuer'
  | 'operationTimeout'
  | 'publicUrl'
  | 'recordNetworkRules'
  | 'regionHosts'
  | 'requireSignIn'
  | 'requireTls'
  | 'restored'
  | 'singleEndpoint'
  | 'skipForeignResources'
  | 'staleness'
  | 'tablePort'
  | 'tlsCert'
  | 'tlsKey'
  | 'tlsNames'
  | 'topology'
  | 'unsafeBounds';

/** What connects a client to each API that listens. */
export interface Apis {
  mongo?: string;
  cassandra?: {
    contactPoint: string;
    localDataCenter: string;
    username: string;
    password: string;
    tls?: true;
  };
  gremlin?: string;
  table?: string;
}

export type Fault =
  | { kind: 'isolate' | 'pause'; region: string }
  | { kind: 'skew'; region: string; ms: number }
  | { kind: 'drift'; region: string; ppm: number }
  | { kind: 'cut'; from: string; to: string; direction?: 'both' | 'one' }
  | { kind: 'delay'; from: string; to: string; ms: number; jitterMs?: number }
  | { kind: 'duplicate' | 'reorder'; from: string; to: string; probability: number }
  | { kind: 'throttle'; from: string; to: string; entriesPerSecond: number }
  | (RequestFault & ({ count: number } | { probability: number }));

/** A fault for single requests. */
export interface RequestFault {
  kind: 'request';
  match?: {
    api?: 'nosql' | 'mongo' | 'cassandra' | 'gremlin' | 'table';
    region?: string;
    /** `DATABASE/CONTAINER` */
    container?: string;
    operation?:
      | 'read'
      | 'query'
      | 'change-feed'
      | 'write'
      | 'create'
      | 'replace'
      | 'upsert'
      | 'patch'
      | 'delete'
      | 'batch'
      | 'execute'
      | 'commit';
    partitionKey?: string | number | boolean | null | readonly (string | number | boolean | null)[];
  };
  effect: 'throttle' | 'retry-with' | 'gone' | 'unavailable' | 'timeout' | 'delay' | 'reset' | 'lose-reply';
  /** The length of a delay, or the time after which a throttled client may retry. */
  ms?: number;
}

export interface Costs {
  readonly requests: number;
  readonly requestUnits: number;
  readonly throttled: number;
  readonly conflicts: number;
  readonly failed: number;
  readonly scans: number;
}

/** Rows of a report. `container` is `DATABASE/CONTAINER`. */
type Rows<Fields> = readonly Readonly<{ container: string } & Fields>[];

/** What the requests have cost. As JSON, it serves as a baseline of `orrery report`. */
export interface Report {
  readonly totals: Costs & { readonly losingWrites: number; readonly strictRefusals: number };
  /** By the requests' shape, the most expensive first. `indexes` would avoid the scans. */
  readonly operations: Rows<
    Costs & {
      api: string;
      operation: string;
      shape: string;
      itemsRead: number;
      itemsReturned: number;
      azureScans: number;
      indexes: readonly string[];
    }
  >;
  readonly hotKeys: Rows<{ partitionKey: string; requests: number; requestUnits: number; share: number }>;
  readonly unusedIndexes: Rows<{ path: string; requestUnits: number }>;
  readonly losingWrites: Rows<{ writes: number }>;
  readonly conditionRaces: Rows<{ writes: number }>;
  readonly strictRefusals: Rows<{ text: string; requests: number }>;
  /** The requests that one region has decided. In Azure, each would race between several write regions. */
  readonly decidedWrites: Rows<{ text: string; requests: number }>;
  readonly injectedFaults: Rows<{ text: string; requests: number }>;
  /** Why the figures may be too low. */
  readonly warnings: readonly string[];
}

/** A running server. */
export interface Orrery {
  /** The global endpoint of the SQL API. */
  readonly endpoint: string;
  readonly key: string;
  readonly connectionString: string;
  readonly apis: Apis;
  readonly regions: readonly { readonly name: string; readonly endpoint: string; readonly apis: Apis }[];
  readonly management: string;
  /** The account's path in the resource-provider API. */
  readonly resourceId: string;
  /** The path of the certificate that HTTPS clients have to trust. */
  readonly certificate: string;
  /** Injects a fault, which lasts until it is healed. `hits` counts the requests that a rule has struck. */
  fault(fault: Fault): Promise<{ readonly id: string; hits(): Promise<number>; heal(): Promise<void> }>;
  /** Crashes a region. `startRegion` and `quiesce` bring it back. */
  killRegion(region: string): Promise<void>;
  startRegion(region: string): Promise<void>;
  /** Changes the write region, without losing a write. Needs `write: 'single'`. */
  failover(region: string): Promise<void>;
  /** Needs `report: true`. With `reset`, the next report counts from here. */
  report(options?: { reset?: boolean }): Promise<Report>;
  /** Heals all faults and waits until the regions have converged; rejects after 30 s unless told. */
  quiesce(options?: { timeoutMs?: number }): Promise<void>;
  /**
   * Lets one region decide all writes to `DATABASE` or `DATABASE/CONTAINER`. `{ merge: true }` keeps all of
   * them local, and null brings back the default. Resolves once the handover is complete.
   */
  setHome(path: string, region: string | { merge: true } | null): Promise<void>;
  /**
   * Heals all faults, deletes all databases and loads the seed again. With `account`, it also brings back the
   * regions, their roles and priorities, the consistency, the users and the access rules that `start()` gave.
   */
  reset(options?: { account?: boolean }): Promise<void>;
  /** Stops the server and deletes ephemeral data. May be called more than once. */
  stop(): Promise<void>;
}

/** Starts a server in a child process, which ends with this process. Rejects with the server's message. */
export function start(options?: StartOptions): Promise<Orrery>;
