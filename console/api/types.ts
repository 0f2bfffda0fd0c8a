/** Responses of the management API; see docs/reference/management-routes.md. */

export const API_NAMES = {
  sql: 'NoSQL',
  mongo: 'MongoDB',
  cassandra: 'Cassandra',
  gremlin: 'Gremlin',
  table: 'Table',
};
export type Api = keyof typeof API_NAMES;

export interface SeedingFigures {
  totalBytes: number;
  copiedBytes: number;
  loadedBytes: number;
}

export interface Region {
  name: string;
  status: 'online' | 'joining' | 'leaving' | 'offline';
  role: 'readWrite' | 'write' | 'read';
  isRunning: boolean;
  /** While the region catches up with the others. */
  seeding?: SeedingFigures & { shards: (SeedingFigures & { shard: number })[] };
  coordinates: [latitude: number, longitude: number] | null;
  peers: {
    region: string;
    isConnected: boolean;
    isRelayed: boolean;
    lag: { operations: number; ms: number };
    roundTripMs: number | null;
  }[];
}

export interface Fault {
  id: string;
  kind: string;
  region?: string;
  from?: string;
  to?: string;
  ms?: number;
  /** Of a rule for requests. */
  match?: { api?: string; region?: string; container?: string; operation?: string; partitionKey?: unknown };
  effect?: string;
  count?: number;
  probability?: number;
  hits?: number;
}

export interface Account {
  serverless?: boolean;
  id: string;
  /** The serving regions by failover priority. */
  regions: string[];
  multipleWriteRegions: boolean;
  automaticFailover: boolean;
  consistency: { level: string; stalenessOperations: number; stalenessSeconds: number };
}

/** That of a database has no `container`. */
export interface Home {
  database: string;
  container?: string;
  /** Absent if every write is local. */
  region?: string;
  merge?: true;
}

export interface Topology {
  revision: number;
  account: Account;
  regions: Region[];
  homes: Home[];
  /** The region that decides the writes with a condition; null with one write region. */
  decider: string | null;
  /** Null if the server does not allow fault injection. */
  faults: Fault[] | null;
  /** The names of the rules that fire. */
  firingAlerts: string[];
  /** Empty on a single server. `shards` are those that the node leads. */
  nodes: { address: string; region: string; isLive: boolean; isCoordinator: boolean; shards: number[] }[];
}

export interface ContainerName {
  database: string;
  container: string;
}

export interface Container extends ContainerName {
  rid: string;
  api: Api;
  partitionKey: string[];
}

export interface Overview {
  databases: string[];
  containers: Container[];
}

export interface Endpoint {
  endpoint?: string;
  apis?: {
    mongo?: string;
    gremlin?: string;
    table?: string;
    cassandra?: { contactPoint: string; localDataCenter: string; username: string; tls?: true };
  };
}

export interface Endpoints extends Endpoint {
  resourceId?: string;
  regions?: (Endpoint & { name: string })[];
}

export interface Place {
  name: string;
  latitude: number;
  longitude: number /** The policy that fences the region off. */;
  deniedBy?: string;
}
