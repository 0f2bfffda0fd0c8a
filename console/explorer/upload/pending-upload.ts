/** A file that waits for its upload, and is read again whenever the user changes a guess. */
import { EncodingError, type FileBytes } from '../../../src/cli/files/text-file.ts';
import { sleep } from '../../api/http.ts';
import type { Scope } from '../../api/items.ts';
import { Store } from '../../ui/state.ts';
import type { Report } from '../../ui/tasks.tsx';
import { type Choices, withChoice } from './choices.ts';
import { type Rows, readRows, type Target, targetOf } from './read-items.ts';

const SAMPLE_BYTES = { before: 20, all: 80 };

interface State {
  choices: Choices;
  /** The latest finished reading. */
  rows: Rows;
  /** Set while the file is read with newer choices. */
  progress?: string;
}

export class PendingUpload {
  readonly state: Store<State>;
  /** The preview shows what an upload would write. */
  readonly isReady: Store<boolean>;
  readonly target: Target;
  readonly #bytes: FileBytes;
  readonly #notUtf8: EncodingError | undefined;
  #reading: AbortController | undefined;

  private constructor(bytes: FileBytes, target: Target, state: State, notUtf8: EncodingError | undefined) {
    this.#bytes = bytes;
    this.target = target;
    this.#notUtf8 = notUtf8;
    this.state = new Store(state);
    this.isReady = new Store(state.rows.problem === undefined);
  }

  /** @throws Error for a file that no choice could make readable. */
  static async open(bytes: FileBytes, scope: Scope, report: Report): Promise<PendingUpload> {
    const target = await targetOf(scope);
    const plain = await readRows(bytes, report, target);
    const { problem, format, findings } = plain;
    const notUtf8 = problem instanceof EncodingError && problem.example ? problem : undefined;
    if (problem && !(notUtf8 ?? format ?? findings.format ?? findings.sheets)) throw problem;
    const choices = { encoding: notUtf8?.example };
    const rows = notUtf8 ? await readRows(bytes, report, { ...target, ...choices }) : plain;
    return new PendingUpload(bytes, target, { choices, rows }, notUtf8);
  }

  /**
   * The text around the first byte that is not UTF-8, in the chosen encoding. A wrong choice is often valid
   * too, and the first rows may not show it.
   */
  get encodingSample(): string | undefined {
    const { encoding } = this.state.value.choices;
    if (this.#notUtf8 === undefined || encoding === undefined) return undefined;
    // An even offset keeps the code units of UTF-16 whole.
    const from = Math.max(0, this.#notUtf8.offset - SAMPLE_BYTES.before) & ~1;
    return new TextDecoder(encoding).decode(this.#bytes.read(from, SAMPLE_BYTES.all), { stream: true });
  }

  async choose(name: keyof Choices, value: Choices[keyof Choices]): Promise<void> {
    this.#reading?.abort();
    this.#reading = new AbortController();
    const { signal } = this.#reading;
    const choices = withChoice(this.state.value.choices, name, value);
    const report = (progress: string) => this.state.set({ ...this.state.value, choices, progress });
    this.isReady.set(false);
    report('Reading…');
    // The page draws the choice before the survey of a large file blocks it.
    await sleep(0);
    if (signal.aborted) return;
    const rows = await readRows(
      this.#bytes,
      (text) => signal.aborted || report(text),
      { ...this.target, ...choices },
      signal,
    );
    if (signal.aborted) return;
    this.state.set({ choices, rows });
    this.isReady.set(rows.problem === undefined);
  }
}
