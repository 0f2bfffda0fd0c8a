/**
 * Under a backup policy, an account can return to any moment of its *restore window* without a backup. It
 * keeps three things for that long:
 *
 * - the logs, which the regions trim only up to checkpoints from before the window;
 * - its *past*: one step for each change of a definition, which says how to undo that change;
 * - the containers that were dropped, in a hidden database. They go on replicating, so that a late write of
 *   another region still arrives, and a new region gets them too.
 *
 * This file reads the past, and commands/past.ts writes it.
 *
 * Rejected: keeping the directory's own log for the window. Most of it is progress reports, and every start
 * reads all of it.
 */
import { databaseRid, RID_NUMBER_MAX } from '../resource/index.ts';
import type { AccountState, PastContainer, PastStep } from './state.ts';

/** Users cannot create an id that contains '#'. A kept container's id in this database is its rid. */
export const KEPT_DATABASE = { id: '#kept', rid: databaseRid(RID_NUMBER_MAX - 3) } as const;
/** The cluster version that introduced the restore window. */
export const RESTORE_WINDOW_VERSION = 4;

/** The definitions of one moment. They include hidden databases, as the present ones do. */
export interface Definitions
  extends Required<Pick<AccountState, 'databases' | 'offers' | 'scripts' | 'access'>> {
  readonly containers: Readonly<Record<string, PastContainer>>;
}

/** A span of time in which no definition changed. */
export interface Period {
  readonly definitions: Definitions;
  /** The step that began it; undefined for the oldest period. */
  readonly first: PastStep | undefined;
  /** Exclusive; infinite for the present. */
  readonly untilMs: number;
}

export const PAST_TABLES = ['databases', 'containers', 'offers', 'scripts', 'access'] as const;

/** The earliest moment that the account can restore by itself; undefined if it keeps nothing. */
export function oldestRestorableMs({ restoreWindow }: AccountState, nowMs: number): number | undefined {
  if (!restoreWindow?.keepMs) return undefined;
  return Math.max(restoreWindow.sinceMs, Math.floor(nowMs) - restoreWindow.keepMs);
}

/**
 * The periods that reach past `oldestMs`, newest first. All share their tables, which change in place: use
 * a period before taking the next.
 */
export function* periodsOf(state: AccountState, oldestMs: number): Generator<Period> {
  const tables = Object.fromEntries(PAST_TABLES.map((name) => [name, { ...state[name] }]));
  const definitions = tables as unknown as Definitions;
  let untilMs = Number.POSITIVE_INFINITY;
  for (const first of Object.values(state.past ?? {}).reverse()) {
    yield { definitions, first, untilMs };
    if (first.atMs <= oldestMs) return;
    for (const name of PAST_TABLES) {
      const table = tables[name] as Record<string, unknown>;
      for (const record of first[name]?.put ?? []) table[record.rid] = record;
      for (const rid of first[name]?.removed ?? []) delete table[rid];
    }
    untilMs = first.atMs;
  }
  yield { definitions, first: undefined, untilMs };
}
