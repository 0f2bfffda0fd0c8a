/** How much of an operation's time its scripts get, and whose fault it is when that is not enough. */
import { DatabaseError } from '../../errors/index.ts';
import { SCRIPT_LIMITS } from '../../script/index.ts';

/** What is kept back, so that the client hears that nothing was written, and not that nobody knows. */
const RESERVE = { ms: 200, shareMax: 0.1 };
/** A script that had so much of the most it could have had is held to have used up its time by itself. */
const OWN_SHARE = 0.9;

/** How long after the beginning of an operation its scripts are ended. */
export function scriptsEndAfterMs(operationTimeoutMs: number): number {
  return operationTimeoutMs - Math.min(RESERVE.ms, operationTimeoutMs * RESERVE.shareMax);
}

/**
 * `ScriptTimeout` tells the client to mend the script, and counts as an answer. It becomes `RequestTimeout`
 * when waiting left the script too little, `hadMs`. Other errors stay as they are.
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
