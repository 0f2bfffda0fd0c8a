import { assert, ByteReader, ByteWriter } from '../../base/index.ts';
import type { Dot } from '../../causality/index.ts';
import {
  conflictsOf,
  hasConflictBook,
  type ItemState,
  isCollectible,
  registerOf,
} from '../../merge/index.ts';
import { type HeldItem, isSuppressed } from '../codec/held-item.ts';

/**
 * A summary of the merge state that an item keeps beside its visible version, until that state is stable or
 * its conflicts are resolved.
 */
export interface Leftovers {
  /** The number of losing versions. */
  readonly siblings: number;
  readonly tombstones: number;
  /** The number of unresolved conflicts. */
  readonly conflicts: number;
  /** How many of those have not been referred to the conflicts feed. */
  readonly undecided: number;
  /** See `isSuppressed`. */
  readonly isSuppressed: boolean;
  /**
   * The one write that must be stable before anything can be collected. Set only in the most common case, an
   * item that was deleted once.
   */
  readonly waitsFor: Dot | undefined;
}

/** Undefined if the item has nothing for garbage collection, which is true of nearly all items. */
export function leftoversOf(item: HeldItem): Leftovers | undefined {
  const { state, visible } = item;
  const isLosing = isSuppressed(item);
  if (!isLosing && !isCollectible(state)) return undefined;
  const conflicts = conflictsOf(state, isLosing);
  const { siblings, tombstones } = registerOf(state);
  return {
    siblings: Math.max(0, siblings.length - (visible === undefined ? 0 : 1)),
    tombstones: tombstones.length,
    conflicts: conflicts.length,
    undecided: conflicts.filter(({ isReferred }) => isReferred !== true).length,
    isSuppressed: isLosing,
    waitsFor: isLosing ? undefined : onlyDelete(state),
  };
}

/** A delete of the item's only tombstone; undefined if the item has other merge state too. */
function onlyDelete(state: ItemState): Dot | undefined {
  const { siblings, tombstones, pending } = state;
  if (tombstones.length !== 1 || siblings.length > 1 || pending !== undefined || hasConflictBook(state))
    return;
  if (state.withdrawn !== undefined || state.contested !== undefined) return;
  return siblings[0]?.patch?.context === undefined ? tombstones[0]?.deletes[0] : undefined;
}

const FORMAT = 1;

/** Layout: format, the four counts, the suppressed flag, then [origin and n of `waitsFor`]. */
export function encodeLeftovers(leftovers: Leftovers): Buffer {
  const { siblings, tombstones, conflicts, undecided, waitsFor } = leftovers;
  const writer = new ByteWriter(16).u8(FORMAT).uint(siblings).uint(tombstones).uint(conflicts);
  writer.uint(undecided).u8(leftovers.isSuppressed ? 1 : 0);
  if (waitsFor !== undefined) writer.uint(waitsFor.origin).uint(waitsFor.n);
  return writer.finish();
}

/** Undefined for the older, empty form of the record, which only marks the item as unsettled. */
export function decodeLeftovers(record: Buffer): Leftovers | undefined {
  if (record.length === 0) return undefined;
  const reader = new ByteReader(record);
  assert(reader.u8() === FORMAT, 'the store checked its format when it was opened');
  const [siblings, tombstones, conflicts] = [reader.uint(), reader.uint(), reader.uint()];
  const undecided = reader.uint();
  const isSuppressed = reader.u8() === 1;
  const waitsFor = reader.remaining === 0 ? undefined : { origin: reader.uint(), n: reader.uint() };
  return { siblings, tombstones, conflicts, undecided, isSuppressed, waitsFor };
}
