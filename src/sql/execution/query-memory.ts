import { assert, type Json } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { namesOf } from '../eval/long-objects.ts';

/** What one execution may keep besides its page: distinct rows, groups, lists, numbers, sorted rows. */
const MEMORY_MAX = 64 * 1024 * 1024;

/** What all queries that run in a process may keep together; eight that need all they may. */
const SHARED_MAX = 8 * MEMORY_MAX;
/** A query that keeps no more is never refused for what others keep. */
const SMALL_MAX = 1024 * 1024;
const RETRY_AFTER_MS = 1_000;

/** Kept by all queries of the process at present. */
let shared = 0;

/**
 * Bytes that an entry of a map or a small object takes besides what it holds; measured on V8, rounded up.
 */
export const ENTRY_BYTES = 100;

/**
 * The memory of one execution. A query that needs more is refused with a clear error; the process, which has
 * other work too, must not end over it.
 */
export class QueryMemory {
  #left = MEMORY_MAX;
  readonly #isShared: boolean;
  /** What of it counts among that of all queries. */
  #shared = 0;

  /** `isShared`: it counts together with that of other queries, until `end`. */
  constructor({ isShared = false } = {}) {
    this.#isShared = isShared;
  }

  /** Bytes taken so far. */
  get used(): number {
    return MEMORY_MAX - this.#left;
  }

  /** Gives back what was taken and is kept no more. */
  release(bytes: number): void {
    this.#left += bytes;
    this.#share(-Math.min(bytes, this.#shared));
    assert(this.#left <= MEMORY_MAX, 'only what was taken is given back');
  }

  /** The query does not run any more; what it leaves to its next page is bounded there. */
  end(): void {
    this.#share(-this.#shared);
  }

  /** The next page takes over what was left to it. */
  resume(): this {
    this.#share(this.used - this.#shared);
    return this;
  }

  #share(bytes: number): void {
    this.#shared += bytes;
    shared += bytes;
  }

  /**
   * @throws DatabaseError `BadRequest` when there is not so much left, and `TooManyRequests` when others keep
   * too much at the moment.
   */
  take(bytes: number): void {
    this.#left -= bytes;
    if (this.#isShared) this.#share(bytes);
    if (this.#left >= 0) {
      if (shared <= SHARED_MAX || this.#shared <= SMALL_MAX) return;
      const message = 'The queries that run at present keep too much in memory. Try again later.';
      throw new DatabaseError('TooManyRequests', message, { retryAfterMs: RETRY_AFTER_MS });
    }
    const megabytes = MEMORY_MAX / 1024 / 1024;
    const message =
      `The query keeps more than ${megabytes} MB of rows, groups, lists or numbers of items while it runs. ` +
      'Narrow it by a filter or a partition key.';
    throw new DatabaseError('BadRequest', message);
  }
}

/** Where what is kept is counted. */
export type MemoryCount = Pick<QueryMemory, 'take' | 'release'>;

/** Bytes of an element's place in an array. */
export const PLACE_BYTES = 8;

/** The same of a member of an object. */
export const MEMBER_BYTES = 16;

/** Bytes of an array or object without what is in it. */
export const SHELL_BYTES = 32;

/**
 * About how many bytes a value takes in memory; not told exactly above what an execution may keep. A value
 * that has one array many times, in an array that it has many times, could not be gone through in years.
 */
export function sizeOf(value: Json): number {
  return sizeUpTo(MEMORY_MAX, value);
}

function sizeUpTo(most: number, value: Json): number {
  switch (typeof value) {
    case 'string':
      return 24 + 2 * value.length;
    case 'object': {
      if (value === null) return 8;
      let size = SHELL_BYTES;
      if (Array.isArray(value)) {
        for (const element of value) {
          if (size > most) break;
          size += PLACE_BYTES + sizeUpTo(most - size, element);
        }
        return size;
      }
      for (const name of namesOf(value)) {
        if (size > most) break;
        size += MEMBER_BYTES + sizeUpTo(most - size, value[name] as Json);
      }
      return size;
    }
    default:
      return 16;
  }
}
