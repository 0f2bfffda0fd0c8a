import { expect, test } from 'vitest';
import { createMemoryStore, MemoryStoreState } from '../../../test/kit/memory-store.ts';
import { stateKey } from '../codec/store-key.ts';
import { StoredKeys } from './stored-keys.ts';

const KEYS = Array.from({ length: 1_000 }, (_, n) => `AA/${n % 2 === 0 ? 'é' : 'e'}${n}`);

/** The key filter of a store that holds KEYS, after `misses` failed lookups. */
async function open(misses: number) {
  const store = createMemoryStore({ state: new MemoryStoreState() });
  await store.write(KEYS.map((key) => ({ key: stateKey(1, key), value: Buffer.of(1) })));
  const keys = new StoredKeys({ store, number: 1, count: () => KEYS.length });
  for (let miss = 0; miss < misses; miss++) keys.noteMiss('AA/missed');
  return { store, keys };
}

test('a few misses do not start a scan of all keys', async () => {
  const { store, keys } = await open(100);
  await store.close();
  expect(keys.lacks('AA/absent')).toBe(false);
});

test('the filter never rules out a key that was added before, during or after the key scan', async () => {
  const { keys } = await open(500);
  expect(KEYS.filter((key) => keys.lacks(key))).toEqual([]);
  keys.add('AA/during');
  await expect.poll(() => keys.lacks('AA/absent')).toBe(true);
  keys.add('AA/after');
  expect([...KEYS, 'AA/during', 'AA/after'].filter((key) => keys.lacks(key))).toEqual([]);
});

test('a filter with many deleted keys is rebuilt', async () => {
  const { keys } = await open(500);
  await expect.poll(() => keys.lacks('AA/absent')).toBe(true);
  for (let n = 0; n < 10_000; n++) keys.add(`AA/gone ${n}`);
  for (let miss = 0; miss < 500; miss++) keys.noteMiss('AA/missed');
  await expect.poll(() => keys.lacks('AA/gone 1')).toBe(true);
  expect(KEYS.filter((key) => keys.lacks(key))).toEqual([]);
});

test('an aborted key scan releases the store, and rules out no key', async () => {
  const { store, keys } = await open(500);
  keys.close();
  await store.close();
  expect(keys.lacks('AA/absent')).toBe(false);
});

test('a partition that is too large for a filter remembers a miss until the key is stored', () => {
  const store = createMemoryStore({ state: new MemoryStoreState() });
  const keys = new StoredKeys({ store, number: 1, count: () => 10_000_000 });
  keys.noteMiss('AA/new');
  expect([keys.lacks('AA/new'), keys.lacks('AA/other')]).toEqual([true, false]);
  keys.add('AA/new');
  expect(keys.lacks('AA/new')).toBe(false);
});
