import { afterEach, expect, test } from 'vitest';
import { PATH, RegionDeployment } from '../../kit/region-deployment.ts';

let deployment: RegionDeployment;

afterEach(async () => {
  await deployment.close();
  expect(deployment.failures).toEqual([]);
});

/** The changes after `etag`, and the next etag. */
async function follow(region: string, etag?: string) {
  const start = etag === undefined ? ({ kind: 'beginning' } as const) : ({ kind: 'etag', etag } as const);
  const request = { path: PATH, mode: 'latest', start } as const;
  const answer = await deployment.until(deployment.items(region).changes(request));
  const ids = answer.rows.map((row) => (JSON.parse(String(row)) as { id: string }).id);
  return { etag: answer.etag, ids: ids.sort() };
}

async function write(region: string, ids: readonly string[]): Promise<string | undefined> {
  let sessionToken: string | undefined;
  for (const id of ids) ({ sessionToken } = await deployment.until(deployment.write(region, id, id)));
  await deployment.run(1_000);
  return sessionToken;
}

test.each(['A', 'A,B,C'])('restoring all regions reuses no write position (%s)', async (names) => {
  const regions = names.split(',');
  deployment = await RegionDeployment.open({ multipleWriteRegions: true, regions });
  await write('A', ['a1', 'a2']);
  const copies = regions.map((name) => deployment.copyDisk(name));
  const reader = await follow('A');
  const sessionToken = await write('A', ['b1', 'b2', 'b3']);
  const told = await follow('A', reader.etag);
  expect(told.ids).toEqual(['b1', 'b2', 'b3']);

  for (const name of regions) deployment.crash(name);
  for (const putBack of copies) putBack();
  await deployment.until(deployment.directory.execute({ kind: 'renewAllOrigins' }));
  for (const name of regions) await deployment.start(name);
  await deployment.run(2_000);
  expect(await deployment.refusal(deployment.read('A', 'a1', { sessionToken }))).toBe(
    'ReadSessionNotAvailable',
  );
  await write('A', ['c1', 'c2', 'c3', 'c4']);
  expect(await deployment.refusal(deployment.read('A', 'a1', { sessionToken }))).toBe(
    'ReadSessionNotAvailable',
  );
  for (const region of regions) {
    expect(await follow(region, told.etag)).toMatchObject({ ids: ['c1', 'c2', 'c3', 'c4'] });
    // An LSN cannot say which versions the lost writes had replaced, so the reader starts over.
    expect(await follow(region, '"5"')).toMatchObject({ ids: ['a1', 'a2', 'c1', 'c2', 'c3', 'c4'] });
  }
});
