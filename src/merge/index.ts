/** The item CRDT: merges operations into the visible item. Pure: no I/O, clock or randomness. */

export { absorb, uniqueSeedOf } from './absorption.ts';
export { isUnmarked, marksOf, type PutMarks } from './apply-write.ts';
export { collect } from './collection.ts';
export { applyOperation, conflictsOf, losersOf } from './conflict.ts';
export { type Correction, withoutIncrementsOf } from './correction.ts';
export { exactSum } from './exact-sum.ts';
export { applyFenced, type Fence, isFenced } from './fence.ts';
export {
  decodeItemState,
  decodeLosers,
  decodePriority,
  decodePutHead,
  encodeItemState,
  encodeLosers,
  encodePriority,
  encodePutHead,
} from './item-codec.ts';
export {
  creationBase,
  EMPTY_ITEM,
  etagOf,
  hasConflictBook,
  type ItemState,
  isCollectible,
  isEmpty,
  isMerged,
  isSettled,
  liveIncarnations,
  patchBase,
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
} from './operation.ts';
export { type Claim, losingClaims } from './unique-claims.ts';
