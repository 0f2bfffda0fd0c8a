import { expect, test } from 'vitest';
import { runApiWorkload } from '../../kit/api-deployment.ts';
import { changeset, tableClient } from '../../kit/table-client.ts';

test.each([1, 2, 3])('Table: regions converge and transactions survive whole, seed %i', async (seed) => {
  const acknowledged = [];
  let count = 0;
  const entities = await runApiWorkload(seed, {
    api: 'table',
    connect: (endpoint) => tableClient(endpoint),
    setUp: (client) => client.send('POST', '/Tables', { TableName: 'load' }),
    async step(client, random, region) {
      const PartitionKey = `pair${count++}`;
      const pair = await client.batch(
        changeset(['a', 'b'].map((RowKey) => ['POST', '/load', { PartitionKey, RowKey }])),
      );
      if (pair.status !== 202) throw new Error(pair.text);
      expect(pair.text.match(/201 Created/g)).toHaveLength(2);
      acknowledged.push(PartitionKey);
      const method = random.pick(['PUT', 'MERGE', 'MERGE', 'DELETE']);
      const target = `/load(PartitionKey='contended',RowKey='${random.integer(0, 9)}')`;
      const { status } = await client.send(
        method,
        target,
        { [region]: count },
        method === 'DELETE' ? { 'if-match': '*' } : {},
      );
      expect([204, 404, 500, 503]).toContain(status);
    },
    read: (client) => client.query('load', { $top: 37 }),
  });
  const keys = entities.map((entity) => entity.PartitionKey).filter((key) => key !== 'contended');
  for (const key of new Set([...acknowledged, ...keys]))
    expect(keys.filter((one) => one === key)).toEqual([key, key]);
});
