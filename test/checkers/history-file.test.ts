import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { expect, onTestFinished, test } from 'vitest';
import { operationsOf, registerLines, saveHistory } from './history-file.ts';
import { COMPARE_AND_SET, checkLinearizable } from './linearizability.ts';

const operation = (kind, value, startMs, endMs, isVoid = false) => ({
  key: 'k',
  region: 'A',
  kind,
  value,
  startMs,
  endMs,
  isVoid,
});
const LINES = registerLines([
  operation('write', 1, 3, 4),
  operation('read', undefined, 1, 2),
  operation('write', 2, 5, Number.POSITIVE_INFINITY, true),
  operation('write', 3, 6, 7, true),
]);

test('a saved history is ordered by invocation, and marks unknown outcomes', () => {
  const folder = mkdtempSync(`${tmpdir()}/orrery-history-`);
  onTestFinished(() => rmSync(folder, { recursive: true }));
  saveHistory('unasked', LINES, { INIT_CWD: folder });
  saveHistory('run', LINES, { INIT_CWD: folder, HISTORY_FOLDER: 'out' });
  expect(readdirSync(folder, { recursive: true })).toHaveLength(2);
  expect(readFileSync(`${folder}/out/run.jsonl`, 'utf8').split('\n')).toEqual([
    '{"key":"k","region":"A","op":"read","value":null,"invokeMs":1,"returnMs":2,"outcome":"ok"}',
    '{"key":"k","region":"A","op":"write","value":1,"invokeMs":3,"returnMs":4,"outcome":"ok"}',
    '{"key":"k","region":"A","op":"write","value":2,"invokeMs":5,"returnMs":null,"outcome":"unknown"}',
    '{"key":"k","region":"A","op":"write","value":3,"invokeMs":6,"returnMs":7,"outcome":"failed"}',
    '',
  ]);
});

test.each([
  [{ op: 'read', value: 1 }, 'linearizable'],
  [{ op: 'read', value: 2 }, 'linearizable'],
  [{ op: 'read', value: 3 }, 'violation'],
  [{ op: 'read', value: null }, 'violation'],
  [{ op: 'cas', value: 4, expected: 1 }, 'linearizable'],
  [{ op: 'cas', value: 4, expected: null }, 'violation'],
  [{ op: 'cas', value: 4, expected: null, outcome: 'mismatch' }, 'linearizable'],
])('%j after an unknown and a failed write: %s', (last, verdict) => {
  const lines = [...LINES, { key: 'k', invokeMs: 8, returnMs: 9, outcome: 'ok', ...last }];
  expect(checkLinearizable(operationsOf(lines, 'k'), COMPARE_AND_SET)).toBe(verdict);
});
