/**
 * Stops late attempts of a command whose retry has gone elsewhere (decision 132). A fence lives in memory
 * only, so the partition also refuses a commit that was prepared before the oldest fence that it would know.
 */
import type { Runtime } from '../../runtime/index.ts';
import type { RetryKey } from '../codec/retry-record.ts';

const RETENTION_MS = 5 * 60_000;

export class AttemptFences {
  readonly #runtime: Pick<Runtime, 'monotonicMs'>;
  readonly #openedMs: number;
  /** By session, oldest first. */
  readonly #fences = new Map<string, { readonly sequence: number; readonly setMs: number }>();

  constructor(runtime: Pick<Runtime, 'monotonicMs'>) {
    this.#runtime = runtime;
    this.#openedMs = runtime.monotonicMs();
  }

  /** Stops the session's commands up to this one. */
  set({ session, sequence }: RetryKey): void {
    const setMs = this.#runtime.monotonicMs();
    for (const [id, fence] of this.#fences) {
      if (setMs - fence.setMs <= RETENTION_MS) break;
      this.#fences.delete(id);
    }
    const known = this.#fences.get(session)?.sequence ?? 0;
    this.#fences.delete(session);
    this.#fences.set(session, { sequence: Math.max(known, sequence), setMs });
  }

  /** The command has come back to this region. Earlier ones stay stopped. */
  lift({ session, sequence }: RetryKey): void {
    const fence = this.#fences.get(session);
    if (fence?.sequence === sequence) this.#fences.set(session, { ...fence, sequence: sequence - 1 });
  }

  stops({ session, sequence }: RetryKey): boolean {
    return this.#fences.size > 0 && sequence <= (this.#fences.get(session)?.sequence ?? -1);
  }

  /** Whether every fence that was set since this monotonic time is still here. */
  isCompleteSince(timeMs: number): boolean {
    return timeMs >= Math.max(this.#openedMs, this.#runtime.monotonicMs() - RETENTION_MS);
  }
}
