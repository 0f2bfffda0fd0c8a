import { expect, test } from 'vitest';
import { describeStorage } from './storage-status.ts';

test('the status names the ranges that refuse writes', () => {
  expect(describeStorage([{ region: 'A', fullRanges: ['range 0 of d/c'] }, { region: 'B' }])).toEqual([
    'A  checkpoints 0.0 MB  LOG FULL: writes are refused in range 0 of d/c',
    'B  checkpoints 0.0 MB',
  ]);
});

test("the status counts PostgreSQL's standbys, and repeats its warnings", () => {
  const logDatabase = { streamingStandbys: 1, warnings: ['a standby is missing'] };
  expect(describeStorage([{ region: 'A', logDatabase }])).toEqual([
    'A  checkpoints 0.0 MB  streaming standbys 1  WARNING: a standby is missing',
  ]);
});

test('the status gives the bytes in PostgreSQL, and the age of an outage of the object store', () => {
  const objects = { waitingBytes: 0, outageMs: 61_200, problem: 'no answer' };
  const rows = [
    { region: 'A', objects },
    { region: 'B', objects: { waitingBytes: 0, outageMs: 0 } },
  ];
  expect(describeStorage(rows)).toEqual([
    'A  checkpoints 0.0 MB  in PostgreSQL 0.0 MB  OBJECT STORAGE FAILS for 62 s: no answer',
    'B  checkpoints 0.0 MB  in PostgreSQL 0.0 MB',
  ]);
});
