/**
 * Vertices and edges as the rows of a file: `id`, `label`, an edge's ends, and `properties`. In a vertex, an
 * array holds the values of one key. A value with a number type or meta-properties is an object:
 * `{"value": 5, "type": "Int64", "properties": {…}}`. A number with a point or an exponent is a Double.
 */
import {
  convertNumbers,
  isJsonObject,
  type Json,
  type JsonObject,
  NumberText,
  numberOfText,
} from '../../../base/index.ts';
import { splitPath } from '../../../resource/index.ts';
import { fail } from '../errors.ts';
import { numberType } from '../language/typed-number.ts';
import { entriesOf, type Layout, RESERVED } from './layout.ts';
import { isTagField, tagField } from './type-tags.ts';

const END_MEMBERS = ['outV', 'inV', 'outVPartition', 'inVPartition'];
const MEMBERS = ['id', 'label', ...END_MEMBERS];

function shown(value: Json, type: Json | undefined, properties?: JsonObject): Json {
  if (type === undefined && properties === undefined && !isJsonObject(value)) return value;
  return { value, ...(type !== undefined && { type }), ...(properties && { properties }) };
}

function plainProperties(fields: JsonObject, isShown: (name: string) => boolean): JsonObject {
  const names = Object.keys(fields).filter((name) => !isTagField(name) && isShown(name));
  return Object.fromEntries(names.map((name) => [name, shown(fields[name] ?? null, fields[tagField(name)])]));
}

export function rowOfItem(layout: Layout, item: JsonObject): JsonObject {
  const head = { id: item.id ?? null, label: item.label ?? (item._isEdge ? 'edge' : 'vertex') };
  if (item._isEdge) {
    const [source, sink] = layout.endsOf(item, layout.partitionKeyOf(item));
    const isOwn = (name: string) =>
      !RESERVED.has(name) && !(layout.isColocated && layout.keyNames.includes(name));
    return {
      ...head,
      outV: source.id,
      inV: sink.id,
      outVPartition: source.partitionKey.map((part) => (part === undefined ? {} : part)),
      inVPartition: sink.partitionKey.map((part) => (part === undefined ? {} : part)),
      properties: plainProperties(item, isOwn),
    };
  }
  const names = Object.keys(item).filter((name) => !RESERVED.has(name) && !isTagField(name));
  const properties = names.map((name) => {
    const values = entriesOf(item, name).map(({ _value = null, _type, _meta }) =>
      shown(_value, _type, isJsonObject(_meta) ? plainProperties(_meta, () => true) : undefined),
    );
    return [name, values.length === 1 && !Array.isArray(values[0]) ? values[0] : values];
  });
  return { ...head, properties: Object.fromEntries(properties) };
}

/** Parses a row for `itemOfRow`. A whole Double, such as `2.0`, stays a `NumberText`. */
export function parseRow(text: string): Json {
  return convertNumbers(JSON.parse(text) as Json, text, (literal) =>
    /[.e]/i.test(literal) && numberType(Number(literal)) !== 'Double'
      ? new NumberText(literal)
      : numberOfText(literal),
  );
}

/** The type tag that a value's spelling implies. */
function impliedTag(value: Json | undefined): Json | undefined {
  if (!Array.isArray(value)) return value instanceof NumberText ? 'Double' : undefined;
  const tags = value.map((member) => impliedTag(member) ?? null);
  return tags.some((tag) => tag !== null) ? tags : undefined;
}

export interface ItemOptions {
  readonly layout: Layout;
  readonly newId: () => string;
  readonly storesTypes: boolean;
}

/**
 * The item of a row, without an edge's ends. Members beside `properties`, such as the columns of a CSV file,
 * are properties too. A row with neither `properties` nor `outV` is an item already.
 */
export function itemOfRow(row: JsonObject, { layout, newId, storesTypes }: ItemOptions): JsonObject {
  const { properties, ...members } = row;
  const isEdge = row.outV !== undefined;
  if (!isEdge && (!isJsonObject(properties) || row._isEdge !== undefined)) return row;
  const flat = Object.entries(members).filter(([name]) => !MEMBERS.includes(name));
  const item: JsonObject = { id: row.id ?? null, label: row.label ?? (isEdge ? 'edge' : 'vertex') };
  const plainNames = ['ttl', ...layout.definition.paths.map((path) => splitPath(path)[0])];
  const partsOf = (given: Json): JsonObject =>
    isJsonObject(given) && given.value !== undefined ? given : { value: given };
  const setPlain = (fields: JsonObject, name: string, given: Json): void => {
    const { value = null, type = impliedTag(value) } = partsOf(given);
    if (name === '__proto__' || isTagField(name)) fail('runtime', `'${name}' cannot be a property key.`);
    fields[name] = value;
    if (type !== undefined && storesTypes) fields[tagField(name)] = type;
  };
  const entryOf = (given: Json): JsonObject => {
    const { value = null, type = impliedTag(value), properties: meta } = partsOf(given);
    const _meta: JsonObject = {};
    for (const [name, one] of Object.entries(isJsonObject(meta) ? meta : {})) setPlain(_meta, name, one);
    const tag = type !== undefined && storesTypes && { _type: type };
    return { id: newId(), _value: value, ...tag, ...(meta !== undefined && { _meta }) };
  };
  for (const [name, given] of [...flat, ...Object.entries(isJsonObject(properties) ? properties : {})]) {
    if (RESERVED.has(name) || isTagField(name)) fail('runtime', `'${name}' cannot be a property key.`);
    if (isEdge || plainNames.includes(name)) setPlain(item, name, given);
    else item[name] = (Array.isArray(given) ? given : [given]).map(entryOf);
  }
  return item;
}
