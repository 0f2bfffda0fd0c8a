import type { Origin, VersionVector } from '../../causality/index.ts';
import type { PartitionNumber } from '../../log/index.ts';

/**
 * This region's disk is an older copy of what it was: another region has writes of it that it does not know,
 * or knows it to have had what it has no more. The numbers of its writes would come to mean other writes, and
 * others may have forgotten, since this region had it too, what its writes would contradict. So it must not
 * go on with this disk.
 */
export class DiskOutdatedError extends Error {
  override name = 'DiskOutdatedError';

  constructor(finding: string) {
    const wayOut = 'Wipe the region, and it copies the data of the others';
    super(`the disk is a copy from an earlier time: ${finding}. ${wayOut}`);
  }
}

/**
 * What is wrong when the region with origin `peer` knows this region to have had `known` durably, and it has
 * `applied`; undefined for nothing.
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
 * How many of its own writes this region may have told anybody: those that it began with, and those that it
 * has sent since. Who has more has them from an earlier life, on a disk that was newer than this one. That
 * nothing is sent to who has it already lets this be found out also where new writes took the same numbers.
 */
export class SentWatermarks {
  readonly #self: Origin;
  readonly #told = new Map<PartitionNumber, number>();
  /** What is told of a range reaches those that take its place, too. */
  readonly #parents = new Map<PartitionNumber, PartitionNumber>();

  constructor(self: Origin) {
    this.#self = self;
  }

  /**
   * A partition that is open with `applied`, before anything is written. One that takes the place of `parent`
   * begins with writes of this life, which nobody need have been told.
   */
  open(partition: PartitionNumber, applied: VersionVector | undefined, parent?: PartitionNumber): void {
    const isHeir = parent !== undefined && this.#told.has(parent);
    if (isHeir) this.#parents.set(partition, parent);
    this.note(partition, isHeir ? 0 : (applied?.get(this.#self) ?? 0));
  }

  #toldOf(partition: PartitionNumber | undefined): number {
    if (partition === undefined) return 0;
    return Math.max(this.#told.get(partition) ?? 0, this.#toldOf(this.#parents.get(partition)));
  }

  /** The n-th own write is being sent. */
  note(partition: PartitionNumber, n: number): void {
    this.#told.set(partition, Math.max(this.#told.get(partition) ?? 0, n));
  }

  /** What is wrong when the region with origin `peer` has `vector`; undefined for nothing. */
  problem(partition: PartitionNumber, peer: Origin, vector: VersionVector): DiskOutdatedError | undefined {
    const [told, known] = [this.#toldOf(partition), vector.get(this.#self)];
    if (!this.#told.has(partition) || known <= told) return undefined;
    return new DiskOutdatedError(
      `this region sent ${told} of its writes to partition ${partition}, but the region with origin ` +
        `${peer} has ${known}`,
    );
  }
}
