/**
 * A region that trims its log past writes that a peer lacks can give them to that peer only as a checkpoint,
 * and two checkpoints cannot be merged. So two regions must never each trim writes that the other lacks. To
 * prevent that, a region first announces such a trim in the account directory, which refuses it unless the
 * region holds all writes that the others have announced (decision 142).
 *
 * `base` is the version vector of the writes that a trim removes, and `holds` that of the writes which the
 * region has. A write is *stable* once every region has it, and *committed* once no failover can undo it.
 */
import {
  type AnnouncedTrim,
  type ContainerRecord,
  majorityOf,
  needsMajority,
  type PartitionRecord,
  regionsTrimmedPast,
  type TrimCommand,
  writeRegions,
} from '../../account/index.ts';
import { type Origin, VersionVector } from '../../causality/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { type Checkpoint, crossedFences, type PartitionReader } from '../../partition/index.ts';
import type { StorageContext } from './storage-options.ts';

/** A partition with its records in the account. */
export interface ListedPartition {
  readonly container: ContainerRecord;
  readonly record: PartitionRecord;
  readonly partition: PartitionReader;
}

/** Undefined once the partition is split, moved or deleted. */
export function listed(
  { directory }: StorageContext,
  partition: PartitionReader,
): ListedPartition | undefined {
  for (const container of Object.values(directory.state.containers)) {
    const record = container.partitions.find(({ number }) => number === partition.number);
    if (record !== undefined) return { container, record, partition };
  }
  return undefined;
}

/**
 * Whether the checkpoint includes writes that a later failover fenced. They cannot be rolled back from it.
 */
export function isFenced({ rollback }: PartitionReader, { position }: Checkpoint): boolean {
  return crossedFences(position, rollback.fences).length > 0;
}

/** Whether a failover, past or under way, may need the log before the checkpoint. */
export function mayRollBack(
  context: StorageContext,
  partition: PartitionReader,
  checkpoint: Checkpoint,
): boolean {
  const { isDue, deposedAt } = context.directory.state.fencing;
  if (isDue || deposedAt !== undefined || partition.rollback.isDue) return true;
  return isFenced(partition, checkpoint) || !isConfirmed(context, partition, checkpoint);
}

/** Whether a majority is known to have the checkpoint's decided writes, so that no takeover cancels them. */
function isConfirmed(context: StorageContext, partition: PartitionReader, { position }: Checkpoint): boolean {
  const { directory, origin: self, knownOf } = context;
  if (position.decided.total() === 0 || !needsMajority(directory.state)) return true;
  const voters = writeRegions(directory.state).map(({ origin }) => origin);
  const horizon = context.host.get(partition.number)?.stored.horizon;
  return [...position.decided.entries()].every(([writer, n]) => {
    const dot = { origin: writer, n };
    const has = (origin: Origin): boolean =>
      origin === self ||
      origin === writer ||
      horizon?.heardOf(origin)?.covers(dot) === true ||
      knownOf(partition.number, origin).covers(dot);
    return voters.filter(has).length >= majorityOf(voters.length);
  });
}

/**
 * Records in the account directory where this region has trimmed a log past writes that other regions lack.
 */
export class TrimAnnouncer {
  readonly #context: StorageContext;

  constructor(context: StorageContext) {
    this.#context = context;
  }

  own({ trims }: PartitionRecord): AnnouncedTrim | undefined {
    return trims?.find(({ region }) => region === this.#context.region);
  }

  /** The regions that have announced to trim writes which `origin` lacks. They block its announcement. */
  blockers(record: PartitionRecord, origin: Origin, holds: VersionVector): string[] {
    return regionsTrimmedPast(this.#context.directory.state, record, origin, holds);
  }

  /** Whether no failover can make a region roll back writes of the checkpoint. */
  isFinal(partition: PartitionReader, checkpoint: Checkpoint): boolean {
    if (mayRollBack(this.#context, partition, checkpoint)) return false;
    return this.#context.committedIn(partition.number)?.coversAll(checkpoint.position.vector) ?? true;
  }

  /** Announces a trim to `base`. Returns whether the directory has accepted it. */
  announce(of: ListedPartition, base: VersionVector): Promise<boolean> {
    const holds = of.partition.vector.clone();
    holds.join(base);
    return this.#execute({ ...this.#fields(of, base), kind: 'announceTrim', holds: [...holds.entries()] });
  }

  /**
   * Deletes the announcement once every region has its writes. Lowers one that names writes which this region
   * does not have, after a wipe, a restore or a seed that was not installed.
   */
  async retract(of: ListedPartition): Promise<void> {
    const own = this.own(of.record);
    if (own === undefined) return;
    const announced = new VersionVector(own.base);
    const isStable = this.#context.stableIn(of.partition).coversAll(announced);
    const base = isStable ? new VersionVector() : announced.meet(of.partition.vector);
    if (!base.coversAll(announced))
      await this.#execute({ ...this.#fields(of, base), kind: 'retractTrim', revision: own.revision });
  }

  #fields({ container, record }: ListedPartition, base: VersionVector): Omit<TrimCommand, 'kind'> {
    const { origin } = this.#context;
    return { containerRid: container.rid, partition: record.number, origin, base: [...base.entries()] };
  }

  /** False after a refusal or an unknown outcome. */
  async #execute(command: TrimCommand): Promise<boolean> {
    if (this.#context.isStopped()) return false;
    try {
      await this.#context.directory.execute(command);
      return true;
    } catch (error) {
      if (error instanceof DatabaseError) return false;
      throw error;
    }
  }
}
