import { isDeepStrictEqual } from 'node:util';
import { asBuffer, type WeightedCache } from '../../base/index.ts';
import {
  encodeFences,
  type Indexer,
  NO_TERMS,
  type PackedTerms,
  type PostingGatherer,
  type TermText,
  unpackTerms,
} from '../../index/index.ts';
import type { PartitionNumber } from '../../log/index.ts';
import { etagOf, type Incarnation, isEmpty, isSettled, type StoredPut } from '../../merge/index.ts';
import type { StoreBatch } from '../../store/index.ts';
import { termsOf } from '../cache/dirty-item.ts';
import type { HeldItem } from '../cache/item-cache.ts';
import { epkOf } from '../codec/item-key.ts';
import { encodeState } from '../codec/record.ts';
import { blockKey, documentKey, fencesKey, stateKey, unsettledKey } from '../codec/store-key.ts';
import { encodeDocument } from '../codec/stored-document.ts';
import { encodeLeftovers, leftoversOf } from '../gc/leftovers.ts';
import { ALL_TERM, type IndexRun, keyTerm, newRun, unindexedTerm } from '../indexing/index-runs.ts';
import type { LinkChanges } from '../read/inherited-links.ts';
import { type ExpiryBasis, writeExpiry } from '../ttl/expiry.ts';

/** Postings of a run, when a batch has more: sorting them must not hold up the event loop. */
export const RUN_POSTINGS = 32_768;

/** An item on its way into the store: what the store holds of it, and what it should hold. */
export interface ItemChange {
  readonly before: HeldItem | undefined;
  readonly after: HeldItem;
}

/** How items become index terms. */
export interface Indexing {
  /** By which an item with this number has its terms. */
  readonly indexerOf: (number: Incarnation) => Indexer;
  /**
   * Terms of writes that were fed not long ago, by the writes' names: what is replaced often is read once
   * for each version, not twice.
   */
  readonly recent: WeightedCache<string, PackedTerms>;
  /** Undefined unless the store keeps the items in the order of their deadlines. */
  readonly expiry: ExpiryBasis | undefined;
  /** Where postings go. */
  readonly postings: PostingGatherer;
  readonly links: LinkChanges;
}

/** Appends the store writes that bring the views of one item from `before` to `after`. */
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
  // Also when it shows the same as before: buildExpiryIndex leaves every dirty item to the flusher.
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
    batch.set(documentKey(partition, now.incarnation), encodeDocument(after.key, now));
    if (old === undefined || changesSides) {
      for (const term of standingTerms(now, after.key)) postings.add(term, now.incarnation);
    }
  }
  writePostings(partition, change, indexing);
}

function isIndexed(put: StoredPut | undefined): boolean {
  return put?.isUnindexed !== true;
}

/** Terms that do not depend on what the item says. */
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
  // A replaced item keeps its number, which is all that a settled record says.
  if (!isSame) {
    const value = isGone(after) ? undefined : encodeState(after);
    batch.set(stateKey(partition, after.key), value);
  }
  if (was !== is && !isDeepStrictEqual(was, is)) {
    batch.set(unsettledKey(partition, after.key), is && encodeLeftovers(is));
  }
}

function writePostings(
  partition: PartitionNumber,
  change: ItemChange,
  { indexerOf, recent, postings }: Indexing,
): void {
  const old = change.before?.visible;
  const now = change.after.visible;
  if (old === undefined) {
    if (now === undefined || !isIndexed(now)) return;
    postings.addAll(indexerOf(now.incarnation).termsOf(asBuffer(now.body)), now.incarnation);
    return;
  }
  const packed = now === undefined ? NO_TERMS : termsOf(now, indexerOf(now.incarnation));
  const oldName = nameOf(partition, old);
  let gone = unpackTerms(recent.get(oldName) ?? termsOf(old, indexerOf(old.incarnation)));
  let fresh = unpackTerms(packed);
  recent.delete(oldName);
  if (old.incarnation === now?.incarnation) [gone, fresh] = differingTerms(gone, fresh);
  for (const term of gone) postings.remove(term, old.incarnation);
  if (now === undefined) return;
  for (const term of fresh) postings.add(term, now.incarnation);
  // Most items are written once: only one that was replaced is likely to be replaced again.
  recent.set(nameOf(partition, now), packed, 1);
}

/**
 * A dot names one write of a partition set for ever, an etag also what several make together; the items that
 * one transaction wrote share both, and have numbers of their own.
 */
function nameOf(partition: PartitionNumber, put: StoredPut): string {
  const { dot, incarnation, patch } = put;
  const version = patch?.merged === undefined ? `${dot.origin}:${dot.n}` : etagOf(put);
  return `${partition}:${incarnation}:${version}`;
}

/**
 * The terms that only one of two versions of an item has. Most properties of a replaced item stay as they
 * were, and then their terms stand at the same places; only what is left after pairing those off is looked
 * up.
 */
export function differingTerms(
  old: readonly TermText[],
  now: readonly TermText[],
): [gone: TermText[], fresh: TermText[]] {
  const oldLeft: TermText[] = [];
  const nowLeft: TermText[] = [];
  const longer = Math.max(old.length, now.length);
  for (let place = 0; place < longer; place++) {
    const a = old[place];
    const b = now[place];
    if (a === b) continue;
    if (a !== undefined) oldLeft.push(a);
    if (b !== undefined) nowLeft.push(b);
  }
  if (oldLeft.length === 0 || nowLeft.length === 0) return [oldLeft, nowLeft];
  const inOld = new Set(oldLeft);
  const inNow = new Set(nowLeft);
  return [oldLeft.filter((term) => !inNow.has(term)), nowLeft.filter((term) => !inOld.has(term))];
}

/** Whether nothing at all is known of the item any more. */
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
