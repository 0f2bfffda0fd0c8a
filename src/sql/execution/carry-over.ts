import { createHash } from 'node:crypto';
import { stringifyWithLongs } from '../../base/index.ts';
import type { Gathered } from '../../scan/index.ts';
import type { CompiledQuery } from '../binder/compiled-query.ts';
import type { SortedRest } from '../binder/order-key.ts';
import type { DistinctRows, GatheredRows } from '../eval/grouping.ts';
import type { ExecuteOptions } from './execute-options.ts';
import type { QueryMemory } from './query-memory.ts';

/** What a page of a query leaves to the next one, which would otherwise read again what came before. */
export interface CarryOver {
  readonly memory: QueryMemory;
  readonly distinct?: DistinctRows | undefined;
  readonly gathered?: GatheredRows;
  readonly sorted?: SortedRest;
  /** What an index has found, which took longer than to keep it; or that it found too much to be of use. */
  readonly candidates?: Gathered | 'many';
}

/** All that is kept between pages; what does not fit, or is lost, is worked out anew. */
const BYTES_MAX = 32 * 1024 * 1024;
/** What changes by itself (items that expire, the time of day) must not be shown for long. */
const LIFETIME_MS = 10_000;

interface Kept {
  readonly value: CarryOver;
  readonly bytes: number;
  readonly untilMs: number;
}

/**
 * Carry-overs by continuation. A key names the state of the partition that was read: with the same state
 * and the same place, any execution of the query would have come to the same.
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

  /** Each is given once: whoever gets it goes on with it, and it is no longer where the token says. */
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
  readonly options: ExecuteOptions;
}

/**
 * A write ends what is kept under the source's state. A long query would then repeat its scan for each page,
 * so it keeps its groups and distinct rows under its own name. Lists of items must follow writes.
 */
export function keepCarryOver(asked: Asked, token: string, left: CarryOver): void {
  const { carryOvers, source, runName } = asked.options;
  const outlastsWrites = left.sorted === undefined && (left.gathered ?? left.distinct) !== undefined;
  const name = outlastsWrites ? runName?.() : undefined;
  const { candidates: _, ...rows } = left;
  carryOvers?.keep(keyOf(asked, name ?? source.state, token), name === undefined ? left : rows, nowOf(asked));
}

/** What the page before has left, if it is still there. */
export function takeCarryOver(asked: Asked): CarryOver | undefined {
  const { carryOvers, continuation, source, runName } = asked.options;
  if (carryOvers === undefined || carryOvers.isEmpty || continuation === undefined) return undefined;
  const take = (owner: string) => carryOvers.take(keyOf(asked, owner, continuation), nowOf(asked));
  const name = runName?.();
  return (name === undefined ? undefined : take(name)) ?? take(source.state);
}

/** Names the query, what it is given and what it reads: two that agree in all of it do the same. */
function keyOf({ compiled, options }: Asked, owner: string, token: string): string {
  const { parameters, epkRange } = options;
  const hash = createHash('sha256').update(compiled.text).update(stringifyWithLongs(parameters));
  return `${owner} ${epkRange?.min}-${epkRange?.max} ${hash.digest('base64')} ${token}`;
}

function nowOf({ options }: Asked): number {
  return options.nowMs?.() ?? options.environment.nowMs;
}
