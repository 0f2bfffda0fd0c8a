/**
 * Writes of single documents, with validation, inside or outside a transaction.
 *
 * A document is stored as a JSON *item*. A write reads the current document, lets its caller make a
 * `Decision`, and applies that atomically. An update also carries its `edits` and its `program`, by which
 * other regions merge it with concurrent updates. `retry` identifies a statement of a retryable write, so
 * that it takes effect only once (retry.ts).
 */

import { isHeavy, LARGE_TEXT_BYTES, type Steps } from '../../../base/index.ts';
import type { Change, Guard, Item, ItemTransaction, PutChange } from '../../../engine/index.ts';
import { ownTtl, type PathEdit, samePartitionKey, type UpdateProgram } from '../../../resource/index.ts';
import {
  checkStorable,
  type Doc,
  doc,
  fromItemSteps,
  fromItemText,
  isDoc,
  jsonOf,
  MongoError,
  ReceivedDocument,
  toItemBytes,
  toItemSteps,
  valueAtPath,
  withTimestamps,
} from '../bson/index.ts';
import type { Collection, DocumentKey } from '../catalog/collection.ts';
import { collationOf } from '../catalog/sorted-definition.ts';
import { timeOf } from '../catalog/time-series.ts';
import { isEngineError } from '../error-reply.ts';
import { deferrable, Postponed } from '../expression/index.ts';
import { compileFilter, explainMismatch, type Matcher } from '../match/index.ts';
import type { Modified, Operation } from '../operation.ts';
import { PartialDocument } from '../update/index.ts';
import { checkDocumentSize } from './document-size.ts';
import { asDuplicateKey, duplicateKey } from './duplicate-key.ts';
import { storedEdits } from './merge-edits.ts';
import { throughOverload } from './overload.ts';
import { isLogged, type RetryableStatement, recordAttempt } from './retry.ts';
import { checkSearchKeys } from './search-indexes.ts';
import type { WriteDecoder } from './update-decoder.ts';
import { warnOfInvalid } from './validation-warnings.ts';

export interface NewVersion {
  readonly document: Doc;
  /** Lets regions merge concurrent updates by field. */
  readonly edits?: readonly PathEdit[] | undefined;
  /** Lets regions merge concurrent updates by replay. */
  readonly program?: UpdateProgram | undefined;
  /** Change streams report an update, although the document is written whole. */
  readonly isUpdate?: boolean | undefined;
  /** The unique index by whose value the update found the document. */
  readonly searchedKey?: string | undefined;
}

/** An update that leaves the document as it is. */
interface IdleUpdate extends Pick<NewVersion, 'searchedKey'> {
  readonly idle: UpdateProgram;
}

export type Decision = NewVersion | IdleUpdate | 'keep' | 'delete' | 'expire';

/** A validated document that is ready to be inserted. */
export interface Insertion {
  readonly key: DocumentKey;
  readonly document: Doc;
  readonly change: PutChange;
}

/**
 * Edits may be as large as their item. An item above this size is logged without edits, so that its entry
 * fits.
 */
const EDITED_BYTES_MAX = 128 << 20;

/** Compiled once for each command, because a validator may read `$$NOW`. */
const validators = new WeakMap<Operation, { collection: Collection; matcher: Matcher }>();

/** Checks a new document, and gives it an `_id` if it has none. */
export function withId({ services }: Operation, document: Doc): Doc {
  return checkStorable(
    document.has('_id') ? document : new Map([['_id', services.newObjectId()], ...document]),
  );
}

/** Like `withId`, for a document of `insert`. */
export function asInserted(operation: Operation, given: Doc): Doc {
  const isKept = operation.flag('bypassEmptyTsReplacement');
  return withId(operation, isKept ? given : withTimestamps(given, operation.newTimestamp));
}

/** A document for which `$expr` throws fails the validation. */
function passes(matcher: Matcher, document: Doc): boolean {
  try {
    return matcher.test(document);
  } catch (error) {
    if (error instanceof MongoError) return false;
    throw error;
  }
}

function validate(
  operation: Operation,
  collection: Collection,
  document: Doc,
  before: Doc | undefined,
): void {
  const { options } = collection;
  const validator = options.get('validator');
  if (!isDoc(validator) || operation.flag('bypassDocumentValidation')) return;
  const level = options.get('validationLevel');
  if (level === 'off') return;
  const known = validators.get(operation);
  const matcher =
    known?.collection === collection
      ? known.matcher
      : compileFilter(validator, operation.contextFor(collection));
  validators.set(operation, { collection, matcher });
  if (passes(matcher, document) || (level === 'moderate' && before !== undefined && !passes(matcher, before)))
    return;
  if (options.get('validationAction') === 'warn') {
    warnOfInvalid(operation, collection, document);
    return;
  }
  const details = explainMismatch(validator, document, operation.contextFor(collection));
  const errInfo = { failingDocumentId: document.get('_id'), details };
  throw new MongoError('DocumentValidationFailure', 'Document failed validation', doc({ errInfo }));
}

/** Two arrays in one unique index would claim every combination of their elements. */
function checkParallelArrays(collection: Collection, document: Doc): void {
  for (const index of collection.indexes) {
    const { isUnique, isPrepared, fields, partialFilter } = index;
    if (!(isUnique || isPrepared) || fields.length === 1) continue;
    if (fields.every((field) => !field.includes('.') && !Array.isArray(document.get(field)))) continue;
    const prefixes = fields.flatMap((field) =>
      field.split('.').map((_, at, parts) => parts.slice(0, at + 1)),
    );
    const arrays = prefixes.map((parts) => valueAtPath(document, parts)).filter(Array.isArray);
    if (new Set(arrays).size <= 1) continue;
    const context = { nowMs: 0, random: () => 0, collation: collationOf(index, collection) };
    if (partialFilter === undefined || compileFilter(partialFilter, context).test(document))
      throw new MongoError(
        'CannotIndexParallelArrays',
        `cannot index parallel arrays in ${fields.join(', ')}`,
      );
  }
}

/** Encodes a document, or a version of `before`, and checks its size. */
function itemOf(operation: Operation, given: Doc, before: Doc | undefined): Buffer {
  const spliced = before instanceof PartialDocument ? before.itemOf(given) : undefined;
  if (spliced !== undefined) return spliced;
  const document = before instanceof PartialDocument ? before.whole(given) : given;
  const isLarge = !(document instanceof ReceivedDocument) && isHeavy(document);
  const body = isLarge ? deferrable('encoding', toItemSteps(document)) : toItemBytes(document);
  checkDocumentSize(operation, document, body.length, before === undefined);
  return body;
}

/** Validates a document and encodes it as an item. A new check must name its fields in update-decoder.ts. */
export function putOf(
  operation: Operation,
  collection: Collection,
  { document, edits, program, isUpdate, searchedKey }: NewVersion,
  before?: Doc,
  guard?: Guard,
): PutChange {
  validate(operation, collection, document, before);
  checkParallelArrays(collection, document);
  if (collection.timeSeries !== undefined) timeOf(collection.timeSeries, document);
  checkSearchKeys(operation, collection, document, before);
  if (collection.shardKey !== undefined && collection.shardValueOf(document) === undefined)
    throw new MongoError(
      'ShardKeyNotFound',
      `The document does not contain the shard key ${collection.shardKey}`,
    );
  const expires = collection.record.definition.defaultTtl !== undefined;
  const ttl = expires ? ownTtl({ ttl: jsonOf(document.get('ttl') ?? null) }) : undefined;
  const body = itemOf(operation, document, before);
  const hasEdits = edits !== undefined && body.length <= EDITED_BYTES_MAX;
  return {
    kind: 'put',
    body,
    isWellFormed: true,
    edits: hasEdits ? storedEdits(edits) : undefined,
    program: hasEdits ? program : undefined,
    searchedKey,
    ttl,
    isUpdate: isUpdate || (edits && !hasEdits),
    guard,
  };
}

/** The engine's form of a decision on the document `current`, after validation. */
export function changeOf(
  operation: Operation,
  collection: Collection,
  decision: Decision,
  current: Doc | undefined,
  guard: Guard | undefined,
): Change {
  if (decision === 'expire') return { kind: 'delete', isExpiry: true };
  if (typeof decision === 'string') return { kind: decision, guard };
  if ('idle' in decision) {
    const fits = decision.idle.instructions.every(({ operand }) => operand.length <= EDITED_BYTES_MAX);
    return {
      kind: 'keep',
      program: fits ? decision.idle : undefined,
      searchedKey: decision.searchedKey,
      guard,
    };
  }
  return putOf(operation, collection, decision, current, guard);
}

/** Decodes the stored document, and calls `decide` with it, in steps if either takes long. */
function decisionSteps(
  { evaluator }: Operation,
  body: Buffer | undefined,
  decoder: WriteDecoder | undefined,
  decide: (current: Doc | undefined) => Change,
  earlier: Postponed | undefined,
): Steps<Change> {
  if (body === undefined) return evaluator.steps(decide, undefined, earlier);
  if (decoder?.isSlow(body) ?? body.length >= LARGE_TEXT_BYTES)
    return evaluator.steps(
      (row) => decide(deferrable('decoding', decoder?.steps(row) ?? fromItemSteps(row))),
      body,
      earlier,
    );
  let current: Doc | undefined;
  const step = (row: Buffer): Change => {
    current ??= decoder?.decode(row) ?? fromItemText(row.toString());
    return decide(current);
  };
  return evaluator.steps(step, body, earlier);
}

function* withWritten(deciding: Steps<Change>, written: () => Doc | undefined): Steps<Modified> {
  return [yield* deciding, written()];
}

/** Options of `modifyDocument`. */
export interface ModifyOptions {
  readonly retry?: RetryableStatement | undefined;
  /** Decodes only the fields that `decide` needs. */
  readonly decoder?: WriteDecoder | undefined;
  readonly guard?: Guard | undefined;
  /** The server has just generated the `_id`, after a search of its shard. A transaction skips the read. */
  readonly isNew?: boolean;
  /** The stored document as the statement's scan has found it. A transaction need not read it again. */
  readonly row?: Buffer | undefined;
  /** See `PartitionScope.findsHidden`. A transaction reads a snapshot, which has no hidden documents. */
  readonly findsHidden?: boolean | undefined;
}

/** Atomic read-modify-write. `decide` may run more than once. @throws AlreadyExecuted */
export async function modifyDocument(
  operation: Operation,
  collection: Collection,
  key: DocumentKey,
  decide: (current: Doc | undefined) => Decision,
  options: ModifyOptions = {},
  earlier?: Postponed,
): Promise<void> {
  const { retry, decoder, guard, findsHidden, isNew, row } = options;
  const { transaction, services, budget } = operation;
  let written: Doc | undefined;
  const changeFor = (current: Doc | undefined): Change => {
    const decision = decide(current);
    written = typeof decision === 'object' && 'document' in decision ? decision.document : undefined;
    if (
      written !== undefined &&
      collection.shardKey !== undefined &&
      !samePartitionKey(collection.keyOf(written).partitionKey, key.partitionKey)
    )
      throw new MongoError('ImmutableField', `An update cannot change the shard key ${collection.shardKey}`);
    return changeOf(operation, collection, decision, current, transaction ? 'transaction' : guard);
  };
  const modification = (item: Buffer | undefined) =>
    withWritten(decisionSteps(operation, item, decoder, changeFor, earlier), () => written);
  try {
    if (transaction !== undefined)
      return await transaction.modify(operation, { collection, key }, modification, isNew ? 'new' : row);
    const place = operation.stamped(collection, collection.target(key, retry?.key));
    const target =
      retry?.claim === undefined && !findsHidden ? place : { ...place, claim: retry?.claim, findsHidden };
    let hasLogged = false;
    const recordedChangeFor = (current: Doc | undefined): Change => {
      const change = changeFor(current);
      hasLogged = isLogged(change);
      return retry?.withResult(change, key.partitionKey, current, written) ?? change;
    };
    const body = (item: Item | undefined) =>
      decisionSteps(operation, item?.body, decoder, recordedChangeFor, earlier);
    const head = await throughOverload(operation, () => services.engine.items.modify(target, body, budget));
    recordAttempt(operation, target, head);
    if (retry?.key.owesWitnesses && hasLogged)
      await retry.logWitnesses(collection, key.partitionKey, head.lastTime ?? 0);
  } catch (error) {
    if (error instanceof Postponed)
      return error.finish().then(() => modifyDocument(operation, collection, key, decide, options, error));
    if (transaction !== undefined) throw error;
    // Another attempt has claimed the command, or the shard lost the claim in a leader change or a move.
    // Claim it again.
    if (retry?.claim !== undefined && isEngineError(error, 'RetryWith')) {
      await operation.pause();
      await retry.claimFirstAttempt(collection);
      return modifyDocument(operation, collection, key, decide, { retry, decoder, guard, findsHidden });
    }
    throw asDuplicateKey(error, services.catalog.find(collection.path) ?? collection, written);
  }
}

/** Inserts a document that has passed `withId`. */
export function insertDocument(
  operation: Operation,
  collection: Collection,
  document: Doc,
  options: Pick<ModifyOptions, 'retry' | 'guard' | 'isNew'> = {},
  operators?: Pick<NewVersion, 'edits' | 'program'>,
): Promise<void> {
  const decide = (current: Doc | undefined): Decision => {
    if (current !== undefined) throw duplicateKey(collection, document);
    return { document, ...operators };
  };
  return modifyDocument(operation, collection, collection.keyOf(document), decide, options);
}

/** Inserts within an engine transaction. */
export function insertInto(
  items: ItemTransaction,
  collection: Collection,
  { key, document, change }: Insertion,
): void {
  if (items.get(key.id) !== undefined) throw duplicateKey(collection, document);
  try {
    items.write(key.id, change);
  } catch (error) {
    throw asDuplicateKey(error, collection, document);
  }
}
