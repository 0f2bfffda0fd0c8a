/** The NoSQL change feed of a collection in which MongoDB updates change nothing. */
import { describe, expect, onTestFinished, test } from 'vitest';
import { createFileBlobStore } from '../../../../src/log/index.ts';
import { openApiDeployment } from '../../../kit/api-deployment.ts';
import { connectMongo } from '../../../kit/mongo-client.ts';
import { SimulatedDisk } from '../../../simulation/environment/simulated-disk.ts';

const path = { database: 'mongo', container: 'c' };

async function open(isTrimmed) {
  const interpose = (own, _, machine) => {
    const blobs = createFileBlobStore(new SimulatedDisk({ random: () => 0.5 }).mount(machine), 'checkpoints');
    return { ...own, storage: { blobs, checkpointBytes: 1 } };
  };
  const { regions, endpoint } = await openApiDeployment('mongo', {
    merge: true,
    regions: ['A', 'B'],
    ...(isTrimmed && { interpose }),
  });
  onTestFinished(() => regions.close());
  const { resources } = regions.region('A').engine;
  const set = async (name, door, _id = 1) => {
    const client = await regions.until(connectMongo(endpoint(name)));
    await regions.until(
      client.run({ update: 'c', updates: [{ q: { _id }, u: { $set: { door } }, upsert: true }] }),
    );
    await regions.run(200);
  };
  const settle = async () => {
    const { partitions } = regions.region('A');
    const { applied, history } = partitions.get(resources.containerOf(path).partitions[0].number);
    const { lsn } = applied;
    for (let n = 0; n < 40; n++) await set('A', `${n}`.repeat(500), 2);
    await regions.run(5_000);
    expect(history.log.head() > lsn).toBe(isTrimmed);
  };
  /** Each call gives the item's new versions. The pages have one row, and come from the regions in turn. */
  const reader = (from = { kind: 'beginning' }) => {
    let start = from;
    return async () => {
      const doors = [];
      for (let page = 0; ; page++) {
        const items = regions.items('AB'[page % 2]);
        const { rows, etag } = await regions.until(
          items.changes({ path, mode: 'latest', start, itemCountMax: 1 }),
        );
        start = { kind: 'etag', etag };
        if (rows.length === 0) return doors;
        const { door } = JSON.parse(String(rows[0]));
        if (door.length < 10) doors.push(door);
      }
    };
  };
  await set('A', 'shut');
  const { changeFeedPolicy: _, ...withoutHistory } = resources.readContainer(path);
  await regions.until(resources.replaceContainer(path, withoutHistory));
  await regions.run(3_000);
  return { regions, set, settle, reader };
}

describe.each([false, true])('with a trimmed log: %s', (isTrimmed) => {
  test('each change comes once, and no update that changed nothing', async () => {
    const { regions, set, settle, reader } = await open(isTrimmed);
    const read = reader();
    expect(await read()).toEqual(['shut']);
    const ms = regions.machine('A').nowMs();
    for (const name of 'ABA') await set(name, 'shut');
    await settle();
    expect(await read()).toEqual([]);
    expect(await reader({ kind: 'time', ms })()).toEqual([]);
    for (const names of ['AAB', 'AB']) {
      for (const name of names) await set(name, 'open');
      await settle();
    }
    expect(await read()).toEqual(['open']);
    expect(await reader()()).toEqual(['open']);
  });

  test('such an update is reported where it has overridden a concurrent one', async () => {
    const { regions, set, settle, reader } = await open(isTrimmed);
    regions.isolate('B');
    await set('A', 'open');
    const request = { path, mode: 'latest', start: { kind: 'now' }, itemCountMax: 1 };
    const { etag } = await regions.until(regions.items('A').changes(request));
    await set('B', 'shut');
    regions.heal();
    await regions.run(8_000);
    await set('B', 'shut');
    await settle();
    const read = reader({ kind: 'etag', etag });
    expect(await read()).toEqual(['shut']);
    await set('A', 'shut');
    await settle();
    expect(await read()).toEqual([]);
  });
});
