/**
 * Updates, upserts and deletes as statements of a block (blocks.ts).
 *
 * Most name their document by its `_id`. An upsert by other fields joins as a *guess* that it has no match,
 * if a unique index *guards* those fields: with a match, its insert fails, and the statement runs alone.
 */

import { LARGE_TEXT_BYTES } from '../../../base/index.ts';
import { samePartitionKey } from '../../../resource/index.ts';
import { type Doc, doc, fromItemText, isNullish, keyOf, type MaybeValue } from '../bson/index.ts';
import type { Collection, DocumentKey } from '../catalog/collection.ts';
import type { Index } from '../catalog/index-definition.ts';
import type { Query } from '../query/query.ts';
import { decoderOf } from '../query/row-matcher.ts';
import type { Updater } from '../update/index.ts';
import type { Effect, PointWrite } from './blocks.ts';
import { changeOf, putOf, withId } from './documents.ts';
import { duplicateKey } from './duplicate-key.ts';
import { isEquality, namesId } from './independence.ts';
import { decisionOf } from './matches.ts';
import { upsertOperators } from './merge-edits.ts';

/** The result of a statement of `update` or `delete`. */
export interface Counts {
  readonly matched: number;
  readonly modified: number;
  readonly upsertedId?: MaybeValue;
}

const UNMATCHED: Effect<Counts> = { change: { kind: 'keep' }, result: { matched: 0, modified: 0 } };

/** For the retry record of an update. */
export function describeUpsert(before: Doc | undefined, after: Doc | undefined): Doc | undefined {
  return before === undefined ? doc({ upserted: after?.get('_id') }) : undefined;
}

/** Whether the filter of a statement probably names one document. */
export function namesDocument(statement: Doc, { shardKey }: Collection): boolean {
  const filter = statement.get('q') as Doc;
  return namesId(filter) && (shardKey === undefined || filter.has(shardKey));
}

/** Undefined unless the filter names one document. */
export function pointWriteOf(
  query: Query,
  updater: Updater | 'delete',
  isUpsert = false,
): PointWrite<Counts> | undefined {
  const { operation, collection, matcher, plan } = query;
  if (collection === undefined || plan?.key === undefined) return undefined;
  const { key } = plan;
  const decoder = updater === 'delete' ? decoderOf(query.testedFields) : undefined;
  const decide: PointWrite<Counts>['decide'] = (body) => {
    if (body !== undefined && body.length >= LARGE_TEXT_BYTES) return undefined;
    const current = body && (decoder?.decode(body) ?? fromItemText(body.toString()));
    if (current === undefined || !matcher.test(current)) {
      if (!isUpsert || updater === 'delete') return UNMATCHED;
      const document = upserted(query, updater);
      if (!hasKey(collection, document, key)) return undefined;
      if (current !== undefined) throw duplicateKey(collection, document);
      return insertionOf(query, collection, updater, document);
    }
    if (updater === 'delete')
      return { change: { kind: 'delete', guard: query.guard }, result: { matched: 1, modified: 1 } };
    const update = updater.apply(current);
    if (collection.shardKey !== undefined && !hasKey(collection, update.doc, key)) return undefined;
    const change = changeOf(operation, collection, decisionOf(query, update), current, query.guard);
    return { change, document: update.doc, result: { matched: 1, modified: Number(update.isModified) } };
  };
  return { key, decide: (body) => operation.evaluator.ifQuick(decide, body) };
}

/** The unique index that may guard an upsert. */
export function guardOf(statement: Doc, collection: Collection): Index | undefined {
  const { shardKey, collation, cap, timeSeries, indexes } = collection;
  if ((shardKey ?? collation ?? cap ?? timeSeries) !== undefined) return undefined;
  if (!statement.get('upsert') || statement.has('collation') || statement.has('hint')) return undefined;
  const filter = statement.get('q') as Doc;
  // A sparse index may lack a match of null.
  const guard = indexes.find(
    ({ isUnique, partialFilter, fields }) =>
      isUnique && !partialFilter && fields.every((field) => !isNullish(filter.get(field))),
  );
  return guard && isEquality(filter) ? guard : undefined;
}

/** An upsert as the insert that it is without a match; undefined unless `guard` would reveal one. */
export function guessOf(
  query: Query,
  updater: Updater,
  guard: Index,
  onMiss: () => void,
): PointWrite<Counts> | undefined {
  const { collection, options } = query;
  const { evaluator } = query.operation;
  const document = evaluator.ifQuick((own) => upserted(own, updater), query);
  if (document === undefined) return undefined;
  // A document has no field with the name of a dotted path.
  const isFixed = (field: string): boolean => {
    const [wanted, given] = [options.filter.get(field), document.get(field)];
    return given !== undefined && (given === wanted || keyOf(given) === keyOf(wanted));
  };
  if (collection === undefined || !guard.fields.every(isFixed)) return undefined;
  const decide: PointWrite<Counts>['decide'] = (body) => {
    if (body !== undefined) throw duplicateKey(collection, document);
    return insertionOf(query, collection, updater, document);
  };
  return { key: collection.keyOf(document), decide: (body) => evaluator.ifQuick(decide, body), onMiss };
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
