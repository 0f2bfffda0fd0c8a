/** A stable sort within a memory limit: sorted runs go to disk, and are merged. */
import { sortInTurns } from '../../../base/index.ts';
import { heapSize, type Value } from '../bson/index.ts';
import { countWhile, type SortOrder } from '../match/index.ts';
import { type Block, type Keyed, RowFile } from './row-file.ts';
import { type Batches, type PipelineContext, requireDiskUse, stageBytesMax } from './stage.ts';

/** Rows between two pauses. */
const SLICE_ROWS = 128;
/** Sorting or merging `SLICE_ROWS` is charged as this share of a batch. */
const SORTED_BATCHES = 1 / 8;

type Run = readonly Block[];

/** A cursor on a run that is being merged. `rank` breaks ties in input order. */
interface RunReader {
  readonly rank: number;
  readonly blocks: Block[];
  rows: Keyed[];
  at: number;
}

const largestBlock = (run: Run): number => run.reduce((most, { heapBytes }) => Math.max(most, heapBytes), 0);

/** An external merge sort. The owner must call `close`. */
export class Sorter {
  /** The number of rows added, including those beyond the limit. */
  count = 0;
  readonly #stage: string;
  readonly #compare: SortOrder['compare'];
  readonly #context: PipelineContext;
  readonly #limit: number;
  #file: RowFile;
  #runs: Run[] = [];
  #rows: Keyed[] = [];
  #bytes = 0;
  #cutoff: Value[] | undefined;

  /** Only the first `limit` rows of the result are guaranteed; later ones may be dropped. */
  constructor(stage: string, compare: SortOrder['compare'], context: PipelineContext, limit = Infinity) {
    this.#stage = stage;
    this.#compare = compare;
    this.#context = context;
    this.#limit = limit;
    this.#file = new RowFile(context);
  }

  /** Adds a row. If it returns a promise, the caller must await that before the next call. */
  add(row: Keyed): Promise<void> | undefined {
    this.count++;
    if (this.#cutoff && this.#compare(row[0], this.#cutoff) >= 0) return undefined;
    const bytes = heapSize(row);
    this.#bytes += bytes;
    this.#context.evaluator.budget.add(bytes);
    const isFull = this.#rows.push(row) >= 2 * this.#limit || this.#bytes > stageBytesMax(this.#context);
    return isFull ? this.#makeRoom() : undefined;
  }

  async addAll(input: Batches, keyOf: SortOrder['keyOf']): Promise<void> {
    for await (const batch of input) {
      for (const document of batch) {
        const key = this.#context.evaluator.run(keyOf, document);
        const adding = this.add([key instanceof Promise ? await key : key, document]);
        if (adding !== undefined) await adding;
      }
    }
  }

  /** Call it once, after the last `add`. */
  async *sorted(): AsyncGenerator<Keyed[]> {
    await this.#sortRows();
    if (this.#runs.length === 0) {
      for (let from = 0; from < this.#rows.length; from += SLICE_ROWS) {
        await this.#context.pause();
        yield this.#rows.slice(from, from + SLICE_ROWS);
      }
      return;
    }
    await this.#spill();
    for (let groups = this.#groupsOfRuns(); groups.length > 1; groups = this.#groupsOfRuns())
      await this.#mergeOnDisk(groups);
    yield* this.#merged(this.#runs, this.#file);
  }

  close(): Promise<void> {
    return this.#file.remove();
  }

  async #makeRoom(): Promise<void> {
    const isOver = (share: number): boolean => this.#bytes > share * stageBytesMax(this.#context);
    const wasOver = isOver(1);
    if (wasOver && this.#rows.length <= this.#limit) requireDiskUse(this.#context, this.#stage);
    await this.#sortRows();
    // Spill unless the sort freed a tenth of the memory: otherwise the next few rows would trigger another
    // sort.
    if (!wasOver || !isOver(0.9)) return;
    requireDiskUse(this.#context, this.#stage);
    await this.#spill();
  }

  async #sortRows(): Promise<void> {
    this.#rows = await sortInTurns(
      this.#rows,
      (a, b) => this.#compare(a[0], b[0]),
      () => this.#context.pause(SORTED_BATCHES),
      SLICE_ROWS,
    );
    if (this.#rows.length < this.#limit) return;
    for (const dropped of this.#rows.splice(this.#limit)) this.#bytes -= heapSize(dropped);
    this.#cutoff = this.#rows.at(-1)?.[0];
  }

  async #spill(): Promise<void> {
    if (this.#rows.length > 0) this.#runs.push(await this.#file.write(this.#rows));
    [this.#rows, this.#bytes] = [[], 0];
  }

  /** Groups adjacent runs for merging: as many as fit in memory with one block each, and at least two. */
  #groupsOfRuns(): Run[][] {
    const groups: Run[][] = [[]];
    let bytes = 0;
    for (const run of this.#runs) {
      bytes += largestBlock(run);
      if (bytes > stageBytesMax(this.#context) && (groups.at(-1) as Run[]).length >= 2) {
        groups.push([]);
        bytes = largestBlock(run);
      }
      groups.at(-1)?.push(run);
    }
    return groups;
  }

  async #mergeOnDisk(groups: Run[][]): Promise<void> {
    const source = this.#file;
    [this.#file, this.#runs] = [new RowFile(this.#context), []];
    try {
      for (const group of groups) {
        const run: Block[] = [];
        for await (const rows of this.#merged(group, source)) run.push(...(await this.#file.write(rows)));
        this.#runs.push(run);
      }
    } finally {
      await source.remove();
    }
  }

  /**
   * Merges runs. It yields its rows before it reads another block, so it holds at most one block of each run.
   */
  async *#merged(runs: readonly Run[], file: RowFile): AsyncGenerator<Keyed[]> {
    const keyOf = ({ rows, at }: RunReader): Value[] => (rows[at] as Keyed)[0];
    /** Sorted in reverse: the reader with the next row is last. */
    const queue: RunReader[] = [];
    const enqueue = (reader: RunReader): void => {
      const isLater = (other: RunReader) =>
        (this.#compare(keyOf(other), keyOf(reader)) || other.rank - reader.rank) > 0;
      queue.splice(countWhile(queue, isLater), 0, reader);
    };
    const refill = async ({ rank, blocks }: Pick<RunReader, 'rank' | 'blocks'>): Promise<void> => {
      const block = blocks.pop();
      if (block) enqueue({ rank, blocks, rows: await file.read(block), at: 0 });
    };
    for (const [rank, run] of runs.entries()) await refill({ rank, blocks: run.toReversed() });
    const output: Keyed[] = [];
    for (let reader = queue.pop(); reader; reader = queue.pop()) {
      output.push(reader.rows[reader.at++] as Keyed);
      const hasMore = reader.at < reader.rows.length;
      if (!hasMore || output.length === SLICE_ROWS) yield output.splice(0);
      if (hasMore) enqueue(reader);
      else await refill(reader);
    }
  }
}

/** The documents of an input in order, with their keys. */
export async function* sortKeyed(
  input: Batches,
  order: SortOrder,
  context: PipelineContext,
  limit?: number,
): AsyncGenerator<Keyed[]> {
  const sorter = new Sorter('Sort', order.compare, context, limit);
  try {
    await sorter.addAll(input, order.keyOf);
    yield* sorter.sorted();
  } finally {
    await sorter.close();
  }
}
