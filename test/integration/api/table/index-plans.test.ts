import { expect, test, vi } from 'vitest';
import { ValueBlockBuilder } from '../../../../src/index/index.ts';
import { openApiDeployment } from '../../../kit/api-deployment.ts';
import { seeds } from '../../../kit/properties.ts';
import { tableClient } from '../../../kit/table-client.ts';

test.each(seeds(2))('a range over blocks of postings finds what a scan finds, seed %i', async (seed) => {
  const { regions, endpoint } = await openApiDeployment('table', { seed, regions: ['A'] });
  const random = regions.random.split('entities');
  const client = tableClient(endpoint('A'));
  const find = ($filter) => regions.until(client.query('things', { $filter, $select: 'RowKey', $top: 150 }));
  const target = (n) => `/things(PartitionKey='p${n % 3}',RowKey='${n}')`;
  // Long values, so that few entities fill several blocks.
  const write = (n) => client.send('PUT', target(n), { v: `${random.integer(1000, 9999)}`.padEnd(190, 'x') });
  await regions.until(client.send('POST', '/Tables', { TableName: 'things' }));
  await regions.until(Promise.all(Array.from({ length: 400 }, (_, n) => write(n))));
  const blockScans = vi.spyOn(ValueBlockBuilder.prototype, 'finish');
  for (let round = 0; round < 4; round++) {
    await regions.run(60_000);
    await regions.until(write(random.integer(0, 399)));
    await regions.until(client.send('DELETE', target(round), '', { 'if-match': '*' }));
    const [from, to] = [random.integer(1000, 3000), random.integer(8000, 9999)];
    blockScans.mockClear();
    const scanned = await find(`not (v lt '${from}' or v ge '${to}')`);
    expect(blockScans).not.toHaveBeenCalled();
    expect(await find(`v ge '${from}' and v lt '${to}'`)).toEqual(scanned);
    expect(blockScans).toHaveBeenCalled();
  }
  blockScans.mockRestore();
  await regions.close();
  expect(regions.failures).toEqual([]);
});
