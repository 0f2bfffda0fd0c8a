/**
 * How much of an operation's time its scripts get, and which error a script's timeout becomes.
 *
 * All scripts of a request share one deadline. At the deadline a run fails, even if it is still waiting for a
 * thread or for the host, and a transaction that has not begun to commit is rolled back. A merge procedure
 * has no client, so its time begins when it gets a thread.
 */
import { DatabaseError } from '../../errors/index.ts';
import { SCRIPT_LIMITS } from '../../script/index.ts';

/**
 * Scripts end this long before the deadline, so that the client gets "nothing was written", not an unknown
 * outcome.
 */
const RESERVE = { ms: 200, shareMax: 0.1 };
/** A script that had at least this share of its full time is itself to blame for a timeout. */
const OWN_SHARE = 0.9;

/** How long after the beginning of an operation its scripts are ended. */
export function scriptsEndAfterMs(operationTimeoutMs: number): number {
  return operationTimeoutMs - Math.min(RESERVE.ms, operationTimeoutMs * RESERVE.shareMax);
}

/**
 * Turns `ScriptTimeout` into `RequestTimeout` if waiting left the script too little time (`hadMs`).
 * `ScriptTimeout` blames the script, and does not count against availability. Other errors are unchanged.
 */
export function fairlyBlamed(
  error: unknown,
  { hadMs, operationTimeoutMs }: { readonly hadMs: number; readonly operationTimeoutMs: number },
): unknown {
  if (!(error instanceof DatabaseError) || error.code !== 'ScriptTimeout') return error;
  const fullMs = Math.min(SCRIPT_LIMITS.timeMs, scriptsEndAfterMs(operationTimeoutMs));
  if (hadMs >= fullMs * OWN_SHARE) return error;
  return new DatabaseError(
    'RequestTimeout',
    'Too little of the time of the operation was left for its script; nothing was written.',
  );
}
