// What a caller waits for at half of what the server can do, with requests that do not wait for each other.
// The control gets the same requests at the same rate, and has nothing but a group commit behind node:http.
import { compareLatencies } from '../lib/latency.mjs';
import { runLoad } from '../lib/load.mjs';
import { disposeAll, startBareDurable, startBuilds } from '../lib/servers.mjs';
import { makeContainer, makeDatabase } from '../lib/wire.mjs';

const ITEMS = 1000;

/** For `read` and `upsert`: the rate, and each server's latencies over rounds of `seconds`. */
export async function measureHalfLoad(regions, { seconds }) {
  const [servers, bare] = [await startBuilds({ regions }), await startBareDurable()];
  try {
    const common = { seconds, items: ITEMS };
    const run = ({ port, pid }, job) => runLoad({ ...common, port, serverPid: pid, ...job });
    for (const server of servers) {
      await makeDatabase(server.port);
      common.containerLink = await makeContainer(server.port, 'half');
      await run(server, { scenario: 'create', count: ITEMS });
    }
    const figures = { regions };
    for (const scenario of ['read', 'upsert']) {
      // The run that finds the highest rate also warms a server up, so the baseline gets it too.
      const peaks = [];
      for (const server of servers) peaks.push(await run(server, { scenario, warmupSeconds: seconds }));
      const job = { scenario, rate: peaks[0].perSecond / 2, warmupSeconds: seconds / 8 };
      await run(bare, { ...job, seconds: seconds / 2 });
      figures[scenario] = {
        rate: job.rate,
        ...(await compareLatencies(servers, bare, (side) => run(side, job))),
      };
    }
    return { ...figures, ...servers[0].memory() };
  } finally {
    await disposeAll([...servers, bare]);
  }
}
