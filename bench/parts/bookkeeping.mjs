// What several write regions cost a write in its own region: vectors, contexts and tokens that name them all, and
// with the links up what it takes to send the write on and to hear that it has arrived.

import { processTree } from '../../conformance/harness/process-figures.mjs';
import { runInTurns } from '../lib/in-turns.mjs';
import { runLoad } from '../lib/load.mjs';
import { startOrrery } from '../lib/servers.mjs';
import { median } from '../lib/statistics.mjs';
import { makeContainer, makeDatabase } from '../lib/wire.mjs';

const ITEMS = 1000;
/** Each with new processes: no two are compiled quite alike. */
const ROUNDS = 3;
const FIRST_REGION = 'West US';
/** The quicker kind of account with one region: `--write single` prepares each write for a failover. */
const ONE = { regions: 1, flags: ['--write', 'multi', '--isolation', 'process'] };
const SEVERAL = { regions: 3, flags: ['--write', 'multi', '--isolation', 'process'] };
/** So many writes a second leave the other regions room on the same machine. */
const SHARED_RATE = 2_000;

export async function measureBookkeeping({ seconds }) {
  const rounds = [];
  for (let round = 0; round < ROUNDS; round++) {
    const single = await startFirst(ONE, seconds);
    const linked = await startFirst(SEVERAL, seconds);
    // Both go through the same, so that neither is warmer when they are compared.
    const aloneAtRate = await runLoad({ ...single.upserts, rate: SHARED_RATE });
    const linkedAtRate = await runLoad({ ...linked.upserts, rate: SHARED_RATE });
    await isolateFirst(linked.server);
    const [alone, cutOff] = await runInTurns([single.upserts, linked.upserts], seconds);
    await Promise.all([single.server.dispose(), linked.server.dispose()]);
    rounds.push({ alone, cutOff, aloneAtRate, linkedAtRate });
  }
  const ratio = (of) => median(rounds.map(of));
  return {
    rounds,
    throughputRatio: ratio(({ alone, cutOff }) => cutOff.perSecond / alone.perSecond),
    cpuRatio: ratio(({ alone, cutOff }) => cutOff.cpuUs / alone.cpuUs),
    linkedCpuRatio: ratio(({ aloneAtRate, linkedAtRate }) => linkedAtRate.cpuUs / aloneAtRate.cpuUs),
  };
}

/**
 * Each region is a process of its own, and the first is measured. On a machine with few cores the others take what it
 * could use, with each write that they get. So its throughput counts where it is cut off, and with the links up its
 * processor time, at one rate with and without them: the fewer writes share a group commit, the more each costs.
 */
async function startFirst({ regions, flags }, seconds) {
  const server = await startOrrery({ regions, flags });
  await makeDatabase(server.port);
  const containerLink = await makeContainer(server.port, 'bookkeeping');
  const [, first] = processTree(server.pid);
  const common = { port: server.regionPort(0), serverPid: first, seconds, containerLink, items: ITEMS };
  await runLoad({ ...common, scenario: 'create', count: ITEMS });
  return { server, upserts: { ...common, scenario: 'upsert' } };
}

async function isolateFirst(server) {
  const body = JSON.stringify({ kind: 'isolate', region: FIRST_REGION });
  const headers = { 'content-type': 'application/json' };
  const answer = await fetch(`http://127.0.0.1:${server.managementPort}/faults`, {
    method: 'POST',
    headers,
    body,
  });
  if (!answer.ok) throw new Error(`isolating the first region: ${answer.status} ${await answer.text()}`);
}
