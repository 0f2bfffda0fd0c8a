/**
 * Builds edges from their stored items. An edge is visible only while both of the vertices that it was added
 * to exist.
 */
import { type JsonObject, parseWithLongs } from '../../../base/index.ts';
import { Edge, type Element, elementKey, Vertex } from '../language/values.ts';
import type { KnownElements } from './known-elements.ts';
import { type ItemKey, isReborn, type Layout } from './layout.ts';

/** Even items of the maximum size stay below the engine's limit for one `readMany`. */
export const READ_ITEMS = 120;

export interface EdgeSource {
  readonly layout: Layout;
  readonly known: KnownElements;
  readVertices(keys: readonly ItemKey[]): Promise<Element[]>;
  /** Takes at most `READ_ITEMS` keys. */
  readRows(keys: readonly ItemKey[]): Promise<{ readonly rows: readonly Buffer[] }>;
  isVisible(edge: Edge): boolean;
  /** Called for each edge that is left out. */
  onHidden(item: JsonObject): void;
}

/** Loads both ends of each edge, and skips an edge that lacks one: another region may have dropped it. */
export async function edgesOfRows(graph: EdgeSource, rows: readonly Buffer[]): Promise<Edge[]> {
  const { layout, known } = graph;
  const ends = new Map<string, Element | undefined>();
  const missing: ItemKey[] = [];
  const request = (end: ItemKey): string => {
    const key = elementKey(end.partitionKey, end.id);
    if (ends.has(key)) return key;
    const cached = known.get(key);
    ends.set(key, cached);
    if (cached === undefined) missing.push(end);
    return key;
  };
  const stored = rows.map((row) => {
    const item = parseWithLongs(row.toString()) as JsonObject;
    const partitionKey = layout.partitionKeyOf(item);
    const endKeys = item._isEdge === true ? layout.endsOf(item, partitionKey).map(request) : [];
    return { item, partitionKey, endKeys, bytes: row.length };
  });
  for (const vertex of await graph.readVertices(missing)) ends.set(vertex.key, vertex);
  const edges: Edge[] = [];
  const tombstones = new Map<string, ItemKey>();
  for (const { item, partitionKey, endKeys, bytes } of stored) {
    const [source, sink] = endKeys.map((key) => ends.get(key));
    if (!(source instanceof Vertex && sink instanceof Vertex)) continue;
    if (isReborn(source, item._vertexRid, item._vertexMark) || isReborn(sink, item._sinkRid, item._sinkMark))
      continue;
    noteReplacedEnd(layout, source, item._vertexRid, tombstones);
    noteReplacedEnd(layout, sink, item._sinkRid, tombstones);
    const edge = new Edge(item, partitionKey, source, sink);
    if (graph.isVisible(edge)) edges.push(known.keepsIdentity ? known.remember(edge, bytes) : edge);
    edge.bytes = bytes;
  }
  const shown = tombstones.size === 0 ? edges : await withoutDropped(graph, edges, tombstones);
  if (shown.length === stored.length) return shown;
  const items = new Set(shown.map(({ item }) => item));
  for (const { item } of stored) if (!items.has(item)) graph.onHidden(item);
  return shown;
}

/**
 * If the vertex has another rid than the edge recorded, notes the key of the tombstone to look up. Where
 * `_birth` does not decide, only a tombstone proves that the vertex was dropped and created again. An
 * import, or a concurrent create in two regions, also changes the rid, and then the edge must stay.
 */
function noteReplacedEnd(layout: Layout, end: Vertex, rid: unknown, tombstones: Map<string, ItemKey>): void {
  if (typeof rid !== 'string' || rid === end.item._rid) return;
  const { id, partitionKey } = layout.tombstoneOf(end, rid);
  tombstones.set(rid, { id, partitionKey });
}

/**
 * Removes the edges whose vertex has a tombstone. `tombstones` has the keys to look up, by the vertex's
 * rid.
 */
async function withoutDropped(
  graph: EdgeSource,
  edges: Edge[],
  tombstones: ReadonlyMap<string, ItemKey>,
): Promise<Edge[]> {
  const found = new Set<unknown>();
  const keys = [...tombstones.values()];
  while (keys.length > 0) {
    const { rows } = await graph.readRows(keys.splice(0, READ_ITEMS));
    for (const row of rows) found.add(JSON.parse(row.toString()).id);
  }
  const isDropped = (rid: unknown): boolean => found.has(tombstones.get(String(rid))?.id);
  return edges.filter(({ item }) => !isDropped(item._vertexRid) && !isDropped(item._sinkRid));
}
