/** Writes vertices, edges and properties. Each write is one atomic item operation. */
import { isJsonObject, type Json, type JsonObject } from '../../../base/index.ts';
import type { Change, Item } from '../../../engine/index.ts';
import { DatabaseError } from '../../../errors/index.ts';
import type { PathEdit } from '../../../resource/index.ts';
import type { ApiContext } from '../../protocol/index.ts';
import { fail } from '../errors.ts';
import { typeOf } from '../language/syntax.ts';
import {
  Edge,
  Element,
  elementKey,
  isEqual,
  isScalar,
  type Property,
  stringOf,
  textOf,
  type Value,
  Vertex,
  VertexProperty,
} from '../language/values.ts';
import type { Budget } from '../traversal/budget.ts';
import type { Graph } from './graph.ts';
import { entriesOf, fromJson, type ItemKey, RESERVED } from './layout.ts';

const CONCURRENT_WRITES = 256;

/** One `property()` call. A null value removes the property. */
export interface Assignment {
  readonly name: string;
  readonly value: Value;
  readonly cardinality?: string | undefined;
  readonly meta?: readonly Assignment[];
}

function storedValue(value: Value): Json {
  if (Array.isArray(value)) return value.map(storedValue);
  if (typeof value === 'number' && !Number.isFinite(value)) fail('runtime', `${value} cannot be stored.`);
  if (value === null || isScalar(value)) return value;
  return fail('runtime', `Cannot create ValueField on non-primitive type ${typeOf(value)}.`);
}

function assignPlain(fields: JsonObject, { name, value, meta }: Assignment): void {
  if (meta?.length) fail('runtime', `The property '${name}' cannot have meta-properties.`);
  if (name === '__proto__') fail('runtime', `'${name}' cannot be a property key.`);
  if (value === null) delete fields[name];
  else fields[name] = storedValue(value);
}

function assignMeta(entry: JsonObject, assignments: readonly Assignment[]): void {
  const meta = isJsonObject(entry._meta) ? entry._meta : {};
  for (const assignment of assignments) assignPlain(meta, assignment);
  if (Object.keys(meta).length > 0) entry._meta = meta;
  else delete entry._meta;
}

export class GraphWriter {
  /** The properties that a `PartitionStrategy` gives to new elements. */
  readonly defaults: Assignment[] = [];
  readonly #graph: Graph;
  readonly #context: ApiContext;
  readonly #budget: Budget;

  constructor(graph: Graph, context: ApiContext, budget: Budget) {
    this.#graph = graph;
    this.#context = context;
    this.#budget = budget;
  }

  /** Runs writes concurrently, so that they share group commits. A failure waits for the writes under way. */
  async each<T, R>(inputs: readonly T[], write: (input: T, index: number) => Promise<R>): Promise<R[]> {
    const results: R[] = [];
    while (results.length < inputs.length) {
      const started: Promise<PromiseSettledResult<R>[]>[] = [];
      for (const input of inputs.slice(results.length, results.length + CONCURRENT_WRITES)) {
        await this.#budget.spend(4_000);
        started.push(Promise.allSettled([write(input, results.length + started.length)]));
      }
      for (const outcome of (await Promise.all(started)).flat()) {
        if (outcome.status === 'rejected') throw outcome.reason;
        results.push(outcome.value);
      }
    }
    return results;
  }

  /** Creates a vertex, or an edge between `ends`. The assignments may include `id` and `label`. */
  async create(assignments: readonly Assignment[], ends?: readonly [Vertex, Vertex]): Promise<Element> {
    const graph = this.#graph;
    const { layout, path } = graph;
    const item: JsonObject = {
      id: this.#context.runtime.uuid(),
      label: ends ? 'edge' : 'vertex',
      ...(ends && layout.edgeFields(...ends)),
    };
    const all = [...this.defaults, ...assignments];
    const isIdentity = ({ name }: Assignment): boolean =>
      name === 'id' || name === 'label' || (layout.keyNames.includes(name) && !(ends && layout.isColocated));
    for (const { name, value } of all.filter(isIdentity)) {
      if (!isScalar(value)) fail('runtime', `'${name}' must be a string, a number or a boolean.`);
      if (name === 'id') item.id = Number.isSafeInteger(value) ? String(value) : stringOf(value);
      else item[name] = name === 'label' ? stringOf(value) : storedValue(value);
    }
    for (const assignment of all) if (!isIdentity(assignment)) this.#assign(item, assignment);
    const partitionKey = layout.partitionKeyOf(item);
    if (this.#context.strict && !ends && !layout.definition.systemKey && partitionKey.includes(undefined))
      fail('runtime', "Cannot add a vertex where the partition key property has value 'null'.");
    const result = await graph.items.create({ path, partitionKey, body: this.#encode(item) });
    graph.charge += result.charge;
    const text = String(result.body);
    const stored = JSON.parse(text) as JsonObject;
    return graph.remember(
      ends ? new Edge(stored, partitionKey, ...ends) : new Vertex(stored, partitionKey),
      text.length,
    );
  }

  async setProperties(owner: Value, assignments: readonly Assignment[]): Promise<void> {
    if (owner instanceof Element) {
      return this.#update(
        owner,
        assignments.map(({ name }) => name),
        (item) => {
          for (const assignment of assignments) this.#assign(item, assignment);
        },
      );
    }
    if (!(owner instanceof VertexProperty)) fail('runtime', `'${textOf(owner)}' cannot have properties.`);
    if (owner.key === 'ttl') fail('runtime', "The property 'ttl' cannot have meta-properties.");
    return this.#updateEntries(owner, (entries) => {
      for (const entry of entries.filter(({ id }) => String(id) === owner.id)) {
        assignMeta(entry, assignments);
        owner.meta = entry._meta as JsonObject | undefined;
      }
      return entries;
    });
  }

  /** The partition key stays, so that `properties().drop()` clears a vertex of a partitioned graph. */
  async dropProperty(property: Property): Promise<void> {
    if (!(property instanceof VertexProperty))
      await this.setProperties(property.owner, [{ name: property.key, value: null }]);
    else if (!this.#isFixed(property.key))
      await this.#updateEntries(property, (entries) =>
        entries.filter(({ id }) => String(id) !== property.id),
      );
  }

  /** Edges go before their vertices, so that a retry after a failure finds the rest. */
  async dropElements(elements: readonly Element[]): Promise<void> {
    const { layout } = this.#graph;
    const vertices = elements.filter((element) => element instanceof Vertex);
    const dropped = new Set(vertices.map(({ key }) => key));
    for (const direction of vertices.length > 0 ? (['out', 'in'] as const) : []) {
      for await (const { rows } of this.#graph.edgeRows(vertices, direction, [])) {
        await this.each(rows, async (row) => {
          const item = JSON.parse(row.toString()) as JsonObject;
          const partitionKey = layout.partitionKeyOf(item);
          const isAdjacent = layout
            .endsOf(item, partitionKey)
            .some((end) => dropped.has(elementKey(end.partitionKey, end.id)));
          if (item._isEdge === true && isAdjacent) await this.#delete({ id: String(item.id), partitionKey });
        });
      }
    }
    const { multipleWriteRegions, regions } = this.#context.engine.account;
    if (multipleWriteRegions && regions.length > 1)
      await this.each(vertices, (vertex) => this.#writeTombstone(vertex));
    await this.each(elements, (element) => this.#delete(element));
    for (const element of elements) element.exists = false;
  }

  /** Keeps an edge that another region adds meanwhile from attaching to a later vertex with the same id. */
  async #writeTombstone(vertex: Vertex): Promise<void> {
    const tombstone = this.#graph.layout.tombstoneOf(vertex, String(vertex.item._rid));
    const body = this.#encode(tombstone.item);
    try {
      await this.#modify(tombstone, () => ({ kind: 'put', body, isUnindexed: true }));
    } catch (error) {
      // A unique key policy can refuse the tombstone, which must not prevent the drop.
      if (!(error instanceof DatabaseError) || error.kind.status !== 409) throw error;
    }
  }

  async #delete(key: ItemKey): Promise<void> {
    await this.#modify(key, () => ({ kind: 'delete' }));
    this.#graph.forget(elementKey(key.partitionKey, key.id));
  }

  #isFixed(name: string): boolean {
    return name === '' || RESERVED.has(name) || this.#graph.layout.keyNames.includes(name);
  }

  #assign(item: JsonObject, assignment: Assignment): void {
    const { name, value, cardinality = 'single', meta = [] } = assignment;
    if (this.#isFixed(name)) {
      if (item[name] !== value) fail('runtime', `The property '${name}' is read-only.`);
    } else if (item._isEdge || name === 'ttl' || (value === null && cardinality === 'single')) {
      assignPlain(item, assignment);
    } else if (value !== null) {
      const kept = cardinality === 'single' ? [] : entriesOf(item, name);
      const same =
        cardinality === 'set' && kept.find(({ _value = null }) => isEqual(fromJson(_value), value));
      const entry = same || { id: this.#context.runtime.uuid(), _value: storedValue(value) };
      assignMeta(entry, meta);
      item[name] = same ? kept : [...kept, entry];
    }
  }

  #updateEntries(
    { owner, key }: VertexProperty,
    change: (entries: JsonObject[]) => JsonObject[],
  ): Promise<void> {
    if (this.#isFixed(key)) fail('runtime', `The property '${key}' is read-only.`);
    return this.#update(owner, [key], (item) => {
      const entries = change(entriesOf(item, key));
      if (entries.length > 0) item[key] = entries;
      else delete item[key];
    });
  }

  /** Reports one edit per field, so that regions merge concurrent updates of different keys. */
  async #update(
    element: Element,
    names: readonly string[],
    change: (item: JsonObject) => void,
  ): Promise<void> {
    const edited = [...new Set(names)].filter((name) => !this.#isFixed(name));
    const body = await this.#modify(element, (current) => {
      if (current === undefined)
        throw new DatabaseError('NotFound', `The element '${element.id}' was dropped.`);
      const item = JSON.parse(current.body.toString()) as JsonObject;
      // A traversal that can test `_etag` relies on the version that it read.
      if (this.#graph.layout.systemProperties.has('_etag') && item._etag !== element.item._etag)
        throw new DatabaseError(
          'PreconditionFailed',
          `The element '${element.id}' changed after it was read.`,
        );
      change(item);
      const edits = edited.map(
        (name): PathEdit =>
          Object.hasOwn(item, name)
            ? { kind: 'set', path: [name], value: item[name] ?? null }
            : { kind: 'remove', path: [name] },
      );
      return edits.length === 0 ? { kind: 'keep' } : { kind: 'put', body: this.#encode(item), edits };
    });
    const text = String(body);
    this.#budget.reserve(2 * Math.max(0, text.length - element.bytes));
    element.item = JSON.parse(text) as JsonObject;
    element.bytes = text.length;
  }

  #encode(item: JsonObject): Buffer {
    const body = Buffer.from(JSON.stringify(item));
    this.#budget.addWork(body.length);
    return body;
  }

  async #modify(
    { id, partitionKey }: ItemKey,
    change: (current: Item | undefined) => Change,
  ): Promise<Buffer | undefined> {
    const result = await this.#graph.items.modify({ path: this.#graph.path, id, partitionKey }, change);
    this.#graph.charge += result.charge;
    return result.body;
  }
}
