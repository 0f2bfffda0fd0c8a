/**
 * Two regions may concurrently give one unique value to different items. All regions then show the same one,
 * and hide the other, which is *suppressed*. Both still *claim* the value. If a client deleted the visible
 * item, the hidden one would surprisingly appear. This file finds the hidden items that a write must
 * therefore remove, and those that garbage collection may. An item that is older than the value which it lost
 * is never among them, unless it has expired.
 */
import { assert, forEachSteps, type Steps } from '../../base/index.ts';
import { type Dot, sameDot } from '../../causality/index.ts';
import { dotsOf, hiddenVersionOf, isOlderItem, registerOf, type StoredPut } from '../../merge/index.ts';
import { candidateOf, type HeldItem, isSuppressed } from '../codec/held-item.ts';
import type { ItemKey } from '../codec/item-key.ts';
import type { ExpiryRule } from '../ttl/expiry.ts';
import { hiddenDuplicatesOf } from '../unique/duplicates.ts';
import type { Claimants } from '../unique/lost-values.ts';
import type { UniqueIndex } from '../unique/unique-index.ts';
import { DRAFT_WORK, type ItemDraft } from './item-draft.ts';

interface Items {
  readonly items: Claimants;
  lookup(key: ItemKey): HeldItem | undefined;
  readonly expiry: Pick<ExpiryRule, 'defaultTtl' | 'shown'>;
}

/**
 * The other items that a local write must remove, in a container with unique keys.
 *
 * A write that deletes or changes an item, or takes its values, has seen which items are suppressed, and
 * those must not reappear. So the same entry removes them. A suppressed item reappears only if its winner is
 * removed by a write that never saw it. Expired items that hold a value that the write needs are removed too,
 * with the items that they suppress.
 */
export function* cascadedDeletesOf(
  drafts: readonly ItemDraft[],
  index: UniqueIndex,
  items: Items,
): Steps<ItemKey[]> {
  const written = new Set<ItemKey>();
  for (const { key, put, endsOld } of drafts) if (put !== undefined || endsOld) written.add(key);
  const ended = new Set<ItemKey>();
  yield* forEachSteps(drafts, DRAFT_WORK, ({ key, put, endsOld, isExpiry, verdict, previousValues }) => {
    const item = items.lookup(key);
    if (!written.has(key)) {
      // Settling a suppressed write means that the item must not reappear.
      if (
        verdict?.kind === 'settle' &&
        item !== undefined &&
        isSuppressed(item) &&
        !hiddenVersionOf(item.state)
      ) {
        const settled = ({ dot }: StoredPut) => verdict.conflicts.some((one) => sameDot(one, dot));
        if (registerOf(item.state).siblings.some(settled)) ended.add(key);
      }
      return;
    }
    endSuppressedBy([key], index, items, ended);
    // Upserts of one unique value are one item, even before they are joined.
    if (endsOld && !isExpiry && item?.visible?.acquisition?.race !== undefined)
      for (const duplicate of hiddenDuplicatesOf(item, items.items)) ended.add(duplicate.key);
    if (put === undefined || previousValues !== undefined) return;
    for (const value of index.valuesOf(key, put.body)) {
      for (const other of index.claimants(value)) {
        if (written.has(other)) continue;
        const holder = items.lookup(other);
        if (isSpared(holder, index, items)) continue;
        // Expiry was checked when the write was decided, and is not checked again: the clock may have gone
        // back.
        const isFree = holder?.visible === undefined || items.expiry.defaultTtl !== undefined;
        assert(isFree, 'a write never takes the unique value of a visible item');
        ended.add(other);
        endSuppressedBy([other], index, items, ended);
      }
    }
  });
  return [...ended].filter((key) => !written.has(key));
}

/** Of the items that are kept while suppressed, a write removes only the expired holders of its values. */
function isSpared(holder: HeldItem | undefined, index: UniqueIndex, { expiry }: Items): boolean {
  const version = candidateOf(holder);
  const isKept = index.keepsSuppressed || (holder?.visible === undefined && isOlderItem(version));
  return isKept && expiry.shown(version) !== undefined;
}

/** Adds to `ended` the suppressed items that share a unique value with one of these items. */
export function endSuppressedBy(
  keys: readonly ItemKey[],
  index: UniqueIndex,
  items: Pick<Items, 'lookup'>,
  ended: Set<ItemKey>,
): void {
  if (index.keepsSuppressed) return;
  for (const key of keys) {
    const visible = items.lookup(key)?.visible;
    if (visible === undefined) continue;
    for (const value of index.valuesOf(key, visible.body)) {
      for (const other of index.claimants(value)) {
        const item = items.lookup(other);
        if (item !== undefined && isSuppressed(item) && !isOlderItem(candidateOf(item))) ended.add(other);
      }
    }
  }
}

/**
 * Whether an item has permanently lost its unique values: its writes are stable, and so are those of all
 * items that share a value with it. An item that is kept for conflict resolution stays until it is resolved.
 */
export function isLostForGood(
  key: ItemKey,
  index: UniqueIndex,
  items: Items,
  isStable: (dot: Dot) => boolean,
): boolean {
  const item = items.lookup(key);
  const candidate = candidateOf(item);
  if (item === undefined || candidate === undefined || !isSuppressed(item)) return false;
  if (registerOf(item.state).siblings.some(({ keeps }) => keeps === true)) return false;
  if (isOlderItem(candidate) ? items.expiry.shown(candidate) : index.keepsSuppressed) return false;
  return index
    .valuesOf(key, candidate.body)
    .flatMap((value) => index.claimants(value))
    .every((other) => items.lookup(other)?.state.siblings.flatMap(dotsOf).every(isStable) !== false);
}
