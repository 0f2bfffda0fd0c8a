// `orrery cluster up` with one region and one container, for each of the builds that a run compares.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { createInterface } from 'node:readline';
import { builds } from './servers.mjs';
import { makeContainer, makeDatabase } from './wire.mjs';

/**
 * Runs `work(clusters)`, and stops them. A cluster has its build's fields, the processes `leader`, `standby` and
 * `primary`, the `containerLink`, and the `postgresUrl` of the primary. A node has its `port`.
 */
export async function withClusters(work) {
  const [clusters, stops] = [[], []];
  try {
    for (const build of builds()) {
      const data = mkdtempSync(`${tmpdir()}/orrery-bench-`);
      const flags = [
        '--json',
        '--port=0',
        '--regions=A',
        '--lease=4000',
        `--data=${data}`,
        '--log-level=warn',
      ];
      const argv = [`${build.checkout}/dist/cli/main.js`, 'cluster', 'up', ...flags];
      const up = spawn(process.execPath, argv, { stdio: ['ignore', 'pipe', 'inherit'] });
      const exited = once(up, 'exit');
      stops.push(async () => {
        up.kill();
        await exited;
        rmSync(data, { recursive: true, force: true });
      });
      const [line] = await Promise.race([once(createInterface(up.stdout), 'line'), exited]);
      if (typeof line !== 'string') throw new Error(`the cluster of ${build.name} did not start`);
      clusters.push({ ...build, ...(await prepare(JSON.parse(line), data)) });
    }
    return await work(clusters);
  } finally {
    await Promise.all(stops.map((stop) => stop()));
  }
}

async function prepare({ processes, management }, data) {
  const nodes = processes
    .filter(({ kind }) => kind === 'node')
    .map((node) => ({ ...node, port: Number(new URL(node.endpoint).port) }));
  // The balancer would split the busy range and move a half, and the leader would then pass on its requests.
  const body = JSON.stringify({ rateLimit: false, balancing: false });
  const patched = await fetch(`${management}account`, { method: 'PATCH', body });
  if (!patched.ok) throw new Error(`PATCH /account: ${await patched.text()}`);
  await makeDatabase(nodes[0].port);
  const containerLink = await makeContainer(nodes[0].port, 'items');
  const shards = await (await fetch(`${management}shards`)).json();
  const { shard } = shards.find(({ containers }) => containers.includes('bench/items'));
  const [leader, standby] = nodes[0].shards.includes(shard) ? nodes : nodes.toReversed();
  const primary = processes.find(({ role }) => role === 'primary');
  const kept = JSON.parse(readFileSync(`${data}/cluster.json`, 'utf8'));
  const postgresUrl = `postgres://postgres:${kept.password}@127.0.0.1:${kept[`port of ${primary.name}`]}/postgres`;
  return { leader, standby, primary, containerLink, postgresUrl };
}
