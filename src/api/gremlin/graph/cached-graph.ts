/**
 * The cached hops of one graph, which follow its writes. Requests share the elements, so only read-only ones
 * may use them, and an updated vertex gets a new object.
 *
 * Each change of an item advances the graph's `clock`, and *stamps* the ids that it affects. A list is
 * checked against the stamps when it is next used, so a write costs the same however many lists contain its
 * vertex.
 */
import { type JsonObject, parseWithLongs } from '../../../base/index.ts';
import type { PartitionVersion } from '../../../engine/index.ts';
import { Edge, type Element, Vertex } from '../language/values.ts';
import { BIRTH, type Layout } from './layout.ts';

/** Estimates of heap use: for a parsed item per byte of its JSON, and for the objects around it. */
const BYTES_PER_TEXT_BYTE = 2;
const ELEMENT_BYTES = 400;
const ENTRY_BYTES = 150;
const REFERENCE_BYTES = 8;

/** When the items with one id last changed, in any partition. */
interface Stamps {
  /** Any change. */
  item: number;
  /** Any change but that of a vertex's properties. */
  identity: number;
  /** A change of an edge from or to the id. */
  out: number;
  in: number;
}

/** The result of one read, such as a vertex's `out('knows')`. */
export interface CachedList {
  /** The id at which the read starts, and its stamp that outdates the list. With `graph`, any change does. */
  readonly id: string;
  readonly dependsOn: keyof Stamps | 'graph';
  readonly elements: readonly Element[];
}

interface Entry extends CachedList {
  elements: readonly Element[];
  /** The `clock` at which the elements were current. */
  checkedAt: number;
}

const bytesOf = ({ bytes }: Element): number => ELEMENT_BYTES + BYTES_PER_TEXT_BYTE * bytes;

/** Without the vertices, which lists share. */
function entryBytes(key: string, { elements }: Entry): number {
  let bytes = ENTRY_BYTES + 2 * key.length + REFERENCE_BYTES * elements.length;
  for (const element of elements) if (element instanceof Edge) bytes += bytesOf(element);
  return bytes;
}

function isSameVertex(a: JsonObject, b: JsonObject): boolean {
  return a._isEdge === undefined && b._isEdge === undefined && a._rid === b._rid && a[BIRTH] === b[BIRTH];
}

export class CachedGraph {
  /** The count of each partition's version, by its name. */
  counts: Readonly<Record<string, number>>;
  clock = 0;
  bytes = 0;
  #isEvicted = false;
  /** When the tombstone of a vertex last changed. It does not name the id of the vertex. */
  #tombstoneAt = 0;
  /** By the kind of read, then by the key at which it starts. */
  readonly #lists = new Map<string, Map<string, Entry>>();
  /** The current object of each vertex, however many lists contain it. */
  readonly #vertices = new Map<string, Vertex>();
  readonly #stamps = new Map<string, Stamps>();
  readonly #onGrown: (bytes: number) => void;

  constructor(versions: readonly PartitionVersion[], onGrown: (bytes: number) => void) {
    this.counts = Object.fromEntries(versions.map(({ name, count }) => [name, count]));
    this.#onGrown = onGrown;
  }

  /** Applies the changes that are new to the graph. Returns false, and applies none, if some are missing. */
  advance(versions: readonly PartitionVersion[], layout: Layout): boolean {
    const lagOf = ({ name, count }: PartitionVersion) => count - (this.counts[name] ?? -Infinity);
    if (versions.some((version) => lagOf(version) > version.changes.length)) return false;
    const { bytes } = this;
    for (const version of versions) {
      if (lagOf(version) <= 0) continue;
      for (const [before, after] of version.changes.slice(-lagOf(version)))
        this.#apply(before, after, layout);
      this.counts = { ...this.counts, [version.name]: version.count };
    }
    this.#onGrown(this.bytes - bytes);
    return true;
  }

  #apply(before: string, after: string, layout: Layout): void {
    const [old, now] = [before, after].map((text) =>
      text ? (parseWithLongs(text) as JsonObject) : undefined,
    );
    const item = (now ?? old) as JsonObject;
    const stamps = this.#stampsOf(String(item.id));
    stamps.item = ++this.clock;
    if (item._isEdge === false) this.#tombstoneAt = this.clock;
    for (const edge of [old, now]) {
      if (edge?._isEdge !== true) continue;
      this.#stampsOf(String(edge._vertexId)).out = this.clock;
      this.#stampsOf(String(edge._sink)).in = this.clock;
    }
    const isUpdate = old !== undefined && now !== undefined && isSameVertex(old, now);
    if (!isUpdate) stamps.identity = this.clock;
    const vertex = new Vertex(item, layout.partitionKeyOf(item));
    const known = this.#vertices.get(vertex.key);
    if (known === undefined) return;
    // The old object still counts, because lists hold it until they are next used.
    this.#vertices.delete(vertex.key);
    vertex.bytes = after.length;
    if (isUpdate) this.#shared(vertex);
  }

  #stampsOf(id: string): Stamps {
    let stamps = this.#stamps.get(id);
    if (stamps === undefined) {
      stamps = { item: 0, identity: 0, out: 0, in: 0 };
      this.#stamps.set(id, stamps);
      this.bytes += ENTRY_BYTES + 2 * id.length;
    }
    return stamps;
  }

  hasChanged(id: string, since: number, stamp: keyof Stamps = 'item'): boolean {
    return since < this.clock && (this.#stamps.get(id)?.[stamp] ?? 0) > since;
  }

  get(read: string, key: string): readonly Element[] | undefined {
    const entry = this.#lists.get(read)?.get(key);
    if (entry === undefined || entry.checkedAt === this.clock) return entry?.elements;
    const changed = entry.elements.filter(
      (one) => one instanceof Edge || this.hasChanged(one.id, entry.checkedAt),
    );
    if (this.#isOutdated(entry, changed, entry.checkedAt)) return undefined;
    if (changed.length > 0) entry.elements = entry.elements.map((element) => this.#shared(element));
    entry.checkedAt = this.clock;
    return entry.elements;
  }

  /** Keeps a list that was read after the clock showed `since`, and before the graph last advanced. */
  put(read: string, key: string, list: CachedList, since: number): void {
    if (this.#isEvicted || this.#isOutdated(list, list.elements, since)) return;
    const { bytes } = this;
    let lists = this.#lists.get(read);
    if (lists === undefined) {
      lists = new Map();
      this.#lists.set(read, lists);
      this.bytes += ELEMENT_BYTES + 2 * read.length;
    }
    const elements = list.elements.map((element) => this.#shared(element));
    const entry = { id: list.id, dependsOn: list.dependsOn, elements, checkedAt: this.clock };
    const old = lists.get(key);
    lists.set(key, entry);
    this.bytes += entryBytes(key, entry) - (old === undefined ? 0 : entryBytes(key, old));
    this.#onGrown(this.bytes - bytes);
  }

  /** False if the list is right once its vertices are replaced by their current objects. */
  #isOutdated({ id, dependsOn }: CachedList, changed: readonly Element[], since: number): boolean {
    if (since === this.clock) return false;
    if (dependsOn === 'graph' || this.#tombstoneAt > since) return true;
    if (this.hasChanged(id, since, dependsOn) || this.hasChanged(id, since, 'identity')) return true;
    const isLost = (vertex: Element): boolean =>
      this.hasChanged(vertex.id, since) &&
      (this.hasChanged(vertex.id, since, 'identity') || !this.#vertices.has(vertex.key));
    return changed.some((one) => (one instanceof Edge ? isLost(one.outV) || isLost(one.inV) : isLost(one)));
  }

  /** Empties the graph for good. Requests that still hold it get only misses. */
  evict(): void {
    this.#isEvicted = true;
    this.#lists.clear();
    this.#vertices.clear();
    this.#stamps.clear();
  }

  #shared(element: Element): Element {
    if (element instanceof Edge) {
      const [outV, inV] = [this.#shared(element.outV), this.#shared(element.inV)] as [Vertex, Vertex];
      if (outV === element.outV && inV === element.inV) return element;
      const edge = new Edge(element.item, element.partitionKey, outV, inV);
      edge.bytes = element.bytes;
      return edge;
    }
    const known = this.#vertices.get(element.key);
    if (known !== undefined) return known;
    this.bytes += bytesOf(element);
    this.#vertices.set(element.key, element as Vertex);
    return element;
  }
}
