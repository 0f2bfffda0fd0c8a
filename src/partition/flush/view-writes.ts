import { isDeepStrictEqual } from 'node:util';
import { asBuffer, type Steps, skimAhead } from '../../base/index.ts';
import {
  encodeFences,
  type Indexer,
  type PostingGatherer,
  STEPPED_BYTES_MIN,
  type TermText,
} from '../../index/index.ts';
import type { PartitionNumber } from '../../log/index.ts';
import { type Incarnation, isEmpty, isSettled, type StoredPut } from '../../merge/index.ts';
import type { StoreBatch } from '../../store/index.ts';
import type { HeldItem } from '../codec/held-item.ts';
import { epkOf } from '../codec/item-key.ts';
import { encodeState } from '../codec/record.ts';
import { blockKey, documentKey, fencesKey, stateKey, unsettledKey } from '../codec/store-key.ts';
import { lendDocument } from '../codec/stored-document.ts';
import { ALL_TERM, type IndexRun, keyTerm, newRun, unindexedTerm } from '../indexing/index-runs.ts';
import { deleteCodes, writeCodes } from '../indexing/stored-vectors.ts';
import type { LinkChanges } from '../stored/inherited-links.ts';
import { encodeLeftovers, leftoversOf } from '../stored/leftovers.ts';
import { type ExpiryBasis, writeExpiry } from '../ttl/expiry.ts';

/**
 * A batch starts a new index run at this many postings, so that sorting them does not block the event loop.
 */
export const RUN_POSTINGS = 32_768;

/** An item in a flush: the state that the store holds, and the state to write. */
export interface ItemChange {
  readonly before: HeldItem | undefined;
  readonly after: HeldItem;
}

/** How items become index terms. */
export interface Indexing {
  /** The indexer that applies to the item with this number. It varies while the index is being converted. */
  readonly indexerOf: (number: Incarnation) => Indexer;
  /** Undefined unless the partition has an expiry index. */
  readonly expiry: ExpiryBasis | undefined;
  /** Collects the postings. */
  readonly postings: PostingGatherer;
  readonly links: LinkChanges;
}

/** Appends the store writes that bring the views of one item, but not its terms, from `before` to `after`. */
export function writeViews(
  partition: PartitionNumber,
  change: ItemChange,
  indexing: Indexing,
  batch: StoreBatch,
): void {
  const { before, after } = change;
  writeState(partition, before, after, batch);
  const old = before?.visible;
  const now = after.visible;
  // Also if the visible version is unchanged: buildExpiryIndex leaves every dirty item to the flusher.
  if (indexing.expiry !== undefined) writeExpiry(partition, old, now, batch, indexing.expiry);
  if (old === now) return;
  const { postings, links } = indexing;
  links.note(after.key, old, now);
  const moved = old !== undefined && now !== undefined && old.incarnation !== now.incarnation;
  const changesSides = moved || isIndexed(old) !== isIndexed(now);
  if (old !== undefined && (now === undefined || moved)) {
    batch.set(documentKey(partition, old.incarnation), undefined);
  }
  if (old !== undefined && (now === undefined || changesSides)) {
    for (const term of standingTerms(old, after.key)) postings.remove(term, old.incarnation);
  }
  if (now !== undefined) {
    batch.set(documentKey(partition, now.incarnation), lendDocument(after.key, now));
    if (old === undefined || changesSides) {
      for (const term of standingTerms(now, after.key)) postings.add(term, now.incarnation);
    }
  }
  const vectorsOf = ({ incarnation }: StoredPut) => indexing.indexerOf(incarnation).vectors;
  if (old !== undefined && (now === undefined || changesSides))
    deleteCodes(partition, vectorsOf(old), old, batch);
  if (now !== undefined && isIndexed(now)) writeCodes(partition, vectorsOf(now), now, batch);
}

function isIndexed(put: StoredPut | undefined): boolean {
  return put?.isUnindexed !== true;
}

/** The terms that an item has regardless of its content. */
function standingTerms(put: StoredPut, key: HeldItem['key']): readonly TermText[] {
  const epk = epkOf(key);
  return isIndexed(put) ? [keyTerm(epk), ALL_TERM] : [unindexedTerm(epk)];
}

function writeState(
  partition: PartitionNumber,
  before: HeldItem | undefined,
  after: HeldItem,
  batch: StoreBatch,
): void {
  const was = before && leftoversOf(before);
  const is = leftoversOf(after);
  const isSame =
    before !== undefined &&
    isSettled(before.state) &&
    isSettled(after.state) &&
    before.visible !== undefined &&
    before.visible.incarnation === after.visible?.incarnation;
  // A replaced item keeps its number, and the state record of a settled item holds nothing else.
  if (!isSame) {
    const value = isGone(after) ? undefined : encodeState(after);
    batch.set(stateKey(partition, after.key), value);
  }
  if (was !== is && !isDeepStrictEqual(was, is)) {
    batch.set(unsettledKey(partition, after.key), is && encodeLeftovers(is));
  }
}

export function isLarge({ before, after }: ItemChange): boolean {
  return Math.max(before?.visible?.body.length ?? 0, after.visible?.body.length ?? 0) >= STEPPED_BYTES_MIN;
}

/** Collects the postings of the terms that the change removes and adds. */
export function writePostings({ before, after }: ItemChange, { indexerOf, postings }: Indexing): void {
  const termsOf = ({ incarnation, body }: StoredPut) => indexerOf(incarnation).termsOf(asBuffer(body));
  const old = isIndexed(before?.visible) ? before?.visible : undefined;
  const now = isIndexed(after.visible) ? after.visible : undefined;
  if (old === now) return;
  if (old !== undefined && old.incarnation === now?.incarnation) {
    const [oldText, text] = [asBuffer(old.body), asBuffer(now.body)];
    const touchedTerms = indexerOf(now.incarnation).touchedTerms(oldText, text);
    postings.replaceAll(touchedTerms(oldText), () => touchedTerms(text), now.incarnation);
    return;
  }
  if (old !== undefined) postings.removeAll(termsOf(old), old.incarnation);
  if (now !== undefined) postings.addAll(termsOf(now), now.incarnation);
}

/** `writePostings` for a large item. */
export function* postingSteps({ before, after }: ItemChange, { indexerOf, postings }: Indexing): Steps<void> {
  const termsOf = ({ incarnation, body }: StoredPut) => indexerOf(incarnation).termSteps(asBuffer(body));
  const [old, now] = [before?.visible, after.visible].map((put) => (isIndexed(put) ? put : undefined));
  if (old === now) return;
  yield;
  if (old !== undefined && old.incarnation === now?.incarnation) {
    const [oldText, text] = [asBuffer(old.body), asBuffer(now.body)];
    yield* skimAhead(oldText);
    yield* skimAhead(text);
    const touched = indexerOf(now.incarnation).touchedTermSteps(oldText, text);
    return yield* postings.replaceSteps(now.incarnation, yield* touched(oldText), yield* touched(text));
  }
  if (old !== undefined) yield* postings.replaceSteps(old.incarnation, yield* termsOf(old));
  if (now !== undefined) yield* postings.replaceSteps(now.incarnation, undefined, yield* termsOf(now));
}

/** Whether the item has no state left, not even a tombstone. */
export function isGone({ state }: HeldItem): boolean {
  return isEmpty(state);
}

/** Adds all postings of an item that the index does not have yet. */
export function addPostings(
  key: HeldItem['key'],
  put: StoredPut,
  indexer: Indexer,
  postings: PostingGatherer,
): void {
  for (const term of standingTerms(put, key)) postings.add(term, put.incarnation);
  if (isIndexed(put)) postings.addAll(indexer.termsOf(asBuffer(put.body)), put.incarnation);
}

/** Appends the store writes that make `postings` the run `id` of a partition's index. */
export async function writeRun(
  { number, id }: { readonly number: PartitionNumber; readonly id: number },
  postings: PostingGatherer,
  batch: Pick<StoreBatch, 'set'>,
  turn: () => Promise<void>,
): Promise<IndexRun> {
  const emit = (place: number, block: Buffer) => batch.set(blockKey(number, id, place), block);
  const { fences, bytes } = await postings.build(emit, turn);
  if (fences.terms.length > 1) batch.set(fencesKey(number, id), encodeFences(fences));
  return newRun(id, fences, bytes);
}
