/**
 * A race for a unique value costs the value, never an older item (decision 063). So a write records the
 * values that it replaces, and an item that loses goes back to them.
 */
import type { Dot } from '../../causality/index.ts';
import {
  acquisitionOf,
  type Correction,
  type Put,
  recordValues,
  type StoredPut,
  withRace,
  withRecordedValues,
} from '../../merge/index.ts';
import type { HeldItem } from '../cache/held-item.ts';
import { candidateOf, isSuppressed } from '../cache/item-cache.ts';
import type { ItemKey } from '../codec/item-key.ts';
import type { UniqueIndex } from '../write/unique-index.ts';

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

/** The acquisition of a write of `put` over `covered`; undefined if the container needs none. */
export function acquisitionIn(
  head: Pick<Put, 'dot' | 'context' | 'time'>,
  {
    key,
    put,
    covered,
  }: { readonly key: ItemKey; readonly put: StoredPut; readonly covered: HeldItem | undefined },
  items: Claimants,
  rules: { isOn(): boolean; correctsRaces(): boolean; readonly isStable: (dot: Dot) => boolean },
): Put['acquisition'] {
  const { unique } = items;
  if (unique === undefined) return undefined;
  const [version, isCorrected] = [candidateOf(covered), rules.correctsRaces()];
  if (!isCorrected && (put.keeps === true || !(rules.isOn() || version?.acquisition))) return undefined;
  const shown = version?.incarnation === put.incarnation ? version : undefined;
  const held = new Set(shown && unique.valuesOf(key, shown.body));
  const keepsValues = unique.valuesOf(key, put.body).every((value) => held.has(value));
  const acquisition = acquisitionOf(head, shown, keepsValues);
  if (!isCorrected) return acquisition;
  return withRace(acquisition, shown, {
    replaced: shown && !keepsValues ? recordValues(shown.body, unique.allPaths()) : undefined,
    hidden: hiddenRivalsOf(key, put.body, items).flatMap((rival) => candidateOf(rival) ?? []),
    ranksByPolicy: !rules.isOn(),
    isStable: rules.isStable,
  });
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
  const takenIn = (body: Uint8Array) =>
    unique.valuesOf(item.key, body).filter((value) => unique.claimants(value).some(isHolder));
  const keys = [...new Set(takenIn(version.body).map((value) => unique.pathsOf(value)))];
  const own = keys.flatMap(({ paths }) => paths);
  const conditions = keys.flatMap(({ conditionPaths }) => conditionPaths);
  // An item can also get a value by starting to meet the condition of a partial index.
  for (const paths of conditions.length === 0 ? [own] : [own, [...own, ...conditions]]) {
    for (const { by, text } of version.acquisition?.race?.previous ?? []) {
      const correction = withRecordedValues(version, text, paths);
      if (takenIn(Buffer.from(correction.text)).length === 0) return { correction, lost: by };
    }
  }
  return undefined;
}
