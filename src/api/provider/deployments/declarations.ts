/** The declared types of parameters and outputs. */
import { isJsonObject, type Json, type JsonObject } from '../../../base/index.ts';
import { asArray, asObject, asString, canonical, invalid, measure, memberOf, typeOf } from './values.ts';

/** By lower-case name, as a deployment shows them. */
const TYPES = new Map(
  ['String', 'SecureString', 'Int', 'Bool', 'Array', 'Object', 'SecureObject'].map((name) => [
    name.toLowerCase(),
    name,
  ]),
);
const REFERENCES_MAX = 20;

export interface Declaration {
  readonly type: string;
  /** Also true for an object or array with a secure part. */
  readonly isSecure: boolean;
  readonly fields: JsonObject;
}

/** Follows `$ref` into the template's `definitions`. */
export function readDeclaration(template: JsonObject, declared: Json | undefined): Declaration {
  let fields = asObject(declared);
  for (let count = 0; fields.$ref !== undefined; count++) {
    if (count === REFERENCES_MAX) throw invalid('The type refers to itself.');
    const { $ref, ...own } = fields;
    fields = { ...definitionAt(template, $ref), ...own };
  }
  const type = TYPES.get(String(memberOf(fields, 'type')).toLowerCase());
  if (type === undefined) throw invalid(`The type must be one of ${[...TYPES.values()].join(', ')}.`);
  return { type, isSecure: hasSecurePart(template, fields), fields };
}

function definitionAt(template: JsonObject, reference: Json | undefined): JsonObject {
  const path = asString(reference).split('/').slice(1);
  const definition = path.reduce<Json | undefined>((parent, name) => memberOf(parent, name), template);
  if (!isJsonObject(definition)) throw invalid(`The type '${reference}' is not defined.`);
  return definition;
}

function hasSecurePart(template: JsonObject, fields: JsonObject): boolean {
  // Iterating a Set also visits the elements added during the loop, and visits each definition only once.
  const parts = new Set<Json>([fields]);
  for (const part of parts) {
    if (typeof part !== 'object' || part === null) continue;
    if (/^secure(string|object)$/i.test(String(memberOf(part, 'type')))) return true;
    const reference = memberOf(part, '$ref');
    if (typeof reference === 'string' && reference.startsWith('#/'))
      parts.add(definitionAt(template, reference));
    for (const member of Object.values(part)) parts.add(member);
  }
  return false;
}

/**
 * Checks a value against its declaration, but not the members of an object or array. No error quotes the
 * value, which may be secret.
 */
export function checkValue({ type, fields }: Declaration, value: Json): void {
  const field = (name: string) => memberOf(fields, name);
  if (measure(value).isUnknown || (value === null && field('nullable') === true)) return;
  if (typeOf(value) !== type.toLowerCase().replace('secure', ''))
    throw invalid(`The value must be of type ${type}, not ${typeOf(value)}.`);
  const allowed = field('allowedValues');
  if (allowed !== undefined) {
    const texts = new Set(asArray(allowed).map(canonical));
    const isAllowed = (one: Json) => texts.has(canonical(one));
    const list = type.startsWith('Secure') ? '' : ` ${canonical(allowed)}`;
    if (!isAllowed(value) && !(Array.isArray(value) && value.every(isAllowed)))
      throw invalid(`The value is not one of the allowedValues${list}.`);
  }
  const [unit, size] = typeof value === 'number' ? ['Value', value] : ['Length', Object(value).length];
  if (size < Number(field(`min${unit}`)))
    throw invalid(`The value is below its min${unit}, ${field(`min${unit}`)}.`);
  if (size > Number(field(`max${unit}`)))
    throw invalid(`The value is above its max${unit}, ${field(`max${unit}`)}.`);
}
