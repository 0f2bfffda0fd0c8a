import {
  beforeCopying,
  endOfDecodedString,
  finish,
  type Json,
  memberSteps,
  StepCounter,
  type Steps,
} from '../../../base/index.ts';
import { Decimal128 } from './decimal128.ts';
import { DEPTH_MAX, decodeDocument } from './decode.ts';
import { fail } from './mongo-error.ts';
import {
  Binary,
  BsonSymbol,
  Code,
  DateTime,
  DbPointer,
  type Doc,
  double,
  firstName,
  fitsInt64,
  isDoc,
  isInt32,
  MAX_KEY,
  type MaybeValue,
  MIN_KEY,
  ObjectId,
  Regex,
  ScopedCode,
  Timestamp,
  toNumber,
  UNDEFINED,
  type Value,
  valueAtPath,
  wholeNumber,
} from './values.ts';

/** The last millisecond of the year 9999. */
export const ISO_MS_MAX = 253_402_300_799_999;
/** The first millisecond of the year 1. */
const ISO_MS_MIN = -62_135_596_800_000;
const SHOWN_MAX = 200;

/** Extended JSON v2. The relaxed form writes numbers and dates naturally where no digit is lost. */
export function toExtendedJson(value: Value, isRelaxed = true): Json {
  if (value === null || typeof value === 'string' || typeof value === 'boolean') return value;
  if (Array.isArray(value)) return value.map((element) => toExtendedJson(element, isRelaxed));
  if (isDoc(value))
    return Object.fromEntries([...value].map(([name, field]) => [name, toExtendedJson(field, isRelaxed)]));
  if (typeof value === 'bigint')
    return isRelaxed && Number.isSafeInteger(Number(value)) ? Number(value) : { $numberLong: `${value}` };
  if (typeof value === 'number' || value.type === 'double') {
    const number = toNumber(value);
    if (isRelaxed && Number.isFinite(number)) return number;
    return isInt32(value)
      ? { $numberInt: `${number}` }
      : { $numberDouble: Object.is(number, -0) ? '-0.0' : `${number}` };
  }
  switch (value.type) {
    case 'decimal':
      return { $numberDecimal: value.toString() };
    case 'objectId':
      return { $oid: value.hex };
    case 'date':
      return isRelaxed && value.ms >= 0 && value.ms <= ISO_MS_MAX
        ? { $date: new Date(value.ms).toISOString() }
        : { $date: { $numberLong: `${value.exact}` } };
    case 'timestamp':
      return { $timestamp: { t: value.t, i: value.i } };
    case 'binData':
      beforeCopying(value.bytes.length);
      return {
        $binary: {
          base64: value.bytes.toString('base64'),
          subType: value.subtype.toString(16).padStart(2, '0'),
        },
      };
    case 'regex':
      return { $regularExpression: { pattern: value.pattern, options: value.flags } };
    case 'symbol':
      return { $symbol: value.text };
    case 'javascript':
      return { $code: value.text };
    case 'javascriptWithScope':
      return { $code: value.text, $scope: toExtendedJson(value.scope, isRelaxed) };
    case 'dbPointer':
      return { $dbPointer: { $ref: value.namespace, $id: { $oid: value.id.hex } } };
    case 'raw':
      return toExtendedJson(decodeDocument(value.bytes), isRelaxed);
    case 'undefined':
      return { $undefined: true };
    default:
      return { [`$${value.type}`]: 1 };
  }
}

/**
 * Extended JSON text for editing: it keeps the order of fields, and only an int32 is a bare number, so that
 * a number keeps its type whatever digits replace it.
 */
export function toTypedText(value: Value): string {
  if (Array.isArray(value)) return `[${value.map(toTypedText).join(',')}]`;
  if (isDoc(value)) {
    const fields = [...value].map(([name, field], at) => `${nameText(name, at === 0)}:${toTypedText(field)}`);
    return `{${fields.join(',')}}`;
  }
  if (value instanceof DateTime && value.ms >= ISO_MS_MIN && value.ms <= ISO_MS_MAX)
    return `{"$date":"${new Date(value.ms).toISOString()}"}`;
  return JSON.stringify(toExtendedJson(value, isInt32(value)));
}

/** Relaxed Extended JSON as `mongoexport` writes it, but a long keeps its wrapper, and so its type. */
export function toFileText(value: Value): string {
  if (typeof value === 'string') {
    beforeCopying(value.length);
    return JSON.stringify(value);
  }
  if (Array.isArray(value)) return `[${value.map(toFileText).join(',')}]`;
  if (isDoc(value)) {
    let text = '';
    for (const [name, field] of value)
      text += `${text && ','}${nameText(name, text === '')}:${toFileText(field)}`;
    return `{${text}}`;
  }
  const json = toExtendedJson(value, typeof value !== 'bigint' && !(value instanceof ScopedCode));
  if (value instanceof Binary) {
    // Base64 needs no escapes, and `JSON.stringify` would copy it twice.
    const { base64, subType } = (json as { $binary: Record<string, string> }).$binary;
    return `{"$binary":{"base64":"${base64}","subType":"${subType}"}}`;
  }
  if (typeof json !== 'number' || isInt32(value)) return JSON.stringify(json);
  return Object.is(json, -0) ? '-0.0' : String(json).replace(/^-?\d+$/, '$&.0');
}

/** Applies `toFileText` or `toTypedText` to each value, in steps. */
export function* extendedTextSteps(values: Value[], toText: (value: Value) => string): Steps<string[]> {
  const texts: string[] = [];
  yield* memberSteps<Value>(
    values,
    (value) => texts.push(toText(value)),
    function* (value) {
      texts.push(yield* containerText(value as Doc | Value[], toText));
    },
  );
  return texts;
}

/** A longer text is not worth copying. */
const JOINED_LENGTH_MAX = 64 << 10;

/**
 * Concatenation copies nothing, but keeps every piece, and short pieces take several times their length. So
 * the short members of each step are joined into one text.
 */
function* containerText(container: Doc | Value[], toText: (value: Value) => string): Steps<string> {
  const isArray = Array.isArray(container);
  const pieces: string[] = [];
  let [text, count] = ['', 0];
  const flush = (): void => {
    text += pieces.splice(0).join('');
  };
  const add = (member: string, name: string): void => {
    if (count > 0) pieces.push(',');
    if (!isArray) pieces.push(nameText(name, count === 0), ':');
    count++;
    if (member.length <= JOINED_LENGTH_MAX) pieces.push(member);
    else {
      flush();
      text += member;
    }
  };
  const steps = memberSteps<Value>(
    container,
    (member, name) => add(toText(member), name),
    function* (member, name) {
      add(yield* containerText(member as Doc | Value[], toText), name);
    },
  );
  for (const _ of steps) {
    flush();
    yield;
  }
  flush();
  return isArray ? `[${text}]` : `{${text}}`;
}

/** Applies `toExtendedJson` to each member, in steps. */
export function* extendedJsonSteps(container: Doc | Value[]): Steps<Json[]> {
  const members: Json[] = [];
  yield* memberSteps<Value>(
    container,
    (member) => members.push(toExtendedJson(member)),
    function* (member) {
      const inner = yield* extendedJsonSteps(member as Doc | Value[]);
      const names = isDoc(member) ? [...member.keys()] : undefined;
      members.push(names ? Object.fromEntries(names.map((name, at) => [name, inner[at] as Json])) : inner);
    },
  );
  return members;
}

/** A first field such as `$date` gives its document another type, unless its dollar sign is escaped. */
function nameText(name: string, isFirst: boolean): string {
  return isFirst && WRAPPERS.has(name) ? `"\\u0024${name.slice(1)}"` : JSON.stringify(name);
}

/** A value as error messages show it, cut if long. */
export function show(value: MaybeValue): string {
  let text: string;
  if (value === undefined) text = 'missing';
  else if (value instanceof ObjectId) text = `ObjectId('${value.hex}')`;
  else if (typeof value === 'bigint' || value instanceof Decimal128) text = String(value);
  else if (isDoc(value))
    text = `{ ${[...value].map(([name, field]) => `${name}: ${show(field)}`).join(', ')} }`;
  else if (Array.isArray(value)) text = `[ ${value.slice(0, SHOWN_MAX).map(show).join(', ')} ]`;
  else text = JSON.stringify(toExtendedJson(value));
  return text.length > SHOWN_MAX ? `${text.slice(0, SHOWN_MAX)}...` : text;
}

const malformed = (value: MaybeValue): never =>
  fail('FailedToParse', `Invalid value in Extended JSON: ${show(value)}`);
const textOf = (value: MaybeValue, form = /^/): string =>
  typeof value === 'string' && form.test(value) ? value : malformed(value);
const member = (value: Value, name: string): MaybeValue => valueAtPath(value, [name]);
const uint32Of = (value: MaybeValue): number =>
  toNumber(value) >>> 0 === toNumber(value) ? toNumber(value) : malformed(value);

function integerOf(value: Value, bits: number): bigint {
  const integer = BigInt(textOf(value, /^[+-]?\d{1,20}$/));
  return BigInt.asIntN(bits, integer) === integer ? integer : malformed(value);
}

const WRAPPERS = new Map(
  Object.entries<(value: Value, whole: Doc) => Value>({
    $oid: (value) => new ObjectId(textOf(value, /^[\da-f]{24}$/i).toLowerCase()),
    $numberInt: (value) => Number(integerOf(value, 32)),
    $numberLong: (value) => integerOf(value, 64),
    $numberDouble: (value) => double(toNumber(Decimal128.parse(textOf(value)) ?? malformed(value))),
    $numberDecimal: (value) => Decimal128.parse(textOf(value)) ?? malformed(value),
    $date: (value) => {
      if (typeof value === 'bigint') return new DateTime(value);
      return new DateTime(
        wholeNumber(typeof value === 'string' ? Date.parse(value) : value) ?? malformed(value),
      );
    },
    $timestamp: (value) => new Timestamp(uint32Of(member(value, 't')), uint32Of(member(value, 'i'))),
    $binary: (value, whole) =>
      new Binary(
        Buffer.from(textOf(member(value, 'base64') ?? value), 'base64'),
        Number.parseInt(textOf(member(value, 'subType') ?? whole.get('$type'), /^[\da-f]{1,2}$/i), 16),
      ),
    $uuid: (value) =>
      new Binary(Buffer.from(textOf(textOf(value).replaceAll('-', ''), /^[\da-f]{32}$/i), 'hex'), 4),
    $regularExpression: (value) =>
      new Regex(textOf(member(value, 'pattern')), textOf(member(value, 'options'))),
    $symbol: (value) => new BsonSymbol(textOf(value)),
    $code: (value, whole) => {
      const scope = whole.get('$scope');
      return isDoc(scope) ? new ScopedCode(textOf(value), scope) : new Code(textOf(value));
    },
    $dbPointer: (value) => {
      const id = member(value, '$id');
      return id instanceof ObjectId ? new DbPointer(textOf(member(value, '$ref')), id) : malformed(value);
    },
    $minKey: () => MIN_KEY,
    $maxKey: () => MAX_KEY,
    $undefined: () => UNDEFINED,
  }),
);

/** Parses Extended JSON, keeping field order and telling `5` from `5.0`. */
export function parseExtendedJson(text: string): Value {
  return finish(parseExtendedSteps(text));
}

const VALUES_PER_STEP = 256;

export function* parseExtendedSteps(text: string): Steps<Value> {
  try {
    JSON.parse(text);
  } catch (error) {
    fail('FailedToParse', (error as Error).message);
  }
  // The text is valid, so commas and colons can be skipped.
  const tokens = /"[^"\\]*"|["[\]{}]|[\w.+-]+/g;
  const next = (): string => {
    const token = tokens.exec(text)?.[0] ?? '';
    if (token !== '"') return token;
    // Millions of escapes would overflow the stack of a regular expression.
    const start = tokens.lastIndex - 1;
    tokens.lastIndex = endOfDecodedString(text, start);
    return text.slice(start, tokens.lastIndex);
  };
  const counter = new StepCounter(VALUES_PER_STEP);
  const opens = (token: string): boolean => token === '[' || token === '{';
  function* read(first: string, depth: number): Steps<Value> {
    const into: Doc | Value[] = first === '[' ? [] : new Map();
    const opening = next();
    for (let token = opening; token !== ']' && token !== '}'; token = next()) {
      if (depth >= DEPTH_MAX) fail('Overflow', `JSON is nested deeper than ${DEPTH_MAX} levels`);
      const start = Array.isArray(into) ? token : next();
      const value = opens(start) ? yield* read(start, depth + 1) : scalarOf(start);
      if (Array.isArray(into)) into.push(value);
      else into.set(stringOf(token), value);
      counter.add();
      if (counter.isDue()) yield;
    }
    if (Array.isArray(into) || opening[1] !== '$') return into;
    const name = firstName(into);
    return WRAPPERS.get(name)?.(into.get(name) as Value, into) ?? into;
  }
  const first = next();
  return opens(first) ? yield* read(first, 0) : scalarOf(first);
}

/** A short name is copied. A long slice would keep the whole text in memory. */
function stringOf(token: string): string {
  return token.length < 15 && !token.includes('\\') ? token.slice(1, -1) : JSON.parse(token);
}

function scalarOf(token: string): Value {
  if (/^\d{1,9}$/.test(token)) return Number(token);
  const value = JSON.parse(token) as Value;
  if (typeof value !== 'number') return value;
  if (!/^-?\d{1,19}$/.test(token) || !fitsInt64(BigInt(token))) return double(value);
  return isInt32(value + 0) ? value + 0 : BigInt(token);
}
