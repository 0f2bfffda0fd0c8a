/**
 * Runs *hops*: the steps that follow edges from a vertex, such as `out()` and `inE()`. Edges come from the
 * hop cache or from an index scan. A scan has a high fixed cost, so one scan serves a whole batch of
 * vertices. If a limit follows, `LazyHop` starts with small scans instead, to avoid loading edges that are
 * not needed.
 */
import { fail } from '../errors.ts';
import type { Direction, FarEnds, Graph } from '../graph/graph.ts';
import { type Edge, type Element, textOf, type Value, Vertex } from '../language/values.ts';
import type { Holding } from '../traversal/budget.ts';
import { GROWTH, ReadAhead } from '../traversal/demand.ts';
import {
  BATCH_SIZE,
  type Batch,
  expand,
  type Flow,
  type Frame,
  flatMapBatches,
  type Operator,
} from '../traversal/flow.ts';
import type { Traverser } from '../traversal/traverser.ts';
import { type Hop, type Side, withLabelledEnds } from './hop-plan.ts';

/** A scan costs about as much as loading this many edges. */
const EDGES_PER_SCAN = 8;
const PAUSE_MAX = 256;

/** A longer list of neighbours is not cached. */
export const CACHED_LIST_MAX = 1_000;
/** The most bytes of items that `hopOne` collects for the cache while it streams a vertex's edges. */
const CACHED_LIST_BYTES_MAX = 2 ** 20;

function cachedList({ hops }: Graph, { read, far }: Side, { key }: Vertex): readonly Element[] | undefined {
  return hops?.get(read, key) ?? (far && hops?.get(far.read, key));
}

const farEndsOf = ({ far }: Side): FarEnds | undefined =>
  far && { conditions: far.conditions, isNarrowed: false };

/** A list that `far` has narrowed also depends on the vertices that it lacks. */
function cacheList(
  { hops }: Graph,
  side: Side,
  far: FarEnds | undefined,
  { id, key }: Vertex,
  elements: readonly Element[],
): void {
  if (elements.length > CACHED_LIST_MAX) return;
  if (side.far && far?.isNarrowed) hops?.put(side.far.read, key, { id, dependsOn: 'graph', elements });
  else hops?.put(side.read, key, { id, dependsOn: side.direction, elements });
}

/** For each direction of a hop, its results by the key of the vertex at which it starts. */
type Targets = readonly ReadonlyMap<string, readonly Element[]>[];

function vertexOf(value: Value): Vertex {
  return value instanceof Vertex ? value : fail('runtime', `'${textOf(value)}' is not a vertex.`);
}

function startOf(edge: Edge, direction: Direction): Vertex {
  return direction === 'out' ? edge.outV : edge.inV;
}

function endOf(edge: Edge, direction: Direction): Vertex {
  return direction === 'out' ? edge.inV : edge.outV;
}

function targetOf(edge: Edge, direction: Direction, { stopsAtEdge }: Hop): Element {
  return stopsAtEdge ? edge : endOf(edge, direction);
}

function addSuccessors(
  successors: Traverser[],
  traverser: Traverser,
  targets: readonly Element[],
  hop: Hop,
): Traverser[] {
  const cameFrom = hop.stopsAtEdge ? (traverser.value as Vertex) : undefined;
  for (const target of targets) {
    const moved = traverser.moveTo(target);
    moved.cameFrom = cameFrom;
    successors.push(moved);
  }
  return successors;
}

function successorsOf(traverser: Traverser, targets: Targets, hop: Hop): Traverser[] {
  const { key } = traverser.value as Vertex;
  const successors: Traverser[] = [];
  for (let at = 0; at < targets.length; at++) {
    const { direction, ends } = hop.sides[at] as Side;
    const [list, end] = [targets[at]?.get(key) ?? [], ends?.get(traverser)];
    const own =
      end && list.filter((one) => (hop.stopsAtEdge ? endOf(one as Edge, direction) : one).id === end.id);
    addSuccessors(successors, traverser, own ?? list, hop);
  }
  return successors;
}

/**
 * The hop from a single vertex. Its edges need no regrouping, so they stream. `wanted` sizes the first page.
 */
async function* hopOne(traverser: Traverser, { run: { graph } }: Frame, hop: Hop, wanted = BATCH_SIZE): Flow {
  const vertex = vertexOf(traverser.value);
  for (const side of hop.sides) {
    const [{ direction, conditions }, far] = [side, farEndsOf(side)];
    await graph.hops?.catchUp();
    const cached = cachedList(graph, side, vertex);
    if (cached !== undefined) {
      // Use the batch sizes of a scan, because they affect the order in which later steps give their results.
      for (let start = 0, size = wanted; start < cached.length; start += size, size *= GROWTH)
        yield addSuccessors([], traverser, cached.slice(start, start + size), hop);
      continue;
    }
    const all: Element[] = [];
    let bytes = 0;
    const isCacheable = (): boolean => all.length <= CACHED_LIST_MAX && bytes <= CACHED_LIST_BYTES_MAX;
    for await (const edges of graph.edgesOf([vertex], direction, conditions, wanted, far)) {
      const own = edges.filter((edge) => startOf(edge, direction).key === vertex.key);
      const targets = own.map((edge) => targetOf(edge, direction, hop));
      if (graph.hops !== undefined && isCacheable()) {
        all.push(...targets);
        for (const edge of own) bytes += edge.bytes + edge.outV.bytes + edge.inV.bytes;
      }
      yield addSuccessors([], traverser, targets, hop);
    }
    if (!isCacheable()) continue;
    await graph.hops?.catchUp();
    cacheList(graph, side, far, vertex, all);
  }
}

/**
 * The hop's results for all vertices of a batch, with one index scan per direction for those that are not
 * cached. Undefined if the batch has more than `edgesMax` edges.
 */
async function targetsOf(
  batch: Batch,
  { run: { graph } }: Frame,
  hop: Hop,
  { holding, edgesMax = Infinity }: { readonly holding: Holding; readonly edgesMax?: number },
): Promise<Targets | undefined> {
  const targets: Targets[number][] = [];
  let count = 0;
  for (const side of hop.sides) {
    const [{ direction, conditions }, far] = [side, farEndsOf(side)];
    await graph.hops?.catchUp();
    const lists = new Map<string, readonly Element[]>();
    const missing: Vertex[] = [];
    for (const { value } of batch) {
      const vertex = vertexOf(value);
      if (lists.has(vertex.key)) continue;
      const list = cachedList(graph, side, vertex);
      lists.set(vertex.key, list ?? []);
      if (list === undefined) missing.push(vertex);
      else count += list.length;
    }
    targets.push(lists);
    if (count > edgesMax) return undefined;
    if (missing.length === 0) continue;
    const filling = new Map(missing.map(({ key }) => [key, lists.get(key) as Element[]]));
    for await (const edges of graph.edgesOf(missing, direction, conditions, edgesMax - count + 1, far)) {
      count += edges.length;
      if (count > edgesMax) return undefined;
      for (const edge of edges) {
        const target = targetOf(edge, direction, hop);
        holding.add(target);
        filling.get(startOf(edge, direction).key)?.push(target);
      }
    }
    await graph.hops?.catchUp();
    for (const vertex of missing) cacheList(graph, side, far, vertex, filling.get(vertex.key) ?? []);
  }
  return targets;
}

async function* hopMany(batch: Batch, frame: Frame, hop: Hop): Flow {
  const holding = frame.run.budget.holding();
  try {
    const targets = (await targetsOf(batch, frame, hop, { holding })) as Targets;
    yield* expand(batch, (traverser) => successorsOf(traverser, targets, hop));
  } finally {
    holding.release();
  }
}

type BatchHop = (batch: Batch, frame: Frame, hop: Hop) => Flow;

async function* hopToLabels(batch: Batch, frame: Frame, planned: Hop, run: BatchHop): Flow {
  const hop = await withLabelledEnds(planned, batch, frame);
  // One scan finds the few edges of all traversers. A lazy hop would read those of the others for each.
  const isNarrow = batch.length > 1 && hop.sides.every(({ ends }) => ends !== undefined);
  yield* (isNarrow ? hopMany : run)(batch, frame, hop);
}

function forEachBatch(hop: Hop, run: BatchHop): Operator {
  const hasLabel = hop.sides.some(({ label }) => label !== undefined);
  return flatMapBatches((batch, frame) =>
    hasLabel ? hopToLabels(batch, frame, hop, run) : run(batch, frame, hop),
  );
}

/** A hop whose results are all needed. They keep the order of the input. */
export function hopping(planned: Hop): Operator {
  return forEachBatch(planned, (batch, frame, hop) =>
    batch.length === 1 ? hopOne(batch[0] as Traverser, frame, hop) : hopMany(batch, frame, hop),
  );
}

/**
 * A hop that a limit follows. It gives the same results in the same order as `hopping`. It first reads a
 * small page of one vertex's edges, then doubles the number of vertices per scan for as long as they have few
 * edges or the later steps consume those edges.
 */
class LazyHop {
  readonly #wanted: number;
  readonly #ahead = new ReadAhead();
  /** How many vertices the next scan takes. */
  #size = 1;
  /** After a scan that found too many edges, `#size` does not grow for this many scans. */
  #pause = 0;
  #nextPause = 2;

  constructor(wanted: number) {
    this.#wanted = wanted;
  }

  async *run(batch: Batch, frame: Frame, hop: Hop): Flow {
    for (let start = 0; start < batch.length;) {
      const some: Traverser[] = [];
      let end = start;
      while (end < batch.length && some.length < this.#size) {
        const traverser = batch[end++] as Traverser;
        if (!frame.demand.isMet(traverser.origin)) some.push(traverser);
      }
      const [first] = some;
      if (first === undefined) return;
      if (yield* some.length === 1 ? this.#one(first, frame, hop) : this.#several(some, frame, hop)) {
        start = end;
        if (this.#pause > 0) this.#pause--;
        else if (some.length === this.#size) this.#size = Math.min(2 * this.#size, BATCH_SIZE);
        continue;
      }
      this.#size = Math.ceil(some.length / 4);
      this.#pause = this.#nextPause;
      this.#nextPause = Math.min(2 * this.#nextPause, PAUSE_MAX);
    }
  }

  async *#one(traverser: Traverser, frame: Frame, hop: Hop): AsyncGenerator<Batch, true> {
    const pageSize = Math.max(this.#wanted, this.#ahead.count);
    for await (const results of hopOne(traverser, frame, hop, pageSize)) {
      yield results;
      this.#ahead.note(results, frame.demand);
      if (frame.demand.isMet(traverser.origin)) break;
    }
    return true;
  }

  /** Returns false, and gives no results, if the vertices have too many edges to read ahead. */
  async *#several(some: Batch, frame: Frame, hop: Hop): AsyncGenerator<Batch, boolean> {
    const { demand, run } = frame;
    const holding = run.budget.holding();
    try {
      const edgesMax = EDGES_PER_SCAN * some.length + this.#wanted + this.#ahead.count;
      const targets = await targetsOf(some, frame, hop, { holding, edgesMax });
      if (targets === undefined) return false;
      const successors = (one: Traverser): Batch =>
        demand.isMet(one.origin) ? [] : successorsOf(one, targets, hop);
      for (const results of expand(some, successors)) {
        yield results;
        this.#ahead.note(results, demand);
      }
      return true;
    } finally {
      holding.release();
    }
  }
}

export function hoppingLazily(hop: Hop, wanted: number): Operator {
  const lazy = new LazyHop(wanted);
  return forEachBatch(hop, (batch, frame, bound) => lazy.run(batch, frame, bound));
}
