/** `orrery emulator`: the flags and variables of Microsoft's Linux emulator, as options of a server. */
import { readApiPorts } from './api-options.ts';
import { type Environment, type Reading, readFlags } from './flags.ts';
import { flagOf, type Option, type OptionTable, variableOf } from './option.ts';
import { OPTIONS, WELL_KNOWN_KEY } from './options.ts';
import { EMPTY_KEY_PROBLEM, readOptions, type StartOptions } from './start-options.ts';

const PORT = { type: 'integer', placeholder: 'N', min: 0, max: 65_535 } as const;
const PATH = { type: 'text', placeholder: 'PATH', default: undefined } as const;
const PROTOCOL = { type: 'choice', choices: ['http', 'https', 'https-insecure'] } as const;
const NO_EFFECT = 'Has no effect: ';

const ignoredSwitch = (variable: string | false, reason: string) =>
  ({ type: 'switch', default: undefined, variable, help: `${NO_EFFECT}${reason}.` }) as const;
const ignoredText = (variable: string | false, reason: string) =>
  ({
    type: 'text',
    placeholder: 'VALUE',
    default: undefined,
    variable,
    help: `${NO_EFFECT}${reason}.`,
  }) as const;

export const EMULATOR_OPTIONS = {
  port: { ...PORT, default: 8081, variable: 'PORT', help: 'Port of the NoSQL API.' },
  protocol: {
    ...PROTOCOL,
    default: 'http',
    variable: 'PROTOCOL',
    help: 'The scheme of the printed endpoint. The port takes both HTTP and HTTPS.',
  },
  healthPort: {
    ...PORT,
    default: 8080,
    variable: 'HEALTH_PORT',
    help: 'Port of /alive, /ready and /status.',
  },
  enableExplorer: {
    type: 'switch',
    default: true,
    variable: 'ENABLE_EXPLORER',
    help: 'Serve the console and management on --explorer-port, and not on a free port.',
  },
  explorerPort: { ...PORT, default: 1234, variable: 'EXPLORER_PORT', help: 'Port of the console.' },
  gatewayEndpoint: {
    ...PATH,
    placeholder: 'HOST',
    variable: 'GATEWAY_PUBLIC_ENDPOINT',
    help: 'The name by which clients reach the server. The development certificate gets it.',
  },
  keyFile: {
    ...PATH,
    variable: 'KEY_FILE',
    help: 'A file with the account key, in place of the well-known one.',
  },
  dataPath: {
    ...PATH,
    variable: 'DATA_PATH',
    help: 'The data directory: /data in the image, or else a temporary one.',
  },
  certPath: { ...PATH, variable: 'CERT_PATH', help: 'A PKCS #12 certificate; CERT_SECRET has its password.' },
  logLevel: {
    type: 'choice',
    choices: ['quiet', 'error', 'warn', 'info', 'debug', 'trace'],
    default: undefined,
    variable: 'LOG_LEVEL',
    help: 'Lowest level that is logged to standard error; info unless given.',
  },
  defaultConsistencyLevel: {
    ...OPTIONS.consistency,
    default: undefined,
    variable: 'DEFAULT_CONSISTENCY_LEVEL',
    help: 'Default consistency level of the account; Strong unless given.',
  },
  enableInitData: {
    type: 'switch',
    default: false,
    variable: 'ENABLE_INIT_DATA',
    see: 'reference/test-tools.md#init-scripts',
    help: 'Create what the .csh scripts in --init-path describe.',
  },
  initPath: { ...PATH, default: '/init', variable: 'INIT_PATH', help: 'The folder of those scripts.' },
  explorerProtocol: ignoredText('EXPLORER_PROTOCOL', 'the console takes both HTTP and HTTPS'),
  enableTelemetry: ignoredSwitch('ENABLE_TELEMETRY', 'Orrery sends no usage data'),
  enableOtlp: ignoredSwitch('ENABLE_OTLP_EXPORTER', "metrics are at /metrics on the console's port"),
  enableConsole: ignoredSwitch('ENABLE_CONSOLE_EXPORTER', "metrics are at /metrics on the console's port"),
  verbose: ignoredSwitch('VERBOSE', 'there is no PostgreSQL whose log it could show'),
  queryBufferSize: ignoredText('QUERY_BUFFER_SIZE_KB', 'large results are paged'),
  gatewayEngine: ignoredText(false, 'there is one gateway'),
  changeStreamRetentionSizeMb: ignoredText(false, 'the change feed is not limited by size'),
  enablePackageUpdate: ignoredSwitch(false, 'Orrery never updates itself'),
  json: OPTIONS.json,
} as const satisfies OptionTable;

/** The variables of the older emulator, which Testcontainers for Python sets. */
const CLASSIC = 'AZURE_COSMOS_EMULATOR_';
const CLASSIC_HONOURED = ['KEY', 'IP_ADDRESS_OVERRIDE', 'ENABLE_DATA_PERSISTENCE'].map(
  (name) => CLASSIC + name,
);
const LOG_LEVELS: Readonly<Record<string, string>> = { quiet: 'silent', trace: 'debug' };

export interface EmulatorOptions {
  readonly start: StartOptions;
  readonly protocol: 'http' | 'https';
  readonly health: { readonly port: number; readonly isRequired: boolean };
  readonly hasExplorer: boolean;
  /** The folder of the init scripts, if they are to run. */
  readonly initPath: string | undefined;
  /** One line for each given setting that has no effect. */
  readonly notes: readonly string[];
}

type EmulatorReading = Reading<typeof EMULATOR_OPTIONS>;

/** `ORRERY_` variables set what the emulator has no setting for. Returns the problems if there are any. */
export function readEmulatorOptions(
  argv: readonly string[],
  env: Environment,
  readText: (path: string) => string,
): EmulatorOptions | string[] {
  const reading = readFlags(EMULATOR_OPTIONS, withSwitchValuesJoined(argv), env);
  const { values, sources, positionals } = reading;
  const problems = [...reading.problems, ...positionals.map((word) => `unexpected argument '${word}'`)];
  const variables = { ...env, ...variablesOf(reading, env, readKey(values.keyFile, readText, problems)) };
  // The public key in place of a secret that did not arrive would open the data ports.
  if (env.ORRERY_KEY === '' && !variables.ORRERY_KEY) problems.push(EMPTY_KEY_PROBLEM);
  if (problems.length > 0) return problems;
  const result = readOptions([`--json=${values.json}`, '--port=0'], variables);
  if (result.kind === 'problems') return [...result.problems];
  const { certPath: archive, port, enableExplorer, explorerPort } = values;
  const { settings, key } = result.options;
  const protocol = values.protocol === 'http' && !settings.requireTls ? 'http' : 'https';
  const start: StartOptions = {
    ...result.options,
    // As Microsoft's emulator, it serves data to every client with the public key. Management stays closed.
    ...(key === WELL_KNOWN_KEY && { settings: { ...settings, remoteClients: 'served' } }),
    // The other APIs keep their default ports, although the options above were read with `--port=0`.
    apis: readApiPorts(readFlags(OPTIONS, [], { ...variables, ORRERY_PORT: undefined }), []),
    emulator: { port, managementPort: enableExplorer ? explorerPort : 0, protocol },
    ...(archive && { tls: { names: [], files: { archive, passphrase: env.CERT_SECRET ?? '' } } }),
  };
  return {
    start,
    protocol,
    health: { port: values.healthPort, isRequired: sources.has('healthPort') },
    hasExplorer: enableExplorer,
    initPath: values.enableInitData ? values.initPath : undefined,
    notes: notesOf(reading, env),
  };
}

/** The emulator accepts `--enable-explorer false`, but `readFlags` needs `--enable-explorer=false`. */
function withSwitchValuesJoined(argv: readonly string[]): string[] {
  const words: string[] = [];
  for (const word of argv) {
    const isValue = /^(true|false)$/i.test(word) && /^--[^=]+$/.test(words.at(-1) ?? '');
    words.push(isValue ? `${words.pop()}=${word}` : word);
  }
  return words;
}

function readKey(
  path: string | undefined,
  readText: (path: string) => string,
  problems: string[],
): string | undefined {
  if (path === undefined) return undefined;
  try {
    const key = readText(path).trim();
    if (key === '') problems.push(`the key file ${path} is empty`);
    return key;
  } catch (error) {
    problems.push(`the key file ${path} cannot be read (${Object(error).code ?? Object(error).message})`);
    return undefined;
  }
}

/** The variables of `orrery start` for the emulator's settings and defaults: one region, and one address. */
function variablesOf({ values }: EmulatorReading, env: Environment, key: string | undefined): Environment {
  const { logLevel, dataPath, defaultConsistencyLevel: level } = values;
  const write = env.ORRERY_WRITE || 'single';
  const isKept = env.ORRERY_DATA && env[`${CLASSIC}ENABLE_DATA_PERSISTENCE`]?.toLowerCase() !== 'false';
  const data = dataPath ?? (isKept ? env.ORRERY_DATA : undefined);
  const ownKey = key ?? (env[`${CLASSIC}KEY`] || env.ORRERY_KEY);
  const isOpen = (ownKey || WELL_KNOWN_KEY) === WELL_KNOWN_KEY && !env.ORRERY_OIDC_ISSUER;
  const names = [env.ORRERY_TLS_NAMES, hostOf(values.gatewayEndpoint), env[`${CLASSIC}IP_ADDRESS_OVERRIDE`]];
  return {
    ORRERY_REGIONS: env.ORRERY_REGIONS || 'South Central US',
    ORRERY_WRITE: write,
    ORRERY_CONSISTENCY: level ?? (env.ORRERY_CONSISTENCY || (write === 'single' ? 'Strong' : 'Session')),
    ORRERY_SINGLE_ENDPOINT: 'true',
    ORRERY_DATA: data,
    ORRERY_EPHEMERAL: data === undefined ? 'true' : env.ORRERY_EPHEMERAL,
    ORRERY_KEY: ownKey,
    // Tests sign their own tokens for the emulator. With the public key, every caller has full access anyway.
    ORRERY_ACCEPT_ANY_TOKEN: env.ORRERY_ACCEPT_ANY_TOKEN || `${isOpen}`,
    ORRERY_TLS_NAMES: names.filter(Boolean).join(','),
    ORRERY_LOG_LEVEL: logLevel === undefined ? env.ORRERY_LOG_LEVEL : (LOG_LEVELS[logLevel] ?? logLevel),
  };
}

/** The host in a host name, a `HOST:PORT` or a URL. */
function hostOf(endpoint: string | undefined): string | undefined {
  const url = endpoint?.includes('://') ? endpoint : `http://${endpoint}`;
  return endpoint !== undefined && URL.canParse(url)
    ? new URL(url).hostname.replace(/^\[|\]$/g, '')
    : endpoint;
}

function notesOf({ sources }: EmulatorReading, env: Environment): string[] {
  const ignored = [...sources].flatMap(([name, source]) => {
    const option: Option = EMULATOR_OPTIONS[name];
    const label = source === 'flag' ? flagOf(name) : variableOf(name, option);
    return option.help.startsWith(NO_EFFECT)
      ? [`${label} has no effect: ${option.help.slice(NO_EFFECT.length, -1)}`]
      : [];
  });
  const classic = Object.keys(env).filter(
    (name) => name.startsWith(CLASSIC) && !CLASSIC_HONOURED.includes(name),
  );
  return [
    ...ignored,
    ...classic.map((name) => `${name} has no effect: all five APIs listen, and partitions are not counted`),
    ...(env.ORRERY_PORT ? ['ORRERY_PORT has no effect: the emulator takes PORT'] : []),
  ];
}
