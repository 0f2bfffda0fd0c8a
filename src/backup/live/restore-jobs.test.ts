import { expect, test } from 'vitest';
import { RestoreJobs } from './restore-jobs.ts';

test('an announced restore shows its progress, and fails once its process is silent', () => {
  let nowMs = 0;
  const jobs = new RestoreJobs({ nowMs: () => nowMs, monotonicMs: () => nowMs });
  const progress = { phase: 'reading', doneBytes: 1, totalBytes: 2 };
  for (; nowMs < 300_000; nowMs += 30_000) jobs.announce('a', { database: 'd' });
  jobs.advance({ id: 'a', progress });
  expect(jobs.list()).toMatchObject([{ database: 'd', state: 'running', progress }]);
  nowMs += 120_000;
  expect(jobs.list()).toMatchObject([{ state: 'failed' }]);
});
