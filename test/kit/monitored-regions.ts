/** What a monitor reads of simulated regions, whose NoSQL clients are counted as a listener would. */
import { unservedSql } from '../../src/api/sql/index.ts';
import { SlowLog } from '../../src/monitor/index.ts';
import { DOCS, KEY_P, sqlClient } from './sql-client.ts';

export function monitoredRegions(world) {
  const log = new SlowLog(world.runtime.forRegion('monitor'), {});
  const around = (handler) => log.requests.counting(handler, unservedSql);
  const deployment = {
    regions: world.names,
    directory: world.directory,
    lags: world.lags,
    metrics: async (name) => (world.isUp(name) ? world.region(name).metrics() : undefined),
    takeCounts: async (name) => (name === 'A' ? [log.takeCounts()] : []),
  };
  let id = 0;
  /** Creates items in A, all at once. */
  const create = (length) => {
    const { send } = sqlClient(world, { region: 'A', around });
    const sending = Array.from({ length }, () => send(`POST ${DOCS}`, { id: `n${id++}`, pk: 'p' }, KEY_P));
    return world.until(Promise.all(sending));
  };
  return { deployment, create };
}
