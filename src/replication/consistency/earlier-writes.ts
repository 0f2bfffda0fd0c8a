import { type Origin, unixMs, VersionVector } from '../../causality/index.ts';
import { peekEntry, type ReplicatedPartition } from '../../partition/index.ts';
import type { Runtime } from '../../runtime/index.ts';

const READ_BYTES = 64 * 1024;

/**
 * The ages of this region's writes from before it opened a partition. No monotonic clock spans a restart, so
 * they come from the log's timestamps. They throttle writes and show as lag, but never grant a lease.
 */
export class EarlierWrites {
  readonly #runtime: Pick<Runtime, 'monotonicMs' | 'nowMs'>;
  readonly #self: Origin;
  readonly #partition: ReplicatedPartition;
  readonly #openedAtMs: number;
  /** By the number of a write: when it was made, on the monotonic clock. */
  readonly #madeAtMs = new Map<number, number>();

  constructor(runtime: Pick<Runtime, 'monotonicMs' | 'nowMs'>, self: Origin, partition: ReplicatedPartition) {
    this.#runtime = runtime;
    this.#self = self;
    this.#partition = partition;
    this.#openedAtMs = runtime.monotonicMs();
  }

  /** The age of the n-th write. Infinite until the log has been read, which the first call begins. */
  ageMs(n: number): number {
    if (!this.#madeAtMs.has(n)) {
      this.#madeAtMs.set(n, Number.NEGATIVE_INFINITY);
      // If the entry was trimmed or cannot be read, its age stays unknown until the peer has it.
      this.#find(n).catch(() => undefined);
    }
    return this.#runtime.monotonicMs() - (this.#madeAtMs.get(n) ?? Number.NEGATIVE_INFINITY);
  }

  /** Like `ageMs`, but an unknown age counts from the opening of the partition. */
  leastAgeMs(n: number): number {
    const ms = this.ageMs(n);
    return Number.isFinite(ms) ? ms : this.#runtime.monotonicMs() - this.#openedAtMs;
  }

  async #find(n: number): Promise<void> {
    const [partition, self] = [this.#partition, this.#self];
    const others = [...partition.vector.entries()].filter(([origin]) => origin !== self);
    const before = new VersionVector(others);
    before.advance(self, n - 1);
    for (let lsn = partition.coveredLsn(before) + 1; lsn <= partition.tail();) {
      const entries = await partition.read(lsn, READ_BYTES);
      if (entries.length === 0) return;
      const found = entries.map(peekEntry).find(({ dot }) => dot.origin === self && dot.n >= n);
      if (found !== undefined) {
        const ageMs = this.#runtime.nowMs() - unixMs(found.time);
        this.#madeAtMs.set(n, Math.min(this.#openedAtMs, this.#runtime.monotonicMs() - ageMs));
        return;
      }
      lsn += entries.length;
    }
  }
}
