/** What `orrery copy` prints: results on standard output, progress and problems on standard error. */
import { counted, noteLine } from '../data/output.ts';
import { printable, type Terminal } from '../terminal.ts';
import type { RefusedItem } from './state-file.ts';

interface Counts {
  readonly containers: number;
  readonly failed: number;
  /** The containers that cannot be copied. */
  readonly skipped: number;
}

export class CopyReport {
  /** Writes of items in this run. An item that changes is copied again. */
  copied = 0;
  deleted = 0;
  scripts = 0;
  isPartial = false;
  readonly #terminal: Terminal;
  readonly #asJson: boolean;
  /** How many items there are to copy; undefined when that is not known. */
  #total: number | undefined = 0;
  #shown = { copied: 0, atMs: performance.now() };
  #copiedWhenCaughtUp: number | undefined;
  #deletedWhenCaughtUp = 0;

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

  /** The target may differ from what the source had acknowledged when this run began. */
  gap(message: string): void {
    this.isPartial = true;
    this.note(message);
  }

  refusedItem(container: string, { id, key }: RefusedItem, problem: string): void {
    const text = `orrery: ${container}, item '${id}' with the partition key ${key}: ${problem}`;
    this.#terminal.err(this.#line({ event: 'bad-item', container, id, partitionKey: key, problem }, text));
  }

  skippedContainer(container: string, problem: string): void {
    this.#terminal.err(
      this.#line(
        { event: 'bad-container', container, problem },
        `orrery: cannot copy ${container}: ${problem}`,
      ),
    );
  }

  /** Without an `item`, the difference concerns the whole container. */
  difference(container: string, problem: string, item?: string): void {
    const text = `${container}${item === undefined ? '' : `, item ${item}`}: ${problem}`;
    this.#terminal.out(this.#line({ event: 'difference', container, item, problem }, text));
  }

  verified(counts: {
    readonly items: number;
    readonly containers: number;
    readonly differences: number;
  }): void {
    const what = `${counted(counts.items, 'item')} of ${counted(counts.containers, 'container')}`;
    this.#terminal.out(
      this.#line(
        { event: 'verified', ...counts },
        `compared ${what}: ${counted(counts.differences, 'difference')}`,
      ),
    );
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

  /** Prints nothing unless items were copied or deleted since it last did. */
  caughtUp(counts: Counts): void {
    if (this.#copiedWhenCaughtUp === this.copied && this.#deletedWhenCaughtUp === this.deleted) return;
    this.#deletedWhenCaughtUp = this.deleted;
    this.#copiedWhenCaughtUp = this.copied;
    this.#summarize('caught-up', 'caught up: ', counts);
  }

  finish(counts: Counts): void {
    this.#summarize('copied', '', counts);
  }

  #summarize(event: string, prefix: string, { containers, failed, skipped }: Counts): void {
    const { copied, scripts, deleted } = this;
    const what = `${counted(copied, 'item')} and ${counted(scripts, 'script')}`;
    const parts = [`${prefix}copied ${what} of ${counted(containers, 'container')}`];
    if (deleted > 0) parts.push(`deleted ${counted(deleted, 'item')}`);
    if (failed > 0) parts.push(`the target refused ${counted(failed, 'item')}`);
    if (skipped > 0) parts.push(`could not copy ${counted(skipped, 'container')}`);
    const rare = { deleted: deleted || undefined, skipped: skipped || undefined };
    this.#terminal.out(this.#line({ event, copied, scripts, containers, failed, ...rare }, parts.join('; ')));
  }

  #line(record: object, text: string): string {
    return this.#asJson ? JSON.stringify(record) : printable(text);
  }
}
