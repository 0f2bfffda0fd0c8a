/** Histories of registers as JSON Lines, for outside checkers. conformance/README.md has the format. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import type { CompareAndSet } from './linearizability.ts';
import type { RegisterOperation } from './register-history.ts';

export interface HistoryLine {
  readonly key: string;
  readonly region: string;
  readonly op: 'read' | 'write' | 'cas';
  readonly value: number | null;
  readonly expected?: number | null;
  readonly invokeMs: number;
  /** Null if the outcome is unknown. */
  readonly returnMs: number | null;
  readonly outcome: 'ok' | 'mismatch' | 'failed' | 'unknown';
}

/** A write without an end stays unknown, even if the final state has since shown that it did not happen. */
export function registerLines(operations: readonly RegisterOperation[]): HistoryLine[] {
  return operations.map(({ key, region, kind, value = null, startMs, endMs, isVoid }) => {
    const returnMs = Number.isFinite(endMs) ? endMs : null;
    const outcome = returnMs === null ? 'unknown' : isVoid ? 'failed' : 'ok';
    return { key, region, op: kind, value, invokeMs: startMs, returnMs, outcome };
  });
}

/** The lines of one key, as `checkLinearizable` takes them with `COMPARE_AND_SET`. */
export function operationsOf(lines: readonly HistoryLine[], key: string): CompareAndSet[] {
  return lines
    .filter((line) => line.key === key && line.outcome !== 'failed')
    .map(({ op, value, expected, invokeMs, returnMs, outcome }) => ({
      kind: op === 'read' ? 'read' : outcome === 'mismatch' ? 'refused' : 'write',
      value: `${value ?? ''}`,
      expected: op === 'cas' ? `${expected ?? ''}` : undefined,
      invokedAtMs: invokeMs,
      completedAtMs: returnMs ?? Number.POSITIVE_INFINITY,
    }));
}

/** Writes `name.jsonl` if HISTORY_FOLDER is set. A relative path starts where npm was called. */
export function saveHistory(name: string, lines: readonly HistoryLine[], env = process.env): void {
  if (!env.HISTORY_FOLDER) return;
  const folder = resolve(env.INIT_CWD ?? '.', env.HISTORY_FOLDER);
  const ordered = lines.toSorted((a, b) => a.invokeMs - b.invokeMs);
  mkdirSync(folder, { recursive: true });
  writeFileSync(`${folder}/${name}.jsonl`, ordered.map((line) => `${JSON.stringify(line)}\n`).join(''));
}
