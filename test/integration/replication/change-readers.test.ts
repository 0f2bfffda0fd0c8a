import { afterEach, expect, test } from 'vitest';
import { PATH, RegionDeployment } from '../../kit/region-deployment.ts';

let deployment: RegionDeployment;

afterEach(async () => {
  await deployment.close();
  expect(deployment.failures).toEqual([]);
});

/** Goes on from `etag` in a region; from the beginning without one. */
async function follow(region: string, etag?: string, itemCountMax = 100) {
  const start = etag === undefined ? ({ kind: 'beginning' } as const) : ({ kind: 'etag', etag } as const);
  const request = { path: PATH, mode: 'latest', start, itemCountMax } as const;
  const answer = await deployment.until(deployment.items(region).changes(request));
  const items = answer.rows.map((row) => JSON.parse(String(row)) as { id: string; value: string });
  return { etag: answer.etag, shown: items.map(({ id, value }) => `${id} ${value}`) };
}

const write = (region: string, id: string, value: string) =>
  deployment.until(deployment.write(region, id, value));

test('a reader that rewound after a region loss gets no older version from a lagging region', async () => {
  deployment = await RegionDeployment.open({ multipleWriteRegions: true });
  const begun = await follow('A');
  await write('A', 'first', '1');
  await write('A', 'item', 'old');
  await deployment.run(1_000);
  deployment.isolate('C');
  await write('A', 'item', 'new');
  await deployment.run(1_000);
  deployment.isolate('B');
  await write('B', 'other', 'lost');
  const told = await follow('B', begun.etag);
  expect(told.shown).toEqual(['first 1', 'item new', 'other lost']);

  deployment.crash('B');
  await deployment.wipe('B');
  deployment.heal();
  deployment.cut('B', 'C');
  // C reports its position, but does not receive the missing writes yet.
  deployment.network.clog('A', 'C');
  await deployment.start('B', { awaitsAdmission: true });
  await deployment.run(3_000);
  const back = await follow('A', told.etag, 1);
  expect(back.shown).toEqual(['first 1']);
  expect(await deployment.until(deployment.read('C', 'item'))).toBe('old');
  const behind = await follow('C', back.etag);
  expect(behind.shown).toEqual([]);
  deployment.heal();
  await deployment.run(5_000);
  expect((await follow('C', behind.etag)).shown).toEqual(['item new']);
});
