/** The item CRDT: merges operations into the visible item. Pure: no I/O, clock or randomness. */

export { absorb, uniqueUpsertOf } from './absorption.ts';
export { isUnmarked, marksOf, type PutMarks } from './apply-write.ts';
export { losesLastVersion } from './conflict.ts';
export { type Correction, rewriteOf, withoutIncrementsOf } from './correction.ts';
export { DISCARD_CAUSES, type DiscardCause, type OnDiscard, reportDiscards } from './discards.ts';
export { editsBetween } from './edits-between.ts';
export { exactSum } from './exact-sum.ts';
export { applyFenced, type Fence, isFenced } from './fence.ts';
export {
  applyOperation,
  collect,
  conflictsOf,
  decodeItemState,
  encodeItemState,
  liveIncarnations,
  losersOf,
  recordOperation,
} from './item.ts';
export {
  decodeAcquisition,
  decodeLosers,
  decodePriority,
  decodePutHead,
  encodeAcquisition,
  encodeLosers,
  encodePriority,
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
  registerOf,
  type StoredPut,
  visibleIncarnation,
  visiblePut,
} from './item-state.ts';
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
  UpdateRole,
} from './operation.ts';
export { decodeOverwrite, decodeUpdate, encodeOverwrite, encodeUpdate } from './replay/codec.ts';
export { compactionOf, isCompaction, isHistoryFull, outlivesCompaction } from './replay/compaction.ts';
export { withoutRepeat } from './replay/corrections.ts';
export { derive } from './replay/derive.ts';
export { bytesOfSteps } from './replay/history.ts';
export { type PlannedWrite, planOverwrite, planUpdate } from './replay/plan.ts';
export { hashOfValue } from './replay/value-changes.ts';
export { acquisitionOf, type Claim, losingClaims } from './unique-claims.ts';
