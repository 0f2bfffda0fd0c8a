import { expect, test } from 'vitest';
import { sleep } from '../../../src/runtime/index.ts';
import { DamagedRangeError, StoreDamagedError, StoreFailedError } from '../../../src/store/index.ts';
import { runs } from '../../kit/properties.ts';
import { contentOf, keyOf, records, storeWorld } from '../../kit/store-world.ts';

const KEYS = 600;
const linesOf = (model) => model.flatMap((value, n) => (value === undefined ? [] : `${keyOf(n)}=${value}`));

/** A random write or range deletion: how to apply it to a store, and the model after it. */
function drawChange(random, model, step) {
  const from = random.integer(0, KEYS - 1);
  const to = Math.min(KEYS, from + Math.ceil(random.logarithmic(1, KEYS)));
  const after = [...model];
  if (random.chance(0.12))
    return { after: after.fill(undefined, from, to), apply: (store) => store.clear(keyOf(from), keyOf(to)) };
  const bytes = random.chance(0.2) ? undefined : random.pick([0, 10, 200, 200, to - from < 4 ? 14_000 : 50]);
  const writes = records({ from, to, stride: random.pick([1, 1, 3, 17]), bytes, fill: `${step},` });
  for (const { key, value } of writes) after[Number(key)] = value?.toString();
  return { after, apply: (store) => store.write(writes) };
}

async function expectReads(store, model, random) {
  const from = random.integer(0, KEYS - 40);
  const keys = records({ from, to: from + 40 }).map(({ key }) => key);
  expect((await store.getMany(keys)).map((value) => value?.toString())).toEqual(model.slice(from, from + 40));
  const lines = await contentOf(store.snapshot(), { from: keys[0], to: keyOf(from + 40), reverse: true });
  expect(lines.reverse()).toEqual(linesOf(model.slice(0, from + 40).fill(undefined, 0, from)));
}

function plantFault(disk, random) {
  const operation = random.pick(['open', 'write', 'sync', 'rename', 'remove', 'sync-directory']);
  if (random.chance(0.3)) disk.capacityBytes = disk.usedBytes + random.integer(0, 5000);
  else if (random.chance(0.4)) disk.failNext({ operation, code: random.pick(['EIO', 'ENOSPC']) });
}

test.each(Array.from({ length: runs(40) }, (_, seed) => seed))(
  'power cuts, torn writes, I/O errors and full disks lose no committed batch and tear none (seed %i)',
  async (seed) => {
    const { runtime, random, disk, open } = storeWorld({ seed, unitBytes: 512 << (seed % 4) });
    let model = Array(KEYS).fill(undefined);
    let store = await open({ cacheBytes: 4000 });
    let held = { snapshot: store.snapshot(), model };
    for (let step = 0; step < 400; step++) {
      const { apply, after } = drawChange(random, model, step);
      if (random.chance(0.05))
        store.files.compact(keyOf(random.integer(0, 300)), keyOf(random.integer(0, KEYS)));
      if (random.chance(0.93)) {
        await apply(store);
        model = after;
        if (step % 4 === 0) await expectReads(store, model, random);
        continue;
      }
      expect(await contentOf(held.snapshot), 'an old snapshot').toEqual(linesOf(held.model));
      plantFault(disk, random);
      const outcome = apply(store).then(
        () => 'committed',
        (error) => expect(error).toBeInstanceOf(StoreFailedError),
      );
      await sleep(runtime, random.logarithmic(0.5, 40));
      if (random.chance(0.7)) disk.powerLoss();
      else disk.processCrash();
      disk.mend();
      store = await open();
      const found = await contentOf(store.snapshot());
      if ((await Promise.race([outcome, 'unknown'])) === 'committed' || `${found}` === `${linesOf(after)}`)
        model = after;
      expect(found).toEqual(linesOf(model));
      held = { snapshot: store.snapshot(), model };
    }
  },
);

test('a flipped bit anywhere gives no wrong answer, and is found by the opening or the scrub', async () => {
  const { open, disk, random } = storeWorld({ unitBytes: 64 });
  const first = await open();
  await first.write(records({ to: 6, bytes: 4 }));
  await first.clear(keyOf(5), keyOf(9));
  await first.write([...records({ to: 1 }), ...records({ from: 2, to: 3, bytes: 2 })]);
  const keys = records({ to: 7 }).map(({ key }) => key);
  const read = async (store) => [await store.getMany(keys), await contentOf(store.snapshot())];
  const expected = await read(first);
  await first.close();
  const expectDamage = (error) => void expect(error).toBeInstanceOf(StoreDamagedError);
  const expectRange = (error) => void expect(error).toBeInstanceOf(DamagedRangeError);
  expect(disk.paths()).toHaveLength(3);
  for (const path of disk.paths()) {
    for (const offset of disk.contents(path).keys()) {
      const bit = random.integer(0, 7);
      disk.flipBit(path, offset, bit);
      for (const isRead of [true, false]) {
        const store = await open({ unitBytes: 1 << 20 }).catch(expectDamage);
        if (store === undefined) break;
        if (isRead) await read(store).then((found) => expect(found).toEqual(expected), expectRange);
        await store.files.scrub(async () => true);
        expect(store.files.damage(), `${path} at ${offset}`).not.toEqual([]);
        await store.close();
      }
      disk.flipBit(path, offset, bit);
    }
  }
});
