/**
 * The items that a transaction has written in one partition. Its searches share one overlay of them, so that
 * a bulk of upserts does not visit all earlier ones for each.
 */
import { type ItemKey, Overlay, type StoredPut, TransactionVersion } from '../../partition/index.ts';

class StagedItem extends TransactionVersion {
  /** The committed version. */
  readonly replaces: StoredPut | undefined;

  constructor(key: ItemKey, put: StoredPut | undefined, replaces: StoredPut | undefined) {
    super(key, put, [replaces?.incarnation, put?.incarnation]);
    this.replaces = replaces;
  }

  get put(): StoredPut | undefined {
    return this.visible;
  }
}

export class StagedItems {
  readonly #items = new Map<ItemKey, StagedItem>();
  readonly overlay = new Overlay(this.#items);

  get(key: ItemKey): StagedItem | undefined {
    return this.#items.get(key);
  }

  set(key: ItemKey, { replaces, put }: Pick<StagedItem, 'replaces' | 'put'>): void {
    this.#items.set(key, new StagedItem(key, put, replaces));
    this.overlay.mark(key);
  }

  values(): Iterable<StagedItem> {
    return this.#items.values();
  }
}
