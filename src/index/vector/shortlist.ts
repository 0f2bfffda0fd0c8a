import { DistanceHeap } from './distance-heap.ts';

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
  /** The lowest upper bounds. */
  readonly #bounds = new DistanceHeap('farthest');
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
    if (bounds.length >= this.#count && distance - margin >= bounds.topDistance) {
      this.isComplete = false;
      return false;
    }
    bounds.push(distance + margin, 0);
    if (bounds.length > this.#count) bounds.pop();
    if (this.#entries.push({ number, distance, margin }) >= this.#pruneAt) this.#prune();
    return true;
  }

  /** Nearest first. */
  numbers(): number[] {
    this.#prune();
    return this.#entries.map(({ number }) => number);
  }

  #prune(): void {
    const limit = this.#bounds.topDistance;
    const kept = this.#entries
      .filter(({ distance, margin }) => !(distance - margin > limit))
      .sort((a, b) => a.distance - b.distance)
      .slice(0, this.#lengthMax);
    if (kept.length < this.#entries.length) this.isComplete = false;
    this.#entries = kept;
    this.#pruneAt = 2 * Math.max(kept.length, this.#count) + 64;
  }
}
