import { expect, test } from 'vitest';
import { EarlierVersions } from './earlier-versions.ts';

const partitionAt = (lsn: number) => ({
  applied: { lsn, isUnfinished: false, finish: () => undefined },
  holds: () => true,
});
const version = (n: number, bytes = 1) => ({
  dot: { origin: 1, n },
  incarnation: 7,
  body: Buffer.alloc(bytes),
});

function serving(bytesMax?: number) {
  const [versions, partition] = [new EarlierVersions(bytesMax), partitionAt(0)];
  versions.enter(partition);
  return { versions, partition };
}

test('each snapshot finds the version of its time, and closing them frees all', () => {
  const { versions, partition } = serving();
  versions.note(partition, 'a', undefined, version(1));
  expect(versions.bytes).toBe(0);
  const first = versions.open();
  versions.note(partition, 'a', version(1), version(2));
  versions.note(partition, 'a', version(2), version(3));
  const second = versions.open();
  expect(second.changed(partition)).toEqual([]);
  versions.note(partition, 'a', version(3), undefined);
  expect(first.changed(partition)).toEqual([{ key: 'a', earlier: version(1), present: undefined }]);
  first.close();
  expect(second.find(partition, 'a').earlier).toEqual(version(3));
  second.close();
  expect(versions.bytes).toBe(0);
});

test('a merge under the same dot counts as a change, and an equal copy does not', () => {
  const { versions, partition } = serving();
  const snapshot = versions.open();
  versions.note(partition, 'copied', version(1), version(1));
  versions.note(partition, 'merged', version(1), version(1, 2));
  expect(snapshot.changed(partition).map(({ key }) => key)).toEqual(['merged']);
});

test('past the memory limit the oldest snapshot ends', () => {
  const { versions, partition } = serving(3_000);
  const old = versions.open();
  versions.note(partition, 'a', version(1, 2_000), undefined);
  const young = versions.open();
  versions.note(partition, 'b', version(2, 2_000), undefined);
  expect([old.covers(partition), young.covers(partition)]).toEqual([false, true]);
});

test('a snapshot covers a partition that opened later only if it opened empty', () => {
  const versions = new EarlierVersions();
  const snapshot = versions.open();
  const [created, moved] = [partitionAt(0), partitionAt(5)];
  for (const partition of [created, moved]) versions.enter(partition);
  expect([snapshot.covers(created), snapshot.covers(moved), versions.open().covers(moved)]).toEqual([
    true,
    false,
    true,
  ]);
});
