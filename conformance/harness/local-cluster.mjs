// Starts `orrery cluster up` for a suite of `external/`.
import { launch, makeDataFolder, readyLine } from './program.mjs';
import { requireProgram } from './requirements.mjs';

const START_MS_MAX = 180_000;
const KEY = 'C2y6yDjf5/R+ob0N8A7Cgv30VRDJIWEHLM+4QDU5DE2nQ9nDuVTqobD4b8mGGyPMbIZnqyMsEcaGQy67XIw/Jw==';

/**
 * Regions of two nodes each. `account` has further settings for `PATCH /account`. Resolves with the fields of
 * the ready line, the `key`, and `stop`.
 */
export async function startLocalCluster(flags, regions = ['West US', 'North Europe'], account = {}) {
  requireProgram('etcd', 'install it, PostgreSQL and Patroni as docs/operating/cluster.md says');
  const fixed = ['--json', '--port=0', '--allow-faults', `--regions=${regions}`];
  const cluster = launch(['cluster', 'up', ...fixed, `--data=${await makeDataFolder()}`, ...flags]);
  const ready = JSON.parse(await readyLine(cluster, (line) => line.includes('"ready"'), START_MS_MAX));
  const stop = async () => {
    cluster.child.kill('SIGINT');
    await cluster.exited;
  };
  // As in `orrery start`, so that the same scenarios get the same answers.
  const response = await fetch(new URL('account', ready.management), {
    method: 'PATCH',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ rateLimit: false, ...account }),
  });
  if (response.ok) return { ...ready, key: KEY, stop };
  await stop();
  throw new Error(`the cluster refuses its settings: ${await response.text()}`);
}
