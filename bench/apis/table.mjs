// The Table API beside Azurite. Orrery is durable, Azurite in memory.

import { tableClient, withTableTargets } from '../../conformance/harness/table-servers.mjs';
import { Comparison, targetsOf, WARM_CALLS } from '../lib/comparison.mjs';
import { number } from '../lib/report.mjs';
import { disposeAll, startBuilds } from '../lib/servers.mjs';

const ENTITIES = 1_000;
/** Each partition and each group has 50 entities. */
const PARTITIONS = 20;

const entity = (n) => ({
  PartitionKey: `p${n % PARTITIONS}`,
  RowKey: `r${n}`,
  group: Math.floor(n / 50),
  price: n + 0.5,
  text: `${n}`.padEnd(950, ' filler'),
});
const address = (n) => `/bench(PartitionKey='p${n % PARTITIONS}',RowKey='r${n % ENTITIES}')`;

async function succeed(sending) {
  const { status, text } = await sending;
  if (status >= 300) throw new Error(`${status} ${text}`);
}

const insert = (send, n) => succeed(send('POST', '/bench', entity(n), { prefer: 'return-no-content' }));
const query = (send, filter) => succeed(send('GET', `/bench()?$filter=${filter}`));

function clientOf({ apis }) {
  const [, key, endpoint] = /AccountKey=(.*);TableEndpoint=(.*);/.exec(apis.table);
  return tableClient(endpoint, key);
}

/** @param {import('../parts.mjs').Settings} settings */
export async function measureTable(settings) {
  const comparison = new Comparison(`Table, ${number(ENTITIES, 0)} entities`, 'Azurite', settings);
  const skipped = comparison.skipWithout('azurite-table');
  if (skipped) return skipped;
  let figures;
  const servers = await startBuilds();
  await withTableTargets(
    () => servers[0],
    async ([, azurite]) => {
      const targets = await targetsOf(servers, clientOf, azurite);
      for (const { client } of targets) {
        await succeed(client('POST', '/Tables', { TableName: 'bench' }));
        for (let n = 0; n < ENTITIES; n += 25)
          await Promise.all(Array.from({ length: 25 }, (_, at) => insert(client, n + at)));
      }
      const reads = {
        point: { 'point read': (send, n) => succeed(send('GET', address(n))) },
        query: {
          'partition of 50': (send, n) => query(send, `PartitionKey eq 'p${n % PARTITIONS}'`),
          'filter, 50 of 1,000': (send, n) => query(send, `group eq ${n % PARTITIONS}`),
        },
      };
      const writes = {
        merge: (send, n) => succeed(send('PATCH', address(n), { price: n + 0.25 })),
        insert: (send, n) => insert(send, ENTITIES + n),
      };
      await comparison.measure(targets, reads, { countMin: WARM_CALLS });
      await comparison.measure(targets, { point: writes }, { isWrite: true });
      figures = comparison.finish(targets);
    },
  );
  await disposeAll(servers.slice(1));
  return figures;
}
