import type { HistoryLine } from '../../test/checkers/history-file.ts';
import {
  COMPARE_AND_SET,
  type CompareAndSet,
  checkLinearizable,
} from '../../test/checkers/linearizability.ts';
import type { RegisterOperation } from '../../test/checkers/register-history.ts';

/** A replace under If-Match, in one transaction with an element of its own. */
export interface Swap {
  readonly key: string;
  readonly region: string;
  readonly value: string;
  /** The value that came with the etag; empty for a register as it began. */
  readonly expected: string;
  readonly startMs: number;
  /** When the client had its answer, or gave up. */
  readonly endMs: number;
  /** 'mismatch' is 412, which a client also gets when it repeats what was done the first time. */
  readonly answer: 'done' | 'mismatch' | 'other';
  /** Whether the element is there in the end. */
  hasHappened: boolean;
}

export interface SwapVerdict {
  /** Registers whose operations have no order. */
  readonly violations: readonly string[];
  readonly operations: number;
  /** Operations of registers whose search was given up: neither a pass nor a violation. */
  readonly unknown: number;
}

/** Searches, for each register that was swapped, one order of its swaps, their refusals and `reads`. */
export function judgeSwaps(
  swaps: readonly Swap[],
  reads: readonly RegisterOperation[],
  statesMax?: number,
): SwapVerdict {
  const violations: string[] = [];
  let [operations, unknown] = [0, 0];
  for (const register of new Set(swaps.map(({ key }) => key))) {
    const history = [
      ...swaps.filter(({ key }) => key === register).flatMap(fromSwap),
      ...reads.filter(({ key }) => key === register).map(fromRead),
    ];
    const verdict = checkLinearizable(history, COMPARE_AND_SET, statesMax);
    operations += history.length;
    if (verdict === 'unknown') unknown += history.length;
    if (verdict === 'violation') violations.push(register);
  }
  return { violations, operations, unknown };
}

/** A 412 for a swap that has happened was the answer to a repetition, and the first answer was lost. */
export function swapLine({
  key,
  region,
  value,
  expected,
  startMs,
  endMs,
  answer,
  hasHappened,
}: Swap): HistoryLine {
  const outcome = answer === 'done' ? 'ok' : answer === 'mismatch' && !hasHappened ? 'mismatch' : 'unknown';
  return {
    key,
    region,
    op: 'cas',
    value: Number(value),
    expected: expected === '' ? null : Number(expected),
    invokeMs: startMs,
    returnMs: outcome === 'unknown' ? null : endMs,
    outcome,
  };
}

function fromSwap({ value, expected, startMs, endMs, answer, hasHappened }: Swap): CompareAndSet[] {
  const operation = { value, expected, invokedAtMs: startMs, completedAtMs: endMs };
  if (answer === 'done') return [{ ...operation, kind: 'write' }];
  // Nobody knows when; but Infinity would let the search leave it out.
  if (hasHappened) return [{ ...operation, kind: 'write', completedAtMs: Number.MAX_VALUE }];
  return answer === 'mismatch' ? [{ ...operation, kind: 'refused' }] : [];
}

function fromRead({ value, startMs, endMs }: RegisterOperation): CompareAndSet {
  return { kind: 'read', value: `${value ?? ''}`, invokedAtMs: startMs, completedAtMs: endMs };
}
