import { expect, test } from 'vitest';
import { describeStorage } from './storage-status.ts';

test('the status names the ranges that refuse writes', () => {
  expect(describeStorage([{ region: 'A', fullRanges: ['range 0 of d/c'] }, { region: 'B' }])).toEqual([
    'A  checkpoints 0.0 MB  LOG FULL: writes are refused in range 0 of d/c',
    'B  checkpoints 0.0 MB',
  ]);
});
