import { expect, test } from 'vitest';
import { PATH, RegionDeployment } from '../../kit/region-deployment.ts';

test('change feed ETags stay LSNs through planned failovers, and lose nothing in a forced one', async () => {
  const deployment = await RegionDeployment.open({ regions: ['A', 'B', 'C'], multipleWriteRegions: false });
  const after = async (region: string, etag: string) => {
    const page = await deployment.until(
      deployment
        .items(region)
        .changes({ path: PATH, mode: 'latest', start: { kind: 'etag', etag }, etagForm: 'number' }),
    );
    return { etag: page.etag, rows: page.rows.map((row) => JSON.parse(`${row}`)) };
  };
  let count = 0;
  for (const writer of ['A', 'B', 'A', 'C']) {
    if (count > 0) await deployment.until(deployment.changes.failOver(writer));
    for (const _ of [1, 2]) await deployment.until(deployment.write(writer, `${++count}`, count));
  }
  await deployment.run(3_000);
  for (const region of deployment.names) {
    for (let lsn = 0; lsn <= 8; lsn++) {
      const { etag, rows } = await after(region, `"${lsn}"`);
      const rest = [1, 2, 3, 4, 5, 6, 7, 8].slice(lsn);
      expect(rows.map(({ id, _lsn }) => [id, _lsn])).toEqual(rest.map((n) => [`${n}`, n]));
      expect(etag).toBe('"8"');
    }
  }

  deployment.isolate('C');
  await deployment.until(deployment.write('C', 'stranded', 0));
  expect((await after('C', '"8"')).etag).toBe('"9"');
  await deployment.until(deployment.changes.takeOffline('C'));
  await deployment.until(deployment.write('A', 'also the ninth', 0));
  await deployment.run(3_000);
  expect((await after('A', '"9"')).rows.map(({ id }) => id)).toContain('also the ninth');
  await deployment.close();
  expect(deployment.failures).toEqual([]);
});
