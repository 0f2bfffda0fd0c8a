import type { HeldItem } from '../codec/held-item.ts';
import type { ItemKey } from '../codec/item-key.ts';

/** Looks up items, and keeps them in memory until `release`. */
export interface Pins {
  lookup(key: ItemKey): HeldItem | undefined;
  release(): void;
}

/** Items that a large write has loaded in steps, so that its atomic step need not read the store. */
export class PinnedItems {
  /** One for each writer, and usually none. Null stands for an item that does not exist. */
  #maps: readonly Map<ItemKey, HeldItem | null>[] = [];

  open(load: Pins['lookup']): Pins {
    const own = new Map<ItemKey, HeldItem | null>();
    this.#maps = [...this.#maps, own];
    return {
      lookup(key) {
        const item = load(key);
        own.set(key, item ?? null);
        return item;
      },
      release: () => {
        this.#maps = this.#maps.filter((map) => map !== own);
      },
    };
  }

  /** Undefined if the key is not pinned. */
  get(key: ItemKey): HeldItem | null | undefined {
    for (const map of this.#maps) {
      const item = map.get(key);
      if (item !== undefined) return item;
    }
    return undefined;
  }

  /** Call it whenever the state of an item changes. Returns whether it was pinned. */
  forget(key: ItemKey): boolean {
    let wasPinned = false;
    for (const map of this.#maps) if (map.delete(key)) wasPinned = true;
    return wasPinned;
  }
}
