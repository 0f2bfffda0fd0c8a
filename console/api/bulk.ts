/** Bulk writes, whose reply has a status for each row. */
import { sleep } from './http.ts';

const THROTTLED_ATTEMPTS_MAX = 100;

export interface RowOutcome {
  statusCode: number;
  message?: string;
  retryAfterMilliseconds?: number;
}

/** Sends the rows, and then again from the first throttled row on. @throws Error for any other failed row. */
export async function writeInBulk<T>(rows: T[], send: (rows: T[]) => Promise<RowOutcome[]>): Promise<void> {
  for (let [left, attempt] = [rows, 1]; ; attempt++) {
    const outcomes = await send(left);
    const first = outcomes.findIndex(({ statusCode }) => statusCode >= 300);
    const failure = outcomes[first];
    if (failure === undefined) return;
    if (failure.statusCode !== 429 || attempt === THROTTLED_ATTEMPTS_MAX)
      throw new Error(failure.message ?? `Status ${failure.statusCode}`);
    left = left.slice(first);
    await sleep(failure.retryAfterMilliseconds ?? 1000);
  }
}
