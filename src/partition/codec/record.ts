/** The encodings of a partition's position and item state records in the store; see store-key.ts. */

import { assert, ByteReader, ByteWriter } from '../../base/index.ts';
import { type HybridTime, VersionVector } from '../../causality/index.ts';
import type { Lsn } from '../../log/index.ts';
import {
  decodeItemState,
  encodeItemState,
  type Incarnation,
  type ItemState,
  isMerged,
  isSettled,
  type StoredPut,
} from '../../merge/index.ts';
import { type HeldItem, isSuppressed } from './held-item.ts';
import type { ItemKey } from './item-key.ts';
import { decodeOtherParts, encodeOtherParts, type OtherPart } from './joint-record.ts';
import { decodeKeyDeletions, encodeKeyDeletions, type KeyDeletionRecord } from './key-deletion-record.ts';
import { readPut } from './put-record.ts';
import {
  decodeTwoPhaseState,
  encodeTwoPhaseState,
  NO_TWO_PHASE_STATE,
  type TwoPhaseState,
} from './two-phase-record.ts';

/**
 * The point in the log up to which a partition's views are built. It is stored in the same batch as the
 * views, so it never claims more than the store holds.
 */
export interface Position {
  readonly lsn: Lsn;
  readonly vector: VersionVector;
  /** Latest hybrid time of any entry so far. */
  readonly time: HybridTime;
  /** The highest insertion sequence number in use; see `AppliedPosition.takeNumber`. */
  readonly sequence: number;
  /** Visible items, and the bytes of their text. */
  readonly itemCount: number;
  readonly itemBytes: number;
  /** How many items garbage collection must visit (keys of kind `u`). */
  readonly unsettled: number;
  /** The items show no write that the fences of this generation cancel; see rollback.ts. */
  readonly fenceGeneration: number;
  /** The entries that this partition's transactions have in the shard's partitions; see other-parts.ts. */
  readonly otherParts: readonly OtherPart[];
  /** The deletions of logical partitions that have not finished; see key-deletions.ts. */
  readonly keyDeletions: readonly KeyDeletionRecord[];
  /** The partition's parts of commits across shards. */
  readonly twoPhase: TwoPhaseState;
  /** The last decided write of each origin: a takeover can cancel no other. Replaced, and never changed. */
  readonly decided: VersionVector;
}

export const START: Position = {
  lsn: 0,
  vector: new VersionVector(),
  time: 0,
  sequence: 0,
  itemCount: 0,
  itemBytes: 0,
  unsettled: 0,
  fenceGeneration: 0,
  otherParts: [],
  keyDeletions: [],
  twoPhase: NO_TWO_PHASE_STATE,
  decided: new VersionVector(),
};

const FORMAT = 1;

export function encodePosition(position: Position): Buffer {
  const writer = new ByteWriter(64).u8(FORMAT).uint(position.lsn);
  position.vector.encode(writer);
  writer.f64(position.time).uint(position.sequence);
  writer.uint(position.itemCount).uint(position.itemBytes).uint(position.unsettled);
  const { fenceGeneration, otherParts, keyDeletions, twoPhase, decided } = position;
  // Each of these fields is written only if it, or a later one, is not empty.
  const hasDecided = decided.total() > 0;
  const hasTwoPhase = twoPhase.prepared.length + twoPhase.committed.length > 0 || hasDecided;
  const hasDeletions = keyDeletions.length > 0 || hasTwoPhase;
  const hasParts = otherParts.length > 0 || hasDeletions;
  if (fenceGeneration > 0 || hasParts) writer.uint(fenceGeneration);
  if (hasParts) encodeOtherParts(writer, otherParts);
  if (hasDeletions) encodeKeyDeletions(writer, keyDeletions);
  if (hasTwoPhase) encodeTwoPhaseState(writer, twoPhase);
  if (hasDecided) decided.encode(writer);
  return writer.finish();
}

export function decodePosition(bytes: Uint8Array): Position {
  const reader = new ByteReader(bytes);
  assert(reader.u8() === FORMAT, 'the store checked its format when it was opened');
  return {
    lsn: reader.uint(),
    vector: VersionVector.decode(reader),
    time: reader.f64(),
    sequence: reader.uint(),
    itemCount: reader.uint(),
    itemBytes: reader.uint(),
    unsettled: reader.uint(),
    fenceGeneration: reader.remaining === 0 ? 0 : reader.uint(),
    otherParts: reader.remaining === 0 ? [] : decodeOtherParts(reader),
    keyDeletions: reader.remaining === 0 ? [] : decodeKeyDeletions(reader),
    twoPhase: reader.remaining === 0 ? NO_TWO_PHASE_STATE : decodeTwoPhaseState(reader),
    decided: reader.remaining === 0 ? START.decided : VersionVector.decode(reader),
  };
}

/** `incarnation`: the number in the record's key. The body is a view. */
export function decodeDocument(bytes: Buffer, incarnation: Incarnation): { key: ItemKey; put: StoredPut } {
  const reader = new ByteReader(bytes);
  return { key: reader.string(), put: readPut(reader, incarnation) };
}

const STATE_SETTLED = 1;
const STATE_WHOLE = 2;
const STATE_SUPPRESSED = 3;

/**
 * Encodes the `k` record of an item. Nearly every item is settled: its document holds everything, so the
 * record has only its number, which a replace does not change. A suppressed item has no document, so the
 * record has its whole state.
 */
export function encodeState(item: Pick<HeldItem, 'state' | 'visible'>): Buffer {
  const { state } = item;
  if (isSuppressed(item)) {
    const writer = new ByteWriter(1024).u8(STATE_SUPPRESSED);
    encodeItemState(writer, state);
    return writer.finish();
  }
  const [only] = state.siblings;
  if (isSettled(state) && only !== undefined)
    return new ByteWriter(12).u8(STATE_SETTLED).uint(only.incarnation).finish();
  // A history holds its base, which is about as large as the visible version.
  const bytes = state.history === undefined ? 128 : 512 + (only?.body.length ?? 0);
  const writer = new ByteWriter(bytes).u8(STATE_WHOLE);
  // The document of a merged item holds the result of the merge, so all sibling bodies are stored here.
  encodeItemState(writer, state, { withoutVisibleBody: !isMerged(state) });
  return writer.finish();
}

const ELSEWHERE = Buffer.alloc(0);

/**
 * Returns only the number for a settled item. Otherwise returns the state, in which the visible sibling's
 * body is empty unless the item is merged: the document has that body.
 */
export function decodeState(record: Buffer): Incarnation | ItemState {
  const reader = new ByteReader(record);
  if (reader.u8() === STATE_SETTLED) return reader.uint();
  // The flag that merge's codec sets when the visible body is left out.
  const hasVisible = (record[1] ?? 0) & 2;
  return decodeItemState(reader, hasVisible === 0 ? undefined : ELSEWHERE);
}

/** The number in the state record of a settled item; undefined for any other item. */
export function settledNumber(record: Buffer): Incarnation | undefined {
  return record[0] === STATE_SETTLED ? new ByteReader(record, 1).uint() : undefined;
}

/** Whether this is the state record of a suppressed item. */
export function isSuppressedState(record: Buffer): boolean {
  return record[0] === STATE_SUPPRESSED;
}

export function encodeVector(vector: VersionVector): Buffer {
  const writer = new ByteWriter(32);
  vector.encode(writer);
  return writer.finish();
}
