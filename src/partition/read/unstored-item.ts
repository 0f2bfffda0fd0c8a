import { asBuffer } from '../../base/index.ts';
import type { PackedTerms } from '../../index/index.ts';
import type { StoredPut } from '../../merge/index.ts';
import type { EffectivePartitionKey } from '../../resource/index.ts';
import type { ItemNumber, SourceItem } from '../../scan/index.ts';
import { epkOf, type ItemKey } from '../codec/item-key.ts';

/**
 * A dirty item as it was when a source was opened. A source may have thousands that its query never reads, so
 * anything costly is computed on demand.
 */
export class UnstoredItem implements SourceItem {
  readonly number: ItemNumber;
  readonly #key: ItemKey;
  readonly #body: Uint8Array;
  #terms: PackedTerms | (() => PackedTerms);

  /** `terms` is the item's index terms, or a function that computes them. */
  constructor(key: ItemKey, { incarnation, body }: StoredPut, terms: PackedTerms | (() => PackedTerms)) {
    this.number = incarnation;
    this.#key = key;
    this.#body = body;
    this.#terms = terms;
  }

  get text(): Buffer {
    return asBuffer(this.#body);
  }

  get epk(): EffectivePartitionKey {
    return epkOf(this.#key);
  }

  get hasTerms(): boolean {
    return typeof this.#terms === 'string';
  }

  get terms(): PackedTerms {
    if (typeof this.#terms !== 'string') this.#terms = this.#terms();
    return this.#terms;
  }
}
