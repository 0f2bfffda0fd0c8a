import type { Origin, VersionVector } from '../../causality/index.ts';
import type { Lsn } from '../../log/index.ts';
import type { ReplicatedPartition } from '../../partition/index.ts';

type Source = Pick<ReplicatedPartition, 'vector' | 'tail' | 'coveredLsn'>;

/** One puller's position in one partition's log at the source. */
export class Subscription {
  /** The writes that the puller has, or will have if this session lasts: those reported and those sent. */
  readonly sent: VersionVector;
  /** The writes that this region once reported to the puller. */
  readonly known: VersionVector;
  /** The next LSN to read; undefined until the partition is open here. */
  nextLsn: Lsn | undefined;
  /** The bytes of the entries just before `nextLsn` that the puller did not need. */
  skippedBytes = 0;
  /** `sent` covers the log up to here. */
  #coveredLsn: Lsn = 0;
  /** An earlier end of the log, which becomes `#coveredLsn` once `sent` covers its writes. */
  #candidate: { readonly lsn: Lsn; readonly vector: VersionVector } | undefined;

  constructor(held: VersionVector, known: VersionVector) {
    this.sent = held.clone();
    this.known = known;
  }

  /** Takes the puller's report of the writes that it holds, from whichever source. */
  report(held: VersionVector, partition: Source | undefined): void {
    this.sent.join(held);
    if (partition === undefined) return;
    if (this.#candidate !== undefined && !this.sent.coversAll(this.#candidate.vector)) return;
    this.#coveredLsn = this.#candidate?.lsn ?? 0;
    this.#candidate = { lsn: partition.tail(), vector: partition.vector.clone() };
  }

  /** Whether the partition has writes of these origins that the puller neither has nor was sent. */
  lacksAny(origins: ReadonlySet<Origin>, { vector }: Source): boolean {
    for (const origin of origins) if (vector.get(origin) > this.sent.get(origin)) return true;
    return false;
  }

  /** Call it when the partition has opened, because a seed may have replaced its log. */
  forgetLsns(): void {
    this.#coveredLsn = 0;
    this.#candidate = undefined;
  }

  /**
   * Goes back to where the puller may lack an entry, and returns that LSN. The partition knows that only to
   * within a thousand entries, and a busy source would take seconds to read them again.
   */
  rewind(partition: Source): Lsn {
    this.nextLsn = Math.max(this.#coveredLsn, partition.coveredLsn(this.sent)) + 1;
    return this.nextLsn;
  }
}
