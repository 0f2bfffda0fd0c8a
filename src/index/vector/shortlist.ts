import FlatQueue from 'flatqueue';

interface Entry {
  readonly number: number;
  readonly distance: number;
  readonly margin: number;
}

/**
 * The items that may be among the `count` nearest, when each distance is known only within a margin. An item
 * stays unless `count` others are certainly nearer.
 */
export class Shortlist {
  /** Whether it still has every item that was offered. */
  isComplete = true;
  readonly #count: number;
  readonly #lengthMax: number;
  /** The lowest upper bounds, negated so that the highest of them comes first. */
  readonly #bounds = new FlatQueue<number>();
  #entries: Entry[] = [];
  #pruneAt: number;

  /** Beyond `lengthMax` items, it drops those that seem farthest. */
  constructor(count: number, lengthMax = Number.POSITIVE_INFINITY) {
    this.#count = count;
    this.#lengthMax = lengthMax;
    this.#pruneAt = 2 * count + 64;
  }

  /** Returns whether the item is kept for now. */
  offer(number: number, distance: number, margin: number): boolean {
    const bounds = this.#bounds;
    if (bounds.length >= this.#count && distance - margin >= this.#limit) {
      this.isComplete = false;
      return false;
    }
    bounds.push(number, -(distance + margin));
    if (bounds.length > this.#count) bounds.pop();
    if (this.#entries.push({ number, distance, margin }) >= this.#pruneAt) this.#prune();
    return true;
  }

  /** Nearest first. */
  numbers(): number[] {
    this.#prune();
    return this.#entries.map(({ number }) => number);
  }

  get #limit(): number {
    return -(this.#bounds.peekValue() ?? Number.POSITIVE_INFINITY);
  }

  #prune(): void {
    const limit = this.#limit;
    const kept = this.#entries
      .filter(({ distance, margin }) => !(distance - margin > limit))
      .sort((a, b) => a.distance - b.distance)
      .slice(0, this.#lengthMax);
    if (kept.length < this.#entries.length) this.isComplete = false;
    this.#entries = kept;
    this.#pruneAt = 2 * Math.max(kept.length, this.#count) + 64;
  }
}
