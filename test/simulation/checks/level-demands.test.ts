import { expect, test } from 'vitest';
import { VersionVector } from '../../../src/causality/index.ts';
import type { OperationRecord } from './client-history.ts';
import { levelDemands } from './level-demands.ts';
import { RegionLog } from './region-log.ts';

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
  expect([100, 101, 250, 301].map((atMs) => String(owed(read(atMs)).all))).toEqual([
    '',
    '1:10',
    '1:10 2:4',
    '1:30 2:4',
  ]);
});

test('under a bound it owes what is too old, and all but so many of the other writes', () => {
  const owed = levelDemands(WRITES, { operations: 5, ms: 150 }, Number.POSITIVE_INFINITY);
  const { all, most, spare } = owed(read(301));
  expect([String(all), String(most), spare]).toEqual(['1:10', '1:30 2:4', 5]);
});

test('the writes that a log lacks count together, whichever regions made them', () => {
  const log = new RegionLog(false);
  for (const [index, origin] of [1, 1, 2, 1, 2].entries())
    log.append({ lsn: index + 1, dot: { origin, n: log.vector.get(origin) + 1 }, time: 0, changes: [] });
  const most = new VersionVector([
    [1, 4],
    [2, 2],
  ]);
  expect([0, 1, 2, 3, 6].map((spare) => log.firstWithin(most, spare))).toEqual([undefined, 5, 4, 3, 0]);
});

test('one that asks for less, or ends when nothing is promised any more, owes nothing', () => {
  const owed = levelDemands(WRITES, { operations: 0, ms: 0 }, 400);
  expect([owed(read(301, 'Session')), owed(read(395))]).toEqual([undefined, undefined]);
});
