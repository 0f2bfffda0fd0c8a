/**
 * Reads one property from an item's JSON text (its *body*). A merge often needs a single value, such as a
 * counter, and parsing the whole item for it would be wasteful.
 */
import { asBuffer, FieldExtractor, type Json, WeightedCache } from '../base/index.ts';
import { valueAt } from '../resource/index.ts';

/** Cached, because applications increment the same few paths repeatedly. The weight is a path's length. */
const extractors = new WeightedCache<string, FieldExtractor>(8_192);

/** @internal The same as `valueAt(parseItem(body), path)`, without decoding the rest of the item. */
export function valueInBody(body: Uint8Array, path: readonly string[]): Json | undefined {
  const name = JSON.stringify(path);
  let extractor = extractors.get(name);
  if (extractor === undefined) {
    extractor = new FieldExtractor([path], { isExact: true });
    extractors.set(name, extractor, name.length);
  }
  return valueAt(extractor.read(asBuffer(body)), path);
}
