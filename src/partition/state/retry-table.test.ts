import { expect, test } from 'vitest';
import { createMemoryStore } from '../../../test/kit/memory-store.ts';
import { unixMs, VersionVector } from '../../causality/index.ts';
import { RetryTable } from './retry-table.ts';

const MINUTE = (60_000 * 2 ** 20) / (unixMs(2 ** 20) - unixMs(0));
const outcome = { writeCount: 1, result: Buffer.from('result') };
const keyOf = (session, statement = 0) => ({ session, sequence: 1, statement });

function open(isStable = () => true) {
  const store = createMemoryStore();
  const reopen = () => new RetryTable({ store, number: 2, origin: 1, fences: () => [], isStable });
  const table = reopen();
  const add = (key, time = 0) =>
    table.add({ ...key, ...outcome }, { itemKey: 'AB/id', operation: { dot: { origin: 1, n: 1 }, time } });
  const flush = async (time = 0) => {
    const [changes, batch] = [table.takeChanges(), store.batch()];
    await table.write(changes, time, batch);
    await batch.commit();
    table.flushed(changes);
    return [...changes.values()].reduce((sum, bytes) => sum + bytes.length, 0);
  };
  return { table, add, flush, reopen };
}

test('a command keeps the statements from before, during and after a flush', async () => {
  const { add, flush, reopen } = open();
  add(keyOf('s', 0));
  const flushing = flush();
  add(keyOf('s', 1));
  await flushing.then(() => flush());
  add(keyOf('s', 2));
  await flush();
  expect([0, 1, 2, 3].map((at) => reopen().find(keyOf('s', at)))).toEqual([
    outcome,
    outcome,
    outcome,
    undefined,
  ]);
});

test('a long command is found whole', async () => {
  const { add, flush, reopen } = open();
  const written = [];
  for (let from = 1_000; from < 11_000; from += 1_000) {
    for (let at = from; at < from + 1_000; at++) add(keyOf('s', at));
    written.push(await flush());
  }
  // With pages, a flush writes little more than its own statements.
  expect(Math.max(...written)).toBeLessThan(2 * written[0]);
  const found = (key) =>
    [999, 1_000, 1_001, 10_999, 11_000].map((statement) => reopen().find({ ...key, statement }));
  expect(found(keyOf('s'))).toEqual([undefined, outcome, outcome, outcome, undefined]);
  expect(reopen().findAny(keyOf('s'))).toEqual(outcome);
  const next = { ...keyOf('s', 10_999), sequence: 2 };
  add(next);
  await flush();
  expect(found(next)).toEqual([undefined, undefined, undefined, outcome, undefined]);
  expect(found(keyOf('s'))).toEqual(Array(5).fill('superseded'));
});

test('a session is forgotten once it has been idle for 30 minutes', async () => {
  const { table, add, flush } = open();
  for (const minute of [0, 10, 39]) {
    add(keyOf(`s${minute}`), minute * MINUTE);
    await flush(minute * MINUTE);
  }
  expect(['s0', 's10', 's39'].map((id) => table.find(keyOf(id)))).toEqual([undefined, outcome, outcome]);
});

test('unstable commands share records, which go once they are stable', async () => {
  let isStable = false;
  const { table, add, flush, reopen } = open(() => isStable);
  const sequences = Array.from({ length: 200 }, (_, at) => at);
  const operation = { dot: { origin: 2, n: 1 }, time: 5, context: new VersionVector() };
  const known = () =>
    sequences.filter((sequence) =>
      reopen().repeatOf({ ...keyOf('s'), sequence }, { itemKey: 'AB/id', operation }),
    );
  for (const sequence of sequences) add({ ...keyOf('many'), sequence, created: [] }, 10);
  expect(table.takeChanges().size).toBe(5);
  for (const sequence of sequences) {
    add({ ...keyOf('s'), sequence, created: [] }, 10);
    if (sequence % 10 === 9) await flush();
  }
  expect(known()).toEqual(sequences);
  isStable = true;
  add(keyOf('other'), 6 * MINUTE);
  await flush(6 * MINUTE);
  expect(known()).toEqual([199]);
});

test("a session's first command is kept until it is stable, to recognize another region's attempt", async () => {
  let isStable = false;
  const { add, flush, reopen } = open(() => isStable);
  for (const sequence of [1, 2, 3]) add({ ...keyOf('s'), sequence }, 10);
  const hasRepeated = ({ sequence = 1, itemKey = 'AB/id', time = 5 }) => {
    const operation = { dot: { origin: 2, n: 1 }, time, context: new VersionVector() };
    return reopen().repeatOf({ ...keyOf('s'), sequence }, { itemKey, operation })?.retry.dot.origin === 1;
  };
  const sweep = async (minute) => {
    add(keyOf('other'), minute * MINUTE);
    await flush(minute * MINUTE);
  };
  await flush();
  await sweep(60);
  expect([{}, { sequence: 2 }, { itemKey: 'AB/other' }, { time: 10 }].map(hasRepeated)).toEqual([
    true,
    false,
    true,
    false,
  ]);
  isStable = true;
  await sweep(120);
  expect(hasRepeated({})).toBe(false);
});
