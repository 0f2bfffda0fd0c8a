import { appendFileSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { SeedJournal } from './seed-journal.ts';

const folder = mkdtempSync(join(tmpdir(), 'orrery-journal-'));
afterAll(() => rmSync(folder, { recursive: true }));

const entry = (seed: number) => ({ seed, digest: 'é', violations: [], counts: [], elapsedMs: seed });

test('a journal goes on after half a line', () => {
  const path = join(folder, 'torn');
  new SeedJournal(path, 'one').add(entry(1));
  appendFileSync(path, '{"seed":2,');
  new SeedJournal(path, 'one').add(entry(3));
  expect(new SeedJournal(path, 'one').earlier).toEqual([entry(1), entry(3)]);
});

test('seeds of another program do not count, and are kept', () => {
  const path = join(folder, 'other');
  new SeedJournal(path, 'one').add(entry(1));
  expect(() => new SeedJournal(path, 'two')).toThrow('not a journal of two');
  expect(new SeedJournal(path, 'one').earlier).toEqual([entry(1)]);
});
