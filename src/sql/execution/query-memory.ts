/**
 * Memory accounting for queries: a limit for each execution, and one for the whole process.
 *
 * Unlike MongoDB's stages, a query spills nothing to disk, because a sort is never what outgrows its limit. A
 * sort of items makes passes of bounded size (`ordered/`). Any other sorts groups or distinct rows, which
 * their hash table holds already. A page also keeps no file for the next, which another server may answer.
 */

import { assert, isNested, type Json, memoryCap } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { namesOf } from '../eval/long-objects.ts';

/** What one execution may keep besides its page: distinct rows, groups, lists, numbers, sorted rows. */
const MEMORY_MAX = 64 * 1024 * 1024;

/** A query that uses no more than this is never rejected because of the memory of other queries. */
const SMALL_MAX = 1024 * 1024;
const RETRY_AFTER_MS = 1_000;

/** The bytes that all running queries of the process use now. */
let shared = 0;

/**
 * Bytes that an entry of a map or a small object takes besides what it holds; measured on V8, rounded up.
 */
export const ENTRY_BYTES = 100;

/**
 * The memory budget of one execution. A query that exceeds it is rejected with a clear error, so that it
 * cannot crash the process.
 */
export class QueryMemory {
  #left = MEMORY_MAX;
  readonly #isShared: boolean;
  /** This execution's part of the process-wide total. */
  #shared = 0;

  /** `isShared`: whether the memory also counts towards the process-wide limit, until `end`. */
  constructor({ isShared = false } = {}) {
    this.#isShared = isShared;
  }

  /** Bytes taken so far. */
  get used(): number {
    return MEMORY_MAX - this.#left;
  }

  release(bytes: number): void {
    this.#left += bytes;
    this.#share(-Math.min(bytes, this.#shared));
    assert(this.#left <= MEMORY_MAX, 'no more memory is released than was reserved');
  }

  /** Leaves the process-wide total. `CarryOvers` bounds any memory that is kept for the next page. */
  end(): void {
    this.#share(-this.#shared);
  }

  /** Rejoins the process-wide total, when the next page takes over a carry-over. */
  resume(): this {
    this.#share(this.used - this.#shared);
    return this;
  }

  #share(bytes: number): void {
    this.#shared += bytes;
    shared += bytes;
  }

  /**
   * @throws DatabaseError `BadRequest` beyond the query's own limit, and `TooManyRequests` beyond the
   * process-wide one.
   */
  take(bytes: number): void {
    this.#left -= bytes;
    if (this.#isShared) this.#share(bytes);
    if (this.#left >= 0) {
      // A query that runs alone would gain nothing from a retry.
      if (this.#shared <= SMALL_MAX || shared === this.#shared || shared <= memoryCap('queries')) return;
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

/** A budget to which memory is charged. */
export type MemoryCount = Pick<QueryMemory, 'take' | 'release'>;

/** The bytes of one array slot. */
export const PLACE_BYTES = 8;

/** The bytes of one object member, without its value. */
export const MEMBER_BYTES = 16;

/** The bytes of an empty array or object. */
export const SHELL_BYTES = 32;

/**
 * The approximate size of a value in memory. Counting stops above the limit of an execution, because a value
 * that refers to the same arrays many times at several levels could take years to walk.
 */
export function sizeOf(value: Json): number {
  return sizeUpTo(MEMORY_MAX, value);
}

function sizeUpTo(most: number, value: Json): number {
  switch (typeof value) {
    case 'string':
      return 24 + 2 * value.length;
    case 'object': {
      if (!isNested(value)) return 8;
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
