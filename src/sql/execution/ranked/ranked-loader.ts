/**
 * A *ranked* query (`ORDER BY RANK`) scores its candidate items, and then makes rows of the best ones. After
 * `keepNext`, this loader keeps the items that it loads, up to a limit of bytes, so that the second step need
 * not read them again.
 */
import type { ItemNumber, SourceItem } from '../../../scan/index.ts';
import type { Execution } from '../execution.ts';
import { KEPT_BYTES_MAX } from '../item-reader.ts';

/** Loads the items of a ranked query, which needs each one for its score and again for its row. */
export class RankedLoader {
  readonly #execution: Execution;
  readonly #kept = new Map<ItemNumber, SourceItem>();
  #freeBytes = 0;

  constructor(execution: Execution) {
    this.#execution = execution;
  }

  /** Keeps the next items and their parsed forms. This pays when most of them will become rows. */
  keepNext(): void {
    // Each load also calls the user-defined functions for its items.
    if (this.#execution.neededCalls !== undefined) return;
    this.#freeBytes = KEPT_BYTES_MAX;
    this.#execution.reader.keepNext();
  }

  async load(numbers: readonly ItemNumber[]): Promise<readonly (SourceItem | undefined)[]> {
    const kept = this.#kept;
    if (numbers.every((number) => kept.has(number))) return numbers.map((number) => kept.get(number));
    const items = await this.#execution.load(numbers);
    for (const item of items) {
      if (item === undefined || item.text.length > this.#freeBytes) continue;
      this.#freeBytes -= item.text.length;
      kept.set(item.number, item);
    }
    return items;
  }
}
