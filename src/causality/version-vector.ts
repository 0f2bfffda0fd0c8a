import { assert, type ByteReader, type ByteWriter } from '../base/index.ts';

/**
 * A replica id, from 1 to 1023: one region with one continuous history on disk. A region that returns with an
 * empty or older disk gets a new origin, because a dot must never be reused for another write.
 */
export type Origin = number;

export const ORIGIN_MAX = 1023;

/** The permanent identity of a write: the n-th write of `origin` to its partition. n counts from 1. */
export interface Dot {
  readonly origin: Origin;
  readonly n: number;
}

export function sameDot(a: Dot, b: Dot): boolean {
  return a.origin === b.origin && a.n === b.n;
}

/** By origin, then by n. The order is the same in every region, but says nothing about causality. */
export function compareDots(a: Dot, b: Dot): number {
  return a.origin - b.origin || a.n - b.n;
}

/**
 * For each origin, the highest n applied; 0 for an unknown origin. Counters have no gaps, so a vector names a
 * set of writes.
 */
export class VersionVector {
  /** Indexed by origin. Entries past the end count as 0. */
  #applied: number[];

  constructor(entries: Iterable<readonly [Origin, number]> = []) {
    this.#applied = [];
    for (const [origin, n] of entries) this.advance(origin, n);
  }

  get(origin: Origin): number {
    return this.#applied[origin] ?? 0;
  }

  /** Raises the entry of `origin` to at least `n`. */
  advance(origin: Origin, n: number): void {
    assert(Number.isSafeInteger(origin) && origin >= 1 && origin <= ORIGIN_MAX, 'origins run from 1 to 1023');
    assert(Number.isSafeInteger(n) && n >= 0, 'positions are natural numbers');
    while (this.#applied.length <= origin) this.#applied.push(0);
    if (n > this.get(origin)) this.#applied[origin] = n;
  }

  covers(dot: Dot): boolean {
    return dot.n <= this.get(dot.origin);
  }

  /** Whether every write that `other` names is in this vector too. */
  coversAll(other: VersionVector): boolean {
    const theirs = other.#applied;
    for (let origin = 1; origin < theirs.length; origin++) {
      if ((theirs[origin] ?? 0) > this.get(origin)) return false;
    }
    return true;
  }

  equals(other: VersionVector): boolean {
    return this.coversAll(other) && other.coversAll(this);
  }

  /** Raises this vector to the entry-wise maximum of both. */
  join(other: VersionVector): void {
    const theirs = other.#applied;
    for (let origin = 1; origin < theirs.length; origin++) this.advance(origin, theirs[origin] ?? 0);
  }

  /** A new vector with the entry-wise minimum: the writes that both name. */
  meet(other: VersionVector): VersionVector {
    const both = new VersionVector();
    for (let origin = 1; origin < this.#applied.length; origin++) {
      const n = Math.min(this.get(origin), other.get(origin));
      if (n > 0) both.advance(origin, n);
    }
    return both;
  }

  clone(): VersionVector {
    const copy = new VersionVector();
    copy.#applied = this.#applied.slice();
    return copy;
  }

  /** The non-zero entries, by rising origin. */
  *entries(): Generator<[Origin, number]> {
    for (let origin = 1; origin < this.#applied.length; origin++) {
      const n = this.#applied[origin] ?? 0;
      if (n > 0) yield [origin, n];
    }
  }

  /** The sum of all entries: rises with every write applied, equal for equal vectors. */
  total(): number {
    let sum = 0;
    for (const n of this.#applied) sum += n;
    return sum;
  }

  encode(writer: ByteWriter): void {
    let count = 0;
    for (const n of this.#applied) if (n > 0) count++;
    writer.uint(count);
    for (let origin = 1; origin < this.#applied.length; origin++) {
      const n = this.#applied[origin] ?? 0;
      if (n > 0) writer.uint(origin).uint(n);
    }
  }

  /** @throws RangeError when the bytes are not a vector. */
  static decode(reader: ByteReader): VersionVector {
    const vector = new VersionVector();
    for (let left = reader.uint(); left > 0; left--) {
      const origin = reader.uint();
      if (origin < 1 || origin > ORIGIN_MAX) throw new RangeError(`a vector names origin ${origin}`);
      const n = reader.uint();
      if (!Number.isSafeInteger(n))
        throw new RangeError('a counter of a version vector is not a safe integer');
      vector.advance(origin, n);
    }
    return vector;
  }

  toString(): string {
    return [...this.entries()].map(([origin, n]) => `${origin}:${n}`).join(' ');
  }
}
