/** The kind and the fields of one operation in a log entry. entry.ts describes their layout. */
import { ByteReader, type ByteWriter } from '../../base/index.ts';
import type { Dot } from '../../causality/index.ts';
import { LogDamagedError } from '../../log/index.ts';
import {
  decodeLosers,
  decodePriority,
  encodeLosers,
  encodePriority,
  type ItemOperation,
  type Put,
  type TermMark,
} from '../../merge/index.ts';
import { decodePathEdits, encodePathEdits } from '../../resource/index.ts';
import { decodeExtension, encodeExtension, hasExtension } from './put-extension.ts';

/** What all operations of an entry share. */
type Stamp = Pick<ItemOperation, 'dot' | 'context' | 'time' | keyof TermMark>;

export const KIND_PUT = 1;
const KIND_DELETE = 2;
export const KIND_TRANSACTION = 3;
const KIND_SETTLE = 4;
const KIND_EXPIRY = 5;
const KIND_REFER = 6;
const KIND_EXTENDED_PUT = 7;
export const KIND_REVOCABLE_EXPIRY = 8;
export const WITH_CONDITION = 64;
const FLAG_PRIORITY = 1;
const FLAG_PATCH = 2;
const FLAG_TTL = 4;
const FLAG_KEEPS = 8;
const FLAG_LOSERS = 16;
const FLAG_UNINDEXED = 32;
const FLAG_CONTESTS_DELETES = 64;
/** `isUpdate` of a full write, and `isReplacement` of a patch. */
const FLAG_UPDATE = 128;
/** The flags that few puts have. */
const MARKED = FLAG_KEEPS | FLAG_LOSERS | FLAG_UNINDEXED | FLAG_CONTESTS_DELETES | FLAG_UPDATE;

const KINDS = {
  put: KIND_PUT,
  delete: KIND_DELETE,
  settle: KIND_SETTLE,
  expire: KIND_EXPIRY,
  refer: KIND_REFER,
} as const;

const NO_BODY = new Uint8Array();

export function bodyOf(operation: ItemOperation): Uint8Array {
  return operation.kind === 'put' ? operation.body : NO_BODY;
}

export function kindOf(operation: ItemOperation): number {
  const flag = operation.isConditional ? WITH_CONDITION : 0;
  if (operation.kind === 'put' && hasExtension(operation)) return KIND_EXTENDED_PUT | flag;
  if (operation.kind === 'expire' && operation.isRevocable) return KIND_REVOCABLE_EXPIRY | flag;
  return KINDS[operation.kind] | flag;
}

export function sizeOf(operation: ItemOperation): number {
  if (operation.kind === 'put')
    return (
      operation.body.length +
      ((operation.update ?? operation.patch ?? operation.assigned) === undefined ? 0 : 128)
    );
  if (operation.kind === 'expire') return 0;
  return 16 * (operation.kind === 'delete' ? operation.incarnations : operation.conflicts).length;
}

/** All fields but the body of a put. */
export function encodeFields(writer: ByteWriter, operation: ItemOperation): void {
  if (operation.kind === 'expire') {
    if (operation.losers !== undefined) encodeLosers(writer, operation.losers);
    return;
  }
  if (operation.kind === 'delete') {
    writer.uint(operation.incarnations.length);
    for (const incarnation of operation.incarnations) writer.uint(incarnation);
    // The losers are the last field, so their absence needs no flag.
    if (operation.losers !== undefined) encodeLosers(writer, operation.losers);
    return;
  }
  if (operation.kind !== 'put') {
    writer.uint(operation.conflicts.length);
    for (const { origin, n } of operation.conflicts) writer.uint(origin).uint(n);
    return;
  }
  const { incarnation, priority, ttl, patch, keeps, losers } = operation;
  const flags =
    (priority === undefined ? 0 : FLAG_PRIORITY) |
    (patch === undefined ? 0 : FLAG_PATCH) |
    (ttl === undefined ? 0 : FLAG_TTL) |
    (keeps === true ? FLAG_KEEPS : 0) |
    (losers === undefined ? 0 : FLAG_LOSERS) |
    ((patch === undefined ? operation.isUpdate : operation.isReplacement) === true ? FLAG_UPDATE : 0) |
    (operation.isUnindexed === true ? FLAG_UNINDEXED : 0) |
    (operation.contestsDeletes === true ? FLAG_CONTESTS_DELETES : 0);
  if (hasExtension(operation)) encodeExtension(writer, operation);
  writer.uint(incarnation).u8(flags);
  if (priority !== undefined) encodePriority(writer, priority);
  if (ttl !== undefined) writer.uint(ttl + 1);
  if (patch !== undefined) {
    writer.uint(patch.base.origin).uint(patch.base.n);
    encodePathEdits(writer, patch.edits);
  }
  if (losers !== undefined) encodeLosers(writer, losers);
}

export function decodeFields(reader: ByteReader, kind: number, head: Stamp): ItemOperation {
  if (kind & WITH_CONDITION)
    return Object.assign(decodeFields(reader, kind - WITH_CONDITION, head), { isConditional: true });
  if (kind === KIND_DELETE) {
    const incarnations: number[] = [];
    for (let left = reader.uint(); left > 0; left--) incarnations.push(reader.uint());
    const rest = reader.rest();
    if (rest.length === 0) return { kind: 'delete', ...head, incarnations };
    return { kind: 'delete', ...head, incarnations, losers: decodeLosers(new ByteReader(rest)) };
  }
  if (kind === KIND_SETTLE || kind === KIND_REFER) {
    const conflicts: Dot[] = [];
    for (let left = reader.uint(); left > 0; left--)
      conflicts.push({ origin: reader.uint(), n: reader.uint() });
    return { kind: kind === KIND_SETTLE ? 'settle' : 'refer', ...head, conflicts };
  }
  if (kind === KIND_EXPIRY) {
    const rest = reader.rest();
    if (rest.length === 0) return { kind: 'expire', ...head };
    return { kind: 'expire', ...head, losers: decodeLosers(new ByteReader(rest)) };
  }
  if (kind === KIND_REVOCABLE_EXPIRY) return { kind: 'expire', ...head, isRevocable: true };
  if (kind === KIND_PUT) return decodePut(reader, head);
  if (kind !== KIND_EXTENDED_PUT)
    throw new LogDamagedError(`a change in a log entry has unknown kind ${kind}`);
  const extension = decodeExtension(reader);
  return Object.assign(decodePut(reader, head), extension);
}

function decodePut(reader: ByteReader, head: Stamp): Put {
  const incarnation = reader.uint();
  const flags = reader.u8();
  const priority = (flags & FLAG_PRIORITY) !== 0 ? decodePriority(reader) : undefined;
  const ttl = (flags & FLAG_TTL) !== 0 ? reader.uint() - 1 : undefined;
  const patch = (flags & FLAG_PATCH) !== 0 ? decodePatch(reader) : undefined;
  const losers = (flags & FLAG_LOSERS) !== 0 ? decodeLosers(reader) : undefined;
  const body = reader.rest();
  const { dot, context, time } = head;
  // Built field by field, without a spread of `head`: every write passes here in every region.
  const put = { kind: 'put' as const, dot, context, time, incarnation, priority, ttl, patch, body };
  if (head.generation !== undefined) Object.assign(put, head);
  if ((flags & MARKED) === 0) return put;
  const keeps = (flags & FLAG_KEEPS) === 0 ? undefined : (true as const);
  const isUnindexed = (flags & FLAG_UNINDEXED) === 0 ? undefined : (true as const);
  const contestsDeletes = (flags & FLAG_CONTESTS_DELETES) === 0 ? undefined : (true as const);
  const isSet = (flags & FLAG_UPDATE) === 0 ? undefined : (true as const);
  const report = patch === undefined ? { isUpdate: isSet } : { isReplacement: isSet };
  return Object.assign(put, { keeps, losers, isUnindexed, contestsDeletes }, report);
}

function decodePatch(reader: ByteReader) {
  const base = { origin: reader.uint(), n: reader.uint() };
  return { base, edits: decodePathEdits(reader) };
}
