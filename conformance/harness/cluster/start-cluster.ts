/** Starts a cluster where a test asks for `orrery start`. */
import { setTimeout as sleep } from 'node:timers/promises';
import { apiConnections } from '../../../dist/server/index.js';
import { FaultClient } from '../fault-client.ts';
import { launch } from '../program.mjs';
import type { ReadyEvent, Running, StartRequest } from '../running-server.ts';
import { KEY } from '../sdks.ts';
import { GLOBAL_CASSANDRA_PORT, MANAGEMENT_PORT, PEER_PORT, PORTS } from './addresses.ts';
import { clusterFlags } from './cluster-flags.ts';
import { ClusterFront, probe } from './cluster-front.ts';
import { type Layout, openLayout, saveLayout } from './cluster-layout.ts';

const START_MS_MAX = 120_000;

export async function startCluster(data: string, request: StartRequest): Promise<Running> {
  const flags = clusterFlags(request.flags ?? [], request.env);
  const layout = await openLayout(data, flags, request.spareRegions ?? []);
  const front = new ClusterFront(layout);
  await front.open();
  await saveLayout(data, layout);
  const nodes = launchNodes(data, layout, flags.node, request);
  let isWanted = true;
  const kill = (signal: NodeJS.Signals) => {
    isWanted = false;
    // No node remains to which the others could move their clients.
    for (const { child } of nodes) child.kill(signal === 'SIGTERM' ? 'SIGINT' : signal);
  };
  const logs = () => nodes.flatMap(({ output }) => output.stderr.slice(-20)).join('\n');
  // A standby would hide the death of a node from the test.
  for (const { exited, output } of nodes)
    void exited.then(({ code }) => {
      if (isWanted && code !== null) throw new Error(`a node ended (${code}):\n${output.stderr.join('\n')}`);
    });
  const exited = Promise.all(nodes.map((node) => node.exited)).then(async (exits) => {
    await front.close();
    return exits.find(({ code }) => code !== 0) ?? exits[0];
  });
  const deadline = Date.now() + START_MS_MAX;
  for (;;) {
    const ready = await readyEvent(data, layout, flags.apis);
    if (ready !== undefined) {
      front.isStarting = false;
      await addLatency(ready, flags.latencyMs);
      return { process: { kill }, exited, ready };
    }
    if (Date.now() > deadline || nodes.some(({ child }) => child.exitCode !== null)) {
      kill('SIGKILL');
      await exited;
      throw new Error(`the cluster does not become ready:\n${logs()}`);
    }
    await sleep(250);
  }
}

function launchNodes(data: string, { sites }: Layout, flags: string[], { env, launcher }: StartRequest) {
  const common = [
    ...['node', ...flags, '--log-durability=managed'],
    `--global-cassandra-port=${GLOBAL_CASSANDRA_PORT}`,
    ...Object.entries(PORTS).map(([api, port]) => `--${api === 'sql' ? '' : `${api}-`}port=${port}`),
    ...[`--tls-cert=${data}/credentials/clients.pem`, `--tls-key=${data}/credentials/clients.key`],
  ];
  return sites.flatMap(({ credentials, nodes }) =>
    nodes.map((host) => {
      const own = [`--advertise=${host}:${PEER_PORT}`, `--management-host=${host}`, `--data=${data}/${host}`];
      const variables = { ...env, ORRERY_LOG: `${process.env.TEST_CLUSTER_LOG}` };
      const node = launch([...common, ...own, `--cluster=${credentials}`], variables, launcher);
      if (process.env.TEST_CLUSTER_VERBOSE) node.child.stderr.pipe(process.stderr);
      return node;
    }),
  );
}

/** Undefined until the provider answers, and every node of a serving region is ready and leads a shard. */
async function readyEvent(data: string, layout: Layout, apis: string[]): Promise<ReadyEvent | undefined> {
  const { sites, ports, key } = layout;
  const manage = async (path: string) => (await probe(sites[0].nodes[0], MANAGEMENT_PORT, path))?.body;
  const resourceId = (await manage('/apis'))?.resourceId;
  const view = resourceId && (await manage('/cluster'));
  // A node lists no regions until it has learned of the account.
  if (!view?.regions?.length || !(await manage('/readyz'))) return undefined;
  const serving = view.regions.map((name) => sites.find((site) => site.name === name));
  for (const host of serving.flatMap(({ nodes }) => nodes)) {
    const { leads = [], holdings } = view.nodes.find(({ address }) => address.startsWith(`${host}:`)) ?? {};
    if (leads.length === 0 || !holdings?.isSettled || !(await probe(host, PORTS.sql, '/ready')))
      return undefined;
  }
  const place = (host: string, all: Record<string, number>, region: string) => ({
    endpoint: `http://${host}:${all.sql}/`,
    apis: apiConnections({
      ...{ host, region, account: 'orrery', key: key === KEY ? key : undefined, isGlobal: all === ports },
      ports: Object.fromEntries(apis.map((api) => [api, all[api]])),
    }),
  });
  return {
    ...place('127.0.0.1', ports, sites[0].name),
    regions: serving.map(({ name, host }) => ({ name, ...place(host, PORTS, name) })),
    management: `http://127.0.0.1:${ports.management}`,
    certificate: `${data}/credentials/ca.pem`,
    resourceId,
  };
}

/** Stands in for `--latency MS`, until a test heals all faults. */
async function addLatency({ management, regions }: ReadyEvent, ms: number): Promise<void> {
  if (ms === 0) return;
  for (const { name: from } of regions)
    for (const { name: to } of regions)
      if (from !== to) await new FaultClient(management).add({ kind: 'delay', from, to, ms });
}
