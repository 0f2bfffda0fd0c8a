/**
 * HybridRow, in which the .NET client sends batch operations and expects their results.
 *
 *   stream = segment, then for each row: a record header (length, CRC-32) and the row
 *   row    = version, schema id, presence bits, fixed columns, length-prefixed columns, sparse fields
 *   sparse = type code, number of the column (or a spelled-out name), value
 */
import { crc32 } from 'node:zlib';
import { BodyReader } from './body-reader.ts';

const VERSION = 0x81;
const SCHEMA = { segment: 2147473648, record: 2147473649, operation: 2145473648, result: 2145473649 };
const TYPE = { null: 1, false: 2, true: 3, int32: 7, uint32: 11, float64: 16, utf8: 20, binary: 21 };
/** A segment that has only its header, presence bits and length. */
const SEGMENT_BYTES = 10;

const OPERATION_NAMES: Readonly<Record<number, string>> = {
  0: 'Create',
  1: 'Patch',
  2: 'Read',
  4: 'Delete',
  5: 'Replace',
  20: 'Upsert',
};
/** Column numbers start at 1. Column n is present if bit n - 1 is set. */
const OPERATION = {
  type: 1,
  partitionKey: 3,
  effectivePartitionKey: 4,
  id: 5,
  binaryId: 6,
  resourceBody: 7,
  indexingDirective: 8,
  ifMatch: 9,
  ifNoneMatch: 10,
  minimalReturnPreference: 12,
};
/** From here on, a sparse field gives the length of its name in place of a column number. */
const OPERATION_COLUMNS_END = 13;
const RESULT = { statusCode: 1, subStatusCode: 2, eTag: 3, resourceBody: 4, retryAfter: 5, requestCharge: 6 };

/** A batch operation as it was sent, in either encoding. */
export interface OperationRow {
  readonly type: string;
  readonly id: string | undefined;
  /** As in the partition key header: JSON text. */
  readonly partitionKey: string | undefined;
  readonly ifMatch: string | undefined;
  readonly ifNoneMatch: string | undefined;
  readonly indexingDirective: string | undefined;
  /** The client does not want the written item back. */
  readonly isMinimal: boolean;
  /** Empty if the client sent none. */
  readonly resourceBody: Buffer;
}

/** The result of a batch operation, under the names that both encodings use. */
export interface ResultRow {
  readonly statusCode: number;
  readonly requestCharge: number;
  readonly subStatusCode?: number | undefined;
  readonly eTag?: string | undefined;
  readonly retryAfterMilliseconds?: number | undefined;
  readonly resourceBody?: Buffer | undefined;
  readonly message?: string;
}

/** No JSON text begins with the version byte. */
export function isHybridRow(body: Buffer): boolean {
  return body[0] === VERSION;
}

/** Decodes lazily, so that the caller can stop at its limit. @throws DatabaseError `BadRequest` */
export function* decodeOperations(body: Buffer): Generator<OperationRow> {
  const stream = new BodyReader(body, 'HybridRow');
  expectHeader(stream, SCHEMA.segment);
  // The presence bits, then the length of the segment with its optional comment and schema.
  stream.uint(1);
  stream.bytes(stream.uint(4) - SEGMENT_BYTES);
  while (!stream.isAtEnd) {
    expectHeader(stream, SCHEMA.record);
    const length = stream.uint(4);
    const checksum = stream.uint(4);
    const row = stream.bytes(length);
    if (crc32(row) !== checksum) throw stream.malformed('a record has a wrong checksum');
    yield decodeOperation(new BodyReader(row, 'HybridRow'));
  }
}

function expectHeader(reader: BodyReader, schema: number): void {
  if (reader.uint(1) !== VERSION || reader.uint(4) !== schema)
    throw reader.malformed(`a row of schema ${schema} was expected`);
}

function decodeOperation(row: BodyReader): OperationRow {
  expectHeader(row, SCHEMA.operation);
  const presence = row.uint(1);
  const has = (column: number) => (presence & bitOf(column)) !== 0;
  const text = (column: number) => (has(column) ? row.text(row.varint()) : undefined);
  const binary = (column: number) => row.bytes(has(column) ? row.varint() : 0);
  if (!has(OPERATION.type)) throw row.malformed('an operation has no type');
  const type = row.uint(4);
  // The resource type, which is always "document".
  row.uint(4);
  const partitionKey = text(OPERATION.partitionKey);
  binary(OPERATION.effectivePartitionKey);
  const id = text(OPERATION.id);
  binary(OPERATION.binaryId);
  const resourceBody = binary(OPERATION.resourceBody);
  const sparse = sparseFields(row);
  return {
    type: OPERATION_NAMES[type] ?? String(type),
    id,
    partitionKey,
    resourceBody,
    ifMatch: sparse.get(OPERATION.ifMatch)?.toString(),
    ifNoneMatch: sparse.get(OPERATION.ifNoneMatch)?.toString(),
    indexingDirective: sparse.get(OPERATION.indexingDirective)?.toString(),
    isMinimal: sparse.get(OPERATION.minimalReturnPreference) === true,
  };
}

/** The strings and booleans by column. Other fields carry options that have no effect here. */
function sparseFields(row: BodyReader): Map<number, string | boolean> {
  const fields = new Map<number, string | boolean>();
  while (!row.isAtEnd) {
    const type = row.uint(1);
    const column = row.varint();
    if (column >= OPERATION_COLUMNS_END) row.bytes(column - OPERATION_COLUMNS_END);
    if (type === TYPE.utf8) fields.set(column, row.text(row.varint()));
    else if (type === TYPE.true || type === TYPE.false) fields.set(column, type === TYPE.true);
    else if (type === TYPE.int32 || type === TYPE.uint32) row.bytes(4);
    else if (type === TYPE.binary) row.bytes(row.varint());
    else if (type !== TYPE.null) throw row.malformed(`the field type ${type} is not supported`);
  }
  return fields;
}

/** The body of a batch response. */
export function encodeResults(results: readonly ResultRow[]): Buffer {
  const records = results
    .map(encodeResult)
    .flatMap((row) => [header(SCHEMA.record), uint32(row.length), uint32(crc32(row)), row]);
  return Buffer.concat([header(SCHEMA.segment), Buffer.of(1), uint32(SEGMENT_BYTES), ...records]);
}

/** The schema has no column for an error message. */
function encodeResult(result: ResultRow): Buffer {
  const { statusCode, subStatusCode = 0, eTag, resourceBody, retryAfterMilliseconds } = result;
  let presence = bitOf(RESULT.statusCode) | bitOf(RESULT.subStatusCode);
  const fields = [uint32(statusCode), uint32(subStatusCode)];
  const addVariable = (column: number, value: Buffer) => {
    presence |= bitOf(column);
    fields.push(varint(value.length), value);
  };
  if (eTag !== undefined) addVariable(RESULT.eTag, Buffer.from(eTag));
  if (resourceBody !== undefined) addVariable(RESULT.resourceBody, resourceBody);
  if (retryAfterMilliseconds !== undefined)
    fields.push(Buffer.of(TYPE.uint32, RESULT.retryAfter), uint32(retryAfterMilliseconds));
  const charge = Buffer.allocUnsafe(8);
  charge.writeDoubleLE(result.requestCharge);
  fields.push(Buffer.of(TYPE.float64, RESULT.requestCharge), charge);
  return Buffer.concat([header(SCHEMA.result), Buffer.of(presence), ...fields]);
}

function bitOf(column: number): number {
  return 1 << (column - 1);
}

function header(schema: number): Buffer {
  return Buffer.concat([Buffer.of(VERSION), uint32(schema)]);
}

function uint32(value: number): Buffer {
  const bytes = Buffer.allocUnsafe(4);
  bytes.writeUInt32LE(value);
  return bytes;
}

function varint(value: number): Buffer {
  return value < 0x80 ? Buffer.of(value) : Buffer.of((value & 0x7f) | 0x80, ...varint(value >>> 7));
}
