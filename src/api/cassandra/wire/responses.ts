/** Encodes the bodies of RESULT and ERROR. */
import { DatabaseError } from '../../../errors/index.ts';
import type { ApiContext } from '../../protocol/index.ts';
import { CqlError, ERROR_CODES } from '../errors.ts';
import type { Plan } from '../plan/plan.ts';
import { CONSISTENCY_LEVELS, type ColumnSpec, type QueryOptions, type Result } from '../request.ts';
import { Writer } from '../types/bytes.ts';
import type { CqlType } from '../types/cql-type.ts';
import { writeValue } from '../types/values.ts';
import { vectorClassOf } from '../types/vector.ts';

const RESULT_KINDS = { void: 1, rows: 2, keyspace: 3, prepared: 4, schema: 5 };
const METADATA = { oneTable: 1, hasMorePages: 2, none: 4 };
const TYPE_IDS = { list: 0x20, map: 0x21, set: 0x22, udt: 0x30, tuple: 0x31 };

function writeType(out: Writer, type: CqlType): void {
  const { kind, scalar, parts, udt } = type;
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
    writeType(out, part);
  }
}

/** A prepared statement sends the same specs with every result. */
const encodedSpecs = new WeakMap<readonly ColumnSpec[], { flags: number; bytes: Buffer }>();

function encodeSpecs(specs: readonly ColumnSpec[]): { flags: number; bytes: Buffer } {
  const known = encodedSpecs.get(specs);
  if (known !== undefined) return known;
  const isOneTable =
    specs.length > 0 && specs.every(({ table }) => table === undefined || table === specs[0]?.table);
  const out = new Writer();
  for (const [index, { table, name, type }] of specs.entries()) {
    if (index === 0 || !isOneTable)
      out.string(table?.keyspace.name ?? 'system').string(table?.name ?? 'describe');
    writeType(out.string(name), type);
  }
  const encoded = { flags: isOneTable ? METADATA.oneTable : 0, bytes: out.finish() };
  encodedSpecs.set(specs, encoded);
  return encoded;
}

/** Ignores a request to skip the metadata: after ALTER TABLE the client's copy would be wrong. */
function writeRowMetadata(out: Writer, columns: readonly ColumnSpec[], pagingState?: Buffer): void {
  const { flags, bytes } = encodeSpecs(columns);
  out.int(flags | (pagingState ? METADATA.hasMorePages : 0)).int(columns.length);
  if (pagingState) out.int(pagingState.length).raw(pagingState);
  out.raw(bytes);
}

export function writeResult(out: Writer, result: Result): void {
  out.int(RESULT_KINDS[result.kind]);
  if (result.kind === 'keyspace') out.string(result.name);
  if (result.kind === 'schema') for (const part of result.change) out.string(part);
  if (result.kind !== 'rows') return;
  const { columns, rows, pagingState } = result;
  writeRowMetadata(out, columns, pagingState);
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
  const { flags, bytes } = encodeSpecs(variables);
  out.int(RESULT_KINDS.prepared).short(id.length).raw(id).int(flags).int(variables.length);
  if (version >= 4) {
    out.int(routing.length);
    for (const index of routing) out.short(index);
  }
  out.raw(bytes);
  if (columns) writeRowMetadata(out, columns);
  else out.int(METADATA.none).int(0);
}

/** What a failed request was doing. */
export interface Attempt {
  consistency: QueryOptions['consistency'];
  /** Undefined for a read. */
  writeType: 'SIMPLE' | 'UNLOGGED_BATCH' | undefined;
}

/** Reports an unexpected error as a fault. */
export function toCqlError(error: unknown, { writeType }: Attempt, context: ApiContext): CqlError {
  if (error instanceof CqlError) return error;
  if (!(error instanceof DatabaseError)) {
    context.onFault(error);
    return new CqlError('server', 'Internal server error');
  }
  const {
    code,
    message,
    retryAfterMs = 0,
    kind: { status },
  } = error;
  if (status === 429) {
    const details = `ActivityID=${context.runtime.uuid()}, RetryAfterMs=${Math.ceil(retryAfterMs)}`;
    return new CqlError('overloaded', `Request rate is large: ${details}, Additional details='${message}'`);
  }
  if (status === 408) return new CqlError(writeType ? 'writeTimeout' : 'readTimeout', message);
  if ([410, 449, 503].includes(status) || code === 'WriteForbidden' || code === 'RegionGone')
    return new CqlError('unavailable', message);
  if (status === 401 || status === 403) return new CqlError('unauthorized', message);
  return new CqlError(status < 500 ? 'invalid' : 'server', message);
}

export function writeError(
  out: Writer,
  { kind, message, details }: CqlError,
  { consistency = 'ONE', writeType = 'SIMPLE' }: Attempt,
): void {
  out.int(ERROR_CODES[kind]).string(message);
  const level = CONSISTENCY_LEVELS.indexOf(consistency);
  // One replica was required, and none was alive or answered.
  if (kind === 'unavailable') out.short(level).int(1).int(0);
  if (kind === 'writeTimeout') out.short(level).int(0).int(1).string(writeType);
  if (kind === 'readTimeout') out.short(level).int(0).int(1).byte(0);
  if (kind === 'alreadyExists') out.string(details.keyspace ?? '').string(details.table ?? '');
  if (details.call) {
    out.string('system').string(details.call.name).short(details.call.types.length);
    for (const type of details.call.types) out.string(type);
  }
  if (details.id) out.short(details.id.length).raw(details.id);
}
