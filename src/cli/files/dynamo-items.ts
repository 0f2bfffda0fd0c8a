/** Unwraps the items of DynamoDB's exports and responses, in which each value names its type: `{"S":"a"}`. */
import { isJsonObject, type Json, type JsonObject, parseExact } from '../../base/index.ts';

const NUMBER = /^-?(0|[1-9]\d*)(\.\d+)?([eE][+-]?\d+)?$/;

const text = (value: Json) => (typeof value === 'string' ? value : undefined);
const number = (value: Json) =>
  typeof value === 'string' && NUMBER.test(value) ? parseExact(value) : undefined;

function listOf(convert: (value: Json) => Json | undefined): (value: Json) => Json | undefined {
  return (value) => {
    const list = Array.isArray(value) ? value.map(convert) : [undefined];
    return list.includes(undefined) ? undefined : (list as Json[]);
  };
}

/** Binary values stay in base64, and sets become arrays. */
const TYPES = new Map<string, (value: Json) => Json | undefined>([
  ['S', text],
  ['B', text],
  ['N', number],
  ['BOOL', (value) => (typeof value === 'boolean' ? value : undefined)],
  ['NULL', (value) => (value === true ? null : undefined)],
  ['M', fromDynamo],
  ['L', listOf(attributeOf)],
  ['SS', listOf(text)],
  ['BS', listOf(text)],
  ['NS', listOf(number)],
]);

function attributeOf(value: Json): Json | undefined {
  const [entry, other] = isJsonObject(value) ? Object.entries(value) : [];
  return entry === undefined || other !== undefined ? undefined : TYPES.get(entry[0])?.(entry[1]);
}

/** Undefined unless each member of the object is a typed value. */
export function fromDynamo(value: Json | undefined): JsonObject | undefined {
  if (!isJsonObject(value)) return undefined;
  const entries = Object.entries(value).map(([name, member]) => [name, attributeOf(member)] as const);
  return entries.some(([, plain]) => plain === undefined)
    ? undefined
    : (Object.fromEntries(entries) as JsonObject);
}
