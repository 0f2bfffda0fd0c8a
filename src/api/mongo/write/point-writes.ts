/** Updates, upserts and deletes as statements of a block (blocks.ts), once their documents are known. */

import { LARGE_TEXT_BYTES } from '../../../base/index.ts';
import { samePartitionKey } from '../../../resource/index.ts';
import { type Doc, doc, fromItemText, type MaybeValue } from '../bson/index.ts';
import { type Collection, type DocumentKey, UNSHARDED } from '../catalog/collection.ts';
import type { Query } from '../query/query.ts';
import { PartialDocument, type Updater } from '../update/index.ts';
import { type Effect, NO_DOCUMENT, type PointWrite, type StatementsMax } from './blocks.ts';
import { changeOf, type Decision, putOf, withId } from './documents.ts';
import { duplicateKey } from './duplicate-key.ts';
import { searchedIndexOf, upsertOperators } from './merge-edits.ts';
import { mayBeReplayed, writeDecoderOf } from './update-decoder.ts';

/** The result of a statement of `update` or `delete`. */
export interface Counts {
  readonly matched: number;
  readonly modified: number;
  readonly upsertedId?: MaybeValue;
}

/** An update or delete, compiled. */
export interface WriteStatement {
  readonly collection: Collection;
  readonly query: Query;
  readonly updater: Updater | 'delete' | 'expire';
  readonly isUpsert: boolean;
  /** It concerns all of its matches, and so joins a block only if it has at most one. */
  readonly isMulti: boolean;
}

export const BLOCK_STATEMENTS: StatementsMax = { shared: 8, own: 32 };

const UNMATCHED: Effect<Counts> = { change: { kind: 'keep' }, result: { matched: 0, modified: 0 } };

/** For the retry record of an update. */
export function describeUpsert(before: Doc | undefined, after: Doc | undefined): Doc | undefined {
  return before === undefined ? doc({ upserted: after?.get('_id') }) : undefined;
}

export function decisionOf(
  { operation, collection, options }: Query,
  before: Doc,
  update: ReturnType<Updater['apply']>,
): Decision {
  const { edits, isUpdate } = update;
  // The account may have gained its second region since the document was decoded.
  const mayMerge = mayBeReplayed(operation) && !(before instanceof PartialDocument && !before.isCanonical);
  const program = mayMerge ? update.program?.() : undefined;
  const searchedKey = program && collection && searchedIndexOf(options.filter, collection);
  if (update.isModified) return { document: update.doc, edits, program, isUpdate, searchedKey };
  const idle = program ?? (mayMerge ? update.idleProgram?.(collection?.shardKey) : undefined);
  if (idle === 'rewrite') return { document: update.doc };
  return idle === undefined ? 'keep' : { idle, searchedKey };
}

/** The statement on the document that has `key`, whether that matches or not. */
export function pointWriteOf(
  { collection, query, updater, isUpsert }: WriteStatement,
  key: DocumentKey,
  decoder = writeDecoderOf(query, updater),
): PointWrite<Counts> {
  const { operation, matcher } = query;
  const decide: PointWrite<Counts>['decide'] = (body) => {
    if (body !== undefined && body.length >= LARGE_TEXT_BYTES) return undefined;
    const current = body && (decoder?.decode(body) ?? fromItemText(body.toString()));
    if (current === undefined || !matcher.test(current)) {
      if (!isUpsert || typeof updater === 'string') return UNMATCHED;
      const document = upserted(query, updater);
      if (!hasKey(collection, document, key)) return undefined;
      if (current !== undefined) throw duplicateKey(collection, document);
      return insertionOf(query, collection, updater, document);
    }
    if (typeof updater === 'string')
      return {
        change: changeOf(operation, collection, updater, current, query.guard),
        result: { matched: 1, modified: 1 },
      };
    const update = updater.apply(current);
    if (collection.shardKey !== undefined && !hasKey(collection, update.doc, key)) return undefined;
    const change = changeOf(operation, collection, decisionOf(query, current, update), current, query.guard);
    return { change, document: update.doc, result: { matched: 1, modified: Number(update.isModified) } };
  };
  return { key, decide: (body) => operation.evaluator.ifQuick(decide, body) };
}

/**
 * A statement for which a search has found nothing; undefined if it takes long. An upsert whose insert fails
 * may have a match by now.
 */
export function unmatchedWriteOf(
  statement: WriteStatement,
  onMiss: () => void,
): PointWrite<Counts> | undefined {
  const { collection, query, updater, isUpsert } = statement;
  const { evaluator } = query.operation;
  const partitionKey = query.plan?.partitionKey;
  if (!isUpsert || typeof updater === 'string')
    return { key: { partitionKey: partitionKey ?? UNSHARDED, id: NO_DOCUMENT }, decide: () => UNMATCHED };
  const document = evaluator.ifQuick((own) => upserted(own, updater), query);
  const key = document && collection.keyOf(document);
  if (document === undefined || key === undefined) return undefined;
  // A retry would look for its record in the partition that the filter names.
  if (partitionKey !== undefined && !samePartitionKey(key.partitionKey, partitionKey)) return undefined;
  const decide: PointWrite<Counts>['decide'] = (body) =>
    body === undefined ? insertionOf(query, collection, updater, document) : undefined;
  return { key, decide: (body) => evaluator.ifQuick(decide, body), onMiss };
}

function upserted({ operation, options }: Query, updater: Updater): Doc {
  return withId(operation, updater.upsert(options.filter, operation.services.newObjectId));
}

function insertionOf(
  { operation, options, guard }: Query,
  collection: Collection,
  updater: Updater,
  document: Doc,
): Effect<Counts> {
  const operators = upsertOperators(operation, options.filter, collection, updater, document);
  return {
    change: putOf(operation, collection, { document, ...operators }, undefined, guard),
    document,
    result: { matched: 0, modified: 0, upsertedId: document.get('_id') },
    recorded: describeUpsert(undefined, document),
  };
}

function hasKey(collection: Collection, document: Doc, { partitionKey, id }: DocumentKey): boolean {
  const own = collection.keyOf(document);
  return own.id === id && samePartitionKey(own.partitionKey, partitionKey);
}
