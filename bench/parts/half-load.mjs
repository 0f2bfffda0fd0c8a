// What a caller waits for at half of what the server can do, with requests that do not wait for each other.
// The control gets the same requests at the same rate, and has nothing but a group commit behind node:http.
import { runLoad } from '../lib/load.mjs';
import { startBareDurable, startOrrery } from '../lib/servers.mjs';
import { ROUNDS, spreadOf } from '../lib/statistics.mjs';
import { makeContainer, makeDatabase } from '../lib/wire.mjs';

const ITEMS = 1000;

/** For `read` and `upsert`: the rate, and each server's latencies over rounds of `seconds`. */
export async function measureHalfLoad(regions, { seconds }) {
  const [server, bare] = [await startOrrery({ regions }), await startBareDurable()];
  try {
    await makeDatabase(server.port);
    const common = { seconds, containerLink: await makeContainer(server.port, 'half'), items: ITEMS };
    const run = ({ port, pid }, job) => runLoad({ ...common, port, serverPid: pid, ...job });
    await run(server, { scenario: 'create', count: ITEMS });
    const figures = { regions };
    for (const scenario of ['read', 'upsert']) {
      const { perSecond } = await run(server, { scenario, warmupSeconds: seconds });
      const job = { scenario, rate: perSecond / 2, warmupSeconds: seconds / 8 };
      await run(bare, { ...job, seconds: seconds / 2 });
      const sides = [server, bare].map((target) => ({ target, rounds: [] }));
      for (let round = 0; round < ROUNDS; round++)
        for (const { target, rounds } of round % 2 === 0 ? sides : sides.toReversed())
          rounds.push(await run(target, job));
      const [ours, control] = sides.map(({ rounds }) => ({
        p50Ms: spreadOf(rounds.map(({ p50Ms }) => p50Ms)),
        p99Ms: spreadOf(rounds.map(({ p99Ms }) => p99Ms)),
      }));
      figures[scenario] = { rate: job.rate, ours, control };
    }
    return { ...figures, ...server.memory() };
  } finally {
    await Promise.all([server.dispose(), bare.dispose()]);
  }
}
