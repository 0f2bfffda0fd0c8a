/**
 * Merges index runs in the background, by size tiers. Each flush adds a run and a query searches all runs, so
 * runs of similar size are merged once there are several. An item is then rewritten once per tier, and the
 * number of tiers is logarithmic in the container's size. Runs that queries search often are merged sooner.
 *
 * The merged run is written piece by piece under an id that no manifest lists. It takes effect with the
 * flusher's next batch, whose manifest lists it in place of its inputs.
 */
import { assert } from '../../base/index.ts';
import { encodeFences, RunBuilder, RunMerger } from '../../index/index.ts';
import type { PartitionNumber } from '../../log/index.ts';
import { CLAIM_AWAITED, type CooperativeScheduler } from '../../runtime/index.ts';
import type { Store, StoreBatch, StoreWrite } from '../../store/index.ts';
import { blockKey, fencesKey } from '../codec/store-key.ts';
import { type IndexRun, newRun } from '../indexing/index-runs.ts';
import type { FlushablePartition } from '../partition-interfaces.ts';

/** How many runs of one tier are merged at once, and the size ratio between tiers. */
const FAN_IN = 8;
/** Runs up to this size are in the lowest tier. */
const SMALLEST_TIER_BYTES = 16_384;
/** Searching one more run costs a query about as much as merging this many bytes. */
const BYTES_PER_SEEK = 256;
/** The three synced batches of a merge cost about as much as merging this many bytes. */
const MERGE_BYTES_MIN = 64 << 10;
/** Postings merged between two chances to yield. */
const PIECE_POSTINGS = 512;
/**
 * With this many runs, queries suffer as much as writes would, so a merge claims half of a busy event loop.
 */
const RUNS_URGENT = 64;
const BATCH_BYTES = 1 << 20;
/** A batch costs the store a file and two syncs, so one deletes the inputs of many merges. */
const CLEARED_AT_ONCE = { merges: 64, blocks: 2_048 };
/** Blocks deleted between two chances to yield. */
const PIECE_BLOCKS = 32;
/** Blocks of one run that are read at a time. */
const BLOCKS_AHEAD = 16;

type HasRoomFor = (bytes: number) => boolean;

interface ObsoleteRuns {
  readonly partition: FlushablePartition;
  readonly runs: readonly IndexRun[];
}

export interface IndexCompactorOptions {
  readonly scheduler: CooperativeScheduler;
  readonly store: Store;
  /** Whether the disk can spare this many bytes. Default: always. */
  readonly hasRoomFor?: HasRoomFor;
  /** Called when a merged run is written, and needs a flush of this partition to take effect. */
  readonly onMerged: (partition: FlushablePartition) => void;
  /** See FlusherOptions. */
  readonly onError: (partition: FlushablePartition, error: unknown) => void;
  readonly onFailed: (reason: unknown) => void;
}

export class IndexCompactor {
  readonly #options: IndexCompactorOptions;
  readonly #due = new Set<FlushablePartition>();
  /** Runs that were merged and that the manifest no longer lists. Their blocks have yet to be deleted. */
  readonly #obsolete: ObsoleteRuns[] = [];
  /** Partitions whose orphaned runs from a crash have been deleted. */
  readonly #swept = new WeakSet<FlushablePartition>();
  #busyWith: readonly FlushablePartition[] = [];
  #running: Promise<void> | undefined;
  #isStopped = false;

  constructor(options: IndexCompactorOptions) {
    this.#options = options;
  }

  /** Call it when a flush of this partition has been committed to the store. */
  settled(partition: FlushablePartition): void {
    const { index } = partition.stored;
    if (index.pending !== undefined) {
      const replaced = index.settle();
      if (replaced.length > 0) {
        index.isMerging = false;
        this.#obsolete.push({ partition, runs: replaced });
      }
    }
    this.check(partition);
  }

  /** Starts a merge if one is due. Queries can make one due between batches. */
  check(partition: FlushablePartition): void {
    const { isMerging, committed } = partition.stored.index;
    if (!isMerging && chooseRuns(committed.runs, this.#options.hasRoomFor)) this.#due.add(partition);
    if (this.#due.size > 0 || this.#obsolete.length > 0) this.#start();
  }

  /** Resolves when the compactor no longer writes for `partition`, which must have ended. */
  async leave(partition: FlushablePartition): Promise<void> {
    this.#due.delete(partition);
    if (this.#busyWith.includes(partition)) await this.#running;
  }

  /** Resolves when the compactor has stopped writing. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#running;
  }

  #start(): void {
    if (this.#isStopped || this.#running !== undefined) return;
    this.#running = this.#work()
      .catch((error: unknown) => {
        this.#isStopped = true;
        this.#options.onFailed(error);
      })
      .finally(() => {
        this.#running = undefined;
        this.#busyWith = [];
        if (this.#due.size > 0 || this.#obsolete.length > 0) this.#start();
      });
  }

  /** Merges one partition per call, so that dropping a partition waits only for that partition's merge. */
  async #work(): Promise<void> {
    const obsolete = this.#obsolete.splice(0, CLEARED_AT_ONCE.merges);
    if (obsolete.length > 0) {
      this.#busyWith = obsolete.map(({ partition }) => partition);
      await this.#clear(obsolete);
      return;
    }
    for (const partition of this.#due) {
      this.#due.delete(partition);
      this.#busyWith = [partition];
      if (!partition.isEnded)
        await this.#merge(partition).catch((error: unknown) => this.#options.onError(partition, error));
      return;
    }
  }

  #isOver(partition: FlushablePartition): boolean {
    return this.#isStopped || partition.isEnded;
  }

  /** A cancelled merge needs a turn to notice that, while `stop` or `leave` waits for it. */
  #claim(partition: FlushablePartition): number {
    if (this.#isOver(partition)) return CLAIM_AWAITED;
    return (partition.stored.index.committed.runs.length / RUNS_URGENT) ** 3;
  }

  #beginJob(): () => Promise<void> {
    return this.#options.scheduler.beginInBackground(() =>
      this.#busyWith.reduce((claim, partition) => Math.max(claim, this.#claim(partition)), 0),
    );
  }

  async #clear(obsolete: readonly ObsoleteRuns[]): Promise<void> {
    const { store } = this.#options;
    const turn = this.#beginJob();
    const deletions: StoreWrite[] = [];
    for (const { partition, runs } of obsolete) {
      for (const key of keysOf(partition.number, runs)) {
        if (deletions.length % PIECE_BLOCKS === 0) await turn();
        if (this.#isOver(partition)) break;
        deletions.push({ key, value: undefined });
        if (deletions.length === CLEARED_AT_ONCE.blocks) await store.write(deletions.splice(0));
      }
    }
    if (deletions.length > 0 && !this.#isStopped) await store.write(deletions);
  }

  /**
   * Deletes the runs that no manifest lists: a crash came before they were listed, or before their deletion.
   */
  async #sweep(partition: FlushablePartition): Promise<void> {
    if (this.#swept.has(partition)) return;
    this.#swept.add(partition);
    const { number } = partition;
    const { index } = partition.stored;
    const { store } = this.#options;
    for (const [from, to] of index.gaps()) {
      await store.clear(blockKey(number, from, 0), blockKey(number, to, 0));
      await store.clear(fencesKey(number, from), fencesKey(number, to));
    }
  }

  async #merge(partition: FlushablePartition): Promise<void> {
    const { number } = partition;
    const { index } = partition.stored;
    const { store, hasRoomFor } = this.#options;
    await this.#sweep(partition);
    // A flush may have marked the partition due again, but the previous merge must reach the manifest first.
    if (index.isMerging || this.#isOver(partition)) return;
    const replaced = chooseRuns(index.committed.runs, hasRoomFor);
    if (replaced === undefined) return;
    index.isMerging = true;
    const isOldest = replaced[0] === index.committed.runs[0];
    const writer = new RunWriter(partition, index.takeId(), store);
    const blockCounts = replaced.map(({ blockCount }) => blockCount);
    const merger = new RunMerger(blockCounts, writer.builder, isOldest);
    const sources = replaced.map((run) => blocksOf(store, number, run));
    const turn = this.#beginJob();
    while (!merger.isDone) {
      const { lacks } = merger;
      if (lacks === undefined) {
        await turn();
        merger.work(PIECE_POSTINGS);
        if (writer.isFull) await writer.flush();
      } else merger.supply((await sources[lacks]?.next())?.value as Buffer);
      if (this.#isOver(partition)) return await writer.abandon();
    }
    const by = await writer.finish();
    if (this.#isOver(partition)) return;
    index.finish({ replaced, by });
    this.#options.onMerged(partition);
  }
}

function* keysOf(partition: PartitionNumber, runs: readonly IndexRun[]): Generator<Buffer> {
  for (const { id, blockCount } of runs) {
    for (let place = 0; place < blockCount; place++) yield blockKey(partition, id, place);
    if (blockCount > 1) yield fencesKey(partition, id);
  }
}

/** Yields the blocks of a run in order, reading several at a time. */
async function* blocksOf(store: Store, partition: PartitionNumber, run: IndexRun): AsyncGenerator<Buffer> {
  for (let from = 0; from < run.blockCount; from += BLOCKS_AHEAD) {
    const length = Math.min(BLOCKS_AHEAD, run.blockCount - from);
    const keys = Array.from({ length }, (_, place) => blockKey(partition, run.id, from + place));
    for (const block of await store.getMany(keys)) {
      assert(block !== undefined, 'a run has all blocks that its manifest lists');
      yield block;
    }
  }
}

/** Writes a merged run to the store, several blocks per batch. */
class RunWriter {
  readonly builder: RunBuilder;
  readonly #partition: FlushablePartition;
  readonly #id: number;
  readonly #store: Store;
  #batch: StoreBatch;
  #bytes = 0;

  constructor(partition: FlushablePartition, id: number, store: Store) {
    this.#partition = partition;
    this.#id = id;
    this.#store = store;
    this.#batch = store.batch();
    this.builder = new RunBuilder((place, block) => {
      this.#batch.set(blockKey(partition.number, id, place), block);
      this.#bytes += block.length;
    });
  }

  get isFull(): boolean {
    return this.#bytes >= BATCH_BYTES;
  }

  async flush(): Promise<void> {
    const batch = this.#batch;
    this.#batch = this.#store.batch();
    this.#bytes = 0;
    await batch.commit();
  }

  abandon(): Promise<void> {
    return this.#batch.abandon();
  }

  /** Undefined when the runs cancelled each other out. */
  async finish(): Promise<IndexRun | undefined> {
    const fences = this.builder.finish();
    if (fences.terms.length === 0) {
      await this.abandon();
      return undefined;
    }
    if (fences.terms.length > 1) {
      this.#batch.set(fencesKey(this.#partition.number, this.#id), encodeFences(fences));
    }
    await this.#batch.commit();
    return newRun(this.#id, fences, this.builder.bytes);
  }
}

function tierOf({ bytes }: IndexRun): number {
  let tier = 0;
  for (let limit = SMALLEST_TIER_BYTES; bytes > limit; limit *= FAN_IN) tier++;
  return tier;
}

/**
 * Chooses the runs to merge: the newest ones, up to the first tier that has `FAN_IN` runs. Undefined if no
 * merge is due. The runs are consecutive, since a run removes only postings that it or an older run added.
 */
export function chooseRuns(
  runs: readonly IndexRun[],
  hasRoomFor?: HasRoomFor,
): readonly IndexRun[] | undefined {
  let from = runs.length;
  for (let tier = 0; from > 0; tier++) {
    let count = 0;
    while (from > 0 && tierOf(runs[from - 1] as IndexRun) <= tier) {
      from--;
      if (tierOf(runs[from] as IndexRun) === tier) count++;
    }
    if (count >= FAN_IN) return runs.slice(from);
  }
  return searchedRuns(runs, hasRoomFor);
}

/**
 * The longest suffix of the runs whose merge costs no more than queries have lost by searching them
 * separately. A merge copies its runs before it deletes them, and must not use the room that deletions need.
 */
function searchedRuns(runs: readonly IndexRun[], hasRoomFor?: HasRoomFor): readonly IndexRun[] | undefined {
  let [from, bytes, extraSeeks] = [runs.length, 0, 0];
  for (let place = runs.length - 1; place >= 0; place--) {
    const run = runs[place] as IndexRun;
    bytes += run.bytes;
    if (hasRoomFor?.(bytes) === false) break;
    if (extraSeeks * BYTES_PER_SEEK >= MERGE_BYTES_MIN + bytes) from = place;
    extraSeeks += run.seeks;
  }
  return from < runs.length ? runs.slice(from) : undefined;
}
