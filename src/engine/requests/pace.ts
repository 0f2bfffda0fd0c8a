/**
 * The time budget of one page of a read. Long work calls `turn` often, which lets other requests run and
 * fails at the operation's timeout. Two earlier marks let it end well before that: at `isLate` it gives up
 * index lookups that are only an optimization, and at `isOverdue` it returns the rows that it has.
 */

import { WORK_PER_UNIT, WorkBudget } from '../../base/index.ts';
import type { CooperativeScheduler, Runtime } from '../../runtime/index.ts';
import { readTooLate } from './deadlines.ts';

/** A scan that finds little returns what it has, and a continuation, after this share of its time. */
const PAGE_TIME_SHARE = 0.6;
/** After this share, a page no longer queues for slices, so that a busy process does not make it time out. */
const HURRY_TIME_SHARE = 0.75;
/** Optional index lookups end after this share. */
const GATHERING_TIME_SHARE = 0.3;

interface Timing {
  readonly runtime: Runtime;
  readonly operationTimeoutMs: number;
  /** `extraMs` is what is added to the timeout now. */
  readonly lease?: { readonly extraMs: () => number } | undefined;
}

/** The time budget of one page of a query, list or change feed. */
export interface Pace {
  /** When the request began, on the monotonic clock. */
  readonly startMs: () => number;
  /** Yields to other requests; rejects once the operation has timed out. */
  readonly turn: () => Promise<void>;
  /** Whether this share of the request's time has passed. */
  readonly hasUsed: (share: number) => boolean;
  readonly isOverdue: () => boolean;
  readonly isLate: () => boolean;
  /** After a wait for replication, shares count from now: otherwise a late page would come back empty. */
  readonly resume: () => void;
  /** Adds request units of computation, and returns their total for this page. */
  readonly compute: (units: number) => number;
}

/** Starts a page's time budget now. */
export function beginPace(
  { runtime, operationTimeoutMs, lease }: Timing,
  scheduler: CooperativeScheduler,
): Pace {
  const startMs = runtime.monotonicMs();
  const endMs = startMs + operationTimeoutMs;
  let fromMs = startMs;
  const budget = new WorkBudget(scheduler);
  const hasUsed = (share: number) =>
    runtime.monotonicMs() - (lease?.extraMs() ?? 0) > fromMs + share * (endMs - fromMs);
  let hurriedTurn: (() => Promise<void>) | undefined;
  const turn = (): Promise<void> => {
    if (!hasUsed(HURRY_TIME_SHARE)) return budget.turn();
    hurriedTurn ??= scheduler.beginBlocking();
    return hasUsed(1) ? Promise.reject(readTooLate(operationTimeoutMs)) : hurriedTurn();
  };
  return {
    startMs: () => startMs,
    hasUsed,
    turn,
    isOverdue: () => hasUsed(PAGE_TIME_SHARE),
    isLate: () => hasUsed(GATHERING_TIME_SHARE),
    compute: (units) => {
      budget.add(units * WORK_PER_UNIT);
      return budget.units;
    },
    resume: () => {
      fromMs = runtime.monotonicMs();
    },
  };
}

/**
 * A `SourceView.lateTurn`. A source can work for long without a row, so that of an overdue page must hurry,
 * be suspended and time out with the page.
 */
export function lateTurnOf(pace: Pace): () => Promise<void> | undefined {
  return () => (pace.isOverdue() ? pace.turn() : undefined);
}
