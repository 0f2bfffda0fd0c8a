/** Which clients the listeners serve. With neither field, they serve all. */
export interface ClientRules {
  /** True refuses plain connections from loopback too. */
  readonly requireTls?: boolean | undefined;
  /** What a client beyond loopback gets on the ports of the five APIs: `tls` serves it only over TLS. */
  readonly remoteClients?: 'served' | 'tls' | 'refused' | undefined;
}

/** Start flags that change how the engine and the APIs behave. Plain JSON: it is sent to region processes. */
export interface Settings extends ClientRules {
  /** Refuse what Orrery can do and the hosted service refuses. */
  readonly strict: boolean;
  /** Enforce provisioned throughput, unless the account has a setting of its own. */
  readonly rateLimit?: boolean | undefined;
  /** No flag has asked for `rateLimit`, so clients may not expect to be refused. */
  readonly isRateLimitImplied?: boolean | undefined;
  /** The interval of the consistency prober; absent or 0 turns it off. */
  readonly probeSeconds?: number | undefined;
  /** The duration from which an operation is listed as slow, if not the default. */
  readonly slowMs?: number | undefined;
  /** Add up the costs of all requests, for `orrery report`. */
  readonly report?: boolean | undefined;
  /** The least growth of a region's log between two rounds of checkpoints, if not the default. */
  readonly checkpointBytes?: number | undefined;
  /** The most log that a region keeps for absent regions and backups, if not the default. */
  readonly logKeepBytes?: number | undefined;
  /** The least time for which the log of a MongoDB collection is kept, whatever its own retention. */
  readonly changeHistoryMinutes?: number | undefined;
  /** The budget from which all memory caps follow, if not the container's limit. */
  readonly memoryBytes?: number | undefined;
  /** The cache budget that the regions and shards of a server or node share, if not the default. */
  readonly cacheBytes?: number | undefined;
  /** Like `cacheBytes`, for the memory of vector indexes. */
  readonly vectorBytes?: number | undefined;
  /** False serves all HTTP through `node:http`. */
  readonly httpFastPath?: boolean | undefined;
  /** The path of the keys for encryption at rest. With it, the server refuses plain backups. */
  readonly encryptionKeyFile?: string | undefined;
  /** Every Cassandra driver is told of all regions. */
  readonly cassandraPeers?: boolean | undefined;
  /** A template's resources of other providers are skipped with a warning. */
  readonly skipForeignResources?: boolean | undefined;
  readonly recordNetworkRules?: boolean | undefined;
  /** Sets `AccountState.serverless` of the default account, and lets the capability set that of others. */
  readonly serverless?: boolean | undefined;
  /** The only address that MongoDB drivers are told of. */
  readonly mongoAddress?: { readonly host: string; readonly port: number } | undefined;
  /** By a region's place: the host of its NoSQL endpoint. Every port of that API also listens on these. */
  readonly regionHosts?: readonly string[] | undefined;
  /** Origins of the web pages that may be clients; `*` allows every origin. */
  readonly cors: readonly string[];
  /** The issuer of bearer tokens; the development issuer unless given. */
  readonly oidc?: { readonly issuer: string; readonly audiences: readonly string[] };
  /** For a tenant, whose regions stay in the server's process: the default account as token issuer. */
  readonly issuer?: { readonly secret: string; readonly hasKey: (fingerprint: string) => boolean };
  /** Gives any bearer token full access to the NoSQL and Table APIs. */
  readonly acceptAnyToken?: boolean;
  /** MongoDB clients on loopback need not sign in. */
  readonly mongoNoAuth?: boolean;
  /** Nor need Cassandra clients there. */
  readonly cassandraNoAuth?: boolean;
  /** A proxy on this machine applies the IP rules to its clients, so the machine's addresses are exempt. */
  readonly isBehindProxy?: boolean;
}
