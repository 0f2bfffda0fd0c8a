/**
 * BSON values as the JSON that passes to and from the sandbox.
 *
 * Strings, booleans, null and most numbers stand for themselves, and a number is an int if it fits one. Any
 * other value is a list that begins with the name of its type. Unlike Extended JSON, this keeps the order of
 * fields with numeric names, and no field name has a meaning.
 */
import type { Json } from '../../../base/index.ts';
import {
  Binary,
  BsonSymbol,
  Code,
  DateTime,
  DbPointer,
  Decimal128,
  type Doc,
  decodeDocument,
  double,
  fail,
  fitsInt64,
  isDoc,
  MAX_KEY,
  MIN_KEY,
  ObjectId,
  Regex,
  ScopedCode,
  Timestamp,
  UNDEFINED,
  type Value,
} from '../bson/index.ts';

export function toGuest(value: Value): Json {
  if (typeof value === 'bigint') return ['long', String(value)];
  if (Object.is(value, -0)) return ['double', '-0'];
  if (typeof value === 'number') return Number.isFinite(value) ? value : ['double', String(value)];
  if (typeof value !== 'object' || value === null) return value;
  if (Array.isArray(value)) return ['array', ...value.map(toGuest)];
  if (isDoc(value)) {
    const parts: Json[] = ['object'];
    for (const [name, field] of value) parts.push(name, toGuest(field));
    return parts;
  }
  switch (value.type) {
    case 'double':
      return [value.type, value.value];
    case 'decimal':
      return [value.type, value.toString()];
    case 'objectId':
      return [value.type, value.hex];
    case 'date':
      return [value.type, String(value.exact)];
    case 'timestamp':
      return [value.type, value.t, value.i];
    case 'binData':
      return [value.type, value.subtype, value.bytes.toString('hex')];
    case 'regex':
      return [value.type, value.pattern, value.flags];
    case 'symbol':
    case 'javascript':
      return [value.type, value.text];
    case 'javascriptWithScope':
      return [value.type, value.text, toGuest(value.scope)];
    case 'dbPointer':
      return [value.type, value.namespace, toGuest(value.id)];
    case 'raw':
      return toGuest(decodeDocument(Buffer.from(value.bytes)));
    default:
      return [value.type];
  }
}

/** A script can tamper with the code that encodes its result, so this checks every part. */
export function fromGuest(given: Json | undefined): Value {
  if (typeof given === 'string') return given.toWellFormed();
  if (given === null || typeof given === 'number' || typeof given === 'boolean') return given;
  if (!Array.isArray(given)) return malformed();
  const [type, first, second] = given;
  switch (type) {
    case 'array':
      return given.slice(1).map(fromGuest);
    case 'object':
      return documentOf(given);
    case 'double':
      return double(typeof first === 'number' ? first : Number(textOf(first)));
    case 'long':
      return longOf(first);
    case 'decimal':
      return Decimal128.parse(textOf(first, /^.{1,8192}$/)) ?? malformed();
    case 'objectId':
      return new ObjectId(textOf(first, /^[\da-f]{24}$/));
    case 'date':
      return new DateTime(longOf(first));
    case 'timestamp':
      return new Timestamp(unsignedOf(first, 32), unsignedOf(second, 32));
    case 'binData':
      return new Binary(Buffer.from(textOf(second), 'hex'), unsignedOf(first, 8));
    case 'regex':
      return new Regex(nameOf(first), textOf(second, /^[a-z]*$/));
    case 'symbol':
      return new BsonSymbol(textOf(first));
    case 'javascript':
      return new Code(textOf(first));
    case 'javascriptWithScope': {
      const scope = fromGuest(second);
      return isDoc(scope) ? new ScopedCode(textOf(first), scope) : malformed();
    }
    case 'dbPointer': {
      const id = fromGuest(second);
      return id instanceof ObjectId ? new DbPointer(textOf(first), id) : malformed();
    }
    default:
      return [MIN_KEY, MAX_KEY, UNDEFINED].find((marker) => marker.type === type) ?? malformed();
  }
}

function documentOf(parts: readonly Json[]): Doc {
  const document: Doc = new Map();
  for (let at = 1; at < parts.length; at += 2) document.set(nameOf(parts[at]), fromGuest(parts[at + 1]));
  return document;
}

function textOf(given: Json | undefined, form?: RegExp): string {
  return typeof given === 'string' && form?.test(given) !== false ? given.toWellFormed() : malformed();
}

/** A text that BSON ends with a null byte. */
function nameOf(given: Json | undefined): string {
  const name = textOf(given);
  return name.includes('\0') ? fail(16985, 'A name from JavaScript has a null character') : name;
}

function longOf(given: Json | undefined): bigint {
  const value = BigInt(textOf(given, /^-?\d{1,19}$/));
  return fitsInt64(value) ? value : malformed();
}

function unsignedOf(given: Json | undefined, bits: number): number {
  return typeof given === 'number' && given >>> 0 === given && given < 2 ** bits ? given : malformed();
}

function malformed(): never {
  return fail('JSInterpreterFailure', 'The result of the JavaScript function is no BSON value');
}
