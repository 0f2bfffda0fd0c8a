import { ACCESS_OPTIONS } from './access-options.ts';
import type { OptionTable } from './option.ts';

/** The key that every emulator of this protocol publishes: a convenience for development, never a secret. */
export const WELL_KNOWN_KEY =
  'C2y6yDjf5/R+ob0N8A7Cgv30VRDJIWEHLM+4QDU5DE2nQ9nDuVTqobD4b8mGGyPMbIZnqyMsEcaGQy67XIw/Jw==';

const API_PORT = { type: 'integer', placeholder: 'N', default: undefined, min: 0, max: 65_535 } as const;

/**
 * Every setting of `orrery start`. Flags, variables, types, ranges and help derive from this table;
 * relations between settings are checked in start-options.ts.
 */
export const OPTIONS = {
  regions: {
    type: 'text',
    placeholder: '"A,B,C"',
    default: 'West US,North Europe,Southeast Asia',
    help: 'Region names, in failover-priority order.',
  },
  write: {
    type: 'choice',
    choices: ['multi', 'single'],
    default: 'multi',
    help: 'Several write regions, or only the first.',
  },
  consistency: {
    type: 'choice',
    placeholder: 'LEVEL',
    choices: ['Strong', 'BoundedStaleness', 'Session', 'ConsistentPrefix', 'Eventual'],
    default: 'Session',
    see: 'concepts/consistency.md',
    help: 'Default consistency level of the account. Strong needs --write single.',
  },
  staleness: {
    type: 'text',
    placeholder: 'K,T',
    default: undefined,
    help: 'Bound of BoundedStaleness: K operations, T seconds; the published minimum unless given.',
  },
  unsafeBounds: {
    type: 'switch',
    default: false,
    help: 'Permit --staleness below the published minimum, for tests.',
  },
  operationTimeout: {
    type: 'integer',
    placeholder: 'MS',
    default: 5_000,
    min: 100,
    max: 600_000,
    help: 'Timeout of an operation on items, or of a whole bulk request; then the answer is 408.',
  },
  topology: {
    type: 'text',
    placeholder: 'auto|mesh|star[:REGION]|chain|tree',
    default: 'auto',
    help: 'Which regions replicate with each other directly. New accounts only.',
  },
  automaticFailover: {
    type: 'switch',
    default: false,
    help: 'Fail over when the write region or a home is lost. New accounts only.',
  },
  port: {
    type: 'integer',
    placeholder: 'N',
    default: 8081,
    min: 0,
    max: 65_535,
    help: 'Global endpoint; region i listens on N+1+i, management on N+9. 0 picks free ports.',
  },
  apis: {
    type: 'text',
    placeholder: 'LIST',
    default: 'sql,mongo,cassandra,gremlin,table',
    help: 'Which APIs listen; the NoSQL API always does.',
  },
  mongoPort: {
    ...API_PORT,
    help: 'Global MongoDB port: 10255, or a free one with --port or if that is taken.',
  },
  cassandraPort: {
    ...API_PORT,
    help: 'Global Cassandra port: 10350, or a free one with --port or if that is taken.',
  },
  cassandraPeers: {
    type: 'switch',
    default: undefined,
    see: 'reference/cassandra-rules.md#regions-and-consistency',
    help: 'List all regions as data centers for every Cassandra driver, not only for Java; off unless given.',
  },
  skipForeignResources: {
    type: 'switch',
    default: undefined,
    see: 'reference/resource-provider.md#templates',
    help: "Skip a template's resources of other providers with a warning; off unless given.",
  },
  recordNetworkRules: {
    type: 'switch',
    default: undefined,
    see: 'reference/resource-provider.md#network-rules',
    help: 'Accept virtual network filters and private endpoints without enforcing them; off unless given.',
  },
  gremlinPort: {
    ...API_PORT,
    help: 'Global Gremlin port: 8901, or a free one with --port or if that is taken.',
  },
  tablePort: { ...API_PORT, help: 'Global Table port: 8902, or a free one with --port or if that is taken.' },
  host: { type: 'text', placeholder: 'ADDRESS', default: '127.0.0.1', help: 'Listen address.' },
  data: {
    type: 'text',
    placeholder: 'DIR',
    default: './.orrery',
    help: 'The data directory.',
  },
  seed: {
    type: 'text',
    placeholder: 'PATH',
    default: undefined,
    see: 'start/data.md#seed',
    help: 'File or folder of databases, containers and items; what is missing is created at the start.',
  },
  memory: {
    type: 'text',
    placeholder: 'SIZE',
    default: undefined,
    see: 'operating/operating.md#memory',
    help: "Memory budget, such as 512MB, which scales the caches; the container's limit unless given.",
  },
  cacheSize: {
    type: 'text',
    placeholder: 'SIZE',
    default: undefined,
    see: 'operating/operating.md#memory',
    help: 'Cache of items and index blocks for all regions and shards, 1MB to 1TB; 512MB unless given.',
  },
  vectorMemory: {
    type: 'text',
    placeholder: 'SIZE',
    default: undefined,
    see: 'operating/operating.md#memory',
    help: 'Memory of vector indexes for all regions and shards, 1MB to 1TB; 1GB unless given.',
  },
  checkpointBytes: {
    type: 'integer',
    placeholder: 'N',
    default: undefined,
    min: 16_384,
    max: 2 ** 39,
    see: 'reference/operations.md#checkpoints-and-backpressure',
    help: 'Least growth of the log between two checkpoints; 16 MiB unless given.',
  },
  logKeep: {
    type: 'text',
    placeholder: 'SIZE',
    default: undefined,
    see: 'operating/storage.md#when-a-log-keeps-growing',
    help:
      'Most log kept for slow regions, standbys or backups, 1MB to 1TB; ' +
      '1GB unless given, or less on a small disk.',
  },
  restored: {
    type: 'switch',
    default: false,
    variable: false,
    see: 'reference/operations.md#copying-a-stopped-directory',
    help: 'For one start, after an older copy of all of --data was put back.',
  },
  ephemeral: { type: 'switch', default: false, help: 'Delete all state at exit; excludes --data.' },
  latency: {
    type: 'text',
    placeholder: 'none|real|MS',
    default: 'none',
    help: 'Delay between regions: none, great-circle estimate, or a fixed one-way figure.',
  },
  isolation: {
    type: 'choice',
    choices: ['none', 'process'],
    default: 'none',
    help: 'All regions in one process, or one child process for each.',
  },
  workers: {
    type: 'integer',
    placeholder: 'N',
    default: 1,
    min: 1,
    max: 64,
    see: 'concepts/shards.md',
    help: "Processes that share each region's partitions. The number is stored, and can only grow.",
  },
  key: {
    type: 'text',
    placeholder: 'BASE64',
    default: WELL_KNOWN_KEY,
    see: 'operating/access.md#keys',
    help: "Account key; the emulator's well-known key unless given.",
  },
  log: {
    type: 'text',
    placeholder: 'file|postgres://…',
    default: 'file',
    see: 'operating/cluster.md',
    help: 'Where the partition logs live; postgres://… needs orrery node.',
  },
  directory: {
    type: 'text',
    placeholder: 'embedded|etcd://…',
    default: 'embedded',
    see: 'operating/cluster.md',
    help: 'Where the account directory lives; etcd://… needs orrery cluster init.',
  },
  allowFaults: {
    type: 'switch',
    default: undefined,
    help: 'Open the fault interface; on with the embedded directory, off otherwise.',
  },
  rateLimit: {
    type: 'switch',
    default: undefined,
    see: 'concepts/request-units.md',
    help: 'Answer 429 beyond provisioned throughput; off, except in a cluster.',
  },
  probeSeconds: {
    type: 'integer',
    placeholder: 'N',
    default: 10,
    min: 0,
    max: 3600,
    help: 'Interval of the consistency prober; 0 turns it off.',
  },
  slowMs: {
    type: 'integer',
    placeholder: 'N',
    default: 100,
    min: 0,
    max: 3_600_000,
    help: 'List operations that take this many milliseconds or more in GET /slow.',
  },
  report: {
    type: 'switch',
    default: false,
    see: 'start/failure-lab.md#the-report',
    help: 'Add up the costs of all requests for orrery report.',
  },
  allVersionsFeed: {
    type: 'switch',
    default: false,
    see: 'apis/change-feed.md#all-versions-and-deletes-mode',
    help: 'Keep all versions of the items of every NoSQL container for 7 days. The account remembers it.',
  },
  changeHistory: {
    type: 'integer',
    placeholder: 'MINUTES',
    default: 60,
    min: 60,
    max: 525_600,
    see: 'reference/mongo-rules.md#cluster-times-and-resume-tokens',
    help: 'Least time for which a MongoDB change stream can resume; the log is kept that long.',
  },
  strict: {
    type: 'switch',
    default: false,
    help: 'Refuse what Orrery can do and Azure cannot.',
  },
  serverless: {
    type: 'switch',
    default: undefined,
    see: 'reference/operations.md#serverless',
    help: 'Make the account serverless: one region, and no provisioned throughput; off unless given.',
  },
  cors: {
    type: 'text',
    placeholder: '"ORIGIN,…"',
    default: undefined,
    help: 'Origins of the web pages that may be clients, or *.',
  },
  ...ACCESS_OPTIONS,
  tlsNames: {
    type: 'text',
    placeholder: '"A,B"',
    default: undefined,
    help: 'More names and addresses for the development certificate.',
  },
  tlsCert: {
    type: 'text',
    placeholder: 'FILE',
    default: undefined,
    help: 'A PEM certificate of your own, reloaded when it changes; needs --tls-key.',
  },
  tlsKey: {
    type: 'text',
    placeholder: 'FILE',
    default: undefined,
    help: 'The PEM key of --tls-cert.',
  },
  requireTls: {
    type: 'switch',
    default: undefined,
    see: 'operating/access.md#tls',
    help: 'Refuse plain connections, except probes; unless given, those beyond loopback under an own key.',
  },
  encryptionKeyFile: {
    type: 'text',
    placeholder: 'FILE',
    default: undefined,
    see: 'operating/encryption.md',
    help: 'Keys for encryption at rest. The server then refuses a backup that is not encrypted.',
  },
  singleEndpoint: {
    type: 'switch',
    default: false,
    see: 'reference/test-tools.md#ports-of-a-container',
    help: 'Announce every region at the global endpoint, for clients that reach no other port.',
  },
  regionHosts: {
    type: 'switch',
    default: false,
    see: 'reference/clients.md#a-host-for-each-region',
    help: 'Announce the regions to NoSQL clients at 127.0.0.2, 127.0.0.3 and so on, as .NET needs.',
  },
  mongoAddress: {
    type: 'text',
    placeholder: 'HOST:PORT',
    default: undefined,
    see: 'reference/test-tools.md#ports-of-a-container',
    help: 'The global MongoDB port as clients reach it. The replica set then has this one member.',
  },
  httpFastPath: {
    type: 'switch',
    default: undefined,
    see: 'internals/decisions/121-http-fast-path.md',
    help: 'Serve ordinary HTTP requests straight from the socket; on unless --no-http-fast-path is given.',
  },
  logLevel: {
    type: 'choice',
    placeholder: 'LEVEL',
    choices: ['debug', 'info', 'warn', 'error', 'silent'],
    default: 'info',
    help: 'Lowest level that is logged to standard error. Keys are masked.',
  },
  json: { type: 'switch', default: false, help: 'Machine-readable output, one JSON object per line.' },
} as const satisfies OptionTable;

/** What every command that talks to a running server takes. */
export const CLIENT_OPTIONS = {
  host: { ...OPTIONS.host, help: "The server's listen address." },
  port: {
    ...OPTIONS.port,
    min: 1,
    max: 65_526,
    yieldsTo: 'management',
    help: "The server's --port; management is 9 above it.",
  },
  management: {
    type: 'text',
    placeholder: 'URL',
    default: undefined,
    help: 'Management endpoint; needed when the server runs on free ports.',
  },
  cluster: {
    type: 'text',
    placeholder: 'FILE',
    default: undefined,
    see: 'operating/cluster.md',
    help: "A cluster's admin.json: asks its coordinator instead.",
  },
  key: {
    ...OPTIONS.key,
    default: undefined,
    see: 'operating/access.md#management-sign-in',
    help: 'Account key, for a server that asks for sign-in.',
  },
  json: OPTIONS.json,
} as const satisfies OptionTable;

/** What `orrery explain` takes: it speaks to the SQL API. */
export const EXPLAIN_OPTIONS = {
  host: CLIENT_OPTIONS.host,
  port: { ...CLIENT_OPTIONS.port, yieldsTo: 'endpoint', help: "The server's --port." },
  endpoint: {
    type: 'text',
    placeholder: 'URL',
    default: undefined,
    help: 'Global or regional endpoint of the NoSQL API, instead of --host and --port.',
  },
  key: OPTIONS.key,
  partitionKey: {
    type: 'text',
    placeholder: 'JSON',
    default: undefined,
    variable: false,
    help: 'Confines the query to one partition key, as a JSON array: \'["a"]\'.',
  },
  range: {
    type: 'text',
    placeholder: 'ID',
    default: undefined,
    variable: false,
    help: 'Confines the query to one partition key range.',
  },
  json: OPTIONS.json,
} as const satisfies OptionTable;

export const ALLOW_PARTIAL = {
  type: 'switch',
  default: false,
  variable: false,
  help: 'Exit with 0 even if acknowledged writes may be missing.',
} as const;
