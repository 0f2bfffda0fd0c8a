// What a caller waits for at half of what the server can do, with requests that do not wait for each other.
// The control gets the same requests at the same rate, and has nothing but a group commit behind node:http.
import { compareLatencies } from '../lib/latency.mjs';
import { runLoad } from '../lib/load.mjs';
import { disposeAll, startBareDurable, startBuilds } from '../lib/servers.mjs';
import { makeContainer, makeDatabase } from '../lib/wire.mjs';

/** Enough for checkpoints of a real size. A minute of upserts covers a whole round of them. */
const ITEMS = 50_000;

/** See `compareLatencies`. */
export async function measureHalfLoad(regions, settings) {
  const [servers, bare] = [await startBuilds({ regions }), await startBareDurable()];
  try {
    const common = { warmupSeconds: 0.5, items: ITEMS };
    const run = ({ port, pid }, job) => runLoad({ ...common, port, serverPid: pid, ...job });
    for (const server of servers) {
      await makeDatabase(server.port);
      common.containerLink = await makeContainer(server.port, 'half');
      await run(server, { scenario: 'create', count: ITEMS });
    }
    const setup = {
      title: regions === 1 ? '1 region' : `${regions} regions`,
      peer: 'A bare server that syncs its writes',
      servers,
      control: bare,
      peakOf: async (server, scenario, seconds) => (await run(server, { scenario, seconds })).perSecond,
      runAt: (server, scenario, rate, seconds) => run(server, { scenario, rate, seconds }),
    };
    return await compareLatencies(setup, settings);
  } finally {
    await disposeAll([...servers, bare]);
  }
}
