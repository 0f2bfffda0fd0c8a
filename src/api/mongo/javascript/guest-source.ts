/**
 * What answers the questions of `ScriptCalls` inside the sandbox, as source text. It turns the JSON of
 * script-values.ts into the values that MongoDB gives to a script, calls the function, and encodes its
 * result.
 */
import { GUEST_LIBRARY } from './guest-library.ts';
import { GUEST_TYPES } from './guest-types.ts';

/** The codes that the guest reports besides `JSInterpreterFailure`. */
export const GUEST_ERROR_CODES = [2, 8, 10232, 10270, 10334, 10430, 10448, 17260, 17279];

/**
 * Text that does not begin with `function` is a body, whose last statement gives the result if it is an
 * expression and the body has no `return`. That statement is the longest end that compiles as an expression.
 */
const FUNCTIONS = String.raw`
const functions = new Map();

function compiled(body) {
  try {
    return Function(body);
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
  }
}

function hasReturn(body) {
  try {
    Function('eval(arguments[0])')('throw 0;' + body);
  } catch (error) {
    return error !== 0;
  }
}

function compile(source) {
  let text = source.replace(/^(?:\s+|\/\*[^]*?\*\/|\/\/.*)*/, '').trimEnd();
  while (text.endsWith(';')) text = text.slice(0, -1).trimEnd();
  if (text === '') throw SyntaxError('the function has no text');
  if (/^(?:async\s+)?function\b/.test(text)) {
    const value = (0, eval)('(' + text + '\n)');
    return typeof value === 'function' ? value : refuse(10232, 'not a function');
  }
  for (const { index } of hasReturn(source) ? [] : text.matchAll(/^|(?<=[;}\n])/g)) {
    const last = '\nreturn (' + text.slice(index) + '\n)';
    const whole = compiled(last) && compiled(text.slice(0, index) + last);
    if (whole) return whole;
  }
  return Function(source);
}

function functionOf(source) {
  if (!functions.has(source)) functions.set(source, compile(source));
  return functions.get(source);
}
`;

/**
 * A document decodes a field when the script first reads it. As in MongoDB, one that the script has not
 * changed, and of which it has read no array or document, is returned as it came.
 */
const DECODING = `
const origins = new WeakMap();

function documentOf(parts) {
  const fields = new Map();
  for (let at = 1; at < parts.length; at += 2) fields.set(parts[at], parts[at + 1]);
  const unread = new Set(fields.keys());
  const origin = { parts, fields, isAltered: false };
  const target = {};
  function read(name) {
    if (!unread.has(name)) return;
    const given = fields.get(name);
    const value = decode(given);
    unread.delete(name);
    if (Array.isArray(given) && (given[0] === 'array' || given[0] === 'object')) origin.isAltered = true;
    Reflect.defineProperty(target, name, { value, writable: true, enumerable: true, configurable: true });
  }
  function alter(name) {
    read(name);
    origin.isAltered = true;
  }
  const has = (name) => unread.has(name) || Object.hasOwn(target, name);
  const document = new Proxy(target, {
    get: (_, name, receiver) => (read(name), Reflect.get(target, name, receiver)),
    has: (_, name) => unread.has(name) || name in target,
    set: (_, name, value, receiver) => (read(name), Reflect.set(target, name, value, receiver)),
    getOwnPropertyDescriptor: (_, name) => unread.has(name)
      ? { get: () => document[name], enumerable: true, configurable: true }
      : Reflect.getOwnPropertyDescriptor(target, name),
    defineProperty: (_, name, how) => (alter(name), Reflect.defineProperty(target, name, how)),
    deleteProperty: (_, name) => (alter(name), Reflect.deleteProperty(target, name)),
    preventExtensions: () => ([...unread].forEach(read), Reflect.preventExtensions(target)),
    ownKeys: () => [...new Set([...fields.keys(), ...Reflect.ownKeys(target)])].filter(has),
  });
  origins.set(document, origin);
  return document;
}

function decode(given) {
  if (!Array.isArray(given)) return given;
  const first = given[1], second = given[2];
  switch (given[0]) {
    case 'array': return given.slice(1).map(decode);
    case 'object': return documentOf(given);
    case 'double': return Number(first);
    case 'date': return new Date(Number(first));
    case 'regex': return new RegExp(first, second);
    case 'symbol': return first;
    case 'javascript':
    case 'javascriptWithScope': return functionOf(first);
    case 'long': return NumberLong(first);
    case 'decimal': return NumberDecimal(first);
    case 'objectId': return ObjectId(first);
    case 'timestamp': return Timestamp(first, second);
    case 'binData': return HexData(first, second);
    case 'dbPointer': return { ns: first, id: decode(second) };
    case 'minKey': return MinKey;
    case 'maxKey': return MaxKey;
  }
}
`;

/** A number is a double, unless it is whole and stands in a field of a document that held an int. */
const ENCODING = `
const DEPTH_MAX = 150;
const BYTES_MAX = (16 << 20) + (16 << 10);
/** Of the result's strings. A result that they make too large is refused before it is copied. */
let textLength;
const isInt = (value) => typeof value === 'number' && Object.is(value | 0, value);

function encode(value, depth) {
  switch (typeof value) {
    case 'undefined': return depth === 0 ? null : ['undefined'];
    case 'string':
      textLength += value.length;
      if (textLength > BYTES_MAX) refuse(depth === 0 ? 10334 : 17260, 'The result is too large for BSON');
      return value;
    case 'boolean': return value;
    case 'number':
      if (Object.is(value, -0)) return ['double', '-0'];
      if (!Number.isFinite(value)) return ['double', String(value)];
      return isInt(value) ? ['double', value] : value;
    case 'bigint':
    case 'symbol': return refuse(2, 'BSON has no type for a ' + typeof value);
  }
  if (value === null) return null;
  if (encodings.has(value)) return encodings.get(value)();
  if (typeof value === 'function') return ['javascript', String(value)];
  if (value instanceof Date) return ['date', String(value.getTime() || 0)];
  if (value instanceof RegExp) return ['regex', value.source, value.flags];
  if (depth >= DEPTH_MAX) refuse(17279, 'The result is nested too deeply for BSON, or has a cycle');
  if (!Array.isArray(value)) return encodeFields(value, depth);
  const parts = ['array'];
  for (let at = 0; at < value.length; at++) if (at in value) parts.push(encode(value[at], depth + 1));
  return parts;
}

function encodeFields(object, depth) {
  const origin = origins.get(object);
  if (origin !== undefined && !origin.isAltered) return origin.parts;
  const names = Object.keys(object);
  if (depth === 0 && names.includes('_id')) names.unshift(...names.splice(names.indexOf('_id'), 1));
  const parts = ['object'];
  for (const name of names) {
    const value = object[name];
    parts.push(name, isInt(value) && isInt(origin?.fields.get(name)) ? value : encode(value, depth + 1));
  }
  return parts;
}
`;

const ANSWERING = `
const FORMS = {
  call: (called, values) => called.apply({}, values),
  fold: (called, [first, rows]) => rows.reduce((state, row) => called.call({}, state, ...row), first),
  test(called, document) {
    globalThis.obj = document;
    globalThis.fullObject = true;
    return Boolean(called.call(document));
  },
};

return function ({ form, source, given }) {
  textLength = 0;
  try {
    return { value: encode(FORMS[form](functionOf(source), decode(given)), 0) };
  } catch (error) {
    if (codes.has(error)) return { code: codes.get(error), message: error.message };
    if (error instanceof Error) return { message: String(error) };
    return { code: Object(error) === error ? undefined : 8, message: 'uncaught exception: ' + String(error) };
  }
};
`;

export const GUEST_SOURCE = `(function () {
'use strict';
${GUEST_TYPES}${GUEST_LIBRARY}${FUNCTIONS}${DECODING}${ENCODING}${ANSWERING}
})()`;
