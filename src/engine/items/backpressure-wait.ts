import type { Runtime } from '../../runtime/index.ts';
import { overloaded } from '../requests/overload.ts';

/** Waits for the store to have room. @throws DatabaseError `TooManyRequests` if that takes too long. */
export async function withinTimeout(
  runtime: Runtime,
  waiting: Promise<void>,
  timeoutMs: number,
): Promise<void> {
  let cancel: () => void = () => undefined;
  const tooLate = new Promise<false>((resolve) => {
    cancel = runtime.after(timeoutMs, () => resolve(false));
  });
  const isThere = await Promise.race([waiting.then(() => true), tooLate]);
  cancel();
  if (!isThere) throw overloaded('backpressure', 1000);
}
