/**
 * Serialization and order of values of any type. Collections, tuples and user-defined values are arrays;
 * a map is an array of entries. A zero-length value of a native type other than blob is the empty string.
 */
import {
  forEachSteps,
  type Json,
  mapSteps,
  type Steps,
  sortSteps,
  WORK_PER_TURN,
} from '../../../base/index.ts';
import { refuse } from '../errors.ts';
import { Reader, Writer } from './bytes.ts';
import { type CqlType, isCollection, isSequence, partOf } from './cql-type.ts';
import { elementSizeOf, vectorOf } from './vector.ts';

export type Entry = { key: Json; value: Json };

/** Validates and decodes a serialized value. */
export function readValue(type: CqlType, bytes: Buffer): Json {
  const { scalar, kind } = type;
  if (scalar !== undefined) {
    if (bytes.length === 0 && kind !== 'blob') return '';
    if (scalar.size !== undefined && bytes.length !== scalar.size)
      refuse(`Expected ${scalar.size} or 0 byte ${kind === 'bigint' ? 'long' : kind} (${bytes.length})`);
    return scalar.read(bytes) ?? refuse(`The bytes are not a valid ${kind} value`);
  }
  const reader = new Reader(bytes, 'invalid');
  const element = () => readElement(type, reader);
  let value: Json[];
  if (kind === 'vector') value = readVector(type, reader);
  else if (isCollection(type)) value = collectionOf(type, reader.list(element, reader.int()));
  else value = type.parts.map((_, index) => (reader.remaining > 0 ? readPart(type, reader, index) : null));
  if (reader.remaining > 0) refuse(`Unexpected extraneous bytes after ${kind} value`);
  return value;
}

/** The work of one pass over an element of a collection. */
export const ELEMENT_WORK = 256;

/** `readValue` in steps. */
export function* readValueSteps(type: CqlType, bytes: Buffer): Steps<Json> {
  if (type.kind === 'vector' || !isCollection(type)) return readValue(type, bytes);
  const reader = new Reader(bytes, 'invalid');
  const elements: Json[] = [];
  for (const count = reader.int(); elements.length !== count; yield) {
    const some = Math.min(count - elements.length, WORK_PER_TURN / ELEMENT_WORK);
    elements.push(
      ...withoutNulls(
        type,
        reader.list(() => readElement(type, reader), some),
      ),
    );
  }
  if (reader.remaining > 0) refuse(`Unexpected extraneous bytes after ${type.kind} value`);
  if (type.kind === 'list') return elements;
  const byKey = new Map<string, Json>();
  yield* forEachSteps(elements, ELEMENT_WORK, (element) => byKey.set(elementKey(type, element), element));
  const keys = yield* sortSteps([...byKey.keys()], compareText);
  return yield* mapSteps(keys, ELEMENT_WORK, (key) => byKey.get(key) as Json);
}

function readPart(type: CqlType, reader: Reader, index: number): Json {
  const part = reader.value();
  return part ? readValue(partOf(type, index), part) : null;
}

function readElement(type: CqlType, reader: Reader): Json {
  const first = readPart(type, reader, 0);
  return type.kind === 'map' ? { key: first, value: readPart(type, reader, 1) } : first;
}

function withoutNulls(type: CqlType, elements: Json[]): Json[] {
  const hasNull =
    type.kind === 'map'
      ? (elements as Entry[]).some(({ key, value }) => key === null || value === null)
      : elements.includes(null);
  return hasNull ? refuse('null is not supported inside collections') : elements;
}

function readVector(type: CqlType, reader: Reader): Json[] {
  const size = elementSizeOf(type);
  const element = () => readValue(partOf(type, 0), reader.raw(size ?? Number(reader.vint())));
  return reader.list(element, type.dimension);
}

function writeVector(out: Writer, type: CqlType, elements: Json[]): void {
  const [part, size] = [partOf(type, 0), elementSizeOf(type)];
  for (const element of elements) {
    if (size === undefined) out.vint(BigInt(serialize(part, element).length));
    if (element !== '') part.scalar?.write(out, element);
  }
}

/** Refuses nulls; sorts a set or map and removes its duplicates. */
export function collectionOf(type: CqlType, elements: Json[]): Json[] {
  if (type.kind === 'vector') return vectorOf(type, elements);
  withoutNulls(type, elements);
  if (type.kind === 'list') return elements;
  const byKey = new Map(elements.map((element) => [elementKey(type, element), element]));
  return [...byKey.keys()].sort().map((key) => byKey.get(key) as Json);
}

/** The sort key of a collection's element or a map entry's key. */
export function elementKey(type: CqlType, element: Json): string {
  return sortKey(partOf(type, 0), type.kind === 'map' ? (element as Entry).key : element);
}

/** Writes a value with its length prefix. */
export function writeValue(out: Writer, type: CqlType, value: Json = null): void {
  if (value === null) {
    out.int(-1);
    return;
  }
  const start = out.begin();
  if (type.kind === 'vector') writeVector(out, type, value as Json[]);
  else if (type.scalar === undefined) writeParts(out, type, value as Json[]);
  else if (value !== '') type.scalar.write(out, value);
  out.end(start);
}

function writeParts(out: Writer, type: CqlType, parts: Json[]): void {
  if (!isCollection(type)) {
    for (const [index, part] of type.parts.entries()) writeValue(out, part, parts[index]);
    return;
  }
  out.int(parts.length);
  for (const part of parts) {
    if (type.kind === 'map') writeValue(out, partOf(type, 0), (part as Entry).key);
    writeValue(out, partOf(type, -1), type.kind === 'map' ? (part as Entry).value : part);
  }
}

export function serialize(type: CqlType, value: Json): Buffer {
  const out = new Writer();
  writeValue(out, type, value);
  return out.finish().subarray(4);
}

/** Hex digits that sort as the values do. A leading digit marks null (1), empty (2) or any other value. */
export function sortKey(type: CqlType, value: Json): string {
  if (value === null) return '1';
  if (type.scalar !== undefined) return value === '' ? '2' : `3${type.scalar.sortKey(value)}`;
  const parts = value as Json[];
  // Trailing nulls are left out, so that a key stays the same when its type gains a field.
  const keys = parts.slice(0, parts.findLastIndex((part) => part !== null) + 1).map((part, index) => {
    if (!isSequence(type)) return sortKey(partOf(type, index), part);
    return (
      elementKey(type, part) + (type.kind === 'map' ? sortKey(partOf(type, 1), (part as Entry).value) : '')
    );
  });
  return `3${keys.join('')}0`;
}

export function compareText(a: string, b: string): number {
  return Number(a > b) - Number(a < b);
}

export function compareValues(type: CqlType, a: Json, b: Json): number {
  if (typeof a === 'number' && typeof b === 'number') return a - b;
  return a === b ? 0 : compareText(sortKey(type, a), sortKey(type, b));
}

/** The text of a value of a native type. */
export function formatValue({ scalar }: CqlType, value: Json): string {
  return value === '' ? '' : (scalar?.format?.(value) ?? String(value));
}

/** Whether the text stands for the current time, which `parseValue` cannot know. */
export const isNow = ({ kind }: CqlType, text: string): boolean =>
  kind === 'timestamp' && /^now$/i.test(text);

/** The value of a native type that the text spells. */
export function parseValue({ scalar, kind }: CqlType, text: string): Json {
  const value = scalar?.parse(text);
  if (value !== undefined) return value;
  return refuse(
    `Unable to make ${kind} from '${text.slice(0, 100)}'${scalar?.advice ? `: ${scalar.advice}` : ''}`,
  );
}

/** An estimate of the memory that a value takes. */
export function sizeOf(value: Json): number {
  if (typeof value === 'string') return 16 + value.length;
  if (typeof value !== 'object' || value === null) return 8;
  let size = 32;
  for (const part of Array.isArray(value) ? value : Object.values(value)) size += sizeOf(part);
  return size;
}
