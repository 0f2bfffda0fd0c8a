/**
 * A hierarchical navigable small world (HNSW) graph. Every vector is linked to a few near ones. One in
 * sixteen is also on the level above, one in sixteen of those on the next, and so on. A search descends
 * greedily from the top level, and runs a beam search on the lowest. This implements algorithms 1 to 5 of
 * Malkov and Yashunin, "Efficient and robust approximate nearest neighbor search using Hierarchical Navigable
 * Small World graphs" (2018).
 *
 * Removed vectors stay as bridges until a repair links their neighbours to each other. That is how
 * "FreshDiskANN" (Singh et al., 2021) keeps its recall under change.
 */
import FlatQueue from 'flatqueue';
import { assert, finish, StepCounter, type Steps } from '../../base/index.ts';
import type { PreparedQuery, Slot, VectorSet } from './vector-set.ts';

/** The links of a vector on each upper level. The lowest level has twice as many. */
const LINKS = 16;
const LINKS_LOWEST = 2 * LINKS;
/**
 * A full list of links is pruned to this share of its limit. Pruning compares all pairs, so it would take
 * most of a build's time if it freed only one place.
 */
const PRUNED_SHARE = 0.75;
/** The beam width with which a new vector searches for its neighbours. */
const BUILD_BEAM = 100;
/** Memory of one vector's links, those on upper levels and marks included. */
export const GRAPH_BYTES_PER_VECTOR = 4 * (LINKS_LOWEST + 1) + 16;

export interface VectorGraphOptions {
  readonly vectors: VectorSet;
  /** Uniform in [0, 1). It chooses each vector's top level. */
  readonly random: () => number;
}

/** Neighbours found, nearest first. */
export interface Found {
  readonly slots: Slot[];
  readonly distances: number[];
}

/** The links of every vector, on each of its levels. A list is a count, followed by that many slots. */
class LinkLists {
  /** The lists of the lowest level, in the order of their slots. */
  #lowest = new Int32Array(0);
  /** The lists of the levels above, by level minus one. */
  readonly #upper = new Map<Slot, Int32Array[]>();

  /** Makes room for `size` slots. */
  grow(size: number): void {
    const lowest = new Int32Array(size * (LINKS_LOWEST + 1));
    lowest.set(this.#lowest);
    this.#lowest = lowest;
  }

  /** Gives the slot an empty list on each level up to `level`. */
  allocate(slot: Slot, level: number): void {
    if (level > 0)
      this.#upper.set(
        slot,
        Array.from({ length: level }, () => new Int32Array(LINKS + 1)),
      );
    this.#lowest[slot * (LINKS_LOWEST + 1)] = 0;
  }

  release(slot: Slot): void {
    this.#upper.delete(slot);
  }

  topLevel(slot: Slot): number {
    return this.#upper.get(slot)?.length ?? 0;
  }

  get(slot: Slot, level: number): Int32Array {
    const { list, offset } = this.locate(slot, level);
    return list.subarray(offset + 1, offset + 1 + (list[offset] as number));
  }

  set(slot: Slot, level: number, links: readonly Slot[]): void {
    const { list, offset } = this.locate(slot, level);
    list[offset] = links.length;
    list.set(links, offset + 1);
  }

  locate(slot: Slot, level: number): { list: Int32Array; offset: number } {
    if (level === 0) return { list: this.#lowest, offset: slot * (LINKS_LOWEST + 1) };
    const list = this.#upper.get(slot)?.[level - 1];
    assert(list !== undefined, 'a link leads to a vector of its own level');
    return { list, offset: 0 };
  }
}

export class VectorGraph {
  readonly #vectors: VectorSet;
  readonly #random: () => number;
  readonly #links = new LinkLists();
  /** For each slot: 0 not in the graph, 1 live, 2 removed but still a bridge. */
  #states = new Uint8Array(0);
  #removed = 0;
  #live = 0;
  #entry: Slot = -1;
  #top = 0;
  /** The number of the current search, and for each slot the last search that visited it. */
  #search = 0;
  #met = new Uint32Array(0);
  readonly #open = new FlatQueue<Slot>();
  /** By negated distance, so the farthest comes first. */
  readonly #best = new FlatQueue<Slot>();
  #repair: { next: Slot; readonly slots: ReadonlySet<Slot> } | undefined;

  constructor(options: VectorGraphOptions) {
    this.#vectors = options.vectors;
    this.#random = options.random;
  }

  /** Vectors that can be found. */
  get count(): number {
    return this.#live;
  }

  /** Vectors that are only bridges. */
  get removedCount(): number {
    return this.#removed;
  }

  has(slot: Slot): boolean {
    return this.#states[slot] === 1;
  }

  insert(slot: Slot): void {
    const level = Math.floor(-Math.log(1 - this.#random()) / Math.log(LINKS));
    this.#allocate(slot, level);
    const distanceOf = (other: Slot) => this.#vectors.distance(slot, other);
    let entry = this.#entry;
    for (let at = this.#top; entry >= 0 && at > level; at--) entry = this.#descend(distanceOf, entry, at);
    for (let at = Math.min(level, this.#top); entry >= 0 && at >= 0; at--) {
      const found = finish(this.#beamSteps(distanceOf, entry, at, BUILD_BEAM));
      const near = this.#choose(found, LINKS);
      this.#links.set(slot, at, near);
      for (const other of near) this.link(other, slot, at);
      entry = found.slots[0] ?? entry;
    }
    this.#publish(slot, level);
  }

  /** The links of a live vector, from the lowest level up. */
  linksOf(slot: Slot): Int32Array[] {
    const levels = 1 + this.#links.topLevel(slot);
    return Array.from({ length: levels }, (_, level) => this.#links.get(slot, level));
  }

  /** Adds a vector whose links `link` will add. All linked vectors must be added before a search. */
  adopt(slot: Slot, topLevel: number): void {
    this.#allocate(slot, topLevel);
    this.#publish(slot, topLevel);
  }

  #allocate(slot: Slot, level: number): void {
    this.reserve(slot);
    assert(this.#states[slot] === 0, 'a slot is inserted once');
    this.#links.allocate(slot, level);
  }

  #publish(slot: Slot, level: number): void {
    this.#states[slot] = 1;
    this.#live++;
    if (this.#entry < 0 || level > this.#top) {
      this.#entry = slot;
      this.#top = level;
    }
  }

  /** Hides the slot from searches. It must not be reused until `repair` has returned it. */
  remove(slot: Slot): void {
    assert(this.#states[slot] === 1, 'only a live vector is removed');
    this.#states[slot] = 2;
    this.#live--;
    this.#removed++;
  }

  /**
   * Up to `count` of the vectors nearest to the query, by a search of width `beam`. The graph must not be
   * used for anything else until the last step.
   */
  *searchSteps(query: PreparedQuery, count: number, beam: number): Steps<Found> {
    if (this.#entry < 0) return { slots: [], distances: [] };
    const distanceOf = (other: Slot) => this.#vectors.distanceTo(query, other);
    let entry = this.#entry;
    for (let at = this.#top; at > 0; at--) entry = this.#descend(distanceOf, entry, at);
    const { slots, distances } = yield* this.#beamSteps(distanceOf, entry, 0, Math.max(beam, count));
    return { slots: slots.slice(0, count), distances: distances.slice(0, count) };
  }

  /**
   * Links the neighbours of removed vectors to each other, for up to `count` slots. When a round over all
   * slots is complete, returns the slots that may be reused; otherwise undefined.
   */
  repair(count: number): Slot[] | undefined {
    if (this.#repair === undefined) {
      const slots = new Set<Slot>();
      for (let slot = 0; slot < this.#states.length; slot++) if (this.#states[slot] === 2) slots.add(slot);
      this.#repair = { next: 0, slots };
    }
    const round = this.#repair;
    const end = Math.min(this.#states.length, round.next + count);
    // Mend the slots removed since the round began too: they stay bridges, and must not link to a freed slot.
    for (; round.next < end; round.next++)
      if (this.#states[round.next] !== 0 && !round.slots.has(round.next)) this.#mend(round.next);
    if (end < this.#states.length) return undefined;
    this.#repair = undefined;
    const slots = [...round.slots];
    this.#release(slots);
    return slots;
  }

  #release(slots: readonly Slot[]): void {
    for (const slot of slots) {
      this.#states[slot] = 0;
      this.#links.release(slot);
    }
    this.#removed -= slots.length;
    if (this.#entry < 0 || this.#states[this.#entry] !== 0) return;
    this.#entry = -1;
    this.#top = 0;
    for (let slot = 0; slot < this.#states.length; slot++) {
      if (this.#states[slot] === 0) continue;
      const level = this.#links.topLevel(slot);
      if (this.#entry >= 0 && level <= this.#top) continue;
      this.#entry = slot;
      this.#top = level;
    }
  }

  #mend(slot: Slot): void {
    const levels = this.#links.topLevel(slot);
    for (let level = 0; level <= levels; level++) {
      const links = this.#links.get(slot, level);
      if (!links.some((other) => this.#states[other] === 2)) continue;
      const candidates = new Set<Slot>();
      for (const other of links) {
        if (this.#states[other] === 1) candidates.add(other);
        else
          for (const beyond of this.#links.get(other, level))
            if (this.#states[beyond] === 1) candidates.add(beyond);
      }
      candidates.delete(slot);
      this.#links.set(slot, level, this.#choose(this.#sorted(slot, candidates), linksMax(level)));
    }
  }

  #sorted(slot: Slot, candidates: Iterable<Slot>): Found {
    const measured = [...candidates].map((other) => ({
      other,
      distance: this.#vectors.distance(slot, other),
    }));
    measured.sort((a, b) => a.distance - b.distance || a.other - b.other);
    return { slots: measured.map(({ other }) => other), distances: measured.map(({ distance }) => distance) };
  }

  /** Greedy search: follows links on one level to a local minimum of the distance. */
  #descend(distanceOf: (slot: Slot) => number, start: Slot, level: number): Slot {
    let at = start;
    let distance = distanceOf(at);
    for (;;) {
      let next = at;
      for (const other of this.#links.get(at, level)) {
        const candidate = distanceOf(other);
        // A query with huge numbers gives NaN, which must not count as a step downhill.
        if (!(candidate < distance)) continue;
        distance = candidate;
        next = other;
      }
      if (next === at) return at;
      at = next;
    }
  }

  /**
   * Beam search on one level; the results are nearest first. Removed vectors are traversed but not returned.
   */
  *#beamSteps(distanceOf: (slot: Slot) => number, start: Slot, level: number, width: number): Steps<Found> {
    const steps = new StepCounter(this.#vectors.comparisonsPerStep);
    const open = this.#open;
    const best = this.#best;
    open.clear();
    best.clear();
    const search = this.#nextSearch();
    const meet = (slot: Slot) => {
      this.#met[slot] = search;
      const distance = distanceOf(slot);
      if (best.length >= width && distance >= -(best.peekValue() as number)) return;
      open.push(slot, distance);
      if (this.#states[slot] !== 1) return;
      best.push(slot, -distance);
      if (best.length > width) best.pop();
    };
    meet(start);
    while (open.length > 0) {
      if (best.length >= width && (open.peekValue() as number) > -(best.peekValue() as number)) break;
      const at = open.pop() as Slot;
      const { list, offset } = this.#links.locate(at, level);
      const end = offset + 1 + (list[offset] as number);
      for (let place = offset + 1; place < end; place++) {
        const other = list[place] as Slot;
        if (this.#met[other] === search) continue;
        meet(other);
        steps.add();
      }
      if (steps.isDue()) yield;
    }
    const slots: Slot[] = new Array(best.length);
    const distances: number[] = new Array(best.length);
    for (let place = best.length - 1; place >= 0; place--) {
      distances[place] = -(best.peekValue() as number);
      slots[place] = best.pop() as Slot;
    }
    return { slots, distances };
  }

  #nextSearch(): number {
    if (this.#search === 0xffff_ffff) {
      this.#met.fill(0);
      this.#search = 0;
    }
    return ++this.#search;
  }

  /**
   * Picks up to `count` neighbours in different directions. It skips a candidate that is nearer to a chosen
   * one than to the vector itself, since it is reachable through that one. The nearest skipped ones fill any
   * room left.
   */
  #choose({ slots, distances }: Found, count: number): Slot[] {
    if (slots.length <= count) return slots;
    const chosen: Slot[] = [];
    const passed: Slot[] = [];
    for (let place = 0; place < slots.length && chosen.length < count; place++) {
      const slot = slots[place] as Slot;
      const distance = distances[place] as number;
      const isCovered = chosen.some((other) => this.#vectors.distance(slot, other) < distance);
      (isCovered ? passed : chosen).push(slot);
    }
    for (const slot of passed) {
      if (chosen.length >= count) break;
      chosen.push(slot);
    }
    return chosen;
  }

  /** Adds a link. If that exceeds the limit, `#choose` picks the links that stay. */
  link(from: Slot, to: Slot, level: number): void {
    const { list, offset } = this.#links.locate(from, level);
    const count = list[offset] as number;
    const max = linksMax(level);
    if (count < max) {
      list[offset + 1 + count] = to;
      list[offset] = count + 1;
      return;
    }
    const all = [...this.#links.get(from, level), to];
    this.#links.set(from, level, this.#choose(this.#sorted(from, all), PRUNED_SHARE * max));
  }

  /** Makes room for the slots up to this one. */
  reserve(slot: Slot): void {
    if (slot < this.#states.length) return;
    const size = Math.max(1024, slot + 1, Math.ceil(this.#states.length * 1.5));
    this.#links.grow(size);
    const states = new Uint8Array(size);
    states.set(this.#states);
    this.#states = states;
    const met = new Uint32Array(size);
    met.set(this.#met);
    this.#met = met;
  }
}

function linksMax(level: number): number {
  return level === 0 ? LINKS_LOWEST : LINKS;
}
