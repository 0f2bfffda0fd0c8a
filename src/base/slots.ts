/**
 * An unordered collection of short-lived objects, such as requests in flight, for thousands of changes a
 * second.
 *
 * A Set would not do. V8 moves its members to a new table every few dozen changes, and each old table keeps
 * the next one alive for iterators. Once one table is in the old generation, all later ones are promoted with
 * their contents, however short-lived, until a major collection ends the chain.
 */
export class Slots<T extends object> {
  #values: (T | undefined)[] = [];
  #free: number[] = [];

  get isEmpty(): boolean {
    return this.#free.length === this.#values.length;
  }

  /** Returns the slot to pass to `remove`. */
  add(value: T): number {
    const slot = this.#free.pop() ?? this.#values.length;
    this.#values[slot] = value;
    return slot;
  }

  /** Does nothing if `drain` has already taken the value. */
  remove(slot: number): void {
    if (this.#values[slot] === undefined) return;
    this.#values[slot] = undefined;
    this.#free.push(slot);
  }

  /** Removes and returns all values. Nothing may be added afterwards. */
  drain(): T[] {
    const values = this.#values.filter((value) => value !== undefined);
    this.#values = [];
    this.#free = [];
    return values;
  }
}
