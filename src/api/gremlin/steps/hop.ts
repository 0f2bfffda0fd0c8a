/** `out()`, `inE()` and the like: the reads behind a hop. */
import { fail } from '../errors.ts';
import type { Condition } from '../graph/conditions.ts';
import type { Direction } from '../graph/graph.ts';
import { type Edge, type Element, textOf, type Value, Vertex } from '../language/values.ts';
import type { Holding } from '../traversal/budget.ts';
import { ReadAhead } from '../traversal/demand.ts';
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

/** A scan costs about as much as loading this many edges. */
const EDGES_PER_SCAN = 8;
const PAUSE_MAX = 256;

export interface Hop {
  readonly directions: readonly Direction[];
  readonly conditions: readonly Condition[];
  readonly stopsAtEdge: boolean;
}

/** By the key of the vertex at which the hop starts. */
type Targets = Map<string, Element[]>;

function vertexOf(value: Value): Vertex {
  return value instanceof Vertex ? value : fail('runtime', `'${textOf(value)}' is not a vertex.`);
}

function addTarget(targets: Targets, edge: Edge, direction: Direction, { stopsAtEdge }: Hop): Element {
  const [near, far] = direction === 'out' ? [edge.outV, edge.inV] : [edge.inV, edge.outV];
  const target = stopsAtEdge ? edge : far;
  const list = targets.get(near.key);
  if (list === undefined) targets.set(near.key, [target]);
  else list.push(target);
  return target;
}

function successorsOf(traverser: Traverser, targets: Targets, { stopsAtEdge }: Hop): Traverser[] {
  const vertex = traverser.value as Vertex;
  return (targets.get(vertex.key) ?? []).map((target) => {
    const moved = traverser.moveTo(target);
    moved.cameFrom = stopsAtEdge ? vertex : undefined;
    return moved;
  });
}

/** The edges of a single vertex are already in order, so they stream. `wanted` sizes the first page. */
async function* hopOne(traverser: Traverser, { run }: Frame, hop: Hop, wanted?: number): Flow {
  const vertices = [vertexOf(traverser.value)];
  for (const direction of hop.directions) {
    for await (const edges of run.graph.edgesOf(vertices, direction, hop.conditions, wanted)) {
      const targets: Targets = new Map();
      for (const edge of edges) addTarget(targets, edge, direction, hop);
      yield successorsOf(traverser, targets, hop);
    }
  }
}

/** One index scan per direction for a whole batch. Undefined if it has more than `edgesMax` edges. */
async function targetsOf(
  batch: Batch,
  { run }: Frame,
  hop: Hop,
  { holding, edgesMax = Infinity }: { readonly holding: Holding; readonly edgesMax?: number },
): Promise<Targets | undefined> {
  const vertices = batch.map(({ value }) => vertexOf(value));
  const targets: Targets = new Map();
  let count = 0;
  for (const direction of hop.directions) {
    for await (const edges of run.graph.edgesOf(vertices, direction, hop.conditions, edgesMax - count + 1)) {
      count += edges.length;
      if (count > edgesMax) return undefined;
      for (const edge of edges) holding.add(addTarget(targets, edge, direction, hop));
    }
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

/** A hop whose results are all needed. They keep the order of the input. */
export function hopping(hop: Hop): Operator {
  return flatMapBatches((batch, frame) =>
    batch.length === 1 ? hopOne(batch[0] as Traverser, frame, hop) : hopMany(batch, frame, hop),
  );
}

/**
 * A hop before a limit, with the results in the same order. It begins with a small page of one vertex, and
 * doubles the vertices per scan while they have few edges or the later steps use those edges.
 */
class LazyHop {
  readonly #hop: Hop;
  readonly #wanted: number;
  readonly #ahead = new ReadAhead();
  /** The vertices of the next scan. */
  #size = 1;
  /** After a scan that found too many edges, `#size` stays for this many scans. */
  #pause = 0;
  #nextPause = 2;

  constructor(hop: Hop, wanted: number) {
    this.#hop = hop;
    this.#wanted = wanted;
  }

  async *run(batch: Batch, frame: Frame): Flow {
    for (let start = 0; start < batch.length; ) {
      const some: Traverser[] = [];
      let end = start;
      while (end < batch.length && some.length < this.#size) {
        const traverser = batch[end++] as Traverser;
        if (!frame.demand.isMet(traverser.origin)) some.push(traverser);
      }
      const [first] = some;
      if (first === undefined) return;
      if (yield* some.length === 1 ? this.#one(first, frame) : this.#several(some, frame)) {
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

  async *#one(traverser: Traverser, frame: Frame): AsyncGenerator<Batch, true> {
    const pageSize = Math.max(this.#wanted, this.#ahead.count);
    for await (const results of hopOne(traverser, frame, this.#hop, pageSize)) {
      yield results;
      this.#ahead.note(results, frame.demand);
      if (frame.demand.isMet(traverser.origin)) break;
    }
    return true;
  }

  /** Returns false, and gives no results, if the vertices have too many edges to read ahead. */
  async *#several(some: Batch, frame: Frame): AsyncGenerator<Batch, boolean> {
    const { demand, run } = frame;
    const holding = run.budget.holding();
    try {
      const edgesMax = EDGES_PER_SCAN * some.length + this.#wanted + this.#ahead.count;
      const targets = await targetsOf(some, frame, this.#hop, { holding, edgesMax });
      if (targets === undefined) return false;
      const successors = (one: Traverser): Batch =>
        demand.isMet(one.origin) ? [] : successorsOf(one, targets, this.#hop);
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
  const lazy = new LazyHop(hop, wanted);
  return flatMapBatches((batch, frame) => lazy.run(batch, frame));
}
