import { DatabaseError, type ErrorCode } from '../../errors/index.ts';
import type { Runtime } from '../../runtime/index.ts';

/** How long to wait for a region before the next one is asked too. Most round trips on Earth are shorter. */
const SILENCE_MS = 250;

/**
 * Asks several regions in order, and returns the first answer. The next region is asked when one fails or is
 * slow, because waiting for each timeout would use up the operation's time. Undefined if all fail with a code
 * in `unanswered`.
 * @throws any other error, which counts as an answer.
 */
export function hedgedRequest<A>(
  runtime: Pick<Runtime, 'after'>,
  asks: readonly (() => Promise<A>)[],
  unanswered: readonly ErrorCode[],
): Promise<A | undefined> {
  return new Promise((resolve, reject) => {
    let [asked, silent] = [0, 0];
    let cancel = () => {};
    const settle = (end: () => void) => {
      cancel();
      asked = asks.length;
      end();
    };
    const askNext = () => {
      cancel();
      const ask = asks[asked];
      if (ask === undefined) return;
      asked += 1;
      cancel = runtime.after(SILENCE_MS, askNext);
      ask().then(
        (answer) => settle(() => resolve(answer)),
        (error: unknown) => {
          const isUnanswered = error instanceof DatabaseError && unanswered.includes(error.code);
          silent += 1;
          if (!isUnanswered) settle(() => reject(error));
          else if (silent === asks.length) settle(() => resolve(undefined));
          else askNext();
        },
      );
    };
    if (asks.length === 0) resolve(undefined);
    askNext();
  });
}
