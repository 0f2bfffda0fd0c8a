import { doubleOf, fmix32, hashText, isJsonObject, type Json } from '../../base/index.ts';

/** Stored in the log, so the function must not change. A missing value has the hash 0. */
export function hashOfValue(value: Json | undefined): number {
  if (value === undefined) return 0;
  if (typeof value === 'string') return hashText(value, 1) >>> 0;
  if (Array.isArray(value))
    return value.reduce<number>((hash, element) => fmix32(hash + hashOfValue(element)) >>> 0, 2);
  if (!isJsonObject(value)) return hashText(String(doubleOf(value) ?? value), 3) >>> 0;
  let hash = 4;
  for (const name of Object.keys(value)) hash = (hash + hashText(name, hashOfValue(value[name]))) >>> 0;
  return hash;
}
