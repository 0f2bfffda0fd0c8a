/**
 * How vertices, edges and properties are stored in items.
 *
 * A vertex is one item, and each of its properties is an array of entries `{ id, _value }`. An edge is an
 * item with `_isEdge: true`, plain fields as properties, and the keys of its source (`_vertex…`) and sink
 * (`_sink…`).
 *
 * An edge can outlive its vertex, for example if one region adds it while another drops the vertex. It must
 * not attach to a later vertex with the same id. So it records each end's rid and a *vertex mark*, a point in
 * that vertex's history that `isReborn` compares with the current vertex's `_birth`.
 */

import { isJsonObject, isLong, type Json, type JsonObject, plainScalar } from '../../../base/index.ts';
import {
  extractPartitionKey,
  isBornAfter,
  isSuccessorOf,
  markOf,
  type PartitionKey,
  type PartitionKeyDefinition,
  SYSTEM_PROPERTIES,
  splitPath,
} from '../../../resource/index.ts';
import { fail } from '../errors.ts';
import {
  Element,
  Property,
  textOf,
  type Value,
  ValueMap,
  Vertex,
  VertexProperty,
} from '../language/values.ts';
import { fromJson, isTagField, tagField } from './type-tags.ts';

/**
 * The field that identifies the write which created a vertex, to tell it from earlier vertices with its id.
 */
export const BIRTH = '_birth';

/** Item fields that are not properties. */
export const RESERVED: ReadonlySet<string> = new Set([
  ...SYSTEM_PROPERTIES,
  ...['id', 'label', '_isEdge', '_isPkEdgeProperty', '_vertexRid', '_sinkRid', '__proto__'],
  ...[BIRTH, '_vertexMark', '_sinkMark'],
  ...['_vertexId', '_vertexLabel', '_vertexPartition', '_sink', '_sinkLabel', '_sinkPartition'],
]);

export interface ItemKey {
  readonly partitionKey: PartitionKey;
  readonly id: string;
}

/** The stored values of a vertex property. A plain field, such as the partition key, is one value. */
export function entriesOf(item: JsonObject, name: string): JsonObject[] {
  const field = Object.hasOwn(item, name) ? item[name] : undefined;
  if (field === undefined) return [];
  const isEntry = (entry: Json): boolean => isJsonObject(entry) && entry._value !== undefined;
  return Array.isArray(field) && field.every(isEntry)
    ? (field as JsonObject[])
    : [{ id: `${item.id}|${name}`, _value: field }];
}

/**
 * Whether this vertex was created by `addV()` after the one to which the edge was attached had been dropped.
 * `rid` and `mark` are what the edge recorded. An edge without a mark is older than any `_birth`.
 */
export function isReborn({ item }: Vertex, rid: Json | undefined, mark: Json | undefined): boolean {
  const birth = item[BIRTH];
  if (typeof birth !== 'string' || typeof rid !== 'string' || rid === item._rid) return false;
  if (typeof mark !== 'string' || isBornAfter(birth, mark)) return true;
  return mark !== markOf(birth, '') && isSuccessorOf(birth, rid);
}

function storedKey(key: PartitionKey): Json | undefined {
  return key.length === 1 ? key[0] : key.map((part) => (part === undefined ? {} : part));
}

export class Layout {
  /** The top-level fields that make up the partition key. */
  readonly keyNames: readonly string[];
  /** Whether edges lie in their source's partition. They cannot if the key is `/id`, `/label` or nested. */
  readonly isColocated: boolean;
  /** The system properties that a `ProjectionStrategy` makes visible. */
  readonly systemProperties = new Set<string>();
  readonly definition: PartitionKeyDefinition;
  /** Called for each read of an element's properties. An empty `names` means all properties. */
  onRead: ((element: Element, names: readonly string[]) => void) | undefined;

  constructor(definition: PartitionKeyDefinition) {
    const paths = definition.paths.map(splitPath);
    this.definition = definition;
    this.keyNames = paths.filter((path) => path.length === 1).flat();
    this.isColocated =
      this.keyNames.length === paths.length && !this.keyNames.some((name) => RESERVED.has(name));
  }

  /** Whether no `property()` can change this field of a stored element. */
  isFixed(name: string): boolean {
    return name === '' || RESERVED.has(name) || isTagField(name) || this.keyNames.includes(name);
  }

  partitionKeyOf(item: JsonObject): PartitionKey {
    return extractPartitionKey(this.definition, item);
  }

  /** Adds the fields that make an item an edge between two vertices. */
  addEdgeFields(item: JsonObject, source: Vertex, sink: Vertex): void {
    const fields: Record<string, Json | undefined> = item;
    if (this.isColocated) {
      for (const [at, name] of this.keyNames.entries())
        fields[name] = isLong(source.item[name]) ? source.item[name] : source.partitionKey[at];
    } else fields._vertexPartition = storedKey(source.partitionKey);
    fields._isEdge = true;
    fields._vertexId = source.id;
    fields._vertexLabel = source.label;
    fields._vertexRid = source.item._rid;
    fields._sink = sink.id;
    fields._sinkRid = sink.item._rid;
    fields._sinkLabel = sink.label;
    fields._sinkPartition = storedKey(sink.partitionKey);
    fields._vertexMark = markOf(source.item[BIRTH], String(source.item._etag));
    fields._sinkMark = markOf(sink.item[BIRTH], String(sink.item._etag));
  }

  /**
   * The tombstone item that records the drop of the vertex with `rid`, and the key of that item. `vertex`
   * supplies the partition key. With `_isEdge: false`, a tombstone is neither a vertex nor an edge.
   */
  tombstoneOf(vertex: Vertex, rid: string): ItemKey & { readonly item: JsonObject } {
    const id = `dropped-${rid}`;
    const roots = this.definition.paths.map((path) => splitPath(path)[0]);
    const placement = Object.entries(vertex.item).filter(([name]) => roots.includes(name));
    const item = { ...Object.fromEntries(placement), id, _isEdge: false };
    return { id, partitionKey: this.partitionKeyOf(item), item };
  }

  /** The keys of an edge's source and sink. */
  endsOf(edge: JsonObject, ownKey: PartitionKey): [ItemKey, ItemKey] {
    return [
      {
        id: String(edge._vertexId),
        partitionKey: this.isColocated ? ownKey : this.#keyIn(edge._vertexPartition),
      },
      { id: String(edge._sink), partitionKey: this.#keyIn(edge._sinkPartition) },
    ];
  }

  #keyIn(stored: Json | undefined): PartitionKey {
    return this.definition.paths.map((_, at) => {
      return plainScalar(Array.isArray(stored) ? stored[at] : stored);
    });
  }

  /** The properties with the given names; all of them if there are no names. */
  properties(owner: Value, names: readonly string[] = []): Property[] {
    if (!(owner instanceof Element || owner instanceof VertexProperty))
      fail(
        'runtime',
        `'${textOf(owner)}' has no properties: it is not a vertex, an edge or a vertex property.`,
      );
    const isElement = owner instanceof Element;
    if (isElement) this.onRead?.(owner, names);
    const fields = isElement ? owner.item : (owner.meta ?? {});
    const properties: Property[] = [];
    for (const name of names.length > 0 ? names : Object.keys(fields)) {
      if ((isElement && RESERVED.has(name) && !this.systemProperties.has(name)) || isTagField(name)) continue;
      if (owner instanceof Vertex) {
        for (const { id, _value = null, _meta, _type } of entriesOf(fields, name))
          properties.push(
            new VertexProperty(
              owner,
              name,
              fromJson(_value, _type),
              String(id),
              isJsonObject(_meta) ? _meta : undefined,
            ),
          );
      } else if (Object.hasOwn(fields, name)) {
        const isInherited = isElement && this.isColocated && this.keyNames.includes(name);
        if (names.length > 0 || !isInherited)
          properties.push(new Property(owner, name, fromJson(fields[name] ?? null, fields[tagField(name)])));
      }
    }
    return properties;
  }

  /** Like `properties`, grouped by name. */
  propertiesByName(owner: Value, names?: readonly string[]): [string, Property[]][] {
    const groups: [string, Property[]][] = [];
    for (const property of this.properties(owner, names)) {
      const last = groups.at(-1);
      if (last?.[0] === property.key) last[1].push(property);
      else groups.push([property.key, [property]]);
    }
    return groups;
  }

  /**
   * The values under a name in an element or a map. As in Azure Cosmos DB, `id` and `label` count as names.
   */
  values(owner: Value, name: string): Value[] {
    if (owner instanceof Element && (name === 'id' || name === 'label')) return [owner[name]];
    if (!(owner instanceof ValueMap)) return this.properties(owner, [name]).map(({ value }) => value);
    const value = owner.get(name);
    return value === undefined ? [] : [value];
  }
}
