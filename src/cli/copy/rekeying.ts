/**
 * Writes items under another partition key than the source's. Two source items can then claim one place, and
 * a change can move an item. So each write first looks at what the target has.
 */

import pLimit from 'p-limit';
import type { BulkWriter } from '../data/bulk-writer.ts';
import type { ItemWrite } from './feed-page.ts';
import type { TargetItems } from './target-items.ts';

interface Parts {
  readonly items: TargetItems;
  readonly writer: BulkWriter<ItemWrite>;
  readonly refuse: (write: ItemWrite, problem: string) => void;
  readonly note: (message: string) => void;
}

export class Rekeying {
  readonly #parts: Parts;
  /** One page at a time, so that each sees the writes of the others. */
  readonly #turns = pLimit(1);
  #hasNotedMissingKey = false;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  write(writes: readonly ItemWrite[]): Promise<void> {
    return this.#turns(() => this.#write(writes));
  }

  async #write(all: readonly ItemWrite[]): Promise<void> {
    const { items, writer, refuse, note } = this.#parts;
    const latest = new Map(all.map((write) => [items.sourceIdentity(write), write]));
    const keyless = all.find(({ key }) => key.includes(undefined));
    if (keyless !== undefined && !this.#hasNotedMissingKey) {
      this.#hasNotedMissingKey = true;
      note(`items lack the new partition key, such as '${keyless.id}'`);
    }
    const present = await items.find([...latest.values()]);
    const moved = present.filter((item) => {
      const write = latest.get(items.sourceIdentity(item));
      return write !== undefined && write.identity !== items.identity(item);
    });
    const staying = present.filter((item) => !moved.includes(item));
    const holders = new Map(staying.map((item) => [items.identity(item), items.sourceIdentity(item)]));
    const accepted: ItemWrite[] = [];
    for (const [own, write] of latest) {
      if ((holders.get(write.identity) ?? own) !== own)
        refuse(write, 'another item has the same id under the new partition key');
      else {
        holders.set(write.identity, own);
        accepted.push(write);
      }
    }
    await writer.write(accepted);
    await items.remove(moved.filter((item) => !holders.has(items.identity(item))));
  }
}
