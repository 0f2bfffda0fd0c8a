import { asBuffer, FieldExtractor, type Json, WeightedCache } from '../base/index.ts';
import { valueAt } from '../resource/index.ts';

/** Applications increment few paths, again and again. The weight is the length of a path's text. */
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
