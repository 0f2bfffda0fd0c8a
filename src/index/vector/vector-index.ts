import { StepCounter, type Steps } from '../../base/index.ts';
import type { VectorDataType, VectorDistanceFunction } from '../../resource/index.ts';
import { DistanceHeap } from './distance-heap.ts';
import { GRAPH_BYTES_PER_VECTOR, VectorGraph } from './vector-graph.ts';
import { bytesPerVector, type PreparedQuery, type Slot, VectorSet } from './vector-set.ts';

export interface VectorIndexOptions {
  readonly dimensions: number;
  readonly dataType: VectorDataType;
  readonly distanceFunction: VectorDistanceFunction;
  /** Whether a graph is built for approximate search. Without one, every search is exhaustive. */
  readonly isApproximate: boolean;
  /** Uniform in [0, 1). */
  readonly random: () => number;
}

export interface NearestOptions {
  readonly count: number;
  /** The beam width of a graph search: a wider beam improves recall and costs more. */
  readonly beam: number;
  /** Whether to compare with every vector. */
  readonly isExact: boolean;
  /** Restricts the search to these items; requires `isExact`. */
  readonly members?: ReadonlySet<number>;
}

export interface Nearest {
  /** Item numbers, nearest first, followed by the items whose vectors the index cannot hold. */
  readonly numbers: number[];
  /** Whether the search was exhaustive, so that nothing nearer was missed. */
  readonly isExact: boolean;
  /** Whether `numbers` includes every item that has a vector (within `members`, if given). */
  readonly isComplete: boolean;
}

/** A graph pays from this many vectors on. The service's documentation names the same figure. */
const GRAPH_MIN = 1_000;
/**
 * A search uses the graph only while its waiting and removed vectors, and its beam, are below 1 in this many.
 */
const WAITING_SHARE = 4;
/** A repair starts when more than one vector in this many is removed. */
const REPAIR_SHARE = 5;
const BYTES_PER_NUMBER = 64;

/**
 * The vectors of one path in one partition, by item number. A new vector is found immediately, by direct
 * comparison, and enters the graph in a later call of `work`, so that a write never waits for the graph.
 */
export class VectorIndex {
  readonly #set: VectorSet;
  readonly #graph: VectorGraph | undefined;
  readonly #slots = new Map<number, Slot>();
  /**
   * Items with equal vectors share a slot: in a graph they would link only to each other, and be cut off from
   * the rest. `#numbers` has the item of an unshared slot, and `#sharers` all items of a shared one.
   */
  #numbers = new Float64Array(0);
  readonly #sharers = new Map<Slot, Set<number>>();
  readonly #byFingerprint = new Map<number, Slot>();
  /** Items whose vector has another length, or values that do not fit into the arrays. */
  readonly #odd = new Set<number>();
  /** Slots that the graph does not have yet. */
  readonly #waiting = new Set<Slot>();
  #isRepairing = false;

  constructor(options: VectorIndexOptions) {
    this.#set = new VectorSet(options);
    if (options.isApproximate) this.#graph = new VectorGraph({ vectors: this.#set, random: options.random });
  }

  /** Items with a vector. */
  get count(): number {
    return this.#slots.size + this.#odd.size;
  }

  /** The approximate memory held, in bytes. */
  get bytes(): number {
    const graph = this.#graph === undefined ? 0 : this.#set.slots * GRAPH_BYTES_PER_VECTOR;
    return this.#set.bytes + graph + BYTES_PER_NUMBER * this.count;
  }

  /** Comparisons of vectors made so far. */
  get comparisons(): number {
    return this.#set.comparisons;
  }

  /** Bytes that one more item takes. */
  static bytesPerItem(
    options: Pick<VectorIndexOptions, 'dimensions' | 'dataType' | 'isApproximate'>,
  ): number {
    const graph = options.isApproximate ? GRAPH_BYTES_PER_VECTOR : 0;
    return bytesPerVector(options) + graph + BYTES_PER_NUMBER;
  }

  /** Sets the item's vector; undefined removes it. */
  set(number: number, vector: readonly number[] | undefined): void {
    this.#delete(number);
    if (vector === undefined || vector.length === 0) return;
    if (vector.length !== this.#set.dimensions || !this.#set.fits(vector)) {
      this.#odd.add(number);
      return;
    }
    const fingerprint = fingerprintOf(vector);
    const equal = this.#byFingerprint.get(fingerprint);
    if (equal !== undefined && this.#set.holds(equal, vector)) {
      this.#slots.set(number, equal);
      const sharers = this.#sharers.get(equal) ?? new Set(this.#holders(equal));
      this.#sharers.set(equal, sharers.add(number));
      return;
    }
    const slot = this.#set.add(vector);
    if (equal === undefined) this.#byFingerprint.set(fingerprint, slot);
    this.#slots.set(number, slot);
    if (slot >= this.#numbers.length) {
      const numbers = new Float64Array(Math.max(1024, Math.ceil((slot + 1) * 1.5)));
      numbers.set(this.#numbers);
      this.#numbers = numbers;
    }
    this.#numbers[slot] = number;
    if (this.#graph !== undefined) this.#waiting.add(slot);
  }

  #holders(slot: Slot): Iterable<number> {
    return this.#sharers.get(slot) ?? [this.#numbers[slot] as number];
  }

  #delete(number: number): void {
    if (this.#odd.delete(number)) return;
    const slot = this.#slots.get(number);
    if (slot === undefined) return;
    this.#slots.delete(number);
    const sharers = this.#sharers.get(slot);
    if (sharers !== undefined) {
      sharers.delete(number);
      if (sharers.size > 1) return;
      for (const last of sharers) this.#numbers[slot] = last;
      this.#sharers.delete(slot);
      return;
    }
    const fingerprint = fingerprintOf(this.#set.elements(slot));
    if (this.#byFingerprint.get(fingerprint) === slot) this.#byFingerprint.delete(fingerprint);
    this.#waiting.delete(slot);
    if (this.#graph?.has(slot) === true) this.#graph.remove(slot);
    else this.#set.free(slot);
  }

  /** Whether `work` has something to do. */
  get hasWork(): boolean {
    if (this.#graph === undefined || this.count < GRAPH_MIN) return false;
    return this.#waiting.size > 0 || this.#isRepairing || this.#needsRepair();
  }

  /** Background work: inserts up to `count` waiting vectors into the graph, and then continues any repair. */
  work(count: number): void {
    const graph = this.#graph;
    if (graph === undefined || !this.hasWork) return;
    let left = count;
    for (const slot of this.#waiting) {
      if (left-- <= 0) return;
      this.#waiting.delete(slot);
      graph.insert(slot);
    }
    if (!this.#isRepairing && !this.#needsRepair()) return;
    const freed = graph.repair(count * 4);
    this.#isRepairing = freed === undefined;
    for (const slot of freed ?? []) this.#set.free(slot);
  }

  #needsRepair(): boolean {
    const graph = this.#graph;
    return graph !== undefined && graph.removedCount * REPAIR_SHARE > graph.count + graph.removedCount;
  }

  /**
   * The items whose vectors are nearest to the query, which must have the index's dimensions. The index must
   * not be used for anything else until the last step.
   */
  *nearestSteps(vector: readonly number[], options: NearestOptions): Steps<Nearest> {
    const { count, beam, isExact } = options;
    const graph = this.#graph;
    const isWorthIt =
      !isExact &&
      graph !== undefined &&
      graph.count >= GRAPH_MIN &&
      (this.#waiting.size + graph.removedCount) * WAITING_SHARE < graph.count &&
      Math.max(beam, count) * WAITING_SHARE < graph.count;
    if (graph === undefined || !isWorthIt) return yield* this.#compareAllSteps(vector, options);
    const query = this.#set.query(vector);
    const best = new DistanceHeap('farthest');
    const { slots, distances } = yield* graph.searchSteps(query, count, beam);
    for (let place = 0; place < slots.length; place++)
      best.push(distances[place] as number, slots[place] as Slot);
    yield* this.#offerSteps(best, this.#waiting, query, count);
    const numbers = this.#drain(best, options);
    return {
      numbers: [...numbers, ...this.#odd],
      isExact: false,
      isComplete: numbers.length >= this.#slots.size,
    };
  }

  *#compareAllSteps(vector: readonly number[], options: NearestOptions): Steps<Nearest> {
    const { count, members } = options;
    const query = this.#set.query(vector);
    const best = new DistanceHeap('farthest');
    yield* this.#offerSteps(best, this.#slotsOf(members), query, count);
    const odd = members === undefined ? this.#odd : [...this.#odd].filter((number) => members.has(number));
    const numbers = this.#drain(best, options);
    return { numbers: [...numbers, ...odd], isExact: true, isComplete: numbers.length < count };
  }

  *#offerSteps(best: DistanceHeap, slots: Iterable<Slot>, query: PreparedQuery, count: number): Steps<void> {
    const steps = new StepCounter(this.#set.comparisonsPerStep);
    for (const slot of slots) {
      offer(best, this.#set.distanceTo(query, slot), slot, count);
      steps.add();
      if (steps.isDue()) yield;
    }
  }

  /** Each slot that any of the members holds, once. */
  #slotsOf(members: ReadonlySet<number> | undefined): Iterable<Slot> {
    if (members === undefined)
      return this.#sharers.size === 0 ? this.#slots.values() : new Set(this.#slots.values());
    const slots = new Set<Slot>();
    const hasFewer = members.size < this.#slots.size;
    for (const number of hasFewer ? members : this.#slots.keys()) {
      const slot = !hasFewer && !members.has(number) ? undefined : this.#slots.get(number);
      if (slot !== undefined) slots.add(slot);
    }
    return slots;
  }

  #drain(best: DistanceHeap, { count, members }: NearestOptions): number[] {
    const slots: Slot[] = new Array(best.length);
    for (let place = best.length - 1; place >= 0; place--) slots[place] = best.pop();
    const numbers: number[] = [];
    for (const slot of slots) {
      for (const number of this.#holders(slot)) {
        if (numbers.length >= count) return numbers;
        if (members?.has(number) !== false) numbers.push(number);
      }
    }
    return numbers;
  }
}

function offer(best: DistanceHeap, distance: number, slot: Slot, count: number): void {
  if (best.length >= count && distance >= best.topDistance) return;
  best.push(distance, slot);
  if (best.length > count) best.pop();
}

/** Equal vectors have equal fingerprints, also after they were rounded to 32 bits. */
function fingerprintOf(vector: ArrayLike<number>): number {
  let hash = vector.length;
  for (let i = 0; i < vector.length; i++) {
    // Adding zero makes minus zero plain zero, which it equals.
    SCRATCH_NUMBER[0] = (vector[i] as number) + 0;
    hash = Math.imul(hash ^ (SCRATCH_BITS[0] as number), 0x9e3779b1);
    hash ^= hash >>> 15;
  }
  return hash;
}

const SCRATCH_NUMBER = new Float32Array(1);
const SCRATCH_BITS = new Int32Array(SCRATCH_NUMBER.buffer);
