/**
 * A race for a unique value costs the value, never an older item (decision 063). So a write records the
 * values that it replaces, and an item that loses goes back to them.
 */
import type { Dot } from '../../causality/index.ts';
import { type Correction, isOlderItem, type StoredPut, withRecordedValues } from '../../merge/index.ts';
import { candidateOf, type HeldItem, isSuppressed } from '../codec/held-item.ts';
import type { ItemKey } from '../codec/item-key.ts';
import type { UniqueIndex } from './unique-index.ts';

/** A partition's items and their claims. */
export interface Claimants {
  readonly unique: UniqueIndex | undefined;
  readonly unsettled: { readonly hasSuppressed: boolean };
  lookup(key: ItemKey): HeldItem | undefined;
}

/** The other items, visible or not, that claim a unique value of this body. */
export function rivalsOf(key: ItemKey, body: Uint8Array, items: Claimants): HeldItem[] {
  const { unique } = items;
  const keys = new Set(unique?.valuesOf(key, body).flatMap((value) => unique.claimants(value)));
  keys.delete(key);
  return [...keys].flatMap((other) => items.lookup(other) ?? []);
}

/** The same, but only the hidden ones. */
export function hiddenRivalsOf(key: ItemKey, body: Uint8Array, items: Claimants): HeldItem[] {
  return items.unsettled.hasSuppressed ? rivalsOf(key, body, items).filter(isSuppressed) : [];
}

interface Reader {
  shown(item: HeldItem): StoredPut | undefined;
}

/** The item's version if a unique key hides it, and nothing else does. */
export function hiddenVersion(item: HeldItem | undefined, reader: Reader): StoredPut | undefined {
  return item && isSuppressed(item) ? reader.shown({ ...item, visible: candidateOf(item) }) : undefined;
}

/** The same, but only for an item that is older than the value which it lost. */
export function hiddenOlderVersion(item: HeldItem | undefined, reader: Reader): StoredPut | undefined {
  const version = hiddenVersion(item, reader);
  return isOlderItem(version) ? version : undefined;
}

/**
 * The correction that gives a hidden item the latest of its previous values that are free, for the keys that
 * it has lost, and the write that this takes back. Undefined if none are free.
 */
export function reversalOf(
  item: HeldItem,
  items: Claimants,
): { readonly correction: Correction; readonly lost: Dot } | undefined {
  const [{ unique }, version] = [items, candidateOf(item)];
  if (unique === undefined || version === undefined) return undefined;
  const isHolder = (other: ItemKey) => other !== item.key && items.lookup(other)?.visible !== undefined;
  const claims = {
    valuesOf: (body: Uint8Array) => unique.valuesOf(item.key, body),
    isTaken: (value: string) => unique.claimants(value).some(isHolder),
  };
  const keys = [
    ...new Set(
      claims
        .valuesOf(version.body)
        .filter(claims.isTaken)
        .map((value) => unique.pathsOf(value)),
    ),
  ];
  const own = keys.flatMap(({ paths }) => paths);
  const conditions = keys.flatMap(({ conditionPaths }) => conditionPaths);
  // An item can also get a value by starting to meet the condition of a partial index.
  for (const paths of conditions.length === 0 ? [own] : [own, [...own, ...conditions]]) {
    for (const { by, text } of version.acquisition?.race?.previous ?? []) {
      const correction = withRecordedValues(version, text, paths, claims);
      if (correction !== undefined) return { correction, lost: by };
    }
  }
  return undefined;
}
