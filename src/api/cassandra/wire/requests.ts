/** Decodes the bodies of QUERY, PREPARE, EXECUTE and BATCH. */
import { isUtf8 } from 'node:buffer';
import type { Steps } from '../../../base/index.ts';
import { cellTimeOf, jsonInteger } from '../../../resource/index.ts';
import { CqlError, refuse } from '../errors.ts';
import { CONSISTENCY_LEVELS, type ColumnSpec, type QueryOptions, type Request } from '../request.ts';
import type { Reader } from '../types/bytes.ts';
import { readValue, readValueSteps } from '../types/values.ts';

type RawValue = Buffer | null | undefined;

export interface Parameters extends QueryOptions {
  readonly values: readonly RawValue[];
  /** The names of the values, if they are not positional. */
  readonly names?: readonly string[] | undefined;
  /** Replaces the connection's keyspace for this request. */
  readonly keyspace?: string | undefined;
  /** The client has the result's columns from PREPARE. */
  readonly skipsMetadata?: boolean;
}

const FLAGS = {
  values: 0x01,
  skipMetadata: 0x02,
  pageSize: 0x04,
  pagingState: 0x08,
  serial: 0x10,
  timestamp: 0x20,
  names: 0x40,
  keyspace: 0x80,
  nowSeconds: 0x100,
};
const PREPARE_FLAGS = { keyspace: 0x01 };

export function violation(message: string): never {
  throw new CqlError('protocol', message);
}

export function readStatement(reader: Reader): string {
  const bytes = reader.raw(reader.int());
  return isUtf8(bytes) ? bytes.toString() : violation('Cannot decode the statement as UTF-8');
}

function readLevel(reader: Reader) {
  const code = reader.short();
  return CONSISTENCY_LEVELS[code] ?? violation(`Unknown code ${code} for a consistency level`);
}

/** Reads the optional keyspace that follows the statement's text in PREPARE. */
export function readPreparedKeyspace(reader: Reader, version: number): string | undefined {
  return version >= 5 && reader.int() & PREPARE_FLAGS.keyspace ? reader.string() : undefined;
}

export function readParameters(reader: Reader, version: number): Parameters {
  const consistency = readLevel(reader);
  const flags = version >= 5 ? reader.int() : reader.byte() & ~FLAGS.keyspace;
  const names: string[] | undefined = flags & FLAGS.names ? [] : undefined;
  const readOne = () => {
    names?.push(reader.string());
    return reader.value();
  };
  const values = flags & FLAGS.values ? reader.list(readOne) : [];
  const pageSize = flags & FLAGS.pageSize ? reader.int() : 0;
  const pagingState = flags & FLAGS.pagingState ? (reader.value() ?? undefined) : undefined;
  if (flags & FLAGS.serial && !readLevel(reader).endsWith('SERIAL'))
    refuse('Invalid consistency for conditional update. Must be one of SERIAL or LOCAL_SERIAL');
  const timestamp =
    flags & FLAGS.timestamp ? cellTimeOf(jsonInteger(reader.raw(8).readBigInt64BE())) : undefined;
  const keyspace = flags & FLAGS.keyspace ? reader.string() : undefined;
  const nowSeconds = flags & FLAGS.nowSeconds ? reader.int() : undefined;
  if (nowSeconds !== undefined && nowSeconds < 0)
    refuse(`now_in_seconds must not be negative: ${nowSeconds}`);
  const skipsMetadata = (flags & FLAGS.skipMetadata) !== 0;
  const isPaged = pageSize > 0 && pageSize < 2 ** 31 - 1;
  return {
    consistency,
    values,
    names,
    pageSize: isPaged ? pageSize : undefined,
    pagingState,
    timestamp,
    keyspace,
    nowSeconds,
    skipsMetadata,
  };
}

const LONG_VALUE_BYTES = 32 << 10;

/** Decodes the values by the types of their bind markers. */
export function* bindValues(
  variables: readonly ColumnSpec[],
  { values, names }: Parameters,
): Steps<Request['values']> {
  if (names === undefined && values.length !== variables.length)
    refuse(`There were ${variables.length} markers(?) in CQL but ${values.length} bound variables`);
  const positions = names && new Map(names.map((name, index) => [name, index]));
  const bound: Request['values'][number][] = [];
  for (const { name, type } of variables) {
    const index = bound.length;
    const bytes = values[positions ? (positions.get(name) ?? refuse(`No value is bound to ${name}`)) : index];
    bound.push(
      bytes &&
        (bytes.length < LONG_VALUE_BYTES ? readValue(type, bytes) : yield* readValueSteps(type, bytes)),
    );
  }
  return bound;
}
