/** The flags of `orrery node` and `orrery cluster`. Those shared with `start` get the same validation. */
import type { ObjectLocation } from '../base/index.ts';
import { type Environment, readFlags } from './flags.ts';
import { readObjectLocation } from './object-location.ts';
import { flagOf, type OptionTable, type Values } from './option.ts';
import { OPTIONS, WELL_KNOWN_KEY } from './options.ts';
import { readOptions, type StartOptions } from './start-options.ts';

function shared<Name extends keyof typeof OPTIONS>(...names: Name[]): Pick<typeof OPTIONS, Name> {
  return Object.fromEntries(names.map((name) => [name, OPTIONS[name]])) as Pick<typeof OPTIONS, Name>;
}

function text(placeholder: string, help: string) {
  return { type: 'text', placeholder, default: undefined, help } as const;
}

const ACCOUNT_OPTIONS = {
  requireSignIn: {
    ...OPTIONS.requireSignIn,
    help: 'Management asks loopback callers to sign in too; on for a new cluster with a key of its own.',
  },
  allowKeyDowngrade: OPTIONS.allowKeyDowngrade,
  ...shared('write', 'consistency', 'staleness', 'unsafeBounds', 'topology', 'automaticFailover', 'json'),
  shards: {
    type: 'integer',
    placeholder: 'N',
    default: undefined,
    min: 1,
    max: 64,
    help: "Shards over which each region's nodes share the partitions; 1 unless given, or those of --from.",
  },
  lease: {
    type: 'integer',
    placeholder: 'MS',
    default: 2_000,
    min: 500,
    max: 60_000,
    help: 'How long a silent node keeps its shards.',
  },
} as const satisfies OptionTable;

const LOG_DURABILITY = {
  type: 'choice',
  choices: ['majority', 'managed', 'managed-no-fsync'],
  default: 'majority',
  help: "Check PostgreSQL's synchronous replication, or trust a provider whose failover loses no commit.",
} as const;

const ALLOW_FAULTS = {
  type: 'switch',
  default: false,
  see: 'reference/operations.md#faults-in-a-cluster',
  help: 'Open the fault interface; every node needs it.',
} as const;

const ENCRYPTION_KEY_FILE = {
  ...OPTIONS.encryptionKeyFile,
  help: 'Keys that encrypt what goes to PostgreSQL, etcd and object storage, the newest first.',
} as const;

const OBJECT_OPTIONS = {
  objects: {
    ...text('URL', 's3://BUCKET/PREFIX or azblob://CONTAINER/PREFIX for checkpoints and old log.'),
    see: 'operating/object-storage.md',
  },
  packSeconds: {
    type: 'integer',
    placeholder: 'N',
    default: 600,
    min: 1,
    max: 86_400,
    help: 'With --objects: the age at which log moves from PostgreSQL into objects.',
  },
} as const satisfies OptionTable;

const CERTIFICATE_OPTIONS = {
  region: {
    ...text('"NAME=URL"', 'A region and its endpoint; repeat it, in failover order.'),
    isRepeatable: true,
  },
  tlsNames: {
    ...OPTIONS.tlsNames,
    help: "More names for the nodes' certificates, such as the global DNS name; kept until given again.",
  },
  json: OPTIONS.json,
} as const satisfies OptionTable;

/** What `orrery cluster credentials` takes. */
export const CREDENTIALS_OPTIONS = {
  ...CERTIFICATE_OPTIONS,
  revoke: {
    type: 'switch',
    default: false,
    variable: false,
    see: 'operating/cluster-changes.md#revoke-a-leaked-file',
    help: 'Also revoke every certificate from before the last renewal.',
  },
} as const satisfies OptionTable;

/** What `orrery cluster init` takes. */
export const INIT_OPTIONS = {
  ...CERTIFICATE_OPTIONS,
  directory: text(
    'URL',
    'Where the account directory lives: etcd://…, etcds://…, postgres://… or node://HOST:PORT.',
  ),
  from: text('DIR', 'The data directory of a stopped server to import.'),
  log: {
    ...text('"[NAME=]URL"', "With --from: a region's log, postgres://… or file; repeat it."),
    isRepeatable: true,
  },
  logDurability: LOG_DURABILITY,
  encryptionKeyFile: ENCRYPTION_KEY_FILE,
  key: { ...OPTIONS.key, help: 'Account key; a random one unless given.' },
  ...ACCOUNT_OPTIONS,
} as const satisfies OptionTable;

/** What `orrery cluster up` takes. */
export const UP_OPTIONS = {
  data: { ...OPTIONS.data, default: './.orrery-cluster' },
  ...shared('regions', 'port', 'key', 'logLevel'),
  nodes: { type: 'integer', placeholder: 'N', default: 2, min: 1, max: 16, help: 'Nodes in each region.' },
  allowFaults: { ...ALLOW_FAULTS, help: 'Open the fault interface.' },
  ...OBJECT_OPTIONS,
  encryptionKeyFile: ENCRYPTION_KEY_FILE,
  ...ACCOUNT_OPTIONS,
  shards: {
    ...ACCOUNT_OPTIONS.shards,
    help: 'Shards of a new cluster; as many as --nodes unless given.',
  },
} as const satisfies OptionTable;

/** What `orrery node` takes. */
export const NODE_OPTIONS = {
  cluster: text('FILE', "The region's credentials file, from orrery cluster init."),
  advertise: text('HOST[:PORT]', 'Where other nodes reach this one; the port is 8071 unless given.'),
  zone: {
    ...text('NAME', "The node's fault domain. Each shard gets its standby in another zone."),
    see: 'operating/cluster-failures.md#zones',
  },
  log: text('postgres://…|file', "The region's log, with all its hosts. A file log allows one node."),
  logGroup: {
    ...text('NAME=URL', 'A further PostgreSQL group of the region, for shards that are added; repeat it.'),
    isRepeatable: true,
    see: 'operating/cluster-sizing.md#log-groups',
  },
  logDurability: LOG_DURABILITY,
  etcdKey: text('FILE', "The private key for etcd, in place of the file in the directory's etcds:// URL."),
  ...OBJECT_OPTIONS,
  encryptionKeyFile: ENCRYPTION_KEY_FILE,
  data: { ...OPTIONS.data, default: './.orrery-node', help: "Folder of the node's store." },
  host: {
    ...OPTIONS.host,
    default: undefined,
    help: 'Listen address; the host of --advertise unless given.',
  },
  port: { ...OPTIONS.port, help: 'Port of the NoSQL API.' },
  managementPort: {
    ...OPTIONS.port,
    default: undefined,
    help: 'Port of the management listener; 9 above --port unless given.',
  },
  globalCassandraPort: {
    ...OPTIONS.port,
    default: undefined,
    help: 'Port for Cassandra drivers that follow failovers: 10351 beside 10350, and otherwise a free one.',
  },
  managementHost: {
    ...OPTIONS.host,
    default: undefined,
    help: 'Listen address of the management listener; 127.0.0.1 unless given.',
  },
  requireSignIn: {
    ...ACCOUNT_OPTIONS.requireSignIn,
    help: 'Management asks loopback callers to sign in too; as at orrery cluster init unless given.',
  },
  allowFaults: ALLOW_FAULTS,
  report: {
    ...OPTIONS.report,
    default: undefined,
    help: 'Add up the costs of all requests for orrery report; on with --allow-faults.',
  },
  proxyProtocol: text(
    'RANGES',
    'IPv4 addresses or CIDR ranges of load balancers that send the PROXY protocol.',
  ),
  restoreDirectory: {
    type: 'switch',
    default: false,
    variable: false,
    help: "Refill an empty account directory from this node's copy of the account.",
  },
  ...shared('publicUrl', 'requireTls', 'cassandraPeers', 'skipForeignResources', 'recordNetworkRules'),
  ...shared('apis', 'mongoPort', 'cassandraPort', 'gremlinPort', 'tablePort', 'operationTimeout'),
  ...shared('rateLimit', 'probeSeconds', 'slowMs', 'oidcIssuer', 'oidcAudience', 'cacheSize', 'httpFastPath'),
  ...shared('changeHistory', 'memory', 'vectorMemory', 'allowPublicKey'),
  ...shared('checkpointBytes', 'logKeep', 'strict', 'cors', 'tlsCert', 'tlsKey', 'logLevel', 'json'),
} as const satisfies OptionTable;

/** The flags of a cluster command. */
export interface ClusterFlags<T extends OptionTable> {
  readonly values: Values<T>;
  /** The flags that `start` also has, validated by its rules. */
  readonly start: StartOptions;
  readonly positionals: readonly string[];
  /** The address ranges of `--proxy-protocol`. */
  readonly proxies: readonly string[];
  /** The bucket of `--objects`, with its credentials. */
  readonly objects?: ObjectLocation | undefined;
  /** The URLs of `--log-group`, by the group's name. */
  readonly logGroups: ReadonlyMap<string, string>;
  /** The regions and endpoints of `--region`. */
  readonly endpoints: readonly { readonly name: string; readonly endpoint: string }[];
}

const IPV4_RANGE = /^((25[0-5]|2[0-4]\d|1\d\d|[1-9]?\d)(\.(?=\d)|(?=\/|$))){4}(\/([12]?\d|3[0-2]))?$/;

const FORMS: Readonly<Record<string, readonly [RegExp, string]>> = {
  log: [/^([^=:]+=)?(file$|postgres(ql)?:\/\/.)/, 'file or postgres://…'],
  directory: [
    /^((etcds?|postgres(ql)?):\/\/.|node:\/\/[^/]+:\d+$)/,
    'etcd://…, postgres://… or node://HOST:PORT',
  ],
  advertise: [
    /^(?!0\.0\.0\.0|\[::\])([\w.-]+|\[[\da-f:]+\])(:[1-9]\d{0,4})?$/i,
    'a reachable HOST or HOST:PORT',
  ],
};

/** Reads a cluster command's flags, or lists every problem. No message echoes a URL with its password. */
export function readClusterFlags<T extends OptionTable>(
  table: T,
  required: readonly (keyof T & string)[],
  argv: readonly string[],
  env: Environment,
): ClusterFlags<T> | string[] {
  const { values, sources, positionals, ...reading } = readFlags(table, argv, env);
  const missing = required.filter((name) => !sources.has(name));
  const problems = [...reading.problems, ...missing.map((name) => `${flagOf(name)} is required`)];
  const listOf = (name: string) => (sources.has(name) ? String(values[name]).split('\n') : []);
  for (const [name, [form, description]] of Object.entries(FORMS)) {
    if (!listOf(name).every((value) => form.test(value))) problems.push(`--${name} must be ${description}`);
  }
  const endpoints = listOf('region').flatMap((pair) => {
    const [, name = '', url = ''] = /^([^=,]+)=(https?:\/\/[^/@]+\/?)$/.exec(pair) ?? [];
    if (URL.canParse(url)) return [{ name: name.trim(), endpoint: new URL(url).href }];
    problems.push('--region must look like "West US=https://us.example.com"');
    return [];
  });
  const logGroups = readLogGroups(listOf('logGroup'), problems);
  // Without --key, `cluster init` makes a random one.
  const isKeyPublic = values.key === WELL_KNOWN_KEY && (sources.has('key') || !('directory' in table));
  if (values.requireSignIn === true && isKeyPublic)
    problems.push('--require-sign-in needs --key: the default key is public');
  const proxies = listOf('proxyProtocol').flatMap((list) => list.split(',').map((range) => range.trim()));
  if (!proxies.every((range) => IPV4_RANGE.test(range)))
    problems.push('--proxy-protocol must list IPv4 addresses or CIDR ranges, such as 10.0.0.0/24');
  const [url] = listOf('objects');
  const objects = url === undefined ? undefined : readObjectLocation('--objects', url, env);
  if (url === undefined && sources.has('packSeconds')) problems.push('--pack-seconds needs --objects');
  if (url !== undefined && values.log === 'file') problems.push('--objects needs a --log in PostgreSQL');
  if (Array.isArray(objects) || problems.length > 0)
    return problems.concat(Array.isArray(objects) ? objects : []);
  const startFlags = Object.keys(table)
    .filter((name) => sources.has(name) && name in OPTIONS && !(name in FORMS))
    // `start` would check this flag against --key, but a cluster has its key in its credentials.
    .filter((name) => name !== 'requireSignIn')
    .map((name) => `${flagOf(name)}=${values[name]}`);
  if (!sources.has('report')) startFlags.push(`--report=${values.allowFaults === true}`);
  // The credentials name each region as `--region` does, so the account must too.
  const keepsRegionNames = endpoints.length > 0;
  if (keepsRegionNames) startFlags.push(`--regions=${endpoints.map(({ name }) => name)}`, '--port=0');
  const result = readOptions(startFlags, {}, { keepsRegionNames });
  return result.kind === 'problems'
    ? [...result.problems]
    : { values, positionals, endpoints, proxies, objects, logGroups, start: result.options };
}

/** A variable lists several groups with spaces between them. */
function readLogGroups(lists: readonly string[], problems: string[]): Map<string, string> {
  const groups = new Map<string, string>();
  for (const pair of lists.flatMap((list) => list.match(/\S+/g) ?? [''])) {
    const [, name, url] = /^([a-z\d][\w-]{0,31})=(postgres(?:ql)?:\/\/.+)$/i.exec(pair) ?? [];
    if (name === undefined || url === undefined)
      problems.push(
        '--log-group must be NAME=postgres://…, with a NAME of up to 32 letters, digits, - and _',
      );
    else if (name === 'default') problems.push("--log-group cannot name 'default', the group of --log");
    else if (groups.has(name)) problems.push(`--log-group names '${name}' twice`);
    else groups.set(name, url);
  }
  return groups;
}
