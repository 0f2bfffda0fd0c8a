import { expect, test } from 'vitest';
import type { OperationRecord } from './client-history.ts';
import { levelDemands } from './level-demands.ts';

const PLACE = { partition: 1, rangeId: '0', isVoid: false };

function written(atMs: number, origin: number, n: number): OperationRecord {
  const outcome = { kind: 'ok', token: `0:1#${n}#${origin}=${n}` };
  return { ...PLACE, request: { kind: 'delete' }, outcome, completedAtMs: atMs } as OperationRecord;
}

function read(atMs: number, level?: string): OperationRecord {
  const times = { invokedAtMs: atMs, completedAtMs: atMs + 10 };
  return { ...PLACE, request: { kind: 'read', level }, ...times } as OperationRecord;
}

const WRITES = [written(300, 1, 30), written(100, 1, 10), written(200, 2, 4)];

test('at Strong a read owes all that was acknowledged before it began', () => {
  const owed = levelDemands(WRITES, { operations: 0, ms: 0 }, Number.POSITIVE_INFINITY);
  expect([100, 101, 250, 301].map((atMs) => String(owed(read(atMs))))).toEqual([
    '',
    '1:10',
    '1:10 2:4',
    '1:30 2:4',
  ]);
});

test('under a bound it owes what is too old, and all but so many writes of each region', () => {
  const owed = levelDemands(WRITES, { operations: 5, ms: 150 }, Number.POSITIVE_INFINITY);
  expect([101, 251, 301, 351].map((atMs) => String(owed(read(atMs))))).toEqual([
    '1:5',
    '1:10',
    '1:25',
    '1:25 2:4',
  ]);
});

test('one that asks for less, or ends when nothing is promised any more, owes nothing', () => {
  const owed = levelDemands(WRITES, { operations: 0, ms: 0 }, 400);
  expect([owed(read(301, 'Session')), owed(read(395))]).toEqual([undefined, undefined]);
});
