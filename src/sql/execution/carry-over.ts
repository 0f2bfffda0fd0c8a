/**
 * Keeps in memory what one page of a query has computed for the next: a *carry-over*.
 *
 * A continuation token is small, so it cannot hold the rows that DISTINCT has seen, all groups, or a sorted
 * list. Without them each page must read the earlier items again, which makes a long result quadratic. A
 * carry-over is only a cache: if it is evicted, or the next request reaches another server, the page
 * recomputes it.
 */

import { createHash } from 'node:crypto';
import { memoryCap, stringifyWithLongs } from '../../base/index.ts';
import type { EpkRange } from '../../resource/index.ts';
import type { Gathered, QuerySource } from '../../scan/index.ts';
import type { CompiledQuery } from '../binder/compiled-query.ts';
import { isSortedInMemory, type SortedRest } from '../binder/order-key.ts';
import type { QueryEnvironment } from '../eval/environment.ts';
import type { DistinctRows, GatheredRows } from '../eval/grouping.ts';
import type { QuerySpec } from '../query-spec.ts';
import type { QueryMemory } from './query-memory.ts';

/** The state that a page leaves for the next page, which would otherwise have to read earlier items again. */
export interface CarryOver {
  readonly memory: QueryMemory;
  readonly distinct?: DistinctRows | undefined;
  /** The rows of a blocking query. */
  readonly gathered?: GatheredRows;
  /** Items that the page sorted but did not return. */
  readonly sorted?: SortedRest;
  /** Candidates from an index that were costly to gather; `many` if there were too many to be useful. */
  readonly candidates?: Gathered | 'many';
}

/** Bounds the staleness of results that change without a write, through TTL expiry or the clock. */
const LIFETIME_MS = 10_000;

interface Kept {
  readonly value: CarryOver;
  readonly bytes: number;
  readonly untilMs: number;
}

/**
 * A cache of carry-overs by continuation. A key includes the state of the partition that was read: any
 * execution of the query at the same state and position would have computed the same carry-over.
 */
export class CarryOvers {
  /** The oldest first. */
  readonly #kept = new Map<string, Kept>();
  #bytes = 0;

  get isEmpty(): boolean {
    return this.#kept.size === 0;
  }

  keep(key: string, value: CarryOver, nowMs: number): void {
    this.#remove(key);
    const listed = (value.sorted?.bytes ?? 0) + bytesOf(value.candidates);
    const bytes = key.length + value.memory.used + listed;
    this.#kept.set(key, { value, bytes, untilMs: nowMs + LIFETIME_MS });
    this.#bytes += bytes;
    for (const [oldest, { untilMs }] of this.#kept) {
      if (this.#bytes <= memoryCap('carryOvers') && nowMs <= untilMs) break;
      this.#remove(oldest);
    }
  }

  /** Removes the entry, because the next page mutates it and it then no longer matches its token. */
  take(key: string, nowMs: number): CarryOver | undefined {
    const found = this.#remove(key);
    return found !== undefined && nowMs <= found.untilMs ? found.value : undefined;
  }

  #remove(key: string): Kept | undefined {
    const found = this.#kept.get(key);
    if (found === undefined) return undefined;
    this.#kept.delete(key);
    this.#bytes -= found.bytes;
    return found;
  }
}

function bytesOf(candidates: CarryOver['candidates']): number {
  return typeof candidates === 'object' ? candidates.numbers.buffer.byteLength : 0;
}

interface Asked {
  readonly compiled: CompiledQuery;
  /** See `ExecuteOptions`. */
  readonly options: {
    readonly parameters: QuerySpec['parameters'];
    readonly environment: QueryEnvironment;
    readonly source: Pick<QuerySource, 'state'>;
    readonly epkRange?: EpkRange;
    readonly continuation?: string;
    readonly carryOvers?: CarryOvers;
    readonly nowMs?: () => number;
    readonly runName?: () => string | undefined;
  };
}

/** One page's access to the cache: what the previous page left, and what this page leaves. */
export class Carried {
  /** Undefined on the first page, after an eviction, and for a query that needs none. */
  readonly state: CarryOver | undefined;
  readonly #asked: Asked;
  /** Whether the next page would have to read earlier items again without a carry-over. */
  readonly #isNeeded: boolean;

  constructor(asked: Asked) {
    const { block, isGathering, order } = asked.compiled;
    this.#asked = asked;
    this.#isNeeded = block.isDistinct || isGathering || isSortedInMemory(order);
    this.state = this.#isNeeded ? takeCarryOver(asked) : undefined;
  }

  /** Whether DISTINCT lacks a carry-over, and so must read the items of earlier pages again. */
  get hasToReplay(): boolean {
    const { block, isGathering } = this.#asked.compiled;
    return block.isDistinct && !isGathering && this.state === undefined;
  }

  /** The candidates that the previous page gathered, if they were carried over. */
  takeCandidates(): CarryOver['candidates'] {
    return (this.#isNeeded ? this.state : takeCarryOver(this.#asked))?.candidates;
  }

  keep(token: string, left: CarryOver): void {
    if (this.#isNeeded || left.candidates !== undefined) keepCarryOver(this.#asked, token, left);
  }
}

/**
 * Stores a carry-over under the source's state, which any write changes. A long query would then repeat its
 * scan for each page, so its groups and distinct rows are stored under its run name instead. Lists of items
 * never are, because they must reflect writes.
 */
function keepCarryOver(asked: Asked, token: string, left: CarryOver): void {
  const { carryOvers, source, runName } = asked.options;
  const outlastsWrites = left.sorted === undefined && (left.gathered ?? left.distinct) !== undefined;
  const name = outlastsWrites ? runName?.() : undefined;
  const { candidates: _, ...rows } = left;
  carryOvers?.keep(keyOf(asked, name ?? source.state, token), name === undefined ? left : rows, nowOf(asked));
}

/** The previous page's carry-over, if it is still cached. */
function takeCarryOver(asked: Asked): CarryOver | undefined {
  const { carryOvers, continuation, source, runName } = asked.options;
  if (carryOvers === undefined || carryOvers.isEmpty || continuation === undefined) return undefined;
  const take = (owner: string) => carryOvers.take(keyOf(asked, owner, continuation), nowOf(asked));
  const name = runName?.();
  return (name === undefined ? undefined : take(name)) ?? take(source.state);
}

/** The key covers the query, its parameters, its position and its data, which determine the result. */
function keyOf({ compiled, options }: Asked, owner: string, token: string): string {
  const { parameters, epkRange } = options;
  const hash = createHash('sha256').update(compiled.text).update(stringifyWithLongs(parameters));
  return `${owner} ${epkRange?.min}-${epkRange?.max} ${hash.digest('base64')} ${token}`;
}

function nowOf({ options }: Asked): number {
  return options.nowMs?.() ?? options.environment.nowMs;
}
