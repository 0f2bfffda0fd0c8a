import {
  type ConsistencyLevel,
  displayedRegionName,
  foldedRegionName,
  REGION_NAMES,
  regionNameProblem,
  STALENESS_MAX,
  STALENESS_MIN,
  spellingAmong,
  type Topology,
} from '../account/index.ts';
import type { LogLevel, Settings } from '../base/index.ts';
import { readList, readPublicUrl, readTokenSettings, remoteClientsOf } from './access-options.ts';
import { type ApiPort, readApiPorts } from './api-options.ts';
import { type Environment, type Reading, readFlags } from './flags.ts';
import { MANAGEMENT_OFFSET } from './management-url.ts';
import { OPTIONS, WELL_KNOWN_KEY } from './options.ts';

/** The paths of a PEM certificate and its key, or of a PKCS #12 archive that holds both. */
export type CertificateFiles =
  { readonly cert: string; readonly key: string } | { readonly archive: string; readonly passphrase: string };

/** What `orrery start` was asked for: valid, complete, deeply frozen. */
export interface StartOptions {
  /** Distinct names in failover-priority order, at least one. */
  readonly regions: readonly string[];
  /** The names in `--regions` that `regions` spells differently. */
  readonly regionSpellings: readonly string[];
  readonly write: 'multi' | 'single';
  readonly consistency: ConsistencyLevel;
  readonly staleness: { readonly operations: number; readonly seconds: number };
  /** The options that a flag or a variable set. A stored account overrides the defaults of the others. */
  readonly given: readonly (keyof typeof OPTIONS)[];
  /** More names for the development certificate, or the paths of the user's own. */
  readonly tls: {
    readonly names: readonly string[];
    readonly files?: CertificateFiles;
  };
  /** A geo-fence for every account; undefined allows all regions. */
  readonly allowedRegions?: readonly string[] | undefined;
  readonly seed: string | undefined;
  readonly singleEndpoint: boolean;
  readonly requireSignIn: boolean;
  /** The origin of the proxy in front of the management listener. */
  readonly publicUrl?: string | undefined;
  readonly allowPublicKey: boolean;
  readonly allowKeyDowngrade: boolean;
  readonly unsafeBounds: boolean;
  /** Upper bound of every operation on items, in milliseconds. */
  readonly operationTimeoutMs: number;
  /** Which regions replicate directly with each other. Applies only to a new account. */
  readonly topology: Topology;
  /** Whether a lost write region fails over automatically. Applies only to a new account. */
  readonly automaticFailover: boolean;
  readonly allVersionsFeed: boolean;
  /** 0: every listener takes a free port. */
  readonly port: number;
  /** The fixed ports of `orrery emulator`, whose regions take free ones. */
  readonly emulator?:
    | { readonly port: number; readonly managementPort: number; readonly protocol: 'http' | 'https' }
    | undefined;
  readonly apis: readonly ApiPort[];
  readonly host: string;
  /** As given, so possibly relative to the working directory; undefined: ephemeral, deleted at exit. */
  readonly data: string | undefined;
  /** `data` was replaced with an older copy since the last start. */
  readonly restored: boolean;
  readonly latency: Latency;
  readonly isolation: 'none' | 'process';
  readonly workers: number;
  /** Base64. */
  readonly key: string;
  readonly log: 'file';
  readonly directory: 'embedded';
  readonly allowFaults: boolean;
  readonly settings: Settings;
  readonly logLevel: LogLevel | 'silent';
  readonly json: boolean;
}

/** Delay between regions, one way. */
export type Latency =
  | { readonly kind: 'none' }
  /** Estimated from the great-circle distance; only known Azure regions have coordinates. */
  | { readonly kind: 'real' }
  | { readonly kind: 'fixed'; readonly ms: number };

export type StartOptionsResult =
  | { readonly kind: 'options'; readonly options: StartOptions }
  | { readonly kind: 'problems'; readonly problems: readonly string[] };

const LATENCY_MS_MAX = 60_000;
/** One for each port between the global endpoint's and the management listener's. */
const REGION_HOSTS = Object.freeze(
  Array.from({ length: MANAGEMENT_OFFSET - 1 }, (_, at) => `127.0.0.${2 + at}`),
);
export const EMPTY_KEY_PROBLEM = 'ORRERY_KEY is empty: set it to a key, or unset it to use the public key';

interface ReadingRules {
  /** If it finds a stored account, the server compares the flags with that account, not with the defaults. */
  readonly hasAccount?: (data: string) => boolean;
  /** Names a region such as `westus` as it is given, not as `West US`. */
  readonly keepsRegionNames?: boolean;
}

/**
 * Reads the options of `start` from its arguments (without the command word) and the environment. Every
 * problem is collected, so that the user can fix them all at once.
 */
export function readOptions(
  argv: readonly string[],
  env: Environment,
  { hasAccount = () => false, keepsRegionNames = false }: ReadingRules = {},
): StartOptionsResult {
  const reading = readFlags(OPTIONS, argv, env);
  const { values } = reading;
  const problems = [...reading.problems];
  for (const word of reading.positionals) problems.push(`unexpected argument '${word}'`);
  const isOneRegion = values.serverless && !reading.sources.has('regions');
  const { regions, regionSpellings } = readRegions(
    isOneRegion ? values.regions.replace(/,.*/, '') : values.regions,
    keepsRegionNames,
    problems,
  );
  if (values.serverless && regions.length > 1) problems.push('--serverless allows one region');
  const data = readData(reading, problems);
  const isStored = (name: keyof typeof OPTIONS) =>
    data !== undefined && !reading.sources.has(name) && hasAccount(data);
  const write = values.consistency === 'Strong' && isStored('write') ? 'single' : values.write;
  const isAnyBoundValid = values.unsafeBounds || isStored('regions');
  const staleness = readStaleness(values.staleness, regions.length, isAnyBoundValid, problems);
  const tls = readTls(reading, problems);
  const latency = readLatency(values.latency, regions, problems);
  const topology = readTopology(values.topology, regions, problems);
  const settings = readSettings(values, problems);
  const apis = readApiPorts(reading, problems);
  if (write === 'multi') checkConsistency(reading, problems);
  checkPorts(values.port, regions.length, problems);
  checkEngines(values.log, values.directory, problems);
  const publicUrl = readPublicUrl(values.publicUrl, problems);
  checkKey(values.key, problems);
  checkEmptyKey(reading, env, problems);
  if (/[\s/]/.test(values.host)) problems.push(`--host must be an address or a name, not '${values.host}'`);
  if (problems.length > 0) return { kind: 'problems', problems };
  const options: StartOptions = {
    regions,
    regionSpellings,
    write,
    consistency: values.consistency,
    staleness: Object.freeze(staleness),
    given: Object.freeze([...reading.sources.keys()]),
    tls: Object.freeze(tls),
    seed: values.seed,
    allowedRegions:
      values.allowedRegions === undefined ? undefined : Object.freeze(readList(values.allowedRegions)),
    singleEndpoint: values.singleEndpoint,
    requireSignIn: values.requireSignIn ?? values.key !== WELL_KNOWN_KEY,
    publicUrl,
    allowPublicKey: values.allowPublicKey,
    allowKeyDowngrade: values.allowKeyDowngrade,
    unsafeBounds: values.unsafeBounds,
    operationTimeoutMs: values.operationTimeout,
    topology: Object.freeze(topology),
    automaticFailover: values.automaticFailover,
    allVersionsFeed: values.allVersionsFeed,
    port: values.port,
    apis,
    host: values.host,
    data,
    restored: values.restored,
    latency: Object.freeze(latency),
    isolation: values.isolation,
    workers: values.workers,
    key: values.key,
    log: 'file',
    directory: 'embedded',
    allowFaults: values.allowFaults ?? true,
    settings: Object.freeze(settings),
    logLevel: values.logLevel,
    json: values.json,
  };
  return { kind: 'options', options: Object.freeze(options) };
}

/** An empty variable is often a secret that did not arrive, so the public key in its place opens nothing. */
function checkEmptyKey(
  { values, sources }: Reading<typeof OPTIONS>,
  env: Environment,
  problems: string[],
): void {
  if (env.ORRERY_KEY === '' && !sources.has('key') && (values.allowPublicKey || values.allowKeyDowngrade))
    problems.push(EMPTY_KEY_PROBLEM);
}

function readSettings(values: Reading<typeof OPTIONS>['values'], problems: string[]): Settings {
  return {
    strict: values.strict,
    rateLimit: values.rateLimit,
    httpFastPath: values.httpFastPath,
    requireTls: values.requireTls,
    remoteClients: remoteClientsOf(values.key === WELL_KNOWN_KEY, values),
    encryptionKeyFile: values.encryptionKeyFile,
    cassandraPeers: values.cassandraPeers,
    skipForeignResources: values.skipForeignResources,
    recordNetworkRules: values.recordNetworkRules,
    serverless: values.serverless,
    mongoAddress: readMongoAddress(values.mongoAddress, problems),
    regionHosts: readRegionHosts(values, problems),
    probeSeconds: values.probeSeconds,
    slowMs: values.slowMs,
    report: values.report,
    changeHistoryMinutes: values.changeHistory,
    ...readTokenSettings(values, values.key === WELL_KNOWN_KEY, problems),
    checkpointBytes: values.checkpointBytes,
    ...readSizes(values, problems),
    cors: Object.freeze(readOrigins(values.cors, problems)),
  };
}

function readSizes(
  values: Readonly<Record<'logKeep' | 'memory' | 'cacheSize' | 'vectorMemory', string | undefined>>,
  problems: string[],
): Pick<Settings, 'logKeepBytes' | 'memoryBytes' | 'cacheBytes' | 'vectorBytes'> {
  return {
    logKeepBytes: readSize('--log-keep', values.logKeep, problems),
    memoryBytes: readSize('--memory', values.memory, problems),
    cacheBytes: readSize('--cache-size', values.cacheSize, problems),
    vectorBytes: readSize('--vector-memory', values.vectorMemory, problems),
  };
}

/** Units are powers of 1,024, and a number alone counts bytes. */
/** `--memory` alone, from the command line of any server. Undefined also if it is malformed. */
export function readMemory(argv: readonly string[], env: Environment): number | undefined {
  return readSize('--memory', readFlags({ memory: OPTIONS.memory }, argv, env).values.memory, []);
}

function readSize(flag: string, text: string | undefined, problems: string[]): number | undefined {
  if (text === undefined) return undefined;
  const [, amount, unit = 'B'] = /^(\d+(?:\.\d+)?) ?(?:([KMGT])I?)?B?$/.exec(text.toUpperCase()) ?? [];
  const bytes = Math.floor(Number(amount) * 1024 ** 'BKMGT'.indexOf(unit));
  if (bytes >= 2 ** 20 && bytes <= 2 ** 40) return bytes;
  problems.push(`${flag} must be from 1MB to 1TB, such as 256MB or 4GB, not '${text}'`);
  return undefined;
}

/** Origins as browsers send them: lower case, without a default port or a trailing slash. */
function readOrigins(text: string | undefined, problems: string[]): string[] {
  return readList(text).map((origin) => {
    if (/^https?:\/\/[^/*]+\/?$/i.test(origin) && URL.canParse(origin)) return new URL(origin).origin;
    if (origin !== '*')
      problems.push(`--cors takes * or origins like http://localhost:3000, not '${origin}'`);
    return origin;
  });
}

function readTls({ values }: Reading<typeof OPTIONS>, problems: string[]): StartOptions['tls'] {
  const { tlsCert: cert, tlsKey: key } = values;
  const names = readList(values.tlsNames?.toLowerCase());
  for (const name of names) {
    const isValid = name.includes(':')
      ? URL.canParse(`http://[${name}]`)
      : /^(\*\.)?[\w-]+(\.[\w-]+)*$/.test(name) &&
        URL.canParse(`http://${name}`) &&
        new URL(`http://${name}`).hostname === name;
    if (!isValid) problems.push(`--tls-names takes host names and addresses without a port, not '${name}'`);
  }
  if (values.regionHosts) names.push(...REGION_HOSTS);
  if (cert !== undefined && key !== undefined) return { names, files: { cert, key } };
  if (cert !== key) problems.push('--tls-cert and --tls-key must be given together');
  return { names };
}

function readRegions(
  list: string,
  keepsNames: boolean,
  problems: string[],
): Pick<StartOptions, 'regions' | 'regionSpellings'> {
  const given = list.split(',').map((name) => name.trim());
  const regions = Object.freeze(keepsNames ? given : given.map(displayedRegionName));
  const seen = new Set<string>();
  for (const name of regions) {
    const folded = foldedRegionName(name);
    const problem = regionNameProblem(name);
    if (name === '') problems.push('--regions holds an empty name');
    else if (problem !== undefined) problems.push(`--regions: ${problem}`);
    else if (seen.has(folded)) problems.push(`--regions names '${name}' twice`);
    seen.add(folded);
  }
  return { regions, regionSpellings: Object.freeze(given.filter((name) => !regions.includes(name))) };
}

function readStaleness(
  text: string | undefined,
  regionCount: number,
  isUnsafePermitted: boolean,
  problems: string[],
): StartOptions['staleness'] {
  const published = regionCount > 1 ? STALENESS_MIN.several : STALENESS_MIN.one;
  if (text === undefined) return { ...published };
  const match = /^(\d{1,12}),\s*(\d{1,12})$/.exec(text);
  if (match === null) {
    problems.push(`--staleness must be K,T: whole numbers of operations and of seconds, not '${text}'`);
    return { ...published };
  }
  const staleness = { operations: Number(match[1]), seconds: Number(match[2]) };
  for (const bound of ['operations', 'seconds'] as const) {
    const min = isUnsafePermitted ? 1 : published[bound];
    const value = staleness[bound];
    if (value > STALENESS_MAX[bound]) {
      problems.push(`--staleness: at most ${STALENESS_MAX[bound]} ${bound}, not ${value}`);
    } else if (value < min) {
      const advice = isUnsafePermitted ? '' : '; --unsafe-bounds permits less, for tests';
      problems.push(
        `--staleness: at least ${min} ${bound} for ${regionCount} region(s), not ${value}${advice}`,
      );
    }
  }
  return staleness;
}

function readData(reading: Reading<typeof OPTIONS>, problems: string[]): string | undefined {
  const { values, sources } = reading;
  if (!values.ephemeral) return values.data;
  // A flag overrides a variable, but two flags or two variables contradict each other.
  const dataSource = sources.get('data');
  const ephemeralSource = sources.get('ephemeral');
  if (dataSource === undefined) return undefined;
  if (dataSource === ephemeralSource)
    problems.push('--data and --ephemeral contradict each other: state is kept or deleted');
  return dataSource === 'flag' ? values.data : undefined;
}

function readLatency(text: string, regions: readonly string[], problems: string[]): Latency {
  if (text === 'none') return { kind: text };
  if (text === 'real') {
    for (const region of regions) {
      if (!REGION_NAMES.includes(region)) {
        problems.push(`--latency real needs regions of Azure, and '${region}' is none that is known`);
      }
    }
    return { kind: text };
  }
  const ms = /^\d{1,5}(\.\d{1,3})?$/.test(text) ? Number(text) : Number.NaN;
  if (!(ms <= LATENCY_MS_MAX)) {
    problems.push(`--latency must be none, real, or milliseconds from 0 to ${LATENCY_MS_MAX}, not '${text}'`);
    return { kind: 'none' };
  }
  return { kind: 'fixed', ms };
}

function readTopology(text: string, regions: readonly string[], problems: string[]): Topology {
  const [kind, hub] = text.includes(':')
    ? [text.slice(0, text.indexOf(':')), text.slice(text.indexOf(':') + 1)]
    : [text];
  switch (kind) {
    case 'auto':
    case 'mesh':
    case 'chain':
    case 'tree':
      if (hub === undefined) return { kind };
      break;
    case 'star':
      if (hub === undefined) return { kind };
      if (regions.includes(spellingAmong(regions, hub))) return { kind, hub: spellingAmong(regions, hub) };
      problems.push(`--topology: the hub of a star must be one of the regions, not '${hub}'`);
      return { kind };
  }
  problems.push(`--topology must be auto, mesh, star, star:REGION, chain or tree, not '${text}'`);
  return { kind: 'auto' };
}

function checkConsistency({ values }: Reading<typeof OPTIONS>, problems: string[]): void {
  if (values.consistency === 'Strong' && values.write === 'multi') {
    problems.push('--consistency Strong needs --write single: several write regions cannot agree in time');
  }
}

function checkPorts(port: number, regionCount: number, problems: string[]): void {
  if (port === 0) return;
  if (port + MANAGEMENT_OFFSET > 65_535) {
    problems.push(
      `--port ${port} leaves no room: management listens on ${port + MANAGEMENT_OFFSET}, above 65535`,
    );
  }
  if (regionCount >= MANAGEMENT_OFFSET) {
    problems.push(
      `${regionCount} regions do not fit below the management port; use at most ${MANAGEMENT_OFFSET - 1}, ` +
        'or --port 0 for free ports',
    );
  }
}

/** The messages echo no value, since these URLs may hold passwords. */
function checkEngines(log: string, directory: string, problems: string[]): void {
  if (/^postgres(ql)?:\/\//.test(log)) {
    problems.push('--log postgres://… is not available in this version of start; use orrery node');
  } else if (log !== 'file') problems.push('--log must be file or postgres://…');
  if (directory.startsWith('etcd://')) {
    problems.push('--directory etcd://… is not available in this version of start; use orrery cluster');
  } else if (directory !== 'embedded') {
    problems.push('--directory must be embedded or etcd://…');
  }
}

/** The message names only the flag: a key does not belong in a terminal's scrollback or a log. */
function checkKey(key: string, problems: string[]): void {
  const isBase64 = Buffer.from(key, 'base64').toString('base64') === key;
  if (!isBase64) problems.push('--key must be base64, with its padding');
}

function readMongoAddress(text: string | undefined, problems: string[]): Settings['mongoAddress'] {
  if (text === undefined) return undefined;
  const [, host = '', port] = /^([\w.-]+|\[[\da-f:]+\]):([1-9]\d{0,4})$/.exec(text.toLowerCase()) ?? [];
  if (!(Number(port) < 65_536)) problems.push('--mongo-address must be HOST:PORT, such as localhost:10255');
  return { host, port: Number(port) };
}

function readRegionHosts(
  values: Reading<typeof OPTIONS>['values'],
  problems: string[],
): Settings['regionHosts'] {
  if (!values.regionHosts) return undefined;
  if (values.host !== OPTIONS.host.default || values.singleEndpoint)
    problems.push('--region-hosts serves only this machine; leave out --host and --single-endpoint');
  return REGION_HOSTS;
}
