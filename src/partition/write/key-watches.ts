import type { EffectivePartitionKey } from '../../resource/index.ts';
import { epkOf, type ItemKey } from '../codec/item-key.ts';

/** Tells whether one logical partition has been written since the watch began. */
export interface KeyWatch {
  readonly isChanged: boolean;
  end(): void;
}

interface Watch {
  readonly epk: EffectivePartitionKey;
  isChanged: boolean;
}

/**
 * The open watches on logical partitions. There are few and usually none, so a write normally only checks
 * that the set is empty.
 */
export class KeyWatches {
  readonly #watches = new Set<Watch>();

  begin(epk: EffectivePartitionKey): KeyWatch {
    const watch: Watch = { epk, isChanged: false };
    this.#watches.add(watch);
    return {
      get isChanged() {
        return watch.isChanged;
      },
      end: () => void this.#watches.delete(watch),
    };
  }

  note(key: ItemKey): void {
    if (this.#watches.size === 0) return;
    const epk = epkOf(key);
    for (const watch of this.#watches) if (watch.epk === epk) watch.isChanged = true;
  }
}
