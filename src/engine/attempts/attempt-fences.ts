/**
 * Stops a late attempt of a command whose retry has gone to another region (decision 132).
 *
 * A client that has lost a reply sends its command again, with the same session and `sequence` number. If the
 * first attempt is still on its way, both could write. So the retry sets an *attempt fence* where the first
 * attempt went: that shard then refuses the session's commands up to this sequence number.
 *
 * Fences live in memory for five minutes, and a restart loses them. A transaction may commit long after its
 * last use of the shard, so its commit also asks `isCompleteSince` whether a fence could have been lost.
 */

import type { RetryKey } from '../../partition/index.ts';
import type { Runtime } from '../../runtime/index.ts';
import { AttemptClaims } from './attempt-claims.ts';
import { Reservations } from './reservations.ts';

const RETENTION_MS = 5 * 60_000;

/** One shard's fences, as the target of a move gets them. */
export interface FenceCopy {
  readonly fences: readonly Omit<RetryKey, 'statement'>[];
  /** The source has lost no fence by a restart during this time before the copy. */
  readonly completeForMs: number;
}

export class AttemptFences {
  readonly claims: AttemptClaims;
  readonly reservations: Reservations;
  readonly #runtime: Pick<Runtime, 'monotonicMs'>;
  /** The monotonic time since which no fence was lost by a restart or a move. */
  #completeMs: number;
  /** By session, oldest first. */
  readonly #fences = new Map<string, { readonly sequence: number; readonly setMs: number }>();
  /** By session: the end of its latest attempt that yields. */
  readonly #running = new Map<string, Promise<void>>();

  constructor(runtime: Pick<Runtime, 'monotonicMs' | 'after'>) {
    this.reservations = new Reservations(runtime);
    this.claims = new AttemptClaims(runtime);
    this.#runtime = runtime;
    this.#completeMs = runtime.monotonicMs();
  }

  /** Lets `running` find a long attempt, until the returned function is called. */
  noteRunning({ session }: RetryKey): () => void {
    let end = (): void => undefined;
    const ended = new Promise<void>((resolve) => {
      end = resolve;
    });
    this.#running.set(session, ended);
    return () => {
      if (this.#running.get(session) === ended) this.#running.delete(session);
      end();
    };
  }

  /**
   * Resolves when the session's long attempt has ended; undefined if it has none. Such an attempt can
   * outlast its deadline. Its retry waits for it, because a fence would discard work that is nearly done.
   */
  running({ session }: RetryKey): Promise<void> | undefined {
    return this.#running.get(session);
  }

  /** Stops the session's commands up to this one. */
  set({ session, sequence }: Omit<RetryKey, 'statement'>): void {
    const setMs = this.#runtime.monotonicMs();
    for (const [id, fence] of this.#fences) {
      if (setMs - fence.setMs <= RETENTION_MS) break;
      this.#fences.delete(id);
    }
    const known = this.#fences.get(session)?.sequence ?? 0;
    this.#fences.delete(session);
    this.#fences.set(session, { sequence: Math.max(known, sequence), setMs });
  }

  /**
   * Admits the command again, because its retry has come back to this region. Earlier commands stay stopped.
   */
  lift({ session, sequence }: RetryKey): void {
    const fence = this.#fences.get(session);
    if (fence?.sequence === sequence) this.#fences.set(session, { ...fence, sequence: sequence - 1 });
  }

  stops({ session, sequence }: RetryKey): boolean {
    return this.#fences.size > 0 && sequence <= (this.#fences.get(session)?.sequence ?? -1);
  }

  copy(): FenceCopy {
    const nowMs = this.#runtime.monotonicMs();
    const fences = [...this.#fences].flatMap(([session, { sequence, setMs }]) =>
      nowMs - setMs > RETENTION_MS ? [] : { session, sequence },
    );
    return { fences, completeForMs: nowMs - this.#completeMs };
  }

  adopt({ fences, completeForMs }: FenceCopy): void {
    for (const fence of fences) this.set(fence);
    this.#completeMs = Math.max(this.#completeMs, this.#runtime.monotonicMs() - completeForMs);
  }

  /** Whether every fence that was set since this monotonic time is still here. */
  isCompleteSince(timeMs: number): boolean {
    return timeMs >= Math.max(this.#completeMs, this.#runtime.monotonicMs() - RETENTION_MS);
  }
}
