/**
 * A nearest-neighbour search in a vector index that is not in memory (decision 040).
 *
 * The saved graph (HNSW) links each vector to near ones, on several levels, and is stored in small *graph
 * pieces*. The search descends greedily from the entry vector, and on the lowest level keeps the `width`
 * nearest vectors while it follows their links. It reads only the pieces and vectors on its way. A *vector
 * slot* is a vector's position in the graph. The caller collects the results in its `measure` function.
 */
import FlatQueue from 'flatqueue';
import { type GraphDirectory, savedLinks } from './saved-graph.ts';
import type { Slot } from './vector-set.ts';

export interface StoredGraph extends GraphDirectory {
  readonly pieceAt: (place: number) => Int32Array;
}

/** The distances of items from the query; undefined for one that has no comparable vector any more. */
type Measure = (numbers: readonly number[]) => Promise<(number | undefined)[]>;

/**
 * Calls `measure` for the items that a beam search of this width meets. Resolves with false if the search
 * cannot start, because the entry's vector is gone.
 */
export async function walkStoredGraph(graph: StoredGraph, width: number, measure: Measure): Promise<boolean> {
  let start: Slot = graph.entry;
  for (let level = savedLinks(graph.pieceAt, start).length - 1; level >= 0 && start >= 0; level--)
    start = await walkLevel(graph, { start, level, width: level === 0 ? width : 1 }, measure);
  return start >= 0;
}

/** Resolves with the nearest slot that it has met, or -1. */
async function walkLevel(
  { numbers, pieceAt }: StoredGraph,
  { start, level, width }: { readonly start: Slot; readonly level: number; readonly width: number },
  measure: Measure,
): Promise<Slot> {
  const open = new FlatQueue<Slot>();
  /** By negated distance, so that the farthest is on top. */
  const best = new FlatQueue<Slot>();
  const bound = () => (best.length < width ? Number.POSITIVE_INFINITY : -(best.peekValue() as number));
  const met = new Set<Slot>();
  for (let links: readonly Slot[] = [start]; ;) {
    // A link may lead to a vector that was removed before the graph was saved.
    const slots = links.filter((slot) => !met.has(slot) && (numbers[slot] ?? -1) >= 0);
    const distances = await measure(slots.map((slot) => numbers[slot] as number));
    for (const [place, slot] of slots.entries()) {
      met.add(slot);
      const distance = distances[place];
      if (distance === undefined || !(distance < bound())) continue;
      open.push(slot, distance);
      best.push(slot, -distance);
      if (best.length > width) best.pop();
    }
    if (open.length === 0 || (open.peekValue() as number) > bound()) break;
    links = [...(savedLinks(pieceAt, open.pop() as Slot)[level] ?? [])];
  }
  while (best.length > 1) best.pop();
  return best.pop() ?? -1;
}
