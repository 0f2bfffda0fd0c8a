/** The blobs of one leader, over the simulated database and store. */
import { expect, test } from 'vitest';
import { loggerOf } from '../../../src/base/index.ts';
import { remoteHome } from '../../../src/cluster/index.ts';
import { ObjectEngine, ObjectOutageError } from '../../../src/log/index.ts';
import { SeededRandom } from '../environment/seeded-random.ts';
import { SimulatedRuntime } from '../environment/simulated-runtime.ts';
import { Trace } from '../environment/trace.ts';
import { SimulatedEngine } from './simulated-engine.ts';
import { SimulatedObjects } from './simulated-objects.ts';

function story(name: string, play: (parts) => Promise<void>) {
  test(name, async () => {
    const random = new SeededRandom(1);
    const runtime = new SimulatedRuntime({ random: random.split('runtime'), trace: new Trace() });
    const store = new SimulatedObjects(runtime, random.split('objects'));
    const machine = runtime.forRegion('A');
    const lines = [];
    const storage = store.connect(
      machine,
      loggerOf((line) => lines.push(line)),
    );
    const database = new SimulatedEngine(runtime, random.split('engine')).connect(machine, 's');
    const engine = new ObjectEngine(database, storage, 's');
    const home = remoteHome({ runtime: machine, engine, owner: 'a', leaseMs: 2_000 });
    let isDone = false;
    const playing = home.poll().then(({ blobs, offloader }) => {
      offloader.enable({ mayPack: () => true, isFinal: () => false });
      const sleep = (ms: number) => runtime.sleep(ms, 'story');
      return play({ blobs, offloader, store, random, lines, sleep, stored: engine.blobs('reader') });
    });
    void Promise.allSettled([playing]).then(() => {
      isDone = true;
    });
    await runtime.run({ untilMs: 900_000, isDone: () => isDone });
    expect(isDone).toBe(true);
    await playing;
  });
}

story('any writes, cuts, syncs and reads behave as on a file', async ({ blobs, random, stored, store }) => {
  let model = Buffer.alloc(0);
  for (let step = 0; step < 500; step++) {
    const offset = random.next() < 0.2 ? random.integer(0, model.length) : model.length;
    const bytes = Buffer.from(Array.from({ length: random.pick([0, 9, 400, 2_000]) }, (_, at) => at + step));
    model = Buffer.concat([model.subarray(0, offset), bytes]);
    await blobs.write('b', offset, bytes);
    const isSynced = random.next() < 0.4;
    if (isSynced) await blobs.sync('b');
    const reader = isSynced ? stored : blobs;
    const [start, length] = [random.integer(0, model.length + 5), random.integer(0, 5_000)];
    expect(await reader.size('b')).toBe(model.length);
    expect((await reader.read('b', start, length)).equals(model.subarray(start, start + length))).toBe(true);
  }
  expect(store.counts.put).toBeGreaterThan(50);
});

story('small reads of one object share one request', async ({ blobs, store }) => {
  await blobs.write('b', 0, Buffer.alloc(100_000));
  await blobs.sync('b');
  const { get } = store.counts;
  for (let offset = 0; offset < 100_000; offset += 1_000) await blobs.read('b', offset, 8);
  expect(store.counts.get - get).toBe(1);
});

story('many writers share the memory, and an abandoned one frees it', async (parts) => {
  const { blobs, stored, offloader, sleep } = parts;
  for (let count = 0; count < 32; count++) await blobs.write(`${count}`, 0, Buffer.alloc(1));
  await blobs.write('0', 1, Buffer.alloc(2 << 20));
  expect(await stored.list()).toEqual(['0']);
  await sleep(31_000);
  await offloader.tick();
  expect(await stored.list()).toHaveLength(32);
  await blobs.write('alone', 0, Buffer.alloc(4 << 20));
  expect(await stored.size('alone')).toBe(0);
});

story('after one timeout, writes fail at once until the store answers again', async (parts) => {
  const { blobs, offloader, store, sleep, lines } = parts;
  const write = () => blobs.write('b', 0, Buffer.alloc(5_000));
  store.state = 'hanging';
  await write();
  await expect(blobs.sync('b')).rejects.toThrow(ObjectOutageError);
  await expect(write()).rejects.toThrow(ObjectOutageError);
  await sleep(100_000);
  expect(offloader.status()).toMatchObject({ outageMs: expect.closeTo(100_000, -3), problem: 'timeout' });
  store.state = 'up';
  await sleep(30_000);
  await write();
  await blobs.sync('b');
  expect(offloader.status().outageMs).toBe(0);
  expect(lines).toEqual([expect.stringContaining('timeout'), expect.stringContaining('works again')]);
});
