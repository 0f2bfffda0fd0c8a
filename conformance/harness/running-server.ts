/** What a test asks of a server, and what it gets: alike for one process and for a cluster. */

export interface StartRequest {
  /** Folder of an earlier server; a fresh one unless given. */
  readonly data?: string;
  /** The global port; a free one unless given. */
  readonly port?: number;
  /** A command that execs the server's command line. */
  readonly launcher?: readonly string[];
  readonly flags?: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
  /** Regions that the test adds later. A cluster needs nodes in them beforehand. */
  readonly spareRegions?: readonly string[];
}

/** A server that is ready: one process, or all nodes of a cluster. */
export interface Running {
  readonly process: { readonly pid?: number | undefined; kill(signal: NodeJS.Signals): unknown };
  readonly exited: Promise<Exit>;
  readonly ready: ReadyEvent;
}

export interface ReadyEvent {
  readonly certificate: string;
  readonly resourceId: string;
  readonly apis: Apis;
  readonly endpoint: string;
  readonly management: string;
  readonly regions: readonly NamedEndpoint[];
}

export interface Exit {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
}

/** What connects a client to each API besides SQL. */
export interface Apis {
  readonly mongo: string;
  readonly cassandra: { contactPoint: string; localDataCenter: string; username: string; password: string };
  readonly gremlin: string;
  readonly table: string;
}

export interface NamedEndpoint {
  readonly apis: Apis;
  readonly name: string;
  readonly endpoint: string;
}
