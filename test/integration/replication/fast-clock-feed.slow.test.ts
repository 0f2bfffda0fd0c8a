import { expect, test } from 'vitest';
import { PATH, RegionDeployment } from '../../kit/region-deployment.ts';

test('a token stays valid although it names a write from a clock that is far ahead', async () => {
  const deployment = await RegionDeployment.open({ regions: ['A', 'B'], multipleWriteRegions: true });
  const restart = (region, how) => {
    deployment.crash(region);
    return deployment.start(region, how);
  };
  const read = (region, start) =>
    deployment.until(deployment.items(region).changes({ path: PATH, mode: 'latest', start }));
  await restart('B', { skewMs: 600_000 });
  await read('A', { kind: 'now' });
  await deployment.until(deployment.write('B', 'ahead', 1));
  await deployment.run(3_000);
  const pages = [await read('A', { kind: 'beginning' })];
  await restart('A');
  pages.push(await read('A', { kind: 'beginning' }));
  for (const { rows, etag } of pages) {
    expect(rows).toHaveLength(1);
    expect((await read('B', { kind: 'etag', etag })).rows).toEqual([]);
  }
  await deployment.close();
  expect(deployment.failures).toEqual([]);
});
