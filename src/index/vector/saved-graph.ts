/**
 * The stored form of the graph of a vector index (HNSW), which spares a restart from building it again.
 *
 * The graph links each vector to near ones, on one or more levels. It names vectors by *vector slot*, their
 * position in memory, which differs after a restart. So each is saved with its *vector fingerprint*, a hash
 * of its elements, and the graph needs no position in the log: a restore drops the vectors that are gone, and
 * leaves new ones to be inserted. All numbers are int32.
 *
 *   for each vector: its slot, its fingerprint, the number of its levels,
 *                    and for each level the number of its links and their slots
 */
import { assert, type Steps } from '../../base/index.ts';
import type { VectorGraph } from './vector-graph.ts';
import type { Slot, VectorSet } from './vector-set.ts';

/** A graph that has lost more than one vector in this many, as after a split, has too few links left. */
const LOST_SHARE = 5;
const VECTORS_PER_STEP = 1_024;
/** A piece fits into one block of the store, so that a search can read the links of one vector cheaply. */
const SLOTS_PER_PIECE = 32;
const PIECES_PER_STEP = VECTORS_PER_STEP / SLOTS_PER_PIECE;

/** What a search of a saved graph needs besides its pieces. */
export interface GraphDirectory {
  /** A vector of the top level. */
  readonly entry: Slot;
  /** By slot: the number of an item with that vector, or -1. */
  readonly numbers: Float64Array;
}

/** The graph in pieces, each for the same number of slots. */
export function* saveGraphSteps(graph: VectorGraph, set: VectorSet): Steps<Int32Array[]> {
  const pieces: Int32Array[] = [];
  for (let first = 0; first < set.slots; first += SLOTS_PER_PIECE) {
    const numbers: number[] = [];
    for (let slot = first; slot < first + SLOTS_PER_PIECE; slot++) {
      if (!graph.has(slot)) continue;
      const levels = graph.linksOf(slot);
      numbers.push(slot, set.fingerprint(slot), levels.length);
      for (const links of levels) numbers.push(links.length, ...links);
    }
    if (pieces.push(Int32Array.from(numbers)) % PIECES_PER_STEP === 0) yield;
  }
  return pieces;
}

/** The first of the saved vectors that have the most levels. */
export function savedEntry(pieces: readonly Int32Array[]): Slot {
  let [entry, levels] = [-1, 0];
  for (const piece of pieces)
    for (let at = 0; at < piece.length; at = endOf(piece, at))
      if ((piece[at + 2] as number) > levels) [entry, levels] = [piece[at] as Slot, piece[at + 2] as number];
  return entry;
}

/** The links of a saved vector, from the lowest level up. */
export function savedLinks(pieceAt: (place: number) => Int32Array, slot: Slot): Int32Array[] {
  const piece = pieceAt(Math.floor(slot / SLOTS_PER_PIECE));
  let at = 0;
  while (at < piece.length && piece[at] !== slot) at = endOf(piece, at);
  assert(at < piece.length, 'a directory names only saved vectors');
  const [levels, end] = [[] as Int32Array[], endOf(piece, at)];
  for (at += 3; at < end; at += 1 + (piece[at] as number))
    levels.push(piece.subarray(at + 1, at + 1 + (piece[at] as number)));
  return levels;
}

/** Fills an empty graph with those saved vectors that have a slot now. All slots are below `slotCount`. */
export function* restoreGraphSteps(
  graph: VectorGraph,
  pieces: readonly Int32Array[],
  slotOf: (fingerprint: number) => Slot | undefined,
  slotCount: number,
): Steps<void> {
  const isTaken = new Uint8Array(slotCount);
  let takenCount = 0;
  /** By saved slot: the slot now, or -1. Pieces and their vectors are in the order of their slots. */
  const lastStart = pieces.findLast(({ length }) => length > 0)?.[0] ?? 0;
  const moved = new Int32Array(lastStart + VECTORS_PER_STEP).fill(-1);
  let count = 0;
  for (const [place, piece] of pieces.entries()) {
    for (let at = 0; at < piece.length; at = endOf(piece, at), count++) {
      const slot = slotOf(piece[at + 1] as number);
      if (slot === undefined || isTaken[slot] === 1) continue;
      isTaken[slot] = 1;
      takenCount++;
      moved[piece[at] as number] = slot;
    }
    if (place % PIECES_PER_STEP === 0) yield;
  }
  if ((count - takenCount) * LOST_SHARE > count) return;
  graph.reserve(slotCount - 1);
  for (const [place, piece] of pieces.entries()) {
    for (let at = 0; at < piece.length; at = endOf(piece, at)) {
      const slot = moved[piece[at] as number] as Slot;
      if (slot >= 0) adopt(graph, slot, piece, at, moved);
    }
    if (place % PIECES_PER_STEP === 0) yield;
  }
}

/** The end of the vector that starts at `start`. */
function endOf(piece: Int32Array, start: number): number {
  let at = start + 3;
  for (let left = piece[start + 2] as number; left > 0; left--) at += 1 + (piece[at] as number);
  return at;
}

/** Adds the vector that starts at `start`, with its links to those that are still there. */
function adopt(graph: VectorGraph, slot: Slot, piece: Int32Array, start: number, moved: Int32Array): void {
  const levels = piece[start + 2] as number;
  graph.adopt(slot, levels - 1);
  for (let at = start + 3, level = 0; level < levels; level++) {
    const end = at + 1 + (piece[at] as number);
    for (at++; at < end; at++) {
      const other = moved[piece[at] as number] ?? -1;
      if (other >= 0) graph.link(slot, other, level);
    }
  }
}
