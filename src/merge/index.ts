/**
 * The item CRDT: merges the operations of all regions into an item's visible version.
 *
 * Regions write to the same item concurrently, and receive each other's writes in different orders. They must
 * still end with the same bytes. So the visible version is a pure function of the set of operations, given
 * causal delivery. The module uses no I/O, clock or randomness.
 *
 * The core is a multi-value register: it keeps each put that no later write has seen as a *sibling*, ranks
 * the siblings to pick a winner, and keeps tombstones for deletes. A write *has seen* another if its causal
 * context covers it. Partial updates should not overwrite each other, and merge in one of two ways:
 *
 * - By path (`apply-write.ts`, `pending-edit.ts`): concurrent patches of one base combine their edits.
 * - By replay (`replay`): the updates' operators run again, in an order that all regions share.
 *
 * `conflict.ts` keeps losing writes for the conflicts feed, and `unique-claims.ts` decides between items that
 * have the same unique value. `collection.ts` drops merge state once it is *stable*, which means that every
 * future operation will have seen it. That never changes what is visible.
 *
 * Read `operation.ts` first, then `register.ts`, `item-state.ts` and `apply-write.ts`.
 */

export { withTails } from './appends.ts';
export { isUnmarked, marksOf, type PutMarks } from './apply-write.ts';
export { losesLastVersion } from './conflict.ts';
export { type Correction, rewriteOf, withoutIncrementsOf } from './correction.ts';
export { rankedCreateOf } from './creation.ts';
export { DISCARD_CAUSES, type DiscardCause, type OnDiscard, reportDiscards } from './discards.ts';
export { editsBetween } from './edits-between.ts';
export { exactSum } from './exact-sum.ts';
export { applyFenced, type Fence, followsCancelled, isFenced } from './fence.ts';
export {
  applyOperation,
  collect,
  conflictsOf,
  decodeItemState,
  encodeItemState,
  hiddenVersionOf,
  liveIncarnations,
  losersOf,
  recordOperation,
} from './item.ts';
export {
  decodeAcquisition,
  decodeLosers,
  decodePutHead,
  encodeAcquisition,
  encodeLosers,
  encodePutHead,
} from './item-codec.ts';
export {
  creationBase,
  dotsOf,
  EMPTY_ITEM,
  etagOf,
  hasConflictBook,
  type ItemState,
  isCollectible,
  isEmpty,
  isMerged,
  isSettled,
  patchBase,
  provideVisible,
  registerOf,
  visibleIncarnation,
  visiblePut,
} from './item-state.ts';
export { joinParts } from './lineage-parts.ts';
export type {
  Delete,
  Expiry,
  Incarnation,
  ItemOperation,
  Loser,
  Patch,
  Put,
  Refer,
  Settle,
  TermMark,
  UpdateRole,
} from './operation.ts';
export { decodePriority, encodePriority } from './priority-codec.ts';
export type { StoredPut } from './register.ts';
export { isLargeBody, Rehearsal } from './rehearsal.ts';
export { decodeOverwrite, decodeUpdate, encodeOverwrite, encodeUpdate } from './replay/codec.ts';
export { compactionOf, isCompaction, isHistoryFull, outlivesCompaction } from './replay/compaction.ts';
export { withoutRepeat } from './replay/corrections.ts';
export { derive } from './replay/derive.ts';
export { bytesOfSteps } from './replay/history.ts';
export { placeOf } from './replay/history-edits.ts';
export { idlePartOf, keptEtagOf, mayKeepVersion } from './replay/idle.ts';
export { type PlannedWrite, planOverwrite, planUpdate } from './replay/plan.ts';
export { isRace } from './replay/record.ts';
export { type ComputedAhead, compareAhead, hashAhead } from './replay/value-changes.ts';
export {
  type Attempt,
  isElsewhere,
  type Repeat,
  type Revision,
  reportAllWrites,
  revise,
} from './revision.ts';
export { absorb, uniqueUpsertOf } from './unique/absorption.ts';
export { acquiredBy, acquisitionOf, isOlderItem, withRace } from './unique/acquisition.ts';
export { keyedUpdateOf, splitKeyedUpdates } from './unique/keyed-updates.ts';
export { recordValues, withRecordedValues } from './unique/previous-values.ts';
export { type Claim, losingClaims } from './unique/unique-claims.ts';
