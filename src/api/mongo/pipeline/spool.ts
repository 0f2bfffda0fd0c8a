/** A list of rows that is written once and then read at any index. It spills to disk at a memory limit. */
import { heapSize } from '../bson/index.ts';
import { countWhile } from '../match/index.ts';
import { type Block, type Keyed, RowFile } from './row-file.ts';
import { type PipelineContext, requireDiskUse, stageBytesMax } from './stage.ts';

/** Work that yields a promise whenever it has to wait for the disk. */
export type Paged<Result> = Generator<Promise<void>, Result, void>;

interface Page {
  readonly block: Block;
  /** The index of the page's first row. */
  readonly first: number;
}

/** The owner must call `close`. */
export class Spool {
  length = 0;
  readonly #stage: string;
  readonly #context: PipelineContext;
  readonly #file: RowFile;
  readonly #pages: Page[] = [];
  /** The pages that were read, oldest first. */
  readonly #loaded = new Map<Page, Keyed[]>();
  #loadedBytes = 0;
  /** The rows after those on disk. */
  #tail: Keyed[] = [];
  #tailBytes = 0;

  constructor(stage: string, context: PipelineContext) {
    this.#stage = stage;
    this.#context = context;
    this.#file = new RowFile(context);
  }

  /** Appends a row. If it returns a promise, the caller must await that before the next call. */
  add(row: Keyed): Promise<void> | undefined {
    this.length++;
    this.#tail.push(row);
    this.#tailBytes += heapSize(row);
    // After the first spill, half of the memory is reserved for pages that are read back.
    const share = this.#pages.length === 0 ? 1 : 0.5;
    return this.#tailBytes > share * stageBytesMax(this.#context) ? this.#spill() : undefined;
  }

  /** The row at index `at`, which must be below `length`. */
  *row(at: number): Paged<Keyed> {
    const inTail = at - (this.length - this.#tail.length);
    if (inTail >= 0) return this.#tail[inTail] as Keyed;
    const page = this.#pages[countWhile(this.#pages, ({ first }) => first <= at) - 1] as Page;
    if (!this.#loaded.has(page)) yield this.#load(page);
    return this.#loaded.get(page)?.[at - page.first] as Keyed;
  }

  /** All rows in order. */
  async *rows(): AsyncGenerator<Keyed> {
    for await (const rows of this.pages()) yield* rows;
  }

  async *pages(): AsyncGenerator<Keyed[]> {
    for (const page of this.#pages) {
      if (!this.#loaded.has(page)) await this.#load(page);
      yield this.#loaded.get(page) as Keyed[];
    }
    yield this.#tail;
  }

  close(): Promise<void> {
    return this.#file.remove();
  }

  async #spill(): Promise<void> {
    requireDiskUse(this.#context, this.#stage);
    let first = this.length - this.#tail.length;
    for (const block of await this.#file.write(this.#tail)) {
      this.#pages.push({ block, first });
      first += block.rowCount;
    }
    [this.#tail, this.#tailBytes] = [[], 0];
  }

  async #load(page: Page): Promise<void> {
    this.#loadedBytes += page.block.heapBytes;
    for (const oldest of this.#loaded.keys()) {
      if (this.#loadedBytes <= stageBytesMax(this.#context) / 2) break;
      this.#loaded.delete(oldest);
      this.#loadedBytes -= oldest.block.heapBytes;
    }
    this.#loaded.set(page, await this.#file.read(page.block));
  }
}
