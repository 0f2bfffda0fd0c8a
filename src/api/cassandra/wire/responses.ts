/** Encodes the bodies of RESULT and ERROR. */
import { createHash } from 'node:crypto';
import { QuorumError } from '../../../engine/index.ts';
import { DatabaseError } from '../../../errors/index.ts';
import type { ApiContext } from '../../protocol/index.ts';
import { CqlError, ERROR_CODES, errorKindOf } from '../errors.ts';
import type { Plan } from '../plan/plan.ts';
import {
  CONSISTENCY_LEVELS,
  type ColumnSpec,
  type QueryOptions,
  type Result,
  type Rows,
} from '../request.ts';
import { Writer } from '../types/bytes.ts';
import type { CqlType } from '../types/cql-type.ts';
import { writeValue } from '../types/values.ts';
import { vectorClassOf } from '../types/vector.ts';

const RESULT_KINDS = { void: 1, rows: 2, keyspace: 3, prepared: 4, schema: 5 };
const METADATA = { oneTable: 1, hasMorePages: 2, none: 4, changed: 8 };
const TYPE_IDS = { list: 0x20, map: 0x21, set: 0x22, udt: 0x30, tuple: 0x31 };
const DURATION_ID = 0x15;

function writeType(out: Writer, type: CqlType, version: number): void {
  const { kind, scalar, parts, udt } = type;
  if (kind === 'duration' && version >= 5) {
    out.short(DURATION_ID);
    return;
  }
  if (kind === 'vector') {
    out.short(0).string(vectorClassOf(type));
    return;
  }
  out.short(scalar?.id ?? TYPE_IDS[kind as keyof typeof TYPE_IDS]);
  if (kind === 'duration') out.string('org.apache.cassandra.db.marshal.DurationType');
  if (udt) out.string(udt.keyspace).string(udt.name);
  if (udt || kind === 'tuple') out.short(parts.length);
  for (const [index, part] of parts.entries()) {
    if (udt) out.string(udt.fields[index] as string);
    writeType(out, part, version);
  }
}

interface EncodedSpecs {
  readonly flags: number;
  readonly bytes: Buffer;
  id?: Buffer;
}

/** Caches encoded column specs, because a prepared statement sends the same ones with every result. */
const encodedSpecs = {
  beforeVersion5: new WeakMap<readonly ColumnSpec[], EncodedSpecs>(),
  fromVersion5: new WeakMap<readonly ColumnSpec[], EncodedSpecs>(),
};

function encodeSpecs(specs: readonly ColumnSpec[], version: number): EncodedSpecs {
  const cache = version >= 5 ? encodedSpecs.fromVersion5 : encodedSpecs.beforeVersion5;
  const known = cache.get(specs);
  if (known !== undefined) return known;
  const isOneTable =
    specs.length > 0 && specs.every(({ table }) => table === undefined || table === specs[0]?.table);
  const out = new Writer();
  for (const [index, { table, name, type }] of specs.entries()) {
    if (index === 0 || !isOneTable)
      out.string(table?.keyspace.name ?? 'system').string(table?.name ?? 'describe');
    writeType(out.string(name), type, version);
  }
  const encoded = { flags: isOneTable ? METADATA.oneTable : 0, bytes: out.finish() };
  cache.set(specs, encoded);
  return encoded;
}

function metadataIdOf(specs: EncodedSpecs): Buffer {
  specs.id ??= createHash('sha256').update(specs.bytes).digest().subarray(0, 16);
  return specs.id;
}

/** The result columns that a client of protocol version 5 has stored with a prepared statement. */
export interface KnownMetadata {
  readonly id: Buffer;
  readonly isSkipped: boolean;
}

/** Without `known` the metadata is always sent: after ALTER TABLE the client's copy could be wrong. */
function writeRowMetadata(
  out: Writer,
  { columns, pagingState }: Pick<Rows, 'columns' | 'pagingState'>,
  version: number,
  known?: KnownMetadata,
): void {
  const specs = encodeSpecs(columns, version);
  const newId = known === undefined || known.id.equals(metadataIdOf(specs)) ? undefined : metadataIdOf(specs);
  const isSkipped = known?.isSkipped === true && newId === undefined;
  const flags = (isSkipped ? METADATA.none : specs.flags) | (newId ? METADATA.changed : 0);
  out.int(flags | (pagingState ? METADATA.hasMorePages : 0)).int(columns.length);
  if (pagingState) out.int(pagingState.length).raw(pagingState);
  if (newId) out.short(newId.length).raw(newId);
  if (!isSkipped) out.raw(specs.bytes);
}

export function writeResult(out: Writer, result: Result, version: number, known?: KnownMetadata): void {
  out.int(RESULT_KINDS[result.kind]);
  if (result.kind === 'keyspace') out.string(result.name);
  if (result.kind === 'schema') for (const part of result.change) out.string(part);
  if (result.kind !== 'rows') return;
  const { columns, rows } = result;
  writeRowMetadata(out, result, version, known);
  out.int(rows.length);
  for (const row of rows) {
    let index = 0;
    if (Buffer.isBuffer(row)) out.raw(row);
    else for (const { type } of columns) writeValue(out, type, row[index++]);
  }
}

export function writePrepared(
  out: Writer,
  id: Buffer,
  { variables, routing = [], columns }: Plan,
  version: number,
): void {
  const { flags, bytes } = encodeSpecs(variables, version);
  out.int(RESULT_KINDS.prepared).short(id.length).raw(id);
  if (version >= 5) {
    const metadataId = metadataIdOf(encodeSpecs(columns ?? [], version));
    out.short(metadataId.length).raw(metadataId);
  }
  out.int(flags).int(variables.length);
  if (version >= 4) {
    out.int(routing.length);
    for (const index of routing) out.short(index);
  }
  out.raw(bytes);
  if (columns) writeRowMetadata(out, { columns }, version);
  else out.int(METADATA.none).int(0);
}

/** What a failed request was doing. */
export interface Attempt {
  consistency: QueryOptions['consistency'];
  /** Undefined for a read. */
  writeType: 'SIMPLE' | 'UNLOGGED_BATCH' | undefined;
  /** An injected fault closes the connection in place of the response. */
  isReplyLost?: true;
}

/** Maps any error to the protocol's. An unexpected error is also reported to `context.onFault`. */
export function toCqlError(error: unknown, { writeType }: Attempt, context: ApiContext): CqlError {
  if (error instanceof CqlError) return error;
  if (!(error instanceof DatabaseError)) {
    context.onFault(error);
    return new CqlError('server', 'Internal server error');
  }
  const {
    message,
    retryAfterMs = 0,
    kind: { status },
  } = error;
  if (status === 429) {
    const details = `ActivityID=${context.runtime.uuid()}, RetryAfterMs=${Math.ceil(retryAfterMs)}`;
    return new CqlError('overloaded', `Request rate is large: ${details}, Additional details='${message}'`);
  }
  const kind = errorKindOf(error, writeType !== undefined);
  if (!(error instanceof QuorumError)) return new CqlError(kind, message);
  return new CqlError(kind, `${message} LOCAL_QUORUM needs only this region.`, { regions: error.regions });
}

export function writeError(
  out: Writer,
  { kind, message, details }: CqlError,
  { consistency = 'ONE', writeType = 'SIMPLE' }: Attempt,
): void {
  out.int(ERROR_CODES[kind]).string(message);
  const level = CONSISTENCY_LEVELS.indexOf(consistency);
  const { required, answered } = details.regions ?? { required: 1, answered: 0 };
  if (kind === 'unavailable') out.short(level).int(required).int(answered);
  if (kind === 'writeTimeout') out.short(level).int(answered).int(required).string(writeType);
  if (kind === 'readTimeout')
    out
      .short(level)
      .int(answered)
      .int(required)
      .byte(Number(answered > 0));
  if (kind === 'alreadyExists') out.string(details.keyspace ?? '').string(details.table ?? '');
  if (details.call) {
    out.string('system').string(details.call.name).short(details.call.types.length);
    for (const type of details.call.types) out.string(type);
  }
  if (details.id) out.short(details.id.length).raw(details.id);
}
