import { expect, test } from 'vitest';
import { damageMessage, releaseSetAside, setAside } from './damaged-files.ts';

/** A folder whose files have only a size. */
function folderOf(sizes: Record<string, number>) {
  const files = new Map(Object.entries(sizes));
  return {
    files,
    list: async () => [...files.keys()].sort(),
    size: async (name) => files.get(name),
    rename: async (from, to) => void (files.set(to, files.get(from)) && files.delete(from)),
    remove: async (name) => void files.delete(name),
  };
}

test('a file that is set aside never replaces an earlier one of its name', async () => {
  const folder = folderOf({ a: 1, b: 2 });
  expect(await setAside(folder, ['a', 'missing'])).toEqual(['a.1.damaged']);
  folder.files.set('a', 3);
  expect(await setAside(folder, ['a', 'b'])).toEqual(['a.2.damaged', 'b.2.damaged']);
  expect(Object.fromEntries(folder.files)).toEqual({ 'a.1.damaged': 1, 'a.2.damaged': 3, 'b.2.damaged': 2 });
});

test('of the replaced files only the newest few stay, and all the others', async () => {
  const folder = folderOf({ live: 1, last: 1 << 30, large: 65 << 20 });
  await setAside(folder, ['last']);
  for (let round = 0; round < 10; round++) {
    folder.files.set('small', 1);
    await setAside(folder, ['small']);
  }
  await setAside(folder, ['large']);
  await releaseSetAside(folder, (name) => name !== 'last');
  const small = [4, 5, 6, 7, 8, 9, 10, 11].map((number) => `small.${number}.damaged`);
  expect(await folder.list()).toEqual(['last.1.damaged', 'live', ...small].sort());
  await releaseSetAside(folder, (name) => name === 'small', 'none');
  expect(await folder.list()).toEqual(['last.1.damaged', 'live']);
});

test('the message names the file, its new name and the next step', () => {
  expect(damageMessage('a is cut short', ['a.1.damaged', 'b.1.damaged'], 'Restore a backup')).toBe(
    'a is cut short. Set aside as a.1.damaged and 1 more. Restore a backup',
  );
  expect(damageMessage('a is missing', [], 'Restore a backup')).toBe('a is missing. Restore a backup');
});
