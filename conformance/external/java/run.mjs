// The Java clients: Cosmos in direct and gateway mode, Spring Data Cosmos, and Table. pom.xml pins them.
// JAVA_MODES=direct selects one mode.
// Needs: Java; for the cluster, what `orrery cluster up` needs.
import { mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import {
  cacheFolder,
  FEATURE_DEPLOYMENTS,
  firstProgram,
  LIFECYCLE_DEPLOYMENTS,
  runScenarios,
  runStep,
  suiteArguments,
} from '../../harness/client-suite.mjs';
import { mavenLibraries, NETTY_FLAGS } from '../../harness/maven.mjs';
import { requireToolchain } from '../../harness/requirements.mjs';

const MULTI_WRITE = [
  'concurrency',
  'search',
  'paging',
  'changes',
  'processors',
  'spring',
  'faults',
  'outage',
];
const DEPLOYMENTS = {
  default: { options: {}, scenarios: ['first', 'table', 'trust', 'recreated', ...MULTI_WRITE] },
  single: { options: { write: 'single' }, scenarios: ['failover'] },
  distant: { options: { latency: 100 }, scenarios: ['session', 'leases'] },
  workers: { options: { workers: 2 }, scenarios: MULTI_WRITE },
  'single-workers': { options: { write: 'single', workers: 2 }, scenarios: ['failover'] },
  ...FEATURE_DEPLOYMENTS,
  ...LIFECYCLE_DEPLOYMENTS,
  cluster: { clusterFlags: [], scenarios: MULTI_WRITE },
  'single-cluster': { clusterFlags: ['--write=single'], scenarios: ['failover'] },
};
/** What `--short` leaves out. Gateway mode shares most of its code with the other languages' suites. */
const LONG = [
  ...['processors', 'spring', 'faults'].map((scenario) => `direct ${scenario}`),
  ...['search', 'paging', 'changes', 'faults'].map((scenario) => `gateway ${scenario}`),
];

const sources = fileURLToPath(new URL('.', import.meta.url));
const options = suiteArguments(DEPLOYMENTS);
const folder = cacheFolder('java');
const [libraries, classes, trustStore] = ['lib', 'classes', 'trust.p12'].map((name) => join(folder, name));
const classPath = [classes, join(libraries, '*')].join(delimiter);
const TRUST = [`-Djavax.net.ssl.trustStore=${trustStore}`, '-Djavax.net.ssl.trustStorePassword=changeit'];

requireToolchain('javac');
mavenLibraries('java');
if (options.install) process.exit();
const { source, printed } = firstProgram('java', 'System.getenv("COSMOS_ENDPOINT")');
compile(source);

const modes = (process.env.JAVA_MODES ?? 'direct,gateway').split(',');
await runScenarios(options, {
  commands: Object.fromEntries(modes.map((mode) => [mode, (scenario) => commandOf(mode, scenario)])),
  first: { command: java(TRUST, 'Shop'), printed },
  prepare({ endpoint, certificate, apis }) {
    rmSync(trustStore, { force: true });
    const store = ['-keystore', trustStore, '-storepass', 'changeit'];
    runStep(folder, 'keytool', '-importcert', '-noprompt', '-file', certificate, ...store);
    // With preferred regions, the client refuses an endpoint that is an IP address.
    return {
      COSMOS_ENDPOINT: `https://localhost:${new URL(endpoint).port}`,
      TABLE_CONNECTION: apis?.table ?? '',
    };
  },
});

function commandOf(mode, scenario) {
  if (options.short && LONG.includes(`${mode} ${scenario}`)) return undefined;
  if (scenario === 'table') return mode === 'gateway' ? java([], 'Tables') : undefined;
  if (scenario === 'lifecycle') return java(TRUST, 'Lifecycle', mode);
  if (scenario === 'spring') return java(TRUST, 'SpringData', mode);
  if (scenario !== 'trust') return java(TRUST, 'Scenarios', mode, scenario);
  // The two settings of docs/reference/clients.md that need no trust store.
  const setting =
    mode === 'direct'
      ? 'EMULATOR_SERVER_CERTIFICATE_VALIDATION_DISABLED'
      : 'HTTP_CONNECTION_WITHOUT_TLS_ALLOWED';
  return java([`-DCOSMOS.${setting}=true`], 'Scenarios', mode, scenario);
}

function java(settings, ...argv) {
  // Without the first setting the client asks a cloud's metadata address which machine it runs on.
  const quiet = ['-DCOSMOS.DISABLE_IMDS_ACCESS=true', '-Dorg.slf4j.simpleLogger.defaultLogLevel=off'];
  const quick = ['-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC'];
  return ['java', ...NETTY_FLAGS, ...quiet, ...quick, ...settings, '-cp', classPath, ...argv];
}

function compile(firstSource) {
  rmSync(classes, { recursive: true, force: true });
  mkdirSync(classes);
  const first = join(folder, 'Shop.java');
  writeFileSync(first, firstSource);
  const files = readdirSync(sources, { recursive: true }).filter((name) => name.endsWith('.java'));
  const flags = ['-nowarn', '-cp', classPath, '-d', classes];
  runStep(sources, 'javac', '-J-XX:TieredStopAtLevel=1', ...flags, first, ...files);
}
