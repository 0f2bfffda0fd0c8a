import type { JsonObject } from '../../src/base/index.ts';
import type { Indexer, TermText } from '../../src/index/index.ts';

/** The index terms of an item that is at hand as an object. */
export function itemTerms(indexer: Indexer, item: JsonObject): TermText[] {
  return indexer.termsOf(Buffer.from(JSON.stringify(item))).texts();
}
