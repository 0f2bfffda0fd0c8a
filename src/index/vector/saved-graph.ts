/**
 * The stored form of a graph. It names each vector by its fingerprint, and so needs no position in the log:
 * a restore drops the vectors that are gone, and leaves new ones to be inserted. All numbers are int32.
 *
 *   for each vector: its slot, its fingerprint, the number of its levels,
 *                    and for each level the number of its links and their slots
 */
import { StepCounter, type Steps } from '../../base/index.ts';
import type { VectorGraph } from './vector-graph.ts';
import type { Slot, VectorSet } from './vector-set.ts';

/** A graph that has lost more than one vector in this many, as after a split, has too few links left. */
const LOST_SHARE = 5;
const VECTORS_PER_STEP = 1_024;

/** The graph in pieces, each with whole vectors. */
export function* saveGraphSteps(graph: VectorGraph, set: VectorSet): Steps<Int32Array[]> {
  const pieces: Int32Array[] = [];
  for (let first = 0; first < set.slots; first += VECTORS_PER_STEP) {
    const numbers: number[] = [];
    for (let slot = first; slot < first + VECTORS_PER_STEP; slot++) {
      if (!graph.has(slot)) continue;
      const levels = graph.linksOf(slot);
      numbers.push(slot, set.fingerprint(slot), levels.length);
      for (const links of levels) numbers.push(links.length, ...links);
    }
    if (numbers.length > 0) pieces.push(Int32Array.from(numbers));
    yield;
  }
  return pieces;
}

/** Fills an empty graph with those saved vectors that have a slot now. Returns these slots. */
export function* restoreGraphSteps(
  graph: VectorGraph,
  pieces: readonly Int32Array[],
  slotOf: (fingerprint: number) => Slot | undefined,
): Steps<Set<Slot>> {
  const steps = new StepCounter(VECTORS_PER_STEP);
  const [moved, taken] = [new Map<Slot, Slot>(), new Set<Slot>()];
  let count = 0;
  for (const { saved, fingerprint } of vectorsIn(pieces)) {
    const slot = slotOf(fingerprint);
    count++;
    if (slot !== undefined && !taken.has(slot)) {
      taken.add(slot);
      moved.set(saved, slot);
    }
    steps.add();
    if (steps.isDue()) yield;
  }
  if ((count - moved.size) * LOST_SHARE > count) return new Set();
  const renamed = (links: Int32Array): Slot[] => {
    const slots: Slot[] = [];
    for (const link of links) if (moved.has(link)) slots.push(moved.get(link) as Slot);
    return slots;
  };
  for (const { saved, levels } of vectorsIn(pieces)) {
    const slot = moved.get(saved);
    if (slot !== undefined) graph.adopt(slot, levels.map(renamed));
    steps.add();
    if (steps.isDue()) yield;
  }
  return taken;
}

function* vectorsIn(
  pieces: readonly Int32Array[],
): Generator<{ saved: Slot; fingerprint: number; levels: Int32Array[] }> {
  for (const piece of pieces) {
    let at = 0;
    const next = (): number => piece[at++] as number;
    while (at < piece.length) {
      const [saved, fingerprint, levelCount] = [next(), next(), next()];
      const levels: Int32Array[] = [];
      while (levels.length < levelCount) {
        const length = next();
        levels.push(piece.subarray(at, at + length));
        at += length;
      }
      yield { saved, fingerprint, levels };
    }
  }
}
