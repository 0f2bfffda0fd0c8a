import { afterEach, beforeEach, expect, test } from 'vitest';
import { VersionVector } from '../../causality/index.ts';
import { createMemoryLog, type Log } from '../../log/index.ts';
import { createNodeRuntime } from '../../runtime/index.ts';
import { decodeEntry, encodeEntry } from '../codec/entry.ts';
import { PartitionLog } from './partition-log.ts';

const runtime = createNodeRuntime();
const bytes = (text: string) => Buffer.from(text);

let log: Log;

beforeEach(() => {
  log = createMemoryLog({ runtime });
});

afterEach(() => log.close());

async function readAll(partition: PartitionLog, from = 1): Promise<string> {
  let text = '';
  for (let lsn = from; lsn <= partition.tail();) {
    const entries = await partition.read(lsn, 1 << 20);
    expect(entries.length).toBeGreaterThan(0);
    text += entries.map(String).join('');
    lsn += entries.length;
  }
  expect(await partition.read(partition.tail() + 1, 1 << 20)).toEqual([]);
  return text;
}

test('the log of a split child continues that of its parent, over several generations', async () => {
  const parent = new PartitionLog(log, 2);
  await parent.append(0, [bytes('a'), bytes('b'), bytes('c')]);
  const child = new PartitionLog(log, 3, [2]);
  const sibling = new PartitionLog(log, 4, [2]);
  expect(await readAll(child)).toBe('abc');
  // The parent still serves.
  await parent.append(3, [bytes('d')]);
  expect(child.tail()).toBe(4);
  child.settle();
  sibling.settle();
  await child.append(4, [bytes('e'), bytes('f')]);
  await sibling.append(4, [bytes('x')]);
  expect([await readAll(child), await readAll(sibling)]).toEqual(['abcdef', 'abcdx']);
  const grandchild = new PartitionLog(log, 5, [2, 3]);
  grandchild.settle();
  await grandchild.append(6, [bytes('g')]);
  expect(await readAll(grandchild)).toBe('abcdefg');
  expect(await readAll(grandchild, 6)).toBe('fg');
});

test('a child whose log was replaced by a seed refuses to read what its parent still keeps', async () => {
  await log.append(2, 0, [bytes('a'), bytes('b')]);
  const [child, sibling] = [new PartitionLog(log, 3, [2]), new PartitionLog(log, 4, [2])];
  await child.startAt(10);
  await expect(child.read(1, 1 << 20)).rejects.toThrow(RangeError);
  expect(await readAll(sibling)).toBe('ab');
});

test('peers get only the changes to the items of a child from the entries of its ancestors', async () => {
  const entry = (n: number, itemKey: string) => {
    const head = { dot: { origin: 1, n }, context: new VersionVector(), time: 1 };
    return encodeEntry({ changes: [{ itemKey, operation: { kind: 'delete', ...head, incarnations: [n] } }] });
  };
  const entries = [entry(1, 'a'), entry(2, 'b'), entry(3, 'c')];
  await log.append(2, 0, entries.slice(0, 2));
  const child = new PartitionLog(log, 3, [2]);
  const range = { min: 'b', max: 'c' };
  const kinds = async () => {
    const read = [
      ...(await child.readWithin(range, 1, 1 << 20)),
      ...(await child.readWithin(range, 3, 1 << 20)),
    ];
    return read.map((bytes) => decodeEntry(bytes).changes[0]?.operation.kind);
  };
  expect(await kinds(), 'while the parent serves').toEqual(['settle', 'delete']);
  child.settle();
  await child.append(2, entries.slice(2));
  expect(await kinds()).toEqual(['settle', 'delete', 'delete']);
  expect(await child.read(1, 1 << 20)).toEqual(entries.slice(0, 2));
});

test('a region that never had the parent begins with the child', async () => {
  const child = new PartitionLog(log, 3, [2]);
  child.settle();
  await child.append(0, [bytes('a')]);
  expect([child.head(), child.tail(), await readAll(child)]).toEqual([1, 1, 'a']);
});

test('trimming the log of a child or of an ancestor moves the head of the combined log', async () => {
  await log.append(2, 0, [bytes('a'), bytes('b'), bytes('c')]);
  await log.append(3, 0, [bytes('d'), bytes('e')]);
  const child = new PartitionLog(log, 3, [2]);
  expect(child.head()).toBe(1);
  await log.trim(2, 2);
  expect(child.head()).toBe(3);
  await log.trim(3, 1);
  expect(child.head()).toBe(5);
});

test('a child refuses appends while its parent is still written', () => {
  expect(() => new PartitionLog(log, 3, [2]).append(0, [bytes('a')])).toThrow('ancestors');
});

test.each([
  { entryBytes: 500, turnsMax: 2, concurrentMax: 1 },
  { entryBytes: 100_000, turnsMax: 10, concurrentMax: 128 },
  { entryBytes: 2 << 20, turnsMax: 130, concurrentMax: 8 },
])('a scan of entries of $entryBytes bytes takes few turns and bounded memory', async (sizes) => {
  const bytes = Buffer.alloc(sizes.entryBytes + 2000);
  let [turns, concurrent] = [0, 0];
  const read = async (_, fromLsn, bytesMax) => {
    if (concurrent++ === 0) turns++;
    expect(concurrent).toBeLessThanOrEqual(sizes.concurrentMax);
    await Promise.resolve();
    concurrent--;
    // An entry's offset is its LSN.
    return Array.from({ length: Math.ceil(bytesMax / sizes.entryBytes) }, (_, at) =>
      bytes.subarray(fromLsn + at, fromLsn + at + sizes.entryBytes),
    );
  };
  const lsns = [];
  for await (const entries of new PartitionLog({ read, hasRandomAccess: true }, 1).scan(5, 1004))
    lsns.push(...entries.map(({ byteOffset }) => byteOffset));
  expect(lsns).toEqual(Array.from({ length: 1000 }, (_, at) => 5 + at));
  expect(turns).toBeLessThanOrEqual(sizes.turnsMax);
});
