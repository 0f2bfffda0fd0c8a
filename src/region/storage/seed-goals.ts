/**
 * A seed holds parts of transactions whose other parts are in other partitions (decision 133). So it comes
 * with the positions of those in its source, and the region serves them only once it is as far.
 */
import { type AccountState, familyOf, hasJointCommits, isInShard } from '../../account/index.ts';
import { type Dot, type Origin, VersionVector } from '../../causality/index.ts';
import { servingPartition } from '../../engine/index.ts';
import {
  BlobDamagedError,
  type BlobStore,
  BlobWriter,
  type PartitionNumber,
  readBlock,
} from '../../log/index.ts';
import { partitionsWhere } from '../joint-parts.ts';
import type { SeedGoal, SeedGoalBook, StorageContext } from './storage-options.ts';
import { listed } from './trim-announcer.ts';

const NAME = 'seed-goals';

export class SeedGoals implements SeedGoalBook {
  readonly #blobs: BlobStore;
  /** Those of installed seeds that are not reached yet. */
  #open: readonly SeedGoal[] = [];
  /** Those of seeds that the region installs when it opens again. */
  #coming: readonly SeedGoal[] = [];
  #saving: Promise<void> = Promise.resolve();

  constructor(blobs: BlobStore) {
    this.#blobs = blobs;
  }

  /** Damaged goals are dropped: they must not keep the region down. */
  async load(): Promise<void> {
    if ((await this.#blobs.size(NAME)) === 0) return;
    try {
      this.#open = JSON.parse((await readBlock(this.#blobs, NAME, 0)).toString());
    } catch (error) {
      if (!(error instanceof BlobDamagedError)) throw error;
    }
  }

  offer(context: StorageContext, number: PartitionNumber): SeedGoal[] {
    const { directory, host, origin } = context;
    const { state } = directory;
    const partition = host.get(number);
    const seeded = partition && listed(context, partition)?.container;
    if (seeded !== undefined && !hasJointCommits(seeded)) return [];
    const own = Object.values(state.containers)
      .filter(hasJointCommits)
      .flatMap((container) => container.partitions.filter((record) => isInShard(state, container, record)))
      .map((record) => {
        const vector = [...(servingPartition(host, record)?.vector.entries() ?? [])];
        return { source: origin, family: familyOf(record), range: record.range, vector };
      });
    return [...own, ...this.#open];
  }

  async expect(goals: readonly SeedGoal[]): Promise<void> {
    if (goals.length === 0) return;
    this.#coming = goals.reduce(withGoal, this.#coming);
    await this.#save();
  }

  /** The region is about to apply a part of a transaction without the one in this partition. */
  expectPart(context: StorageContext, number: PartitionNumber, { origin, n }: Dot): void {
    const partition = context.host.get(number);
    const record = partition && listed(context, partition)?.record;
    if (record === undefined) return;
    const goal = {
      source: origin,
      family: familyOf(record),
      range: record.range,
      vector: [[origin, n] as const],
    };
    this.#open = withGoal(this.#open, goal);
    this.#saveLater(context);
  }

  /** Whether the partition, or without one any, may lack a part of a transaction that another one has. */
  lacksParts(context: StorageContext, number?: PartitionNumber): boolean {
    if (this.#open.length === 0) return false;
    const behind = this.#open.map((goal) => partitionsBehind(context, goal));
    if (behind.some((numbers) => numbers?.length === 0)) {
      this.#open = this.#open.filter((_, at) => behind[at]?.length !== 0);
      this.#saveLater(context);
    }
    return number === undefined ? this.#open.length > 0 : behind.some((one) => one?.includes(number));
  }

  /** Resolves when nothing is being written any more. */
  settled(): Promise<void> {
    return this.#saving;
  }

  #saveLater({ isStopped, warn }: StorageContext): void {
    if (!isStopped())
      this.#save().catch((error) => isStopped() || warn(`seed goals are not saved: ${error}`));
  }

  #save(): Promise<void> {
    const saved = this.#saving.then(() => this.#write([...this.#open, ...this.#coming]));
    this.#saving = saved.catch(() => undefined);
    return saved;
  }

  async #write(goals: readonly SeedGoal[]): Promise<void> {
    if (goals.length === 0) return this.#blobs.remove(NAME);
    const writer = new BlobWriter(this.#blobs, `${NAME}.new`);
    await writer.appendBlock(Buffer.from(JSON.stringify(goals)));
    await writer.sync();
    await this.#blobs.rename(`${NAME}.new`, NAME);
  }
}

/** Keeps one goal for each source and range. */
function withGoal(goals: readonly SeedGoal[], goal: SeedGoal): SeedGoal[] {
  const nameOf = ({ source, family, range }: SeedGoal) => `${source} ${family} ${range.min} ${range.max}`;
  const known = goals.find((one) => nameOf(one) === nameOf(goal));
  const vector = [...new VersionVector([...(known?.vector ?? []), ...goal.vector]).entries()];
  return [...goals.filter((one) => one !== known), { ...goal, vector }];
}

/** Undefined while that is not known. */
function partitionsBehind(
  { directory, host }: StorageContext,
  goal: SeedGoal,
): PartitionNumber[] | undefined {
  const { state } = directory;
  if (isLost(state, goal.source)) return [];
  const { min, max } = goal.range;
  const vector = new VersionVector(goal.vector);
  return partitionsWhere(state, host, goal.family, ({ range }) => range.min < max && min < range.max)?.filter(
    (number) => host.get(number)?.vector.coversAll(vector) !== true,
  );
}

function isLost({ regions, retiredOrigins }: AccountState, source: Origin): boolean {
  return (
    retiredOrigins.includes(source) || regions.some((one) => one.origin === source && one.phase === 'offline')
  );
}
