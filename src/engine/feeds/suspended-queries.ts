/**
 * An aggregate, a sort or a ranking has no row until it has read all its items, which can take far longer
 * than a request may. Its execution then waits here, with its snapshot, and uses no CPU until the client's
 * next request. This is only a cache: a server that lacks the execution starts again at the token's position.
 * The page that ends the scan carries its whole charge.
 *
 * The JavaScript client ends the groups of a plan at an empty page, so it gets the row `null`, which it
 * passes over. Before 4.10.1 it also ends a ranking there, where no row is harmless, so the server holds that
 * request.
 *
 * Rejected:
 * - Partial aggregates on each page: only a client that follows a plan adds them up, and they help no sort.
 * - Accumulators in the token: groups do not fit in 1 KB.
 * - A longer timeout for queries: clients and proxies have their own.
 */
import { DatabaseError } from '../../errors/index.ts';
import type { Cancel, Runtime } from '../../runtime/index.ts';

interface Suspended<W> {
  readonly work: W;
  readonly sinceMs: number;
  readonly cancelExpiry: Cancel;
}

/** Long enough for a client that asks some thirty ranges in turn, each for most of the default timeout. */
const IDLE_MS_MAX = 120_000;
/** Each suspended query holds a snapshot and cursors. */
const COUNT_MAX = 256;
/** When there is no room, a query that has waited so long counts as abandoned. */
const EVICTABLE_MS = 15_000;
const RETRY_AFTER_MS = 1_000;

/** Long queries that wait for their client's next request. A lost one restarts from its token's position. */
export class SuspendedQueries<W extends { abandon(): Promise<void> }> {
  readonly #runtime: Pick<Runtime, 'after' | 'monotonicMs'>;
  /** The oldest first. */
  readonly #waiting = new Map<string, Suspended<W>>();
  #isStopped = false;

  constructor(runtime: Pick<Runtime, 'after' | 'monotonicMs'>) {
    this.#runtime = runtime;
  }

  /** @throws DatabaseError `TooManyRequests` if there is no room; the work is then abandoned. */
  keep(key: string, work: W): void {
    const nowMs = this.#runtime.monotonicMs();
    this.#abandon(key);
    const [oldest] = this.#waiting;
    if (this.#waiting.size >= COUNT_MAX && oldest !== undefined && nowMs - oldest[1].sinceMs >= EVICTABLE_MS)
      this.#abandon(oldest[0]);
    if (this.#waiting.size >= COUNT_MAX) {
      void work.abandon();
      const message = `${COUNT_MAX} long queries are in progress on this shard. Try again later.`;
      throw new DatabaseError('TooManyRequests', message, { retryAfterMs: RETRY_AFTER_MS });
    }
    const cancelExpiry = this.#runtime.after(IDLE_MS_MAX, () => this.#abandon(key));
    this.#waiting.set(key, { work, sinceMs: nowMs, cancelExpiry });
    if (this.#isStopped) this.#abandon(key);
  }

  take(key: string): W | undefined {
    const found = this.#waiting.get(key);
    this.#waiting.delete(key);
    found?.cancelExpiry();
    return found?.work;
  }

  /** Abandons all queries, because the store cannot close while their snapshots are open. */
  stop(): void {
    this.#isStopped = true;
    for (const key of [...this.#waiting.keys()]) this.#abandon(key);
  }

  #abandon(key: string): void {
    void this.take(key)?.abandon();
  }
}
