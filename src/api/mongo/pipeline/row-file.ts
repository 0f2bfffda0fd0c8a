/** Rows of a stage in a temporary file, as blocks of BSON. */
import { isDiskFull, type SpillExtent, type SpillFile } from '../../../runtime/index.ts';
import { type Doc, decodeDocument, encodeDocument, fail, heapSize, type Value } from '../bson/index.ts';
import { TEXT_SCORES } from '../expression/index.ts';
import { type PipelineContext, stageBytesMax } from './stage.ts';

/** A document and its sort key. */
export type Keyed = [key: Value[], document: Doc];

export interface Block extends SpillExtent {
  readonly rowCount: number;
  /** The memory that its rows take once they are read. */
  readonly heapBytes: number;
}

/** A block is sized so that this many fit in a stage's memory, unless single rows are larger. */
const BLOCKS_IN_MEMORY = 256;

/** Creates its file on the first write. The owner must call `remove`. */
export class RowFile {
  readonly #context: PipelineContext;
  #file: SpillFile | undefined;

  constructor(context: PipelineContext) {
    this.#context = context;
  }

  async write(rows: readonly Keyed[]): Promise<Block[]> {
    const blockBytes = stageBytesMax(this.#context) / BLOCKS_IN_MEMORY;
    const blocks: Block[] = [];
    let [from, heapBytes] = [0, 0];
    for (const [at, row] of rows.entries()) {
      heapBytes += heapSize(row);
      if (heapBytes < blockBytes && at < rows.length - 1) continue;
      const extent = await this.#append(rows.slice(from, at + 1));
      blocks.push({ ...extent, rowCount: at + 1 - from, heapBytes });
      [from, heapBytes] = [at + 1, 0];
    }
    return blocks;
  }

  async read(block: Block): Promise<Keyed[]> {
    await this.#pause();
    const bytes = await (this.#file as SpillFile).read(block);
    return (decodeDocument(bytes).get('') as [Value[], Doc, number | null][]).map(
      ([key, document, score]) => {
        if (score !== null) TEXT_SCORES.set(document, Number(score));
        return [key, document];
      },
    );
  }

  async remove(): Promise<void> {
    const file = this.#file;
    this.#file = undefined;
    await file?.remove();
  }

  async #append(rows: readonly Keyed[]): Promise<SpillExtent> {
    await this.#pause();
    const stored = rows.map(([key, document]) => [
      key,
      document,
      TEXT_SCORES.get(document)?.toString() ?? null,
    ]);
    try {
      this.#file ??= await this.#context.spillFolder?.create();
      const file = this.#file ?? fail('ExceededMemoryLimit', 'This server has no folder for temporary files');
      return await file.append(encodeDocument(new Map([['', stored]])));
    } catch (error) {
      if (isDiskFull(error))
        fail('OutOfDiskSpace', 'The disk has no room for the temporary files of this query');
      throw error;
    }
  }

  #pause(): Promise<void> {
    this.#context.noteProgress?.();
    return this.#context.pause();
  }
}
