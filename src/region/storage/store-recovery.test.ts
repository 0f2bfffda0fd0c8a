import { expect, test } from 'vitest';
import { contentOf, records, storeWorld } from '../../../test/kit/store-world.ts';
import { loggerOf } from '../../base/index.ts';
import { StoreFailedError, setStoreAside } from '../../store/index.ts';
import { StoreRecovery } from './store-recovery.ts';

const write = (store) => store.write(records({ to: 1, bytes: 1 })).finally(() => store.close());
const read = (store) => contentOf(store.snapshot()).finally(() => store.close());

/** A closed store with one record. */
async function stored() {
  const { runtime, disk, folder, open } = storeWorld();
  await write(await open());
  const recovery = new StoreRecovery({
    runtime,
    logger: loggerOf(() => undefined),
    region: 'One',
    openStore: open,
    setStoreAside: () => setStoreAside(folder()),
  });
  const failBatch = (code) => disk.failNext({ operation: 'open', code, path: /\.run\.new$/ });
  return { recovery, open, failBatch, disk };
}

test.each(['ENOSPC', 'EMFILE', 'ENOMEM'])(
  'a region that meets %s as it opens keeps its store',
  async (code) => {
    const { recovery, failBatch } = await stored();
    failBatch(code);
    await expect(recovery.open('reopen', write)).rejects.toThrow(StoreFailedError);
    expect(await recovery.open('reopen', read)).toHaveLength(1);
  },
);

test.each([
  ['EMFILE', 'kept', 1],
  ['EIO', 'set aside', 0],
])('a store that fails twice with %s is %s', async (code, _, left) => {
  const { recovery, open, failBatch, disk } = await stored();
  for (const expected of [1, left]) {
    failBatch(code);
    const remedy = await write(await open()).catch((error) => recovery.diagnose(error));
    expect(await recovery.open(remedy, read)).toHaveLength(expected);
  }
  expect(disk.paths()).toContain(left === 0 ? 'store/b1.run.1.damaged' : 'store/b1.run');
});
