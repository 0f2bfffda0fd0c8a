/**
 * Maps MongoDB documents to the engine's JSON items and back. A field is stored as natural JSON. Wherever
 * JSON loses the type or some digits, a sibling property `<name>@bson`, the annotation, records what was
 * lost. An annotation that does not fit its value, as after a patch through the NoSQL API, is ignored.
 */

import { createHash } from 'node:crypto';
import {
  isNested,
  type Json,
  type JsonObject,
  mapSteps,
  memberSteps,
  parseSteps,
  plainScalar,
  type Steps,
  spells,
  stringifySteps,
  WORK_PER_TURN,
} from '../../../base/index.ts';
import { bytesOfText } from '../../../index/index.ts';
import { keyOf } from './compare.ts';
import { Decimal128 } from './decimal128.ts';
import { decodeDocument } from './decode.ts';
import { encodeDocument } from './encode.ts';
import { ISO_MS_MAX, toExtendedJson } from './extended-json.ts';
import { fail, MongoError } from './mongo-error.ts';
import { ReceivedDocument } from './received-document.ts';
import {
  Binary,
  BsonSymbol,
  DateTime,
  type Doc,
  doc,
  double,
  firstName,
  fitsInt64,
  isDoc,
  isIndex,
  isInt32,
  isNumeric,
  type MaybeValue,
  ObjectId,
  Regex,
  Timestamp,
  toNumber,
  typeName,
  UNDEFINED,
  type Value,
} from './values.ts';

export const ANNOTATION = '@bson';
const ESCAPE = '~';
const SYSTEM_NAMES = new Set([
  'id',
  'ttl',
  '_rid',
  '_self',
  '_etag',
  '_ts',
  '_attachments',
  '_lsn',
  '_partitionKey',
]);
const SYSTEM_NAME_BYTES = [...SYSTEM_NAMES].map((name) => Buffer.from(name));
const UNDERSCORE = 0x5f;
/** The first millisecond of the year 0. */
export const ISO_MS_MIN = -62_167_219_200_000;
const OBJECT_ID = /^[\da-f]{24}$/;
const ID_LENGTH_MAX = 255;
export const STORED_DEPTH_MAX = 180;

/** Whether these bytes spell the name of a system property. */
export function isSystemNameAt(bytes: Buffer, from: number, to: number): boolean {
  if (to - from > 'ttl'.length && bytes[from] !== UNDERSCORE) return false;
  for (const name of SYSTEM_NAME_BYTES)
    if (name.length === to - from && spells(bytes, from, name)) return true;
  return false;
}

/** The name under which an item stores a field. */
export function itemName(name: string, isRoot: boolean): string {
  if (name.endsWith(ANNOTATION) || name.endsWith(ESCAPE)) return ESCAPE + name + ESCAPE;
  const isReserved =
    name[0] === ESCAPE || isIndex(name) || name === '__proto__' || (isRoot && SYSTEM_NAMES.has(name));
  return isReserved ? ESCAPE + name : name;
}

/** The inverse of `itemName`. */
export function fieldName(name: string): string {
  return name[0] === ESCAPE ? name.slice(1, name.endsWith(ESCAPE) ? -1 : undefined) : name;
}

/** The names under which an item stores a path of fields. */
export function itemPath(parts: readonly string[]): string[] {
  return parts.map((part, index) => itemName(part, index === 0));
}

/** The item id for an `_id`. Values that compare equal, such as 1 and 1.0, share it. */
export function itemIdOf(id: Value): string {
  if (id instanceof ObjectId) return id.hex;
  if (id instanceof BsonSymbol) return itemIdOf(id.text);
  const isUsable = (text: string): boolean =>
    text.length <= ID_LENGTH_MAX && !/^$|[/\\#?%\p{Cc}\p{Cs}]| $/u.test(text);
  if (typeof id === 'string' && id[0] !== ESCAPE && isUsable(id) && !OBJECT_ID.test(id)) return id;
  const key = ESCAPE + keyOf(id);
  return isUsable(key)
    ? key
    : `${ESCAPE}h${createHash('sha256').update(bytesOfText(key)).digest('base64url')}`;
}

/** A value as an item holds it. Numbers and dates are rounded or clamped in a way that keeps their order. */
export function jsonOf(value: Value): Json {
  if (typeof value === 'string' || typeof value === 'boolean' || value === null) return value;
  if (isNumeric(value)) {
    const number = toNumber(value);
    if (Number.isFinite(number)) return number + 0;
    return number > 0 ? Number.MAX_VALUE : -Number.MAX_VALUE;
  }
  if (isDoc(value)) return writeFields(value, {}, false);
  if (Array.isArray(value)) return value.map(jsonOf);
  switch (value.type) {
    case 'objectId':
      return value.hex;
    case 'date':
      return new Date(Math.max(ISO_MS_MIN, Math.min(ISO_MS_MAX, value.ms))).toISOString();
    case 'binData':
      return value.bytes.toString('base64');
    case 'symbol':
      return value.text;
    case 'undefined':
      return null;
    default:
      return toExtendedJson(value);
  }
}

/** What `jsonOf` loses; undefined if it loses nothing. */
export function annotationOf(value: Value): Json | undefined {
  if (typeof value === 'string' || typeof value === 'boolean' || value === null || isDoc(value))
    return undefined;
  if (typeof value === 'number') {
    if (isInt32(value)) return undefined;
    if (value === 0 || !Number.isFinite(value)) return `double:${value === 0 ? '-0' : value}`;
    return Number.isSafeInteger(value) ? 'double' : undefined;
  }
  if (typeof value === 'bigint') return Number.isSafeInteger(Number(value)) ? 'long' : `long:${value}`;
  if (Array.isArray(value)) {
    const annotations = value.map((element) => annotationOf(element) ?? null);
    return annotations.some((annotation) => annotation !== null) ? annotations : undefined;
  }
  switch (value.type) {
    case 'double':
      return 'double';
    case 'decimal':
      return `decimal:${value}`;
    case 'objectId':
      return 'oid';
    case 'date':
      return value.ms >= ISO_MS_MIN && value.ms <= ISO_MS_MAX ? 'date' : `date:${value.exact}`;
    case 'binData':
      return `binary:${value.subtype}`;
    default:
      return `bson:${encodeDocument(doc({ '': value })).toString('base64')}`;
  }
}

function writeFields(document: Doc, into: JsonObject, isRoot: boolean): JsonObject {
  for (const [field, value] of document) {
    const name = itemName(field, isRoot);
    into[name] = jsonOf(value);
    const annotation = annotationOf(value);
    if (annotation !== undefined) into[name + ANNOTATION] = annotation;
  }
  return into;
}

/** The item for a document that has an `_id`. */
export function toItem(document: Doc): JsonObject {
  return writeFields(document, { id: itemIdOf(document.get('_id') ?? null) }, true);
}

export const toItemText = (document: Doc): string => JSON.stringify(toItem(document));
export const toItemBytes = (document: Doc): Buffer =>
  document instanceof ReceivedDocument ? document.item : Buffer.from(toItemText(document));
export const fromItemText = (text: string, fields?: ReadonlySet<string>): Doc =>
  fromItem(JSON.parse(text), fields);

/** The document of an item, or only its top-level `fields`. An item without `_id` gets its `id` as `_id`. */
export function fromItem(item: JsonObject, fields?: ReadonlySet<string>): Doc {
  const document: Doc = new Map();
  if (fields === undefined || fields.has('_id')) {
    const id = String(item.id);
    document.set('_id', item._id === undefined && OBJECT_ID.test(id) ? new ObjectId(id) : id);
  }
  return readFields(item, document, true, fields);
}

/** The inverse of `fromProperties`. */
export const toProperties = (fields: Doc): JsonObject => writeFields(fields, {}, false);

/** The fields for some properties of an item, none of them a system property. */
export const fromProperties = (properties: JsonObject): Doc => readFields(properties, new Map(), false);

export function readFields(
  object: JsonObject,
  into: Doc,
  isRoot: boolean,
  fields?: ReadonlySet<string>,
): Doc {
  let annotated: string[] | undefined;
  for (const name in object) {
    if (name[name.length - ANNOTATION.length] === '@' && name.endsWith(ANNOTATION)) {
      annotated ??= [];
      annotated.push(name);
    } else if (fields?.has(fieldName(name)) !== false && !(isRoot && SYSTEM_NAMES.has(name))) {
      into.set(fieldName(name), plainValue(object[name] as Json));
    }
  }
  for (const key of annotated ?? []) {
    const name = key.slice(0, -ANNOTATION.length);
    const plain = into.get(fieldName(name));
    if (plain !== undefined) into.set(fieldName(name), annotatedValue(plain, object[name], object[key]));
  }
  return into;
}

function plainValue(json: Json): Value {
  if (typeof json === 'number')
    return (json | 0) !== json && Number.isSafeInteger(json) ? BigInt(json) : json;
  if (!isNested(json)) return typeof json === 'bigint' ? json : (plainScalar(json) ?? null);
  return Array.isArray(json) ? json.map(plainValue) : readFields(json, new Map(), false);
}

function annotatedValue(plain: Value, json: Json | undefined, annotation: Json | undefined): Value {
  if (Array.isArray(annotation) && Array.isArray(plain) && Array.isArray(json))
    return plain.map((element, index) => annotatedValue(element, json[index], annotation[index]));
  if (typeof annotation !== 'string') return plain;
  switch (annotation) {
    case 'oid':
      return typeof json === 'string' && OBJECT_ID.test(json) ? new ObjectId(json) : plain;
    case 'double':
      return typeof json === 'number' ? double(json) : plain;
    case 'long':
      return Number.isSafeInteger(json) ? BigInt(json as number) : plain;
    case 'date': {
      const ms = typeof json === 'string' && json[10] === 'T' && json.endsWith('Z') ? Date.parse(json) : NaN;
      return Number.isNaN(ms) ? plain : new DateTime(ms);
    }
  }
  const exact = exactValue(annotation, json);
  if (exact === undefined) return plain;
  const written = jsonOf(exact);
  return written === json || JSON.stringify(written) === JSON.stringify(json) ? exact : plain;
}

function exactValue(annotation: string, json: Json | undefined): MaybeValue {
  const [kind, detail = ''] = annotation.split(':');
  if (kind === 'double') return double(Number(detail));
  if (kind === 'decimal') return Decimal128.parse(detail);
  if (kind === 'binary' && typeof json === 'string')
    return new Binary(Buffer.from(json, 'base64'), Number(detail) & 255);
  if (/^-?\d{1,19}$/.test(detail) && fitsInt64(BigInt(detail)))
    return kind === 'date' ? new DateTime(BigInt(detail)) : BigInt(detail);
  try {
    return decodeDocument(Buffer.from(detail, 'base64')).get('');
  } catch (error) {
    if (error instanceof MongoError) return undefined;
    throw error;
  }
}

/**
 * Checks the `_id` and the depth of a document, and returns it with `_id` first. What it shares with
 * `stored` is not checked again.
 */
export function checkStorable(document: Doc, stored?: Doc): Doc {
  const id = document.get('_id');
  if (Array.isArray(id) || id instanceof Regex || id === UNDEFINED)
    fail('InvalidIdField', `The '_id' value cannot be of type ${typeName(id)}`);
  if (isDoc(id) && [...id.keys()].some((name) => /^\$(?!(ref|id|db)$)/.test(name)))
    fail('DollarPrefixedFieldName', "_id fields may not contain '$'-prefixed fields");
  if (document instanceof ReceivedDocument) return document;
  checkStoredDepth(document, 1, stored);
  return id === undefined || firstName(document) === '_id' ? document : new Map([['_id', id], ...document]);
}

/** Replaces the empty timestamps in the top-level fields other than `_id`, as MongoDB does. */
export function withTimestamps(document: Doc, next: () => Timestamp): Doc {
  // The transcoder leaves a document that has one to the decoder.
  if (document instanceof ReceivedDocument) return document;
  let result = document;
  for (const [name, value] of document)
    if (value instanceof Timestamp && value.t === 0 && value.i === 0 && name !== '_id')
      result = (result === document ? new Map(document) : result).set(name, next());
  return result;
}

function checkStoredDepth(value: Value, depth: number, stored: MaybeValue): void {
  if (value === stored || (!isDoc(value) && !Array.isArray(value))) return;
  if (depth > STORED_DEPTH_MAX)
    fail('Overflow', `Document exceeds maximum nesting depth of ${STORED_DEPTH_MAX}`);
  if (isDoc(value)) {
    for (const [name, field] of value)
      if (typeof field === 'object')
        checkStoredDepth(field, depth + 1, isDoc(stored) ? stored.get(name) : undefined);
  } else
    for (let at = 0; at < value.length; at++)
      checkStoredDepth(value[at] as Value, depth + 1, Array.isArray(stored) ? stored[at] : undefined);
}

const ANNOTATION_WORK = 256;

/** `jsonOf` in steps. With `root`, it adds the fields of a document to that item. */
export function* jsonSteps(value: Doc | Value[], root?: JsonObject): Steps<JsonObject | Json[]> {
  const into: JsonObject | Json[] = Array.isArray(value) ? [] : (root ?? {});
  const add = (json: Json, member: Value, field: string): void => {
    if (Array.isArray(into)) into.push(json);
    else {
      const [name, annotation] = [itemName(field, root !== undefined), annotationOf(member)];
      into[name] = json;
      if (annotation !== undefined) into[name + ANNOTATION] = annotation;
    }
  };
  yield* memberSteps<Value>(
    value,
    (member, field) => add(jsonOf(member), member, field),
    function* (member, field) {
      add(yield* jsonSteps(member as Doc | Value[]), member, field);
    },
  );
  return into;
}

/** `toItemBytes` in steps. */
export function* toItemSteps(document: Doc): Steps<Buffer> {
  return yield* stringifySteps(yield* jsonSteps(document, { id: itemIdOf(document.get('_id') ?? null) }));
}

/** `fromItemText` in steps. `wanted` are the item's properties that hold `fields`. */
export function* fromItemSteps(
  text: Buffer,
  fields?: ReadonlySet<string>,
  wanted?: ReadonlySet<string>,
): Steps<Doc> {
  return yield* fromParsedItemSteps(yield* parseSteps(text, { wanted }), fields);
}

/** `fromItem` in steps. */
export function* fromParsedItemSteps(item: JsonObject, fields?: ReadonlySet<string>): Steps<Doc> {
  const root = fromItem({ id: item.id as Json, ...(item._id !== undefined && { _id: null }) }, fields);
  const isField = (name: string) => !SYSTEM_NAMES.has(name) && fields?.has(fieldName(name)) !== false;
  return yield* valueSteps(item, root, isField);
}

function* valueSteps<T extends Doc | Value[]>(
  json: JsonObject | Json[],
  into: T,
  isField?: (name: string) => boolean,
): Steps<T> {
  const annotated: string[] = [];
  const add = (value: Value, name: string): void => {
    if (Array.isArray(into)) into.push(value);
    else if (name.endsWith(ANNOTATION)) annotated.push(name.slice(0, -ANNOTATION.length));
    else if (isField?.(name) !== false) into.set(fieldName(name), value);
  };
  yield* memberSteps<Json>(
    json,
    (member, name) => add(plainValue(member), name),
    function* (member, name) {
      add(
        yield* valueSteps<Doc | Value[]>(
          member as JsonObject | Json[],
          Array.isArray(member) ? [] : new Map(),
        ),
        name,
      );
    },
  );
  if (Array.isArray(into) || Array.isArray(json)) return into;
  for (const [at, name] of annotated.entries()) {
    const plain = into.get(fieldName(name));
    if (plain !== undefined)
      into.set(fieldName(name), yield* annotatedSteps(plain, json[name], json[name + ANNOTATION]));
    if (at % (WORK_PER_TURN / ANNOTATION_WORK) === 0) yield;
  }
  return into;
}

function* annotatedSteps(plain: Value, json: Json | undefined, annotation: Json | undefined): Steps<Value> {
  if (!Array.isArray(annotation) || !Array.isArray(plain) || !Array.isArray(json))
    return annotatedValue(plain, json, annotation);
  let at = 0;
  return yield* mapSteps(plain, ANNOTATION_WORK, (element) =>
    annotatedValue(element, json[at], annotation[at++]),
  );
}
