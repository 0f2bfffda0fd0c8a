import { appendFileSync, readFileSync, truncateSync } from 'node:fs';
import type { SeedReport } from './seed-workers.ts';

export interface JournalEntry extends SeedReport {
  /** Wall time of all runs so far, when the seed ended. */
  readonly elapsedMs: number;
}

/** The seeds that were played, a line of JSON each: a run of hours goes on where it was ended. */
export class SeedJournal {
  readonly #path: string;
  /** What earlier runs wrote, in their order. */
  readonly earlier: readonly JournalEntry[];

  /**
   * Makes the file unless it is there. `subject` names program and seeds, in one line.
   * @throws Error when the file is about anything else; it stays as it is then.
   */
  constructor(path: string, subject: string) {
    this.#path = path;
    const bytes = readFileSync(path, { flag: 'a+' });
    const [first, ...lines] = bytes.toString().split('\n');
    if (bytes.length === 0) appendFileSync(path, `${subject}\n`);
    else if (first !== subject) throw new Error(`${path} is not a journal of ${subject}`);
    // A run that was killed may have left half a line.
    else truncateSync(path, bytes.lastIndexOf('\n') + 1);
    this.earlier = lines.slice(0, -1).map((line) => JSON.parse(line) as JournalEntry);
  }

  add(entry: JournalEntry): void {
    appendFileSync(this.#path, `${JSON.stringify(entry)}\n`);
  }
}
