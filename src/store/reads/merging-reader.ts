/** Walks a key range of several runs, and stops at the newest record of each key, tombstones included. */
import { compareRecords } from '../files/record.ts';
import type { Runs } from '../runs.ts';
import type { ScanRange } from '../store.ts';
import { RunReader } from './run-reader.ts';

export class MergingReader {
  readonly #all: readonly RunReader[];
  readonly #direction: number;
  /** The readers that have a record: in the order of the scan, and the newest first among equal keys. */
  readonly #sorted: RunReader[] = [];
  /** The readers whose next record is not in memory. */
  readonly #waiting: RunReader[];

  constructor(runs: Runs, range: ScanRange) {
    this.#all = runs.map((run) => new RunReader(run, range));
    this.#direction = range.reverse === true ? -1 : 1;
    this.#waiting = [...this.#all];
  }

  /** The current record; undefined if the caller has to await `read`. */
  get current(): RunReader | undefined {
    return this.#waiting.length === 0 && this.#sorted.length > 0 ? this.#sorted[0] : undefined;
  }

  /** The nearest record of the runs other than that of `current`. */
  get runnerUp(): RunReader | undefined {
    return this.#sorted[1];
  }

  /** Returns the current record; undefined at the end of the range. */
  async read(): Promise<RunReader | undefined> {
    for (let reader = this.#waiting.pop(); reader !== undefined; reader = this.#waiting.pop()) {
      if (!(await reader.read())) continue;
      this.#sorted.unshift(reader);
      this.#sink(0);
    }
    return this.current;
  }

  /** Moves past the key of the current record. Returns the size of all that key's records. */
  advance(): number {
    const sorted = this.#sorted;
    let bytes = 0;
    while (sorted.length > 1 && compareRecords(sorted[0] as RunReader, sorted[1] as RunReader) === 0)
      bytes += this.#step(1);
    return bytes + this.#step(0);
  }

  /** Not during `read`. */
  close(): void {
    for (const reader of this.#all) reader.close();
  }

  #step(place: number): number {
    const reader = this.#sorted[place] as RunReader;
    const bytes = reader.end - reader.keyAt;
    if (reader.step()) this.#sink(place);
    else this.#waiting.push(...this.#sorted.splice(place, 1));
    return bytes;
  }

  #sink(from: number): void {
    const sorted = this.#sorted;
    const reader = sorted[from] as RunReader;
    let place = from;
    for (; place + 1 < sorted.length; place++) {
      const next = sorted[place + 1] as RunReader;
      if ((this.#direction * compareRecords(reader, next) || next.run.id - reader.run.id) < 0) break;
      sorted[place] = next;
    }
    sorted[place] = reader;
  }
}
