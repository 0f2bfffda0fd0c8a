import type { Dot } from '../../causality/index.ts';
import type { ReplicatedPartition } from '../../partition/index.ts';
import type { Runtime } from '../../runtime/index.ts';
import { OwnWrites } from './own-writes.ts';

/** One pass over the log, for the writes that follow the one numbered `after`. */
interface Scan {
  readonly after: number;
  /** Undefined until the first write is found. */
  found?: OwnWrites;
}

/**
 * This region's writes from before it opened a partition, as its log has them. No monotonic clock spans a
 * restart, so their ages come from timestamps. They throttle writes and show as lag, but never grant a lease.
 */
export class EarlierWrites {
  readonly #runtime: Pick<Runtime, 'monotonicMs' | 'nowMs'>;
  readonly #partition: Pick<ReplicatedPartition, 'writesAfter'>;
  readonly #last: Dot;
  /** On the monotonic clock. No earlier write is younger. */
  readonly openedAtMs: number;
  #scan: Scan | undefined;

  constructor(
    runtime: Pick<Runtime, 'monotonicMs' | 'nowMs'>,
    partition: Pick<ReplicatedPartition, 'writesAfter'>,
    last: Dot,
  ) {
    this.#runtime = runtime;
    this.#partition = partition;
    this.#last = last;
    this.openedAtMs = runtime.monotonicMs();
  }

  /** What is known so far of the writes that follow the n-th. The first call begins to read them. */
  after(n: number): OwnWrites | undefined {
    if (n >= this.#last.n) return undefined;
    if (this.#scan === undefined || n < this.#scan.after) {
      this.#scan = { after: n };
      // Entries that cannot be read stay unknown until the other regions have them.
      this.#read(this.#scan).catch(() => undefined);
    }
    return this.#scan.found;
  }

  /** Stops reading and frees the result, once every region has these writes. */
  prune(acknowledgedByAll: number): void {
    if (acknowledgedByAll >= this.#last.n) this.#scan = undefined;
  }

  async #read(scan: Scan): Promise<void> {
    const { origin, n: last } = this.#last;
    const offsetMs = this.#runtime.monotonicMs() - this.#runtime.nowMs();
    for await (const { n, atMs, items } of this.#partition.writesAfter({ origin, n: scan.after })) {
      if (this.#scan !== scan || n > last) return;
      scan.found ??= new OwnWrites(n - 1);
      scan.found.note(n, Math.min(this.openedAtMs, atMs + offsetMs), items);
    }
  }
}
