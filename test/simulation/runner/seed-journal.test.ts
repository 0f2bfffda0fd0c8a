import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { SeedJournal } from './seed-journal.ts';
import { SeedTally } from './seed-tally.ts';
import type { SeedReport } from './seed-workers.ts';

const folder = mkdtempSync(join(tmpdir(), 'orrery-journal-'));
afterAll(() => rmSync(folder, { recursive: true }));

const RANGE = { from: 100, seeds: 4, scale: 'full' } as const;

function report(seed: number, { requests = 2_000, isFailing = false } = {}): SeedReport {
  const counts = Object.entries({ requests, strikes: 20, 'longest wait': seed });
  const violations = isFailing ? [{ invariant: 'the process goes on', message: '', atMs: 0 } as const] : [];
  return { seed, digest: `f${seed}`.padEnd(16, '0'), violations, counts };
}

/** One run: takes over what the journal has, and adds to it. */
function run(name: string, reports: readonly SeedReport[]): SeedTally {
  const journal = new SeedJournal(join(folder, name), 'one');
  const tally = new SeedTally(RANGE, journal.earlier);
  for (const one of reports) tally.add(one);
  journal.keep(tally.state);
  return tally;
}

test('a run in parts, in any order, comes to what it does in one go', () => {
  const first = run('parts', [report(103), report(100)]);
  expect([100, 101, 102, 103].filter((seed) => first.has(seed))).toEqual([100, 103]);
  expect(first.left).toBe(2);
  const parts = run('parts', [report(102), report(101)]);
  const whole = run('whole', [report(100), report(101), report(102), report(103)]);
  expect({ ...parts.state, seconds: 0 }).toEqual({ ...whole.state, seconds: 0 });
  expect(parts.state.counts).toMatchObject({ requests: 8_000, 'longest wait': 103 });
  expect([parts.left, parts.isGreen]).toEqual([0, true]);
});

test.each([
  ['failed', { isFailing: true }],
  ['did too little', { requests: 1_999 }],
])('a seed that %s is not forgotten by the next part', (name, flaw) => {
  run(name, [report(100, flaw)]);
  expect(run(name, [report(101)]).isGreen).toBe(false);
});

test('seeds of another program do not count, and are kept', () => {
  run('other', [report(100)]);
  expect(() => new SeedJournal(join(folder, 'other'), 'two')).toThrow('a journal of one, not of two');
  expect(run('other', []).has(100)).toBe(true);
});
