import { createHash } from 'node:crypto';
import { stringifyWithLongs } from '../../base/index.ts';
import type { EpkRange } from '../../resource/index.ts';
import type { Gathered, QuerySource } from '../../scan/index.ts';
import type { CompiledQuery } from '../binder/compiled-query.ts';
import type { SortedRest } from '../binder/order-key.ts';
import type { QueryEnvironment } from '../eval/environment.ts';
import type { DistinctRows, GatheredRows } from '../eval/grouping.ts';
import type { QuerySpec } from '../query-spec.ts';
import type { QueryMemory } from './query-memory.ts';

/** The state that a page leaves for the next page, which would otherwise have to read earlier items again. */
export interface CarryOver {
  readonly memory: QueryMemory;
  readonly distinct?: DistinctRows | undefined;
  readonly gathered?: GatheredRows;
  readonly sorted?: SortedRest;
  /** Candidates from an index that were costly to gather; `many` if there were too many to be useful. */
  readonly candidates?: Gathered | 'many';
}

/** The total size of all carry-overs. One that is evicted or lost is recomputed. */
const BYTES_MAX = 32 * 1024 * 1024;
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
      if (this.#bytes <= BYTES_MAX && nowMs <= untilMs) break;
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

/**
 * Stores a carry-over under the source's state, which any write changes. A long query would then repeat its
 * scan for each page, so its groups and distinct rows are stored under its run name instead. Lists of items
 * never are, because they must reflect writes.
 */
export function keepCarryOver(asked: Asked, token: string, left: CarryOver): void {
  const { carryOvers, source, runName } = asked.options;
  const outlastsWrites = left.sorted === undefined && (left.gathered ?? left.distinct) !== undefined;
  const name = outlastsWrites ? runName?.() : undefined;
  const { candidates: _, ...rows } = left;
  carryOvers?.keep(keyOf(asked, name ?? source.state, token), name === undefined ? left : rows, nowOf(asked));
}

/** The previous page's carry-over, if it is still cached. */
export function takeCarryOver(asked: Asked): CarryOver | undefined {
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
