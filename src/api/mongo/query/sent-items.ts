/**
 * Fast path for results that are only sent to the client (decision 126). Such a result is a stub: it has only
 * the fields needed to filter and sort it, and carries its stored item, which the cursor transcodes straight
 * to BSON.
 */

import { LARGE_TEXT_BYTES, type Steps } from '../../../base/index.ts';
import {
  Binary,
  type Doc,
  encodeDocument,
  encodeSteps,
  fromItemSteps,
  fromItemText,
  isDoc,
  type MaybeValue,
  transcodeItem,
  transcodeItemSteps,
} from '../bson/index.ts';
import type { Collection } from '../catalog/collection.ts';
import type { Context } from '../expression/index.ts';
import type { Operation } from '../operation.ts';
import { compileSelection, isSelection } from '../projection/index.ts';
import { filterFields } from './covered-fields.ts';
import { topFieldsOf } from './row-matcher.ts';

/**
 * No user path can name a field with a dot. Storing the item in a field lets it survive a sort that spills to
 * disk.
 */
const ITEM_FIELD = 'stored.item';

/** Turns a result of a cursor into its BSON. */
export type ResultEncoder = (document: Doc) => Buffer | Steps<Buffer>;

export interface SentShape {
  readonly filter: Doc;
  readonly sort: Doc | undefined;
  readonly projection: Doc | undefined;
}

/** The options of a query whose results are only sent; undefined if it has to decode them whole. */
export function sentOptions(
  { transaction }: Operation,
  collection: Collection | undefined,
  { filter, sort, projection }: SentShape,
): { readonly fields: Set<string>; readonly isOnlySent: true } | undefined {
  if (projection !== undefined && !isSelection(projection)) return undefined;
  // The text score of `$meta` reads other fields than the one that names it.
  if (sort !== undefined && [...sort.values()].some(isDoc)) return undefined;
  const paths = filterFields(filter, sort?.keys() ?? []);
  if (paths === undefined) return undefined;
  // A transaction notes the key of what it reads, and a clustered collection is in the order of `_id`.
  if (transaction !== undefined || collection?.options.has('clusteredIndex')) paths.add('_id');
  if (transaction !== undefined && collection?.shardKey !== undefined) paths.add(collection.shardKey);
  return { fields: topFieldsOf(paths), isOnlySent: true };
}

export function withItem(document: Doc, item: Buffer): Doc {
  return document.set(ITEM_FIELD, new Binary(item));
}

/** For the results of a query with `sentOptions`. */
export function itemEncoder(projection: Doc | undefined, context: Context): ResultEncoder {
  const { selection, project } = projection?.size ? compileSelection(projection, context) : NO_PROJECTION;
  function* encodeLarge(bytes: Buffer): Steps<Buffer> {
    return (
      (yield* transcodeItemSteps(bytes, selection)) ??
      (yield* encodeSteps(project(yield* fromItemSteps(bytes))))
    );
  }
  return (document) => {
    const { bytes } = document.get(ITEM_FIELD) as Binary;
    if (bytes.length >= LARGE_TEXT_BYTES) return encodeLarge(bytes);
    return transcodeItem(bytes, selection) ?? encodeDocument(project(fromItemText(bytes.toString())));
  };
}

const NO_PROJECTION = { selection: undefined, project: (document: Doc): Doc => document };

/**
 * Splits a valid pipeline of `$skip`, `$limit` and at most one projection into that projection (empty if
 * there is none) and the other stages. Undefined for any other pipeline.
 */
export function splitProjection(stages: readonly Doc[]): { projection: Doc; others: Doc[] } | undefined {
  const others = stages.filter((stage) => stage.has('$skip') || stage.has('$limit'));
  const [stage, second] = stages.filter((one) => !others.includes(one));
  if (second !== undefined) return undefined;
  const projection = stage === undefined ? new Map() : projectionOf(stage);
  return isDoc(projection) ? { projection, others } : undefined;
}

function projectionOf(stage: Doc): MaybeValue {
  const removed = stage.get('$unset');
  if (removed === undefined) return stage.get('$project');
  return new Map([removed].flat().map((path) => [String(path), 0]));
}
