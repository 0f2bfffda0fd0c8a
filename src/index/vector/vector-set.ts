import { assert } from '../../base/index.ts';
import type { VectorDataType, VectorDistanceFunction } from '../../resource/index.ts';
import { type Elements, SimdVectors, storedBytes } from './simd-vectors.ts';

/** A vector's position in a set. The slots of removed vectors are reused. */
export type Slot = number;

/** Memory is accounted for in blocks of this many vectors. */
const BLOCK_SLOTS = 1024;
/** Each set reserves gigabytes of address space, so the memory budget must also bound the number of sets. */
const SET_BYTES_MIN = 262_144;
/** The elements compared between two yields: a fraction of a millisecond. */
const ELEMENTS_PER_STEP = 65_536;

/**
 * Vectors of one length, and their distances. They only choose a query's candidates: the query computes
 * scores from the items.
 *
 * Distances here are only good for ordering: less is nearer, whatever the function.
 */
export class VectorSet {
  readonly dimensions: number;
  readonly dataType: VectorDataType;
  readonly #function: VectorDistanceFunction;
  #vectors: SimdVectors | undefined;
  /** The stored vector or query that `#vectors` has as its probe. */
  #probe: Slot | PreparedQuery | undefined;
  /** For cosine: the inverse of each vector's length. */
  readonly #scales: number[] = [];
  readonly #free: Slot[] = [];
  #slots = 0;
  /** Comparisons made, for measuring. */
  comparisons = 0;

  constructor(options: {
    readonly dimensions: number;
    readonly dataType: VectorDataType;
    readonly distanceFunction: VectorDistanceFunction;
  }) {
    this.dimensions = options.dimensions;
    this.dataType = options.dataType;
    this.#function = options.distanceFunction;
  }

  /** Slots handed out so far, free ones included: one more than the highest. */
  get slots(): number {
    return this.#slots;
  }

  get count(): number {
    return this.#slots - this.#free.length;
  }

  /** The comparisons made between two yields. */
  get comparisonsPerStep(): number {
    return Math.ceil(ELEMENTS_PER_STEP / this.dimensions);
  }

  /** Bytes of memory held. */
  get bytes(): number {
    const blocks = Math.ceil(this.#slots / BLOCK_SLOTS);
    return blocks === 0 ? 0 : Math.max(SET_BYTES_MIN, blocks * BLOCK_SLOTS * bytesPerVector(this));
  }

  /**
   * Whether the arrays can hold the vector; if not, it must be read from its item. A zero vector has no
   * cosine distance, so under that function it is not held either.
   */
  fits(vector: readonly number[]): boolean {
    if (vector.length !== this.dimensions) return false;
    const { dataType } = this;
    if (dataType === 'int8' || dataType === 'uint8') {
      const [min, max] = dataType === 'int8' ? [-128, 127] : [0, 255];
      for (const x of vector) if (!Number.isInteger(x) || x < min || x > max) return false;
    } else {
      for (const x of vector) if (!Number.isFinite(Math.fround(x))) return false;
    }
    return this.#function !== 'cosine' || vector.some((x) => Math.fround(x) !== 0);
  }

  add(vector: readonly number[]): Slot {
    assert(this.fits(vector), 'only vectors that fit are added');
    const slot = this.#free.pop() ?? this.#slots++;
    this.#stored.write(slot, vector);
    this.#probe = undefined;
    this.#scales[slot] = inverseLength(vector);
    return slot;
  }

  /** A view of the stored vector, valid until the next `add`. */
  elements(slot: Slot): Elements {
    return this.#stored.read(slot);
  }

  /** Whether the slot holds this vector, after rounding to 32 bits. */
  holds(slot: Slot, vector: readonly number[]): boolean {
    const elements = this.elements(slot);
    return vector.every((x, i) => Math.fround(x) === elements[i]);
  }

  /** The slot may be handed out again. */
  free(slot: Slot): void {
    this.#free.push(slot);
  }

  /** A vector that is not in the set, ready for `distanceTo`. */
  query(vector: readonly number[]): PreparedQuery {
    assert(vector.length === this.dimensions, 'a query has the dimensions of the set');
    return { elements: vector, scale: inverseLength(vector) };
  }

  distanceTo(query: PreparedQuery, slot: Slot): number {
    if (this.#probe !== query) {
      this.#stored.setProbe(query.elements);
      this.#probe = query;
    }
    return this.#distanceToProbe(slot, query.scale);
  }

  /** Cheapest when consecutive calls have the same `a`. */
  distance(a: Slot, b: Slot): number {
    if (this.#probe !== a) {
      this.#stored.setProbe(this.elements(a));
      this.#probe = a;
    }
    return this.#distanceToProbe(b, this.#scales[a] as number);
  }

  #distanceToProbe(slot: Slot, probeScale: number): number {
    this.comparisons++;
    if (this.#function === 'euclidean') return this.#stored.squaredDistance(slot);
    const dot = this.#stored.dotProduct(slot);
    return this.#function === 'cosine' ? 1 - dot * probeScale * (this.#scales[slot] as number) : -dot;
  }

  get #stored(): SimdVectors {
    this.#vectors ??= new SimdVectors(this.dimensions, this.dataType);
    return this.#vectors;
  }
}

export interface PreparedQuery {
  readonly elements: readonly number[];
  readonly scale: number;
}

/** Memory of one vector, its scale included. */
export function bytesPerVector({ dimensions, dataType }: Pick<VectorSet, 'dimensions' | 'dataType'>): number {
  return storedBytes(dimensions, dataType) + 8;
}

function inverseLength(vector: readonly number[]): number {
  let squares = 0;
  for (const x of vector) squares += x * x;
  return squares === 0 ? 0 : 1 / Math.sqrt(squares);
}
