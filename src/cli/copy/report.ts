/** What `orrery copy` prints: results on standard output, progress and problems on standard error. */
import { counted, noteLine } from '../data/output.ts';
import { printable, type Terminal } from '../terminal.ts';
import type { RefusedItem } from './state-file.ts';

interface Counts {
  readonly containers: number;
  readonly failed: number;
}

export class CopyReport {
  /** Writes of items in this run. An item that changes is copied again. */
  copied = 0;
  scripts = 0;
  readonly #terminal: Terminal;
  readonly #asJson: boolean;
  /** How many items there are to copy; undefined when that is not known. */
  #total: number | undefined = 0;
  #shown = { copied: 0, atMs: performance.now() };
  #copiedWhenCaughtUp: number | undefined;

  constructor(terminal: Terminal, asJson: boolean) {
    this.#terminal = terminal;
    this.#asJson = asJson;
  }

  expect(count: number | undefined): void {
    this.#total = count === undefined || this.#total === undefined ? undefined : this.#total + count;
  }

  note(message: string): void {
    this.#terminal.err(noteLine(this.#asJson, message));
  }

  refusedItem(container: string, { id, key }: RefusedItem, problem: string): void {
    const text = `orrery: ${container}, item '${id}' with the partition key ${key}: ${problem}`;
    this.#terminal.err(this.#line({ event: 'bad-item', container, id, partitionKey: key, problem }, text));
  }

  /** Prints nothing unless items were copied since the last line. */
  progress(): void {
    const { copied } = this;
    const before = this.#shown;
    this.#shown = { copied, atMs: performance.now() };
    if (copied === before.copied || copied === this.#copiedWhenCaughtUp) return;
    const perSecond = Math.round(((copied - before.copied) * 1000) / (this.#shown.atMs - before.atMs));
    const total = this.#total !== undefined && this.#total >= copied ? this.#total : undefined;
    const ofTotal = total === undefined ? '' : ` of about ${total}`;
    const text = `orrery: ${copied}${ofTotal} items, ${perSecond} a second`;
    this.#terminal.err(this.#line({ event: 'progress', copied, total, perSecond }, text));
  }

  /** Prints nothing unless items were copied since it last did. */
  caughtUp(counts: Counts): void {
    if (this.#copiedWhenCaughtUp === this.copied) return;
    this.#copiedWhenCaughtUp = this.copied;
    this.#summarize('caught-up', 'caught up: ', counts);
  }

  finish(counts: Counts): void {
    this.#summarize('copied', '', counts);
  }

  #summarize(event: string, prefix: string, { containers, failed }: Counts): void {
    const { copied, scripts } = this;
    const what = `${counted(copied, 'item')} and ${counted(scripts, 'script')}`;
    const refused = failed === 0 ? '' : `; the target refused ${counted(failed, 'item')}`;
    const text = `${prefix}copied ${what} of ${counted(containers, 'container')}${refused}`;
    this.#terminal.out(this.#line({ event, copied, scripts, containers, failed }, text));
  }

  #line(record: object, text: string): string {
    return this.#asJson ? JSON.stringify(record) : printable(text);
  }
}
