// Flips one random bit in a table of an open store. `ORRERY_DAMAGE_SEED=N` flips other bits.
import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { cpSync, mkdtempSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { tablesIn } from '../kit/bit-flips.ts';

const SEED = process.env.ORRERY_DAMAGE_SEED ?? '1';
const TRIALS = 30;
const READER = fileURLToPath(new URL('store-reader.mjs', import.meta.url));
const root = mkdtempSync(join(tmpdir(), 'orrery-flips-'));
const [original, copy] = [join(root, 'original'), join(root, 'copy')];

/** `right`, `damaged`, the signal that ended the process, or the report of a wrong answer. */
function run(...args: string[]): string {
  const { stdout, stderr, signal } = spawnSync(process.execPath, [READER, ...args], {
    cwd: root,
    encoding: 'utf8',
    timeout: 60_000,
  });
  return signal ?? (stdout || stderr);
}

beforeAll(() => expect(run(original, 'fill')).toBe('right'));
afterAll(() => rmSync(root, { recursive: true }));

test.each(['reads', 'absent keys', 'a scan', 'a compaction'])('no flipped bit makes %s go wrong', (work) => {
  const outcomes = [];
  for (let trial = 0; trial < TRIALS; trial++) {
    rmSync(copy, { recursive: true, force: true });
    cpSync(original, copy, { recursive: true });
    const tables = tablesIn(copy).filter((path) => statSync(path).size > 10_000);
    expect(tables).toHaveLength(2);
    const dice = createHash('sha256').update(`${SEED} ${work} ${trial}`).digest();
    const table = tables[dice[4] % 2];
    const bit = dice.readUInt32LE() % (8 * statSync(table).size);
    const cause = trial % 3 === 0 ? 'write' : 'decay';
    const label = `trial ${trial}, ${cause} of bit ${bit} in ${table}`;

    const outcome = run(copy, work, table, String(bit), cause);
    // Only a compaction reads blocks that the store has not verified.
    expect(outcome, label).toMatch(
      work === 'a compaction' ? /^(right|damaged|SIGABRT)$/ : /^(right|damaged)$/,
    );
    outcomes.push(outcome);
    if (work === 'a compaction')
      expect(run(copy, 'everything'), `the next opening after ${label}`).toMatch(
        outcome === 'right' ? /^(right|damaged)$/ : /^damaged$/,
      );
  }
  expect(outcomes).toContain('damaged');
});
