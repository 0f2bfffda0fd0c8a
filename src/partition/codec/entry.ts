import {
  assert,
  ByteReader,
  ByteSlabs,
  ByteWriter,
  finish,
  forEachSteps,
  mapSteps,
  type Steps,
} from '../../base/index.ts';
import { type Dot, type HybridTime, VersionVector } from '../../causality/index.ts';
import { LogDamagedError } from '../../log/index.ts';
import type { ItemOperation, TermMark } from '../../merge/index.ts';
import { decodeJointRecord, encodeJointRecord, type JointRecord } from './joint-record.ts';
import {
  bodyOf,
  decodeFields,
  encodeFields,
  KIND_PUT,
  KIND_REVOCABLE_EXPIRY,
  KIND_TRANSACTION,
  kindOf,
  sizeOf,
  WITH_CONDITION,
} from './operation-fields.ts';
import {
  decodeRetryRecord,
  encodeRetryRecord,
  type RetryRecord,
  type StatementRecord,
} from './retry-record.ts';
import { decodeTwoPhaseRecord, encodeTwoPhaseRecord, type TwoPhaseRecord } from './two-phase-record.ts';

/**
 * One log entry: a single write, or all writes of one transaction. Every region appends the bytes that the
 * origin appended, so replication never re-encodes an entry, and a transaction is atomic in every region.
 *
 * Layout: format, kind, origin, n, context, time, and then
 * - for a put, delete, settle, expiry or refer: item key, fields
 * - for a transaction: count, then for each change: kind, item key, length of the fields, fields
 *
 * The fields, with optional parts in brackets:
 * - put: incarnation, flags, [priority], [time to live + 1], [patch: origin and n of its base, edits],
 *   [losers], body to the end. The flags are 1 = priority, 2 = patch, 4 = time to live, 8 = keeps, 16 =
 *   losers, 32 = unindexed, 64 = contests deletes, 128 = update, or on a patch replacement.
 * - delete: count, incarnations, [losers]
 * - expiry: [losers]
 * - settle or refer: count, (origin, n) of each conflict
 *
 * Cluster version 2 adds two kinds: a revocable expiry, which has no fields, and a put whose fields begin
 * with an extension (see put-extension.ts). It also lets a change of a transaction have a retry record of its
 * own: 128 is added to its kind, and its fields follow the statement's number and result. Since
 * cluster version 3, 64 is added to the kind of a conditional write.
 *
 * Format 1 had no patches, time to live, transactions or expiries; it is read like format 2.
 * Format 3 is used only by containers that keep a history of their items. After the time, it has for each
 * change the origin and n of the replaced version, or 0.
 * Format 4 has flags after the time (1 = replaced versions, 2 = retry record, 4 = joint record, and since
 * cluster version 2, 8 = two-phase record), and then those parts. Cluster version 3 adds 16: the retry record
 * ends with the incarnations that the entry creates. Cluster version 4 adds 32: a generation of fences
 * precedes the parts, and 64: the write is decided.
 */
export interface Entry {
  /** At least one. All have the same dot, context and time; an item may be deleted and then put. */
  readonly changes: readonly Change[];
  /**
   * For each change, the version that it replaced at its origin; undefined for a new item. Absent unless the
   * container keeps a history.
   */
  readonly replaced?: readonly (Dot | undefined)[] | undefined;
  readonly retry?: RetryRecord | undefined;
  /** Set in the entries of a transaction that may span partitions. */
  readonly joint?: JointRecord | undefined;
  /** Set in the entries of a transaction that commits across shards. */
  readonly twoPhase?: TwoPhaseRecord | undefined;
}

type EntryLinks = Pick<Entry, 'joint' | 'twoPhase'>;

export interface Change {
  readonly itemKey: string;
  readonly operation: ItemOperation;
  /** If any change of an entry has this, the entry's `retry` only names the command. */
  readonly statement?: StatementRecord;
}

/** The part of an entry that can be read without decoding its changes. */
export interface EntryHead extends TermMark {
  readonly dot: Dot;
  readonly context: VersionVector;
  readonly time: HybridTime;
}

const FORMAT = 2;
const FORMAT_WITH_HISTORY = 3;
const FORMAT_WITH_PARTS = 4;
const FORMAT_OLDEST = 1;
const PART_REPLACED = 1;
const PART_RETRY = 2;
const PART_JOINT = 4;
const PART_TWO_PHASE = 8;
const PART_CREATED = 16;
const PART_GENERATION = 32;
const PART_DECIDED = 64;
const PARTS_MAX = 2 * PART_DECIDED - 1;
const NO_LINKS: EntryLinks = {};
const WITH_STATEMENT = 128;

/** Buffer's own pool holds only six entries of a kilobyte, and a new pool costs more than they do. */
const entries = new ByteSlabs();
const CHANGE_WORK = 2_048;

export function encodeEntry(entry: Entry): Buffer {
  return encodeIfSingle(entry) ?? finish(encodingSteps(entry));
}

/** Undefined unless the entry is one change without a statement, which has a shorter form. */
function encodeIfSingle(entry: Entry): Buffer | undefined {
  const [first, second] = entry.changes;
  if (first === undefined || second !== undefined || first.statement !== undefined) return undefined;
  const writer = writerWithHead(entry, first.operation, kindOf(first.operation)).string(first.itemKey);
  encodeFields(writer, first.operation);
  return writer.raw(bodyOf(first.operation)).take();
}

/** `encodeEntry` in steps. */
export function* encodingSteps(entry: Entry): Steps<Buffer> {
  const single = encodeIfSingle(entry);
  if (single !== undefined) return single;
  const { changes } = entry;
  const [first] = changes;
  assert(first !== undefined, 'an entry changes something');
  const writer = writerWithHead(entry, first.operation, KIND_TRANSACTION).uint(changes.length);
  const fields = new ByteWriter(64);
  yield* forEachSteps(changes, CHANGE_WORK, (change) => {
    assert(change.operation.dot.n === first.operation.dot.n, 'the changes of a transaction are one write');
    encodeChange(writer, fields.clear(), change);
  });
  return writer.take();
}

/** A writer with room for the entry, which has written all that precedes the changes. */
function writerWithHead(
  { changes, replaced, retry, joint, twoPhase }: Entry,
  operation: ItemOperation,
  kind: number,
): ByteWriter {
  let bytes = 64 + (retry === undefined ? 0 : 16 + retry.session.length + retry.result.length);
  for (const one of changes)
    bytes += 32 + one.itemKey.length + sizeOf(one.operation) + (one.statement?.result.length ?? 0);
  const writer = new ByteWriter(entries.take(bytes));
  const parts =
    (retry === undefined ? 0 : PART_RETRY | (retry.created ? PART_CREATED : 0)) |
    (joint === undefined ? 0 : PART_JOINT) |
    (twoPhase === undefined ? 0 : PART_TWO_PHASE) |
    (operation.generation === undefined ? 0 : PART_GENERATION | (operation.isDecided ? PART_DECIDED : 0));
  if (parts !== 0) writer.u8(FORMAT_WITH_PARTS);
  else writer.u8(replaced === undefined ? FORMAT : FORMAT_WITH_HISTORY);
  writer.u8(kind);
  writer.uint(operation.dot.origin).uint(operation.dot.n);
  operation.context.encode(writer);
  writer.f64(operation.time);
  if (parts !== 0) writer.u8(parts | (replaced === undefined ? 0 : PART_REPLACED));
  if (operation.generation !== undefined) writer.uint(operation.generation);
  if (replaced !== undefined) encodeReplaced(writer, replaced);
  if (retry !== undefined) encodeRetryRecord(writer, retry);
  if (joint !== undefined) encodeJointRecord(writer, joint);
  if (twoPhase !== undefined) encodeTwoPhaseRecord(writer, twoPhase);
  return writer;
}

function encodeChange(
  writer: ByteWriter,
  fields: ByteWriter,
  { itemKey, operation, statement }: Change,
): void {
  if (statement !== undefined) fields.uint(statement.statement).bytes(statement.result);
  encodeFields(fields, operation);
  const body = bodyOf(operation);
  writer.u8(kindOf(operation) + (statement === undefined ? 0 : WITH_STATEMENT)).string(itemKey);
  writer
    .uint(fields.length + body.length)
    .raw(fields.take())
    .raw(body);
}

/** The entry's retry records, each with the change that its statement made, or the first of them. */
export function retryRecordsOf({ changes, retry }: Entry): { record: RetryRecord; change: Change }[] {
  if (retry === undefined) return [];
  const { session, sequence, created } = retry;
  const records = [];
  for (const change of changes) {
    if (change.statement === undefined) continue;
    const { statement, result } = change.statement;
    records.push({ record: { session, sequence, statement, writeCount: 1, result, created }, change });
  }
  // A statement's own change follows the removals that make room for it.
  return records.length > 0 ? records : [{ record: retry, change: changes.at(created ? -1 : 0) as Change }];
}

function encodeReplaced(writer: ByteWriter, replaced: readonly (Dot | undefined)[]): void {
  writer.uint(replaced.length);
  for (const dot of replaced) {
    if (dot === undefined) writer.uint(0);
    else writer.uint(dot.origin).uint(dot.n);
  }
}

function decodeReplaced(reader: ByteReader): (Dot | undefined)[] {
  const replaced: (Dot | undefined)[] = [];
  for (let left = reader.uint(); left > 0; left--) {
    const origin = reader.uint();
    replaced.push(origin === 0 ? undefined : { origin, n: reader.uint() });
  }
  return replaced;
}

/** @throws LogDamagedError when the bytes are not an entry, or of an unknown format. */
export function peekEntry(bytes: Uint8Array): EntryHead {
  try {
    const reader = new ByteReader(bytes);
    const { format } = readKind(reader);
    const stamp = readStamp(reader);
    return format === FORMAT_WITH_PARTS ? withMark(reader, stamp, reader.u8()) : stamp;
  } catch (error) {
    throw damaged(error);
  }
}

/**
 * Reads only the entry's dot, for callers that skip most entries.
 * @throws LogDamagedError as `peekEntry`.
 */
export function peekDot(bytes: Uint8Array): Dot {
  try {
    const reader = new ByteReader(bytes);
    readKind(reader);
    return { origin: reader.uint(), n: reader.uint() };
  } catch (error) {
    throw damaged(error);
  }
}

/** The records that link an entry to others; most have none. @throws LogDamagedError as `peekEntry`. */
export function peekLinks(bytes: Uint8Array): EntryLinks {
  if (bytes[0] !== FORMAT_WITH_PARTS) return NO_LINKS;
  try {
    return readHead(new ByteReader(bytes));
  } catch (error) {
    throw damaged(error);
  }
}

/** The number of an entry's changes. @throws LogDamagedError as `peekEntry`. */
export function peekChangeCount(bytes: Uint8Array): number {
  if (bytes[1] !== KIND_TRANSACTION) return 1;
  try {
    const reader = new ByteReader(bytes);
    readHead(reader);
    return reader.uint();
  } catch (error) {
    throw damaged(error);
  }
}

/**
 * The distinct keys of the items that an entry changes, read without decoding the operations.
 * @throws LogDamagedError as `peekEntry`.
 */
export function itemKeysIn(bytes: Uint8Array): Iterable<string> {
  try {
    const reader = new ByteReader(bytes);
    const { kind } = readHead(reader);
    if (kind !== KIND_TRANSACTION) return [reader.string()];
    const keys = new Set<string>();
    for (let left = reader.uint(); left > 0; left--) {
      reader.u8();
      keys.add(reader.string());
      reader.bytes();
    }
    return keys;
  } catch (error) {
    throw damaged(error);
  }
}

/** The entry; its bodies are views of `bytes`, not copies. @throws LogDamagedError as `peekEntry`. */
export function decodeEntry(bytes: Uint8Array): Entry {
  try {
    return readEntry(bytes);
  } catch (error) {
    throw damaged(error);
  }
}

/** Decoding invalid bytes can throw many kinds of error; callers need to handle only this one. */
function damaged(error: unknown): LogDamagedError {
  if (error instanceof LogDamagedError) return error;
  return new LogDamagedError('a log entry cannot be decoded', { cause: error });
}

function readEntry(bytes: Uint8Array): Entry {
  const reader = new ByteReader(bytes);
  const parts = readHead(reader);
  const { kind, head } = parts;
  if (kind !== KIND_TRANSACTION) return entryOf([decodeChange(reader, reader, kind, head)], parts);
  const changes: Change[] = [];
  for (let left = reader.uint(); left > 0; left--) changes.push(readChange(reader, head));
  return entryOf(changes, parts);
}

/** `decodeEntry` in steps. */
export function* entrySteps(bytes: Uint8Array): Steps<Entry> {
  if (bytes[1] !== KIND_TRANSACTION) return decodeEntry(bytes);
  try {
    const reader = new ByteReader(bytes);
    const parts = readHead(reader);
    const places = new Array(Math.min(reader.uint(), bytes.length));
    return entryOf(yield* mapSteps(places, CHANGE_WORK, () => readChange(reader, parts.head)), parts);
  } catch (error) {
    throw damaged(error);
  }
}

function readChange(reader: ByteReader, head: EntryHead): Change {
  const kind = reader.u8();
  const itemKey = reader.string();
  const fields = new ByteReader(reader.bytes());
  if (kind < WITH_STATEMENT) return { itemKey, operation: decodeFields(fields, kind, head) };
  const statement = { statement: fields.uint(), result: fields.bytes() };
  return { itemKey, operation: decodeFields(fields, kind - WITH_STATEMENT, head), statement };
}

function entryOf(
  changes: readonly Change[],
  { replaced, retry, joint, twoPhase }: Omit<Entry, 'changes'>,
): Entry {
  if (twoPhase !== undefined) return { changes, replaced, retry, joint, twoPhase };
  if (joint !== undefined) return { changes, replaced, retry, joint };
  if (retry !== undefined) return { changes, replaced, retry };
  return replaced === undefined ? { changes } : { changes, replaced };
}

function decodeChange(keys: ByteReader, fields: ByteReader, kind: number, head: EntryHead): Change {
  const itemKey = keys.string();
  return { itemKey, operation: decodeFields(fields, kind, head) };
}

function readHead(reader: ByteReader): {
  readonly kind: number;
  readonly head: EntryHead;
  readonly replaced: Entry['replaced'];
  readonly retry: Entry['retry'];
  readonly joint: Entry['joint'];
  readonly twoPhase: Entry['twoPhase'];
} {
  const { format, kind } = readKind(reader);
  const stamp = readStamp(reader);
  let parts = format === FORMAT_WITH_HISTORY ? PART_REPLACED : 0;
  if (format === FORMAT_WITH_PARTS) parts = reader.u8();
  if (parts > PARTS_MAX) throw new LogDamagedError(`log entry has unknown parts ${parts}`);
  const head = withMark(reader, stamp, parts);
  const replaced = parts & PART_REPLACED ? decodeReplaced(reader) : undefined;
  const retry = parts & PART_RETRY ? decodeRetryRecord(reader, (parts & PART_CREATED) !== 0) : undefined;
  const joint = parts & PART_JOINT ? decodeJointRecord(reader) : undefined;
  const twoPhase = parts & PART_TWO_PHASE ? decodeTwoPhaseRecord(reader) : undefined;
  return { kind, head, replaced, retry, joint, twoPhase };
}

function readStamp(reader: ByteReader): EntryHead {
  const dot = { origin: reader.uint(), n: reader.uint() };
  return { dot, context: VersionVector.decode(reader), time: reader.f64() };
}

function withMark(reader: ByteReader, stamp: EntryHead, parts: number): EntryHead {
  if ((parts & PART_GENERATION) === 0) return stamp;
  return { generation: reader.uint(), isDecided: parts & PART_DECIDED ? true : undefined, ...stamp };
}

function readKind(reader: ByteReader): { readonly format: number; readonly kind: number } {
  const format = reader.u8();
  const kind = reader.u8();
  if (
    format < FORMAT_OLDEST ||
    format > FORMAT_WITH_PARTS ||
    (kind & ~WITH_CONDITION) < KIND_PUT ||
    (kind & ~WITH_CONDITION) > KIND_REVOCABLE_EXPIRY
  ) {
    throw new LogDamagedError(`log entry has unknown format ${format} or kind ${kind}`);
  }
  return { format, kind };
}
