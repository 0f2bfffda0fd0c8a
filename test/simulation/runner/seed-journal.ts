import { existsSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import type { TallyState } from './seed-tally.ts';

/**
 * What the seeds of a run have come to so far, in a few kilobytes of JSON: a run of hours goes on where it
 * was ended, also on another machine, and what it found can be kept with the code that it is about.
 */
export class SeedJournal {
  readonly #path: string;
  readonly #subject: string;
  /** Undefined when there is no such file yet. */
  readonly earlier: TallyState | undefined;

  /**
   * `subject` names program and seeds.
   * @throws Error when the file is about anything else; it stays as it is then.
   */
  constructor(path: string, subject: string) {
    this.#path = path;
    this.#subject = subject;
    if (!existsSync(path)) return;
    const kept = JSON.parse(readFileSync(path, 'utf8')) as { subject: string; tally: TallyState };
    if (kept.subject !== subject) {
      throw new Error(`${path} is a journal of ${kept.subject}, not of ${subject}: remove it to begin anew`);
    }
    this.earlier = kept.tally;
  }

  /** Whole or not at all, whenever the run is killed. */
  keep(tally: TallyState): void {
    const fresh = `${this.#path}.new`;
    writeFileSync(fresh, `${JSON.stringify({ subject: this.#subject, tally }, null, 2)}\n`, { flush: true });
    renameSync(fresh, this.#path);
  }
}
