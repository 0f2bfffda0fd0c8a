import {
  BsonSymbol,
  byteLengthOf,
  Code,
  compareStrings,
  DateTime,
  fail,
  heapSize,
  isNullish,
  isNumeric,
  type MaybeValue,
  Timestamp,
  toNumber,
  typeName,
} from '../bson/index.ts';
import { convertTo, formatDouble } from './conversion.ts';
import {
  checkValueSize,
  listed,
  MEMORY_BYTES_MAX,
  named,
  needInteger,
  needNumber,
  needString,
  nullable,
  type Operator,
  type Operators,
} from './operator.ts';

const WHITESPACE =
  '\0 \t\n\v\f\r\u00a0\u1680\u2000\u2001\u2002\u2003\u2004\u2005\u2006\u2007\u2008\u2009\u200a';

/** The implicit conversion of the older string operators. */
function coerced(value: MaybeValue): string {
  if (isNullish(value)) return '';
  if (value instanceof Code || value instanceof BsonSymbol) return value.text;
  if (value instanceof Timestamp) return `Timestamp(${value.t}, ${value.i})`;
  if (typeName(value) === 'double')
    return formatDouble(toNumber(value), 6).replace('Infinity', 'inf').toLowerCase();
  if (typeof value === 'string' || isNumeric(value) || value instanceof DateTime)
    return convertTo('string', value) as string;
  return fail(16007, `can't convert from BSON type ${typeName(value)} to String`);
}

const upper = (value: MaybeValue): string => coerced(value).replace(/[a-z]+/g, (run) => run.toUpperCase());

function trimming(isLeft: boolean, isRight: boolean): Operator {
  return named('input chars?', ({ input, chars = WHITESPACE }, name) => {
    if (isNullish(input)) return null;
    const points = [...needString(input, name, 50699)];
    if (isNullish(chars)) return null;
    const dropped = new Set(needString(chars, name, 50700));
    const isKept = (point: string): boolean => !dropped.has(point);
    const first = points.findIndex(isKept);
    return first < 0
      ? ''
      : points.slice(isLeft ? first : 0, isRight ? points.findLastIndex(isKept) + 1 : undefined).join('');
  });
}

function indexing(
  code: number,
  find: (text: string, part: string, start: number, end: number) => number,
): Operator {
  return listed(2, 4, ([text, part, ...bounds], name) => {
    if (isNullish(text)) return null;
    const strings = [needString(text, name, code), needString(part, name, code + 1)] as const;
    const [start = 0, end = Infinity] = bounds.map((bound) => needInteger(bound, name, 40096, 0));
    return find(...strings, start, end);
  });
}

function replacing(replace: (text: string, find: string, replacement: string) => string): Operator {
  return named('input find replacement', ({ input, find, replacement }, name) => {
    const values = [input, find, replacement];
    const texts = values.map((value, index) =>
      isNullish(value) ? '' : needString(value, name, 51746 - index),
    );
    return values.some(isNullish) ? null : replace(...(texts as [string, string, string]));
  });
}

const substringOfBytes = listed(3, 3, ([text, from, count], name) => {
  const bytes = Buffer.from(coerced(text));
  const start = Math.trunc(toNumber(needNumber(from, name, 16034)));
  const length = Math.trunc(toNumber(needNumber(count, name, 16035)));
  if (!(start >= 0)) fail(50752, `${name}: starting index must be non-negative`);
  const end = length >= 0 ? start + length : bytes.length;
  if ((bytes[start] ?? 0) >> 6 === 2) fail(28656, `${name}: the range starts inside a UTF-8 character`);
  if ((bytes[end] ?? 0) >> 6 === 2) fail(28657, `${name}: the range ends inside a UTF-8 character`);
  return bytes.subarray(start, end).toString();
});

export const STRING_OPERATORS: Operators = {
  $concat: listed(0, Infinity, (values, name) => {
    let text = '';
    for (const value of values) {
      if (isNullish(value)) return null;
      text += needString(value, name, 16702);
      checkValueSize(text.length);
    }
    return text;
  }),
  $split: nullable(2, 2, ([text, by], name, scope) => {
    const whole = needString(text, name, 40085);
    const separator = needString(by, name, 40086) || fail(40087, '$split requires a non-empty separator');
    const parts = whole.split(separator, MEMORY_BYTES_MAX / heapSize(''));
    scope.charge(parts);
    return parts;
  }),
  $strLenBytes: listed(1, 1, ([text], name) => byteLengthOf(needString(text, name, 34473))),
  $strLenCP: listed(
    1,
    1,
    ([text], name) => needString(text, name, 34471).replace(/[\udc00-\udfff]/g, '').length,
  ),
  $toUpper: listed(1, 1, ([text]) => upper(text)),
  $toLower: listed(1, 1, ([text]) => coerced(text).replace(/[A-Z]+/g, (run) => run.toLowerCase())),
  $strcasecmp: listed(2, 2, ([a, b]) => Math.sign(compareStrings(upper(a), upper(b)))),
  $trim: trimming(true, true),
  $ltrim: trimming(true, false),
  $rtrim: trimming(false, true),
  $substr: substringOfBytes,
  $substrBytes: substringOfBytes,
  $substrCP: listed(3, 3, ([text, from, count], name) => {
    const points = [...coerced(text)];
    const start = needInteger(needNumber(from, name, 34450), name, 34451);
    const length = needInteger(needNumber(count, name, 34452), name, 34453);
    needInteger(length, name, 34454, 0);
    return points.slice(needInteger(start, name, 34455, 0), start + length).join('');
  }),
  $indexOfBytes: indexing(40091, (text, part, start, end) => {
    const bytes = Buffer.from(text).subarray(0, end);
    return start > bytes.length ? -1 : bytes.indexOf(part, start);
  }),
  $indexOfCP: indexing(40093, (text, part, start, end) => {
    const points = [...text].slice(0, end);
    const window = points.slice(start).join('');
    const at = window.indexOf(part);
    return at < 0 || start > points.length ? -1 : start + [...window.slice(0, at)].length;
  }),
  $replaceOne: replacing((text, find, replacement) => text.replace(find, () => replacement)),
  $replaceAll: replacing((text, find, replacement) => {
    const pieces = find === '' ? ['', ...text, ''] : text.split(find);
    checkValueSize(text.length + pieces.length * replacement.length);
    return pieces.join(replacement);
  }),
};
