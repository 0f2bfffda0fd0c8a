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
