import { asBuffer } from '../../base/index.ts';
import type { StoredPut } from '../../merge/index.ts';
import type { EffectivePartitionKey } from '../../resource/index.ts';
import type { ItemNumber, SourceItem } from '../../scan/index.ts';
import type { LazyTerms } from '../cache/lazy-terms.ts';
import { epkOf, type ItemKey } from '../codec/item-key.ts';

/**
 * A dirty item as it was when a source was opened. A source may have thousands that its query never reads, so
 * anything costly is computed on demand.
 */
export class UnstoredItem implements SourceItem {
  readonly number: ItemNumber;
  readonly #key: ItemKey;
  readonly #body: Uint8Array;
  readonly terms: LazyTerms;

  constructor(key: ItemKey, { incarnation, body }: StoredPut, terms: LazyTerms) {
    this.number = incarnation;
    this.#key = key;
    this.#body = body;
    this.terms = terms;
  }

  get text(): Buffer {
    return asBuffer(this.#body);
  }

  get epk(): EffectivePartitionKey {
    return epkOf(this.#key);
  }
}
