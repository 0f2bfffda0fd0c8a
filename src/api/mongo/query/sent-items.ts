/**
 * Fast path for results that are only sent to the client (decision 126). Such a result is a stub: it has only
 * the fields needed to filter and sort it, and carries its stored item, which the cursor transcodes straight
 * to BSON.
 */

import { LARGE_TEXT_BYTES, type Steps } from '../../../base/index.ts';
import type { WireForms } from '../../protocol/index.ts';
import {
  Binary,
  type Doc,
  encodeDocument,
  encodeSteps,
  type FieldSelection,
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
import { compileSelection, isSelection, type Reshape } from '../projection/index.ts';
import { filterFields } from './covered-fields.ts';

/**
 * No user path can name a field with a dot. Storing the item in a field lets it survive a sort that spills to
 * disk.
 */
export const ITEM_FIELD = 'stored.item';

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
  if (projection !== undefined && !isSelection(projection, 'find')) return undefined;
  // The text score of `$meta` reads other fields than the one that names it.
  if (sort !== undefined && [...sort.values()].some(isDoc)) return undefined;
  const paths = filterFields(filter, sort?.keys() ?? []);
  if (paths === undefined) return undefined;
  // A transaction notes the key of what it reads, and a clustered collection is in the order of `_id`.
  if (transaction !== undefined || collection?.options.has('clusteredIndex')) paths.add('_id');
  if (transaction !== undefined && collection?.shardKey !== undefined) paths.add(collection.shardKey);
  return { fields: paths, isOnlySent: true };
}

export function withItem(document: Doc, item: Buffer): Doc {
  return document.set(ITEM_FIELD, new Binary(item));
}

/** For the results of a query with `sentOptions`. */
export function itemEncoder(
  { services }: Operation,
  projection: Doc | undefined,
  context: Context,
): ResultEncoder {
  const projected = projection?.size ? compileSelection(projection, context) : undefined;
  return (document) => {
    const { bytes } = document.get(ITEM_FIELD) as Binary;
    return projected ? transcode(bytes, projected) : encodeItem(bytes, services.wireForms);
  };
}

/** The BSON of a whole item. The caller must not change it. */
export function encodeItem(item: Buffer, cache: WireForms | undefined): Buffer | Steps<Buffer> {
  const known = cache?.get(item);
  if (known !== undefined) return known;
  const encoding = transcode(item, NO_PROJECTION);
  if (!Buffer.isBuffer(encoding)) return offered(item, encoding, cache);
  cache?.offer(item, encoding);
  return encoding;
}

function* offered(item: Buffer, encoding: Steps<Buffer>, cache: WireForms | undefined): Steps<Buffer> {
  const bytes = yield* encoding;
  cache?.offer(item, bytes);
  return bytes;
}

interface Projection {
  readonly selection: FieldSelection | undefined;
  readonly project: Reshape;
}

const NO_PROJECTION: Projection = { selection: undefined, project: (document) => document };

function transcode(item: Buffer, projection: Projection): Buffer | Steps<Buffer> {
  if (item.length >= LARGE_TEXT_BYTES) return transcodeSteps(item, projection);
  const { selection, project } = projection;
  return transcodeItem(item, selection) ?? encodeDocument(project(fromItemText(item.toString())));
}

function* transcodeSteps(item: Buffer, { selection, project }: Projection): Steps<Buffer> {
  return (
    (yield* transcodeItemSteps(item, selection)) ?? (yield* encodeSteps(project(yield* fromItemSteps(item))))
  );
}

/**
 * Splits a valid pipeline of `$skip`, `$limit` and at most one projection without expressions into that
 * projection (empty if there is none) and the other stages. Undefined for any other pipeline.
 */
export function splitProjection(stages: readonly Doc[]): { projection: Doc; others: Doc[] } | undefined {
  const others = stages.filter((stage) => stage.has('$skip') || stage.has('$limit'));
  const [stage, second] = stages.filter((one) => !others.includes(one));
  if (second !== undefined) return undefined;
  const projection = stage === undefined ? new Map() : projectionOf(stage);
  return isDoc(projection) && isSelection(projection, 'aggregate') ? { projection, others } : undefined;
}

function projectionOf(stage: Doc): MaybeValue {
  const removed = stage.get('$unset');
  if (removed === undefined) return stage.get('$project');
  return new Map([removed].flat().map((path) => [String(path), 0]));
}
