import { assert, ByteReader, ByteWriter } from '../../base/index.ts';
import type { Dot } from '../../causality/index.ts';
import {
  conflictsOf,
  hasConflictBook,
  type ItemState,
  isCollectible,
  registerOf,
} from '../../merge/index.ts';
import { type HeldItem, isSuppressed } from '../cache/item-cache.ts';

/** What is kept of an item beside what it shows: until every region has it, or somebody decides. */
export interface Leftovers {
  /** Losing versions. */
  readonly siblings: number;
  /** Marks of the dead. */
  readonly tombstones: number;
  /** Losing writes that nobody has dealt with yet. */
  readonly conflicts: number;
  /** Those among them that were not referred to people. */
  readonly undecided: number;
  /** See `isSuppressed`. */
  readonly isSuppressed: boolean;
  /**
   * The one write that has to be stable before anything can go: of an item that was deleted once, which is
   * what most are. Undefined when that is not so simple.
   */
  readonly waitsFor: Dot | undefined;
}

/** Undefined for nearly all items: those that collection has nothing to wait for at. */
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

/** One of the deletes of the only mark, when nothing else is left over. */
function onlyDelete(state: ItemState): Dot | undefined {
  const { siblings, tombstones, pending } = state;
  if (tombstones.length !== 1 || siblings.length > 1 || pending !== undefined || hasConflictBook(state))
    return;
  if (state.withdrawn !== undefined || state.contested !== undefined) return;
  return siblings[0]?.patch?.context === undefined ? tombstones[0]?.deletes[0] : undefined;
}

const FORMAT = 1;

/** Format, numbers, whether the item is suppressed, then origin and n of the delete that it waits for. */
export function encodeLeftovers(leftovers: Leftovers): Buffer {
  const { siblings, tombstones, conflicts, undecided, waitsFor } = leftovers;
  const writer = new ByteWriter(16).u8(FORMAT).uint(siblings).uint(tombstones).uint(conflicts);
  writer.uint(undecided).u8(leftovers.isSuppressed ? 1 : 0);
  if (waitsFor !== undefined) writer.uint(waitsFor.origin).uint(waitsFor.n);
  return writer.finish();
}

/** Undefined when an earlier program wrote the record: it only said that there is something. */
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
