import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { EngineDeployment, type EngineRegion } from '../../../test/kit/engine-deployment.ts';
import type { JsonObject } from '../../base/index.ts';

const PATH = { database: 'd', container: 'c' };

let deployment: EngineDeployment;

beforeEach(async () => {
  deployment = await EngineDeployment.open({ regions: ['A', 'B', 'C'] });
  const { resources } = deployment.region(0).engine;
  await resources.createDatabase({ id: 'd' }, undefined);
  const key = { paths: ['/k'], kind: 'Hash' };
  const custom = { mode: 'Custom' };
  await resources.createContainer(
    'd',
    { id: 'c', partitionKey: key, conflictResolutionPolicy: custom },
    undefined,
  );
  await resources.createContainer('d', { id: 'lww', partitionKey: key }, undefined);
  for (const record of Object.values(deployment.directory.state.containers)) {
    for (const region of deployment.regions) await region.parts.open(record);
  }
});

afterEach(() => deployment.close());

const write = (region: EngineRegion, item: JsonObject, container = 'c') =>
  region.items.upsert({
    path: { database: 'd', container },
    partitionKey: ['k'],
    body: Buffer.from(JSON.stringify({ id: 'i', k: 'k', ...item })),
  });

async function exchange(): Promise<void> {
  for (let round = 0; round < 2; round++)
    for (const to of deployment.regions)
      for (const from of deployment.regions) if (from !== to) await to.pull(from);
}

const feeds = () => Promise.all(deployment.regions.map((region) => region.engine.conflicts.list(PATH)));
const refused = (code: string) => expect.objectContaining({ code });

describe('three concurrent writes', () => {
  let written: JsonObject[];

  beforeEach(async () => {
    written = [];
    for (const region of deployment.regions) {
      const { body } = await write(region, { by: region.engine.region });
      written.push(JSON.parse(body?.toString() ?? '') as JsonObject);
    }
    await exchange();
  });

  test('leave the same two conflicts in every region, with the bodies of the losing writes', async () => {
    const [first, ...others] = await feeds();
    expect(first).toHaveLength(2);
    for (const other of others) expect(other).toEqual(first);
    const visible = await deployment.region(1).items.read({ path: PATH, id: 'i', partitionKey: ['k'] });
    const losers = written.filter(({ _etag }) => _etag !== visible.etag);
    expect(first?.map(({ content }) => JSON.parse(String(content)) as JsonObject)).toEqual(losers);
    for (const entry of first ?? []) {
      const content = JSON.parse(String(entry.content)) as JsonObject;
      expect(entry).toMatchObject({
        operationType: 'create',
        resourceType: 'document',
        resourceId: content._rid,
        _etag: content._etag,
        _ts: content._ts,
      });
    }
  });

  test('leave conflicts that are read by id or rid, and deleted everywhere by one delete', async () => {
    const [entries = []] = await feeds();
    const [one, two] = entries;
    const { conflicts } = deployment.region(2).engine;
    expect(await conflicts.read(PATH, String(one?.id))).toEqual(one);
    expect(await conflicts.read(PATH, String(two?._rid))).toEqual(two);
    await conflicts.delete(PATH, String(one?.id));
    await expect(conflicts.read(PATH, String(one?.id))).rejects.toEqual(refused('NotFound'));
    await expect(conflicts.delete(PATH, String(one?.id))).rejects.toEqual(refused('NotFound'));
    await exchange();
    for (const feed of await feeds()) expect(feed).toEqual([two]);
  });

  test('of two concurrent deletes of a conflict in one region, only one succeeds', async () => {
    const { conflicts } = deployment.region(0).engine;
    const [entry] = await conflicts.list(PATH);
    const outcomes = await Promise.allSettled([1, 2].map(() => conflicts.delete(PATH, String(entry?.id))));
    expect(outcomes).toMatchObject([{ status: 'fulfilled' }, { reason: refused('NotFound') }]);
  });

  test('are not found under another partition key', async () => {
    const [entries = []] = await feeds();
    const [one, two] = entries;
    const { conflicts } = deployment.region(0).engine;
    for (const name of [String(one?.id), String(one?._rid)]) {
      await expect(conflicts.delete(PATH, name, ['other'])).rejects.toEqual(refused('NotFound'));
      await expect(conflicts.read(PATH, name, ['other'])).rejects.toEqual(refused('NotFound'));
      expect(await conflicts.read(PATH, name, ['k'])).toEqual(one);
    }
    await conflicts.delete(PATH, String(one?.id), ['k']);
    // What the JavaScript client sends when it is given no key.
    await conflicts.delete(PATH, String(two?.id), [undefined]);
    expect(await conflicts.list(PATH)).toEqual([]);
  });

  test('stay conflicts when the item is written again, until they are deleted', async () => {
    const [before] = await feeds();
    await write(deployment.region(1), { by: 'somebody who saw them' });
    await exchange();
    for (const feed of await feeds()) expect(feed).toEqual(before);
    for (const entry of before ?? [])
      await deployment.region(0).engine.conflicts.delete(PATH, String(entry.id));
    await exchange();
    for (const feed of await feeds()) expect(feed).toEqual([]);
    const { body } = await deployment.region(2).items.read({ path: PATH, id: 'i', partitionKey: ['k'] });
    expect(body?.toString()).toContain('somebody who saw them');
  });

  test('are not collected even when stable, and survive a flush', async () => {
    const [before] = await feeds();
    for (const region of deployment.regions) {
      await region.host.drain();
      await region.host.collect(
        (partition) => partition.vector,
        () => true,
        () => [],
      );
      await region.host.drain();
    }
    for (const feed of await feeds()) expect(feed).toEqual(before);
  });
});

test('a last-writer-wins container has an empty conflicts feed', async () => {
  for (const region of deployment.regions) await write(region, {}, 'lww');
  await exchange();
  expect(await deployment.region(0).engine.conflicts.list({ database: 'd', container: 'lww' })).toEqual([]);
});

test('a delete wins over concurrent writes, and leaves no conflict', async () => {
  await write(deployment.region(0), {});
  await exchange();
  await deployment.region(0).items.delete({ path: PATH, id: 'i', partitionKey: ['k'] });
  await write(deployment.region(1), { by: 'B' });
  await exchange();
  for (const feed of await feeds()) expect(feed).toEqual([]);
});

test('conflicts of one batch are read and deleted by id; their shared rid is refused', async () => {
  const texts = ['x', 'y', 'z'].map((id) => Buffer.from(JSON.stringify({ id, k: 'k' })));
  const operations = texts.map((body) => ({ kind: 'create', body }) as const);
  for (const region of deployment.regions.slice(0, 2)) {
    await region.items.batch({ path: PATH, partitionKey: ['k'], operations });
  }
  await exchange();
  const { conflicts } = deployment.region(2).engine;
  const entries = await conflicts.list(PATH);
  expect(entries).toHaveLength(3);
  for (const entry of entries) expect(await conflicts.read(PATH, String(entry.id))).toEqual(entry);
  const [one, ...others] = entries;
  await expect(conflicts.delete(PATH, String(one?._rid))).rejects.toEqual(refused('BadRequest'));
  await conflicts.delete(PATH, String(one?.id));
  expect(await conflicts.list(PATH)).toEqual(others);
});
