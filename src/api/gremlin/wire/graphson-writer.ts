/** Writes responses as the untyped JSON of Azure Cosmos DB, or as typed GraphSON 2 or 3. */

import {
  type Json,
  type JsonObject,
  parseExact,
  type Steps,
  stringifyJson,
  stringifyWithLongs,
} from '../../../base/index.ts';
import type { Layout } from '../graph/layout.ts';
import {
  type AnyNumber,
  decimalOf,
  decimalText,
  isTimeType,
  numberType,
  plainNumber,
  TypedNumber,
} from '../language/typed-number.ts';
import {
  Edge,
  isWrapped,
  Path,
  Property,
  plainValue,
  setOf,
  Token,
  Tree,
  textOf,
  type Value,
  ValueMap,
  ValueSet,
  Vertex,
  VertexProperty,
} from '../language/values.ts';
import type { Page, Response } from './format.ts';
import { timeText } from './iso-times.ts';
import { withJavaClasses } from './java-classes.ts';
import { JsonBuilder } from './json-builder.ts';

/** Adds `properties`, unless the owner has none. A vertex has a list under each key. */
function withProperties(
  fields: JsonObject,
  owner: Value,
  layout: Layout | undefined,
  write: (property: Property) => Json,
): JsonObject {
  if (layout === undefined || (owner instanceof VertexProperty && owner.meta === undefined)) return fields;
  const properties: JsonObject = {};
  for (const [name, list] of layout.propertiesByName(owner)) {
    properties[name] = owner instanceof Vertex ? list.map(write) : write(list[0] as Property);
    fields.properties = properties;
  }
  return fields;
}

function endsOf({ inV, outV }: Edge): JsonObject {
  return { inVLabel: inV.label, outVLabel: outV.label, inV: inV.id, outV: outV.id };
}

/** Converts a result to Azure's untyped JSON. */
export function* untypedSteps(value: Value, layout: Layout): Steps<Json> {
  const builder = new JsonBuilder();
  const json = untypedWriter(layout, builder)(value);
  yield* builder.fill();
  return json;
}

function untypedWriter(layout: Layout | undefined, builder: JsonBuilder): (value: Value) => Json {
  const member = (property: Property): Json =>
    property instanceof VertexProperty
      ? withProperties({ id: property.id, value: write(property.value) }, property, layout, member)
      : write(property.value);

  function write(value: Value): Json {
    if (typeof value === 'number' && !Number.isFinite(value)) return String(value);
    if (typeof value !== 'object' || value === null) return value as Json;
    if (isWrapped(value)) return write(plainValue(value));
    if (value instanceof Vertex)
      return withProperties({ id: value.id, label: value.label, type: 'vertex' }, value, layout, member);
    if (value instanceof Edge)
      return withProperties(
        { id: value.id, label: value.label, type: 'edge', ...endsOf(value) },
        value,
        layout,
        member,
      );
    if (value instanceof VertexProperty) return { ...(member(value) as JsonObject), label: value.key };
    if (value instanceof Property) return { key: value.key, value: write(value.value) };
    if (value instanceof Path)
      return { labels: value.labels as string[][], objects: value.objects.map(write) };
    if (Array.isArray(value)) return builder.array(value, write);
    if (!(value instanceof ValueMap)) return textOf(value);
    return builder.object(value.entries(), ([key, child]) => [
      textOf(key),
      value instanceof Tree ? { key: write(key), value: write(child) } : write(child),
    ]);
  }
  return write;
}

const typed = (type: string, value: Json): Json => ({ '@type': `g:${type}`, '@value': value });

function typedNumber(number: AnyNumber): Json {
  const type = numberType(number);
  const plain = plainNumber(number);
  const extended = (value: Json): Json => ({
    '@type': `gx:${type === 'Short' ? 'Int16' : type}`,
    '@value': value,
  });
  if (isTimeType(type)) return extended(timeText(number as TypedNumber));
  if (type === 'BigInteger' || type === 'BigDecimal')
    return extended(parseExact(decimalText(decimalOf(number))));
  if (type === 'Byte' || type === 'Short') return extended(Number(plain));
  return typed(type, Number.isFinite(Number(plain)) ? (plain as Json) : String(plain));
}

function typedWriter(
  { layout, driver }: Pick<Page, 'layout' | 'driver'>,
  version: number,
  builder: JsonBuilder,
): (value: Value) => Json {
  const member = (value: Value): Json => write(value);

  function write(value: Value): Json {
    if (typeof value === 'number' || typeof value === 'bigint') return typedNumber(value);
    if (value instanceof TypedNumber) return typedNumber(driver.reads(value.type) ? value : value.value);
    if (typeof value !== 'object' || value === null) return value;
    if (value instanceof Date) return typed('Date', value.getTime());
    if (value instanceof Token) return typed(value.type, value.name);
    if (value instanceof VertexProperty) {
      const fields = { id: value.id, value: write(value.value), label: value.key };
      return typed(
        'VertexProperty',
        withProperties(fields, value, layout, (meta) => write(meta.value)),
      );
    }
    if (value instanceof Property) return typed('Property', { key: value.key, value: write(value.value) });
    if (value instanceof Path)
      return typed('Path', { labels: write(value.labels.map(setOf)), objects: write(value.objects) });
    if (Array.isArray(value)) {
      const members = builder.array(value, member);
      return version < 3 ? members : typed(value instanceof ValueSet ? 'Set' : 'List', members);
    }
    if (value instanceof Tree && driver.readsTrees)
      return typed(
        'Tree',
        builder.array(value.entries(), ([key, child]) => ({ key: write(key), value: write(child) })),
      );
    if (value instanceof ValueMap) {
      if (version < 3) return builder.object(value.entries(), ([key, child]) => [textOf(key), write(child)]);
      const members: Json[] = [];
      builder.forEach(value.entries(), ([key, child]) => members.push(write(key), write(child)));
      return typed('Map', members);
    }
    const fields = { id: value.id, label: value.label, ...(value instanceof Edge && endsOf(value)) };
    return typed(value instanceof Edge ? 'Edge' : 'Vertex', withProperties(fields, value, layout, member));
  }
  return write;
}

/** A result as the text of GraphSON 2, with every type. */
export function* typedTextSteps(value: Value, layout: Layout): Steps<string> {
  const builder = new JsonBuilder();
  const driver = { readsTrees: true, reads: () => true };
  const json = typedWriter({ layout, driver }, 2, builder)(value);
  yield* builder.fill();
  return stringifyJson(json);
}

function* dataOf(page: Page, version: number): Steps<Json> {
  const builder = new JsonBuilder();
  const { rows, layout, asTraversers } = page;
  const write =
    version < 3 && !asTraversers ? untypedWriter(layout, builder) : typedWriter(page, version, builder);
  const data = builder.array(rows, ({ value, bulk }) =>
    asTraversers ? typed('Traverser', { bulk: typed('Int64', bulk), value: write(value) }) : write(value),
  );
  yield* builder.fill();
  return version < 3 ? data : typed('List', data);
}

/** Version 1 is the untyped JSON with Java classes. */
export function* encodeGraphson(
  { id, code, message, attributes, page }: Response,
  version: 1 | 2 | 3,
): Steps<string> {
  const map = (fields: Response['attributes']): Json =>
    version < 3 ? fields : typed('Map', Object.entries(fields).flat());
  const response = {
    requestId: id,
    status: { code, attributes: map(attributes), message },
    result: { data: page ? yield* dataOf(page, version) : null, meta: map({}) },
  };
  // Only typed results can hold the exact digits of a BigDecimal, which need the slower `stringifyJson`.
  if (version === 3 || page?.asTraversers) return stringifyJson(response);
  return stringifyWithLongs(version === 1 ? withJavaClasses(response) : response);
}
