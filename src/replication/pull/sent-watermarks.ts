import type { Origin, VersionVector } from '../../causality/index.ts';
import type { PartitionNumber } from '../../log/index.ts';

/**
 * This region's disk has been replaced by an older copy: another region has writes of this region that the
 * disk lacks, or was told that it had writes that it no longer has. The region must not continue on this
 * disk. It would reuse the dots of its lost writes, and other regions may have collected merge state that its
 * new writes need.
 */
export class DiskOutdatedError extends Error {
  override name = 'DiskOutdatedError';

  constructor(finding: string) {
    const wayOut = 'Wipe the region, and it copies the data of the others';
    super(`the disk is a copy from an earlier time: ${finding}. ${wayOut}`);
  }
}

/**
 * Returns an error if this region once reported `known` as durable to `peer`, and `applied` lacks some of it.
 */
export function lossOf(of: {
  readonly partition: PartitionNumber;
  readonly peer: Origin;
  readonly known: VersionVector;
  readonly applied: VersionVector;
}): DiskOutdatedError | undefined {
  const { partition, peer, known, applied } = of;
  if (applied.coversAll(known)) return undefined;
  return new DiskOutdatedError(
    `this region has (${applied}) of partition ${partition}, but has reported (${known}) to the ` +
      `region with origin ${peer}`,
  );
}

/**
 * Counts how many of this region's own writes any peer can have: those that a partition had when it opened,
 * and those sent since. A peer that has more got them before this disk was rolled back. A write is never sent
 * to a peer that already has its dot, so the check also works after new writes have reused the same dots.
 */
export class SentWatermarks {
  readonly #self: Origin;
  readonly #told = new Map<PartitionNumber, number>();
  /** The parents of split children. Writes sent for a parent count for its children too. */
  readonly #parents = new Map<PartitionNumber, PartitionNumber>();

  constructor(self: Origin) {
    this.#self = self;
  }

  /**
   * Registers a partition that has opened with `applied`, before any write. A split child starts from its
   * parent's count, because it inherits recent writes that may not have been sent yet.
   */
  open(partition: PartitionNumber, applied: VersionVector | undefined, parent?: PartitionNumber): void {
    const isSplitChild = parent !== undefined && this.#told.has(parent);
    if (isSplitChild) this.#parents.set(partition, parent);
    this.note(partition, isSplitChild ? 0 : (applied?.get(this.#self) ?? 0));
  }

  #toldOf(partition: PartitionNumber | undefined): number {
    if (partition === undefined) return 0;
    return Math.max(this.#told.get(partition) ?? 0, this.#toldOf(this.#parents.get(partition)));
  }

  /** Records that the n-th local write is being sent. */
  note(partition: PartitionNumber, n: number): void {
    this.#told.set(partition, Math.max(this.#told.get(partition) ?? 0, n));
  }

  /** Returns an error if the `vector` of `peer` has more of this region's writes than were ever sent. */
  problem(partition: PartitionNumber, peer: Origin, vector: VersionVector): DiskOutdatedError | undefined {
    const [told, known] = [this.#toldOf(partition), vector.get(this.#self)];
    if (!this.#told.has(partition) || known <= told) return undefined;
    return new DiskOutdatedError(
      `this region sent ${told} of its writes to partition ${partition}, but the region with origin ` +
        `${peer} has ${known}`,
    );
  }
}
