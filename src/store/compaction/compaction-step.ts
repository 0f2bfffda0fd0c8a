/** One step of a compaction: it reads the start of a selection, and writes at most one file. */
import { compareBytes } from '../../base/index.ts';
import type { Job } from '../../runtime/index.ts';
import { compareAt, keyOf } from '../files/record.ts';
import { RunWriter } from '../files/run-writer.ts';
import { MergingReader } from '../reads/merging-reader.ts';
import type { RunReader } from '../reads/run-reader.ts';
import {
  describeExtent,
  type ExtentDescription,
  type RunsDescription,
  withRuns,
} from '../run-descriptions.ts';
import { type Extent, isSelected, type Runs, type Selection, wholeFile } from '../runs.ts';

const KEYS_PER_TURN = 48;
/** A step that drops most records ends after reading this many times the size of a file. */
const INPUT_FILES_MAX = 4;
/**
 * A file of at least a unit ends where the first bytes of the keys change. They name a partition and a kind
 * of record, so a partition's large files are its own, and those of a kind that rarely changes are not
 * rewritten.
 */
const GROUP_BYTES = 5;

interface StepLimits {
  readonly selection: Selection;
  readonly fileBytes: number;
  readonly unitBytes: number;
}

/** Describes all runs of the store, but only the extents of the selected ones. */
interface StepInput extends StepLimits, RunsDescription {
  /** Of the file that the step may write. */
  readonly name: string;
}

interface StepOptions extends StepLimits {
  readonly runs: Runs;
  readonly writer: RunWriter;
}

interface StepResult {
  /** The output replaces the selection up to this key; undefined for its end. */
  readonly to: Uint8Array | undefined;
  readonly output: readonly ExtentDescription[];
}

export const COMPACTION_JOB: Job<StepInput, StepResult> = {
  name: 'compaction',
  run: (input, context) =>
    withRuns(input, context, async (runs, folder) => {
      const writer = new RunWriter(folder, input.name);
      await writer.removeLeftover();
      return new CompactionStep({ ...input, runs, writer }).run(context.turn);
    }),
};

class CompactionStep {
  readonly #options: StepOptions;
  readonly #reader: MergingReader;
  /** Without an older run, a tombstone has nothing left to hide. */
  readonly #keepsTombstones: boolean;
  /** Files that overlap no record of the other runs, and so join the output unread. */
  readonly #moved: Extent[] = [];
  #group: Uint8Array | undefined;
  #inputBytes = 0;

  constructor(options: StepOptions) {
    const { runs, selection } = options;
    this.#options = options;
    this.#reader = new MergingReader(
      runs.filter((run) => isSelected(run, selection)),
      selection,
    );
    this.#keepsTombstones = runs.some(({ id }) => id < selection.oldest);
  }

  /** Closes the writer. `turn` may throw to end the step. */
  async run(turn: () => Promise<void>): Promise<StepResult> {
    const { writer, selection } = this.#options;
    try {
      let to: Uint8Array | undefined;
      while (to === undefined) {
        await turn();
        if (writer.isFull) await writer.drain();
        to = (this.#reader.current ?? (await this.#reader.read())) ? this.#copySome() : selection.to;
      }
      const written = writer.size === 0 ? [] : [await writer.finish()];
      const output = [...this.#moved, ...written.map(wholeFile)].map(describeExtent);
      return { to: to === selection.to ? undefined : to, output };
    } finally {
      this.#reader.close();
      await writer.close();
    }
  }

  /** Returns the key before which the step ends, once it has reached that key. */
  #copySome(): Uint8Array | undefined {
    const { writer } = this.#options;
    const reader = this.#reader;
    for (let keys = 0; keys < KEYS_PER_TURN && !writer.isFull; keys++) {
      const record = reader.current;
      if (record === undefined) break;
      const isMovable = this.#isMovable(record);
      if (this.#endsBefore(record) || (isMovable && writer.size > 0)) return keyOf(record);
      if (isMovable) {
        this.#moved.push(record.extent as Extent);
        record.skipExtent();
      } else if (this.#keepsTombstones || !record.isTombstone) writer.add(record);
      this.#inputBytes += reader.advance();
    }
    return undefined;
  }

  #endsBefore(record: RunReader): boolean {
    const { writer, fileBytes, unitBytes } = this.#options;
    if (writer.size >= fileBytes || this.#inputBytes >= INPUT_FILES_MAX * fileBytes) return true;
    if (writer.size < unitBytes) return false;
    const { bytes, keyAt, valueAt } = record;
    this.#group ??= keyOf(record).subarray(0, GROUP_BYTES);
    return compareAt(bytes, keyAt, Math.min(valueAt, keyAt + GROUP_BYTES), this.#group) !== 0;
  }

  #isMovable(record: RunReader): boolean {
    const { from, to, file, bytes } = record.extent as Extent;
    if (bytes !== file.size || bytes < this.#options.unitBytes) return false;
    if (compareAt(record.bytes, record.keyAt, record.valueAt, from) !== 0) return false;
    const other = this.#reader.runnerUp;
    if (other !== undefined && compareAt(other.bytes, other.keyAt, other.valueAt, to) < 0) return false;
    return (
      compareBytes(to, this.#options.selection.to) <= 0 && (this.#keepsTombstones || !file.hasTombstones)
    );
  }
}
