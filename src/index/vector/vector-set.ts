import { assert } from '../../base/index.ts';
import { QUERY_SLOT, SimdVectors, SPARE_SLOT } from './simd-vectors.ts';
import { HEADER, inverseLength, ODD_CODE, type VectorCodec } from './vector-codec.ts';

/** A vector's position in a set. The slots of removed vectors are reused. */
export type Slot = number;

/** The elements compared between two yields: a fraction of a millisecond. */
const ELEMENTS_PER_STEP = 65_536;
/**
 * Quantization rounds each element to a multiple of the vector's *quantization step*. This is a likely bound
 * on the rounding error in one direction, in such steps. The errors of the elements are uniform, so it is 2.4
 * standard deviations. A search goes wrong only if the errors of two candidates add up to two bounds.
 */
const LIKELY_STEPS = 0.7;

export interface PreparedQuery {
  readonly elements: readonly number[];
  readonly scale: number;
  /** Only for a quantized set. */
  readonly code: Uint8Array | undefined;
}

/**
 * The *codes* of vectors, which are their compact encodings, and the distances between them. Those only
 * choose a query's candidates: the query computes scores from the items.
 *
 * Distances here are only good for ordering: less is nearer, whatever the function.
 */
export class VectorSet {
  readonly codec: VectorCodec;
  readonly #vectors: SimdVectors;
  /** The stored vector or query that `#vectors` has as its probe, or in its `QUERY_SLOT`. */
  #probe: Slot | PreparedQuery | undefined;
  readonly #free: Slot[] = [];
  #slots = 0;
  /** Comparisons made, for measuring. */
  comparisons = 0;

  /** @throws RangeError if the system refuses WebAssembly memory. */
  constructor(codec: VectorCodec) {
    this.codec = codec;
    this.#vectors = new SimdVectors(codec);
  }

  /** Slots handed out so far, free ones included: one more than the highest. */
  get slots(): number {
    return this.#slots;
  }

  /** The comparisons made between two yields. */
  get comparisonsPerStep(): number {
    return Math.ceil((ELEMENTS_PER_STEP * (this.codec.isQuantized ? 8 : 1)) / this.codec.kind.dimensions);
  }

  add(code: Uint8Array): Slot {
    assert(code.length === this.codec.bytes, 'only codes of the right length are added');
    const slot = this.#free.pop() ?? this.#slots++;
    this.#vectors.write(slot, code);
    this.#probe = undefined;
    return slot;
  }

  /** Makes a code comparable without adding it, until the next call. */
  borrow(code: Uint8Array): Slot {
    this.#vectors.write(SPARE_SLOT, code);
    return SPARE_SLOT;
  }

  holds(slot: Slot, code: Uint8Array): boolean {
    return this.#vectors.holds(slot, code);
  }

  fingerprint(slot: Slot): number {
    return this.#vectors.view.getInt32(this.#vectors.addressOf(slot) + HEADER.fingerprint, true);
  }

  /** The slot may be handed out again. */
  free(slot: Slot): void {
    this.#free.push(slot);
  }

  /** A vector that is not in the set, ready for `distanceTo`. Undefined if it cannot be quantized. */
  query(vector: readonly number[]): PreparedQuery | undefined {
    assert(vector.length === this.codec.kind.dimensions, 'a query has the dimensions of the set');
    const code = this.codec.isQuantized ? this.codec.encode(vector) : undefined;
    return code === ODD_CODE ? undefined : { elements: vector, scale: inverseLength(vector), code };
  }

  distanceTo(query: PreparedQuery, slot: Slot): number {
    if (this.#probe !== query) {
      if (query.code === undefined) this.#vectors.setProbe(query.elements);
      else this.#vectors.write(QUERY_SLOT, query.code);
      this.#probe = query;
    }
    return query.code === undefined ? this.#toProbe(slot, query.scale) : this.#ofCodes(QUERY_SLOT, slot);
  }

  /** For plain codes, it is cheapest when consecutive calls have the same `a`. */
  distance(a: Slot, b: Slot): number {
    if (this.codec.isQuantized) return this.#ofCodes(a, b);
    if (this.#probe !== a) {
      this.#vectors.setProbe(this.#vectors.elements(a));
      this.#probe = a;
    }
    return this.#toProbe(b, this.#scaleOf(a));
  }

  /**
   * How far the true distance may be from one that `distanceTo` has given for the latest query. Unless
   * `isCertain`, the bound assumes that rounding errors are independent of the direction between the vectors.
   */
  marginOf(slot: Slot, distance: number, isCertain: boolean): number {
    if (!this.codec.isQuantized) return 0;
    const { view } = this.#vectors;
    const a = this.#vectors.addressOf(QUERY_SLOT);
    const b = this.#vectors.addressOf(slot);
    const errorA = view.getFloat32(a + HEADER.error, true);
    const errorB = view.getFloat32(b + HEADER.error, true);
    const stepA = view.getFloat32(a + HEADER.step, true);
    const stepB = view.getFloat32(b + HEADER.step, true);
    const extentA = isCertain ? errorA : Math.min(errorA, LIKELY_STEPS * stepA);
    const extentB = isCertain ? errorB : Math.min(errorB, LIKELY_STEPS * stepB);
    if (this.codec.kind.distanceFunction !== 'dotproduct')
      return 2 * Math.sqrt(distance) * (extentA + extentB) + (errorA + errorB) ** 2;
    const lengthA = stepA * Math.sqrt(view.getUint32(a + HEADER.squares, true));
    const lengthB = stepB * Math.sqrt(view.getUint32(b + HEADER.squares, true));
    return lengthA * extentB + lengthB * extentA + errorA * errorB;
  }

  /** For cosine, this is the squared Euclidean distance of the unit vectors. */
  #ofCodes(one: Slot, other: Slot): number {
    this.comparisons++;
    const { view } = this.#vectors;
    const a = this.#vectors.addressOf(one);
    const b = this.#vectors.addressOf(other);
    const stepA = view.getFloat32(a + HEADER.step, true);
    const stepB = view.getFloat32(b + HEADER.step, true);
    const dot = stepA * stepB * this.#vectors.dotOfCodes(a, b);
    if (this.codec.kind.distanceFunction === 'dotproduct') return -dot;
    const squaresA = stepA * stepA * view.getUint32(a + HEADER.squares, true);
    const squaresB = stepB * stepB * view.getUint32(b + HEADER.squares, true);
    return Math.max(0, squaresA + squaresB - 2 * dot);
  }

  #toProbe(slot: Slot, probeScale: number): number {
    this.comparisons++;
    const { distanceFunction } = this.codec.kind;
    if (distanceFunction === 'euclidean') return this.#vectors.compare(slot, true);
    const dot = this.#vectors.compare(slot, false);
    return distanceFunction === 'cosine' ? 1 - dot * probeScale * this.#scaleOf(slot) : -dot;
  }

  #scaleOf(slot: Slot): number {
    return this.#vectors.view.getFloat64(this.#vectors.addressOf(slot) + HEADER.scale, true);
  }
}
