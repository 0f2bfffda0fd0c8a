/**
 * Some clients need a change feed ETag that is one integer. A count of entries says enough only if the reader
 * has consumed exactly the start of one log. Any other position is kept here, and the ETag refers to it by a
 * *position tag* in its high bits. There are two *cache generations* of entries: when the newer is full, the
 * older is forgotten, and its readers resume from an earlier position.
 */
import { murmur3x86Hash32 } from '../../base/index.ts';
import type { Runtime } from '../../runtime/index.ts';
import type { ChangePosition } from './change-position.ts';
import { TAG_LIMIT, TAG_MIN } from './numeric-etag.ts';

/** A generation ends at this many positions; two generations take a few megabytes. */
const PLACES_MAX = 4_096;

interface Generation {
  /** Random, so that the tags of another process or generation do not match. */
  readonly firstTag: number;
  readonly entries: Map<string, readonly ChangePosition[]>;
  placeCount: number;
}

/** The key of a remembered position, together with its tag. */
export interface PositionName {
  /** Names the feed: its container and mode. */
  readonly feed: string;
  readonly count: number;
}

/**
 * Keeps in memory the recent positions that are no prefix of one log, so that a numeric ETag can refer to
 * them by a tag. A name and a tag never get a second meaning, so a reader finds its own position or none.
 */
export class RememberedPositions {
  readonly #runtime: Pick<Runtime, 'uuid'>;
  #current: Generation | undefined;
  #previous: Generation | undefined;

  constructor(runtime: Pick<Runtime, 'uuid'>) {
    this.#runtime = runtime;
  }

  /** Returns the tag. It seldom changes for a range, so that the difference of two ETags is one of counts. */
  remember(name: PositionName, range: string, places: readonly ChangePosition[]): number {
    if (this.#current === undefined || this.#current.placeCount >= PLACES_MAX) {
      this.#previous = this.#current;
      const firstTag = murmur3x86Hash32(Buffer.from(this.#runtime.uuid()));
      this.#current = { firstTag, entries: new Map(), placeCount: 0 };
    }
    const { firstTag, entries } = this.#current;
    // Counts down, because Java's estimate of a lag overflows if the reader's tag exceeds that of "now".
    for (let next = TAG_LIMIT + firstTag + murmur3x86Hash32(Buffer.from(range)); ; next--) {
      const tag = TAG_MIN + (next % (TAG_LIMIT - TAG_MIN));
      const found = this.find(name, tag);
      if (found !== undefined && textOf(found) === textOf(places)) return tag;
      if (found !== undefined) continue;
      entries.set(keyOf(name, tag), places);
      this.#current.placeCount += places.length;
      return tag;
    }
  }

  find(name: PositionName, tag: number): readonly ChangePosition[] | undefined {
    const key = keyOf(name, tag);
    return this.#current?.entries.get(key) ?? this.#previous?.entries.get(key);
  }
}

function keyOf({ feed, count }: PositionName, tag: number): string {
  return `${feed} ${count} ${tag}`;
}

function textOf(places: readonly ChangePosition[]): string {
  const texts = places.map(({ rangeId, seen, demand, since }) => `${rangeId}/${seen}/${demand}/${since}`);
  return texts.sort().join();
}
