/**
 * Reads GraphSON 1 to 3: TinkerPop's adjacency lists, a whole graph in one object, and the vertices and edges
 * that a query returns.
 */
import {
  doubleOf,
  isJsonObject,
  type Json,
  type JsonObject,
  mapChildren,
  stringifyJson,
} from '../../base/index.ts';
import { type GraphElement, type GraphOptions, GraphRows, graphValue } from './graph-rows.ts';
import type { ItemRow } from './item-ids.ts';
import { type BadRow, type Located, RowError, rowOrProblem } from './text-file.ts';

const MEMBERS = /^(id|label|type|properties|(in|out)(E|V|VLabel))$/;
const JAVA_TYPES = new Map<Json | undefined, string>([
  ['g:Int32', 'int'],
  ['g:Int64', 'long'],
  ['g:Float', 'float'],
  ['g:Double', 'double'],
  ['gx:Byte', 'byte'],
  ['gx:Int16', 'short'],
]);

const typeOf = (value: Json | undefined) =>
  isJsonObject(value) && '@value' in value ? value['@type'] : undefined;
const bare = (value: Json = null): Json => (typeOf(value) === undefined ? value : Object(value)['@value']);
const listOf = (value: Json | undefined): Json[] => (value === undefined ? [] : [bare(value)].flat());

/** The members of an object, or of a `g:Map`, which lists keys and values in turn. */
function entriesOf(given: Json | undefined): [string, Json][] {
  const value = bare(given);
  if (typeOf(given) !== 'g:Map' || !Array.isArray(value))
    return isJsonObject(value) ? Object.entries(value) : [];
  return value.flatMap((key, at): [string, Json][] =>
    at % 2 === 0 ? [[textOf(key) ?? '', value[at + 1] ?? null]] : [],
  );
}

function untyped(value: Json): Json {
  return mapChildren(typeOf(value) === 'g:Map' ? Object.fromEntries(entriesOf(value)) : bare(value), untyped);
}

function textOf(given: Json = null): string | undefined {
  const plain = untyped(given);
  // JanusGraph wraps the id of an edge.
  const value = isJsonObject(plain) ? (plain.relationId ?? plain) : plain;
  if (value === null) return undefined;
  return typeof value === 'string' ? value : stringifyJson(value);
}

/** The vertices and edges that one JSON value holds. */
function elementsIn(given: Json): Json[] {
  const value = bare(given);
  if (Array.isArray(value)) return value.flatMap(elementsIn);
  if (!isJsonObject(value) || 'id' in value || !('vertices' in value)) return [value];
  return [...listOf(value.vertices), ...listOf(value.edges)].map((one) => bare(one));
}

/** Whether an object has GraphSON's types or edges. With other members too, it may be a NoSQL item. */
export function isGraphson(objects: readonly JsonObject[], isForGraph: boolean): boolean {
  const elements = objects.flatMap(elementsIn).filter(isJsonObject);
  const fits = (one: JsonObject) => 'id' in one && Object.keys(one).every((name) => MEMBERS.test(name));
  const lists = (value: Json | undefined, member: string) =>
    entriesOf(value).some(([, list]) => Array.isArray(list) && member in Object(bare(list[0])));
  const hasEdges = (one: JsonObject) => lists(one.outE, 'inV') || lists(one.inE, 'outV');
  const isResult = (one: JsonObject) =>
    'inVLabel' in one || (lists(one.properties, 'id') && lists(one.properties, 'value'));
  const isTyped = (value: Json | undefined) => /^(gx?|tinker):/.test(String(typeOf(value)));
  if (objects.some(isTyped) || elements.some(({ id }) => isTyped(id))) return true;
  const areAllFit = elements.every(fits);
  return elements.some(hasEdges)
    ? isForGraph || areAllFit
    : isForGraph && areAllFit && elements.some(isResult);
}

/** `read` makes one pass over the file. The vertices come first, so that each edge finds its ends. */
export function* graphsonRows(
  read: () => Iterable<ItemRow | BadRow>,
  options: GraphOptions,
): Generator<Located | BadRow> {
  const graph = new GraphRows(options);
  let hasOutEdges = false;
  for (const row of read()) {
    if ('problem' in row) {
      yield row;
      continue;
    }
    for (const vertex of elementsIn(row.item)
      .map(Object)
      .filter(({ inV }) => inV === undefined)) {
      hasOutEdges ||= 'outE' in vertex;
      yield rowOrProblem(row.line, () => graph.vertex(elementOf(vertex, vertexValues)));
    }
  }
  for (const row of read()) {
    const elements = 'problem' in row ? [] : elementsIn(row.item).filter(isJsonObject);
    for (const edge of elements.flatMap((element) => edgesOf(element, hasOutEdges)))
      yield rowOrProblem(row.line, () =>
        graph.edge(elementOf(edge, propertyValue), textOf(edge.outV), textOf(edge.inV)),
      );
  }
}

/** An adjacency list has each edge at both of its vertices, unless it was written for one direction. */
function edgesOf(element: JsonObject, isOutgoing: boolean): JsonObject[] {
  if ('inV' in element) return [element];
  return entriesOf(isOutgoing ? element.outE : element.inE).flatMap(([label, edges]) =>
    listOf(edges).map((edge) => ({
      label,
      [isOutgoing ? 'outV' : 'inV']: element.id,
      ...Object(bare(edge)),
    })),
  );
}

function elementOf(element: JsonObject, convert: (value: Json) => Json): GraphElement {
  const other = Object.keys(element).find((name) => !MEMBERS.test(name));
  if (other !== undefined) throw new RowError(`GraphSON has no member '${other}'`);
  return {
    id: textOf(element.id),
    label: listOf(element.label).join('::'),
    properties: entriesOf(element.properties).map(([name, value]) => [name, convert(value)]),
  };
}

function vertexValues(list: Json): Json {
  const values = listOf(list).map((entry) => {
    const { value: given = entry, properties } = Object(bare(entry));
    const value = propertyValue(given);
    const meta = entriesOf(properties).map(([name, one]) => [name, propertyValue(one)]);
    if (meta.length === 0) return value;
    return { ...(isJsonObject(value) ? value : { value }), properties: Object.fromEntries(meta) };
  });
  const [first = null] = values;
  return values.length === 1 && !Array.isArray(first) ? first : values;
}

function propertyValue(given: Json): Json {
  const type = typeOf(given);
  if (type === 'g:Property') return propertyValue(Object(bare(given)).value ?? null);
  const javaType = JAVA_TYPES.get(type);
  if (javaType !== undefined) return graphValue(textOf(given) ?? '', javaType);
  const value = untyped(given);
  if (type === 'gx:BigDecimal' || type === 'gx:BigInteger')
    return { value, type: `${type.slice(3)}:${textOf(given)}` };
  if (type === 'g:Date' || type === 'g:Timestamp')
    return new Date(doubleOf(value) ?? Number.NaN).toJSON() ?? value;
  return isJsonObject(value) ? { value } : value;
}
