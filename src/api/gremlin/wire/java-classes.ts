/**
 * GraphSON 1 with types, which only the Java driver speaks. Each object names its Java class in `@class`.
 * Every other value, except strings, booleans, ints and doubles, is sent as the pair `[class, value]`.
 */
import { isJsonObject, isNested, type Json } from '../../../base/index.ts';
import { fail } from '../errors.ts';
import { checkDepth } from './format.ts';

const CLASS = '@class';
const FIRST_BYTES = `{"${CLASS}"`;
/** The GraphSON 2 type for each Java class, by the class's simple name. */
const GRAPHSON_TYPES = new Map([
  ['Long', 'g:Int64'],
  ['Short', 'gx:Int16'],
  ['Byte', 'gx:Byte'],
  ['Float', 'g:Float'],
  ['BigInteger', 'gx:BigInteger'],
  ['BigDecimal', 'gx:BigDecimal'],
]);

export function hasJavaClasses(body: Buffer): boolean {
  return body.toString('latin1', 0, FIRST_BYTES.length) === FIRST_BYTES;
}

/** Converts a request to GraphSON 2. */
export function withoutJavaClasses(json: Json, depth = 0): Json {
  if (!isNested(json)) return json;
  checkDepth(depth);
  const convert = (member: Json = null): Json => withoutJavaClasses(member, depth + 1);
  if (isJsonObject(json)) {
    const members = Object.entries(json).filter(([name]) => name !== CLASS);
    return Object.fromEntries(members.map(([name, member]) => [name, convert(member)]));
  }
  const [className, value = null] = json;
  if (typeof className !== 'string' || json.length !== 2) fail('malformed', 'Expected a class and a value.');
  if (Array.isArray(value)) return value.map(convert);
  const type = GRAPHSON_TYPES.get(className.slice(className.lastIndexOf('.') + 1));
  return type === undefined ? convert(value) : { '@type': type, '@value': value };
}

/** Converts an untyped response. */
export function withJavaClasses(json: Json = null): Json {
  if (!isNested(json)) return json;
  if (!isJsonObject(json)) return ['java.util.ArrayList', json.map(withJavaClasses)];
  // The client would instantiate the class that such a key names.
  if (Object.hasOwn(json, CLASS)) fail('runtime', `GraphSON 1 with types cannot carry the key '${CLASS}'.`);
  const members = Object.entries(json).map(([name, member]) => [name, withJavaClasses(member)]);
  return Object.fromEntries([[CLASS, 'java.util.LinkedHashMap'], ...members]);
}
