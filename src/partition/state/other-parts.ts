/**
 * The entries that a partition's transactions have in other partitions (decision 133). The list is part of
 * the position, and so of every checkpoint: a region that is seeded from one can tell which other partitions
 * must catch up.
 */
import type { Origin } from '../../causality/index.ts';
import type { JointPart, OtherPart } from '../codec/joint-record.ts';

/** Beyond this count, the least recently written range and origin is forgotten. */
const PARTS_MAX = 4096;

const nameOf = ({ family, first, last }: JointPart, origin: Origin): string =>
  `${family} ${origin} ${first} ${last}`;

/** The latest part for each range and origin. Dots have no gaps, so it implies the earlier ones. */
export class OtherParts {
  readonly #latest: Map<string, OtherPart>;
  #list: readonly OtherPart[] | undefined;

  constructor(list: readonly OtherPart[]) {
    this.#latest = new Map(list.map((part) => [nameOf(part, part.origin), part]));
    this.#list = list;
  }

  get list(): readonly OtherPart[] {
    this.#list ??= [...this.#latest.values()];
    return this.#list;
  }

  note(origin: Origin, parts: readonly JointPart[]): void {
    for (const part of parts) {
      const name = nameOf(part, origin);
      const n = Math.max(part.n, this.#latest.get(name)?.n ?? 0);
      this.#latest.delete(name);
      this.#latest.set(name, { family: part.family, first: part.first, last: part.last, origin, n });
    }
    for (const name of this.#latest.keys()) {
      if (this.#latest.size <= PARTS_MAX) break;
      this.#latest.delete(name);
    }
    this.#list = undefined;
  }
}
