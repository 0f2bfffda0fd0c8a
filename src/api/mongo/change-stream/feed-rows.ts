/**
 * Parses the rows of a collection's change feed, and gives each its event key.
 *
 * A *feed row* is one write. Its *event key* orders it among all events: by cluster time, and within a
 * transaction by its *collection turn* (a run of writes to one collection) and its number. The turns are
 * stored in the `result` of the commit's retry record. An ordered insert has such a record too, but is no
 * transaction.
 */

import { createHash } from 'node:crypto';
import type { Steps } from '../../../base/index.ts';
import { type Doc, decodeDocument } from '../bson/index.ts';
import { turnOf } from '../session/turns.ts';
import { isInsertResult } from '../write/inserted-positions.ts';
import { type ChangeRow, changeRowSteps, clusterTimeOf, describedSteps } from './change-event.ts';
import { type EventKey, eventKey, unixMsOfKey } from './event-key.ts';

export interface FeedRow {
  /** It has a `commit` only if a transaction made the write. */
  readonly row: ChangeRow;
  readonly bytes: number;
  /** The result in the transaction's retry record. */
  readonly result?: Doc;
}

export function* parseRows(texts: readonly (Buffer | string)[]): Steps<FeedRow[]> {
  let last: { readonly text: string; readonly result: Doc } | undefined;
  const feedRowOf = (row: ChangeRow, bytes: number): FeedRow => {
    const { commit, ...metadata } = row.metadata;
    if (!commit?.result) return { row, bytes };
    if (last?.text !== commit.result)
      last = { text: commit.result, result: decodeDocument(Buffer.from(commit.result, 'base64')) };
    const { result } = last;
    return isInsertResult(result) ? { row: { ...row, metadata }, bytes } : { row, bytes, result };
  };
  const rows: FeedRow[] = [];
  for (const text of texts) {
    const row = yield* changeRowSteps(text);
    const description = row.before && (yield* describedSteps(row.metadata, row.before, row.after));
    rows.push(feedRowOf(description === undefined ? row : { description, ...row }, text.length));
  }
  return rows;
}

/**
 * Returns a function that takes rows in the order of their delivery, and returns their keys. The keys of one
 * transaction rise, also from one range to the next.
 */
function keyCounter(): (row: FeedRow) => EventKey {
  let commit = { name: '', writes: 0, turn: 0 };
  return ({ row, result }) => {
    const time = clusterTimeOf(row);
    if (result === undefined) return eventKey(time);
    const name = eventKey(time);
    if (commit.name !== name) commit = { name, writes: 0, turn: 0 };
    commit.turn = Math.max(commit.turn, turnOf(result, commit.writes));
    return eventKey(time, commit.turn, commit.writes++);
  };
}

/** A row in its batch. The streams that share the batch share this object. */
export interface KeyedRow {
  readonly row: ChangeRow;
  readonly key: EventKey;
  readonly timeMs: number;
  /** Of the batch's rows up to this one; see `CollectionPosition.delivered`. */
  readonly digest: string;
}

export function keyedRows(rows: readonly FeedRow[]): KeyedRow[] {
  const hash = createHash('sha1');
  const keyOf = keyCounter();
  return rows.map((one) => {
    const [{ row }, key] = [one, keyOf(one)];
    hash.update(JSON.stringify([row.current.id ?? row.metadata.id, row.current._etag, row.metadata.timeMs]));
    return { row, key, timeMs: unixMsOfKey(key), digest: hash.copy().digest('base64url') };
  });
}
