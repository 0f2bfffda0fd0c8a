/**
 * The in-memory index for nearest-neighbour searches over the vectors at one path.
 *
 * Each distinct vector is held as a *code*, which may be rounded to bytes (*quantized*), in a numbered
 * *vector slot*. A search either compares the query with every code, or, in a large `diskANN` index, follows
 * a graph of near neighbours (HNSW) and keeps the `beam` nearest that it meets. Rounding makes distances
 * uncertain, so the result is a list of candidates, whose true scores the query computes from the items.
 */
import { StepCounter, type Steps } from '../../base/index.ts';
import { type GraphDirectory, restoreGraphSteps, savedEntry, saveGraphSteps } from './saved-graph.ts';
import { Shortlist } from './shortlist.ts';
import { fingerprintIn, type VectorCodec } from './vector-codec.ts';
import { GRAPH_BYTES_PER_VECTOR, VectorGraph } from './vector-graph.ts';
import { type PreparedQuery, type Slot, VectorSet } from './vector-set.ts';

export interface NearestOptions {
  readonly count: number;
  /** The beam width of a graph search: a wider beam improves recall and costs more. */
  readonly beam: number;
  /** Whether to compare with every vector. */
  readonly isExact: boolean;
  /** Whether the result must hold even if all rounding errors point the same way; requires `isExact`. */
  readonly isCertain?: boolean;
  /** Restricts the search to these items; requires `isExact`. */
  readonly members?: ReadonlySet<number>;
}

interface Nearest {
  /**
   * Item numbers, nearest first, followed by the items whose vectors the index cannot hold. Quantized codes
   * give more than `count`, if they cannot tell which are nearer.
   */
  readonly numbers: number[];
  /** Whether the search was exhaustive, so that nothing nearer was missed. */
  readonly isExact: boolean;
  /** Whether `numbers` includes every item that has a vector (within `members`, if given). */
  readonly isComplete: boolean;
}

/** The index must not be used for anything else until the last step. */
interface VectorSearch {
  /** Lets the code of an item that the index lacks compete, and returns its distance. Call before `steps`. */
  offer(number: number, code: Uint8Array): number | undefined;
  steps(): Steps<Nearest>;
}

interface Searching extends NearestOptions {
  readonly query: PreparedQuery;
  readonly list: Shortlist;
}

/** A graph pays from this many vectors on. The service's documentation names the same figure. */
export const GRAPH_MIN = 1_000;
/** A walk of the graph compares about this many codes for each place in its beam. */
export const CODES_PER_PLACE = 25;
/**
 * A search uses the graph only while its waiting and removed vectors, and its beam, are below 1 in this many.
 */
const WAITING_SHARE = 4;
/** A repair starts when more than one vector in this many is removed. */
const REPAIR_SHARE = 5;
const BYTES_PER_NUMBER = 96;
/** Each index reserves gigabytes of address space, so the memory budget must also bound their number. */
const INDEX_BYTES_MIN = 262_144;
/** A graph is saved when one vector in this many is new since the last time: during a build, and after it. */
const UNSAVED_SHARES = { building: 4, built: 20 };
/** A beam this many times as wide as the result must end with a vector that is certainly not in it. */
export const CLEAR_BEAM = 4;
/** Unless a search `isCertain`, it proposes at most this many candidates besides those asked for. */
const DOUBTFUL_MAX = 1_000;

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
  #waiting = new Set<Slot>();
  #isRepairing = false;
  /** Vectors that have entered the graph since it was saved or restored. */
  #unsaved = 0;
  /** Items that have changed since the graph's directory was saved, whether or not their vectors have. */
  changedCount = 0;
  /** The graph was last saved during its build, so it is saved again at the end. */
  #isSavedPartly = false;

  /** `random` is uniform in [0, 1). @throws RangeError if the system refuses WebAssembly memory. */
  constructor(codec: VectorCodec, random: () => number) {
    this.#set = new VectorSet(codec);
    if (codec.kind.indexType === 'diskANN') this.#graph = new VectorGraph({ vectors: this.#set, random });
  }

  /** Items with a vector. */
  get count(): number {
    return this.#slots.size + this.#odd.size;
  }

  /** The approximate memory held, in bytes. */
  get bytes(): number {
    if (this.count === 0 && this.#set.slots === 0) return 0;
    const unshared = BYTES_PER_NUMBER * (this.count - this.#set.slots);
    return Math.max(INDEX_BYTES_MIN, this.#bytesPerItem * this.#set.slots + unshared);
  }

  /** The bytes that this many more items take at most. */
  bytesOf(count: number): number {
    return Math.max(INDEX_BYTES_MIN - this.bytes, count * this.#bytesPerItem);
  }

  get #bytesPerItem(): number {
    return this.#set.codec.bytes + (this.#graph ? GRAPH_BYTES_PER_VECTOR : 0) + BYTES_PER_NUMBER;
  }

  /** Comparisons of vectors made so far. */
  get comparisons(): number {
    return this.#set.comparisons;
  }

  /** Sets the code of the item's vector; undefined removes it. */
  set(number: number, code: Uint8Array | undefined): void {
    const old = this.#slots.get(number);
    if (old !== undefined && code !== undefined && this.#set.holds(old, code)) return;
    this.#delete(number);
    if (code === undefined) return;
    if (code.length === 0) {
      this.#odd.add(number);
      return;
    }
    const fingerprint = fingerprintIn(code);
    const equal = this.#byFingerprint.get(fingerprint);
    if (equal !== undefined && this.#set.holds(equal, code)) {
      this.#slots.set(number, equal);
      const sharers = this.#sharers.get(equal) ?? new Set(this.#holders(equal));
      this.#sharers.set(equal, sharers.add(number));
      return;
    }
    const slot = this.#set.add(code);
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
    const fingerprint = this.#set.fingerprint(slot);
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
      this.#unsaved++;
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

  get isSaveDue(): boolean {
    const count = this.#graph?.count ?? 0;
    if (count < GRAPH_MIN) return false;
    if (this.hasWork) return this.#unsaved * UNSAVED_SHARES.building >= count;
    return this.#isSavedPartly || Math.max(this.#unsaved, this.changedCount) * UNSAVED_SHARES.built >= count;
  }

  /** The graph, for `restoreSteps`. The index must not change until the last step. */
  *saveSteps(): Steps<Int32Array[]> {
    this.#unsaved = 0;
    this.changedCount = 0;
    this.#isSavedPartly = this.hasWork;
    return this.#graph === undefined ? [] : yield* saveGraphSteps(this.#graph, this.#set);
  }

  /** The directory of the pieces that `saveSteps` has just given, and the items that it does not name. */
  directoryOf(pieces: readonly Int32Array[]): GraphDirectory & { readonly changed: number[] } {
    const numbers = this.#numbers.slice(0, this.#set.slots);
    const changed = [...this.#odd];
    for (const [slot, sharers] of this.#sharers) {
      const [first = -1, ...others] = sharers;
      numbers[slot] = first;
      for (const other of others) changed.push(other);
    }
    for (const slot of this.#waiting) changed.push(numbers[slot] as number);
    for (let slot = 0; slot < numbers.length; slot++) if (!this.#graph?.has(slot)) numbers[slot] = -1;
    return { entry: savedEntry(pieces), numbers, changed };
  }

  /** Spares the vectors of a saved graph their insertion. Call it before the first `work`. */
  *restoreSteps(pieces: readonly Int32Array[]): Steps<void> {
    if (this.#graph === undefined) return;
    const slotOf = (fingerprint: number) => this.#byFingerprint.get(fingerprint);
    const graph = this.#graph;
    yield* restoreGraphSteps(graph, pieces, slotOf, this.#set.slots);
    // Deleting nearly all slots one by one would rehash the set again and again.
    this.#waiting = new Set([...this.#waiting].filter((slot) => !graph.has(slot)));
  }

  /**
   * Begins a search for the items that are nearest to a vector of the index's dimensions. Undefined if that
   * vector cannot be quantized.
   */
  search(vector: readonly number[], options: NearestOptions): VectorSearch | undefined {
    const query = this.#set.query(vector);
    if (query === undefined) return undefined;
    const { count, isCertain = false, members } = options;
    const list = new Shortlist(count, isCertain ? undefined : count + DOUBTFUL_MAX);
    const odd = [...this.#odd].filter((number) => members?.has(number) !== false);
    return {
      offer: (number, code) => {
        if (code.length === 0) return void odd.push(number);
        const slot = this.#set.borrow(code);
        const distance = this.#set.distanceTo(query, slot);
        list.offer(number, distance, this.#set.marginOf(slot, distance, isCertain));
        return distance;
      },
      steps: () => this.#searchSteps({ ...options, query, list }, odd),
    };
  }

  *#searchSteps(search: Searching, odd: readonly number[]): Steps<Nearest> {
    const { list, members } = search;
    const isExact = !(yield* this.#graphSteps(search));
    const steps = new StepCounter(this.#set.comparisonsPerStep);
    for (const slot of isExact ? this.#slotsOf(members) : this.#waiting) {
      this.#offer(search, slot, this.#set.distanceTo(search.query, slot));
      steps.add();
      if (steps.isDue()) yield;
    }
    const numbers = [...list.numbers(), ...odd];
    return { numbers, isExact, isComplete: isExact && list.isComplete };
  }

  /** Offers what the graph finds. False if all vectors have to be compared instead. */
  *#graphSteps(search: Searching): Steps<boolean> {
    const { query, count, isExact } = search;
    const [graph, width] = [this.#graph, Math.max(search.beam, count)];
    if (isExact || graph === undefined || graph.count < GRAPH_MIN) return false;
    if (Math.max(this.#waiting.size + graph.removedCount, width) * WAITING_SHARE >= graph.count) return false;
    const { slots, distances } = yield* graph.searchSteps(query, width, width);
    const boundAt = (place: number, side: number): number => {
      const distance = distances[place] as number;
      return distance + side * this.#set.marginOf(slots[place] as Slot, distance, false);
    };
    // The codes cannot tell the beam's vectors apart, so nearer ones may lie outside it.
    if (slots.length >= CLEAR_BEAM * count && boundAt(slots.length - 1, -1) < boundAt(count - 1, 1))
      return false;
    for (const [place, slot] of slots.entries()) this.#offer(search, slot, distances[place] as number);
    return true;
  }

  #offer({ list, count, members, isCertain = false }: Searching, slot: Slot, distance: number): void {
    const margin = this.#set.marginOf(slot, distance, isCertain);
    const sharers = this.#sharers.size === 0 ? undefined : this.#sharers.get(slot);
    if (sharers === undefined) list.offer(this.#numbers[slot] as number, distance, margin);
    let left = count;
    for (const number of sharers ?? []) {
      if (members?.has(number) === false) continue;
      // Their vectors are equal, so any `count` of them are as good as the others.
      if (left-- === 0) list.isComplete = false;
      if (left < 0 || !list.offer(number, distance, margin)) return;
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
}
