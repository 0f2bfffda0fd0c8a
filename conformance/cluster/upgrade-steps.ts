/** What the tests of upgrades share. CLUSTER_RELEASE is the folder of the built release that they start from. */
import { readFileSync, rmSync } from 'node:fs';
import { expect, onTestFinished, vi } from 'vitest';
import { WELL_KNOWN_KEY } from '../../src/config/index.ts';
import { ACCOUNT_ID, apiConnections } from '../../src/server/index.ts';
import { clientsOf } from '../fixtures/five-apis.ts';
import { ENTRY, REGIONS, RealCluster, until } from './real-cluster.ts';

/** Both mixed regions and regions of different releases occur on the way. */
export const ORDER = ['A-1', 'B-1', 'A-2', 'C-1', 'B-2', 'C-2'];
export const eventually = (work) => vi.waitFor(work, { timeout: 45_000, interval: 1_000 });

/** Prints the step that begins, with the seconds since the start of the test's process. */
export function announce(step: string): void {
  process.stdout.write(`${process.uptime().toFixed(0).padStart(4)} s  ${step}\n`);
}

/** Starts three regions of two nodes and two shards with the release. */
export async function startRelease(): Promise<RealCluster> {
  announce(`starting ${ORDER.length} nodes of ${process.env.CLUSTER_RELEASE}`);
  const cluster = new RealCluster(REGIONS, { sharesLoopback: true });
  onTestFinished(({ task }) => cluster.close({ keepsFiles: task.result.state === 'fail' }));
  await cluster.start(['--nodes=2', '--shards=2'], process.env.CLUSTER_RELEASE);
  return cluster;
}

export const programOf = ({ local }: RealCluster, name: string) => local.workspace.programs.get(name);

/** Starts a stopped node with this build, or with the release. */
export function startWith(cluster: RealCluster, name: string, build: 'this' | 'release'): void {
  const program = programOf(cluster, name);
  const { argv } = program.options;
  const entry = build === 'this' ? ENTRY : `${process.env.CLUSTER_RELEASE}/dist/cli/main.js`;
  argv[argv.indexOf(process.execPath) + 1] = entry;
  program.start();
}

export const logOf = ({ path }: RealCluster, name: string) =>
  readFileSync(`${path}/logs/${name}.log`, 'utf8');

export function expectCleanLogs(cluster: RealCluster): void {
  const lines = ORDER.flatMap((name) => logOf(cluster, name).split('\n'));
  expect(
    lines.filter((line) => /"level":"error"|format|damaged|AssertionError|TypeError/.test(line)),
  ).toEqual([]);
}

/** The account's cluster version, as a node of this build has it. */
export async function versionAt({ local }: RealCluster, name: string): Promise<number | undefined> {
  return (await local.nodes.view(local.nodes.all.find((node) => node.name === name)))?.clusterVersion;
}

/** Lends new clients of all five APIs at one node. */
export async function atNode<T>(
  { local }: RealCluster,
  name: string,
  use: (clients) => Promise<T>,
): Promise<T> {
  const { host, ports, region } = local.nodes.all.find((node) => node.name === name);
  const apis = apiConnections({
    host,
    ports,
    region,
    account: ACCOUNT_ID,
    key: WELL_KNOWN_KEY,
    isGlobal: false,
  });
  const clients = clientsOf({ endpoint: `http://${host}:${ports.sql}/`, apis });
  return use(clients).finally(clients.close);
}

/** The release refuses the node's upgraded disk, and with an empty one the cluster refuses the release. */
export async function expectReleaseKeptOut(cluster: RealCluster, name: string): Promise<void> {
  announce('checking that the cluster keeps the older release out');
  const refusals = () => logOf(cluster, name).split("release is too old for the cluster's data").length;
  for (const losesDisk of [false, true]) {
    await programOf(cluster, name).stop();
    if (losesDisk) rmSync(`${cluster.path}/nodes/${name}`, { recursive: true });
    const before = refusals();
    startWith(cluster, name, 'release');
    await until(() => refusals() > before && programOf(cluster, name).pid === undefined);
  }
}
