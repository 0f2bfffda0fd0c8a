import {
  doubleOf,
  fmix32,
  hashText,
  isJsonObject,
  isNested,
  type Json,
  memberSteps,
  type Steps,
} from '../../base/index.ts';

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

/** `hashOfValue` in steps. */
export function* valueHashSteps(value: Json | undefined): Steps<number> {
  if (!isNested(value)) return hashOfValue(value);
  const isArray = Array.isArray(value);
  let hash = hashOfValue(isArray ? [] : {});
  const add = (own: number, name: string): void => {
    hash = (isArray ? fmix32(hash + own) : hash + hashText(name, own)) >>> 0;
  };
  yield* memberSteps<Json>(
    value,
    (member, name) => add(hashOfValue(member), name),
    function* (member, name) {
      add(yield* valueHashSteps(member), name);
    },
  );
  return hash;
}
