import { type Json, SpreadMap } from '../../base/index.ts';
import { canonicalText, compareForOrder, isPrimitive, type Value } from '../../scan/index.ts';
import { type MemoryCount, sizeOf } from '../execution/query-memory.ts';
import { ExactSum } from './exact-sum.ts';

export interface Accumulator {
  /** `identity` is a string that only equal values share. Only set accumulators use it. */
  add(value: Value, identity?: string): void;
  /** Equivalent to `count` calls of `add` with a counted value. Only for accumulators that ignore values. */
  addRows?(count: number): void;
  /** The state as plain data; absent if accumulators of this kind cannot be merged. */
  partial?(): Value[];
  /** Adds the `partial` state of another accumulator. */
  merge?(state: readonly Value[]): void;
  /** Undefined when the aggregate has no value. */
  result(): Value;
}

export interface Aggregate {
  readonly name: string;
  /** Whether the aggregate removes duplicate values. */
  readonly isSet: boolean;
  /** The accumulator charges the values that it keeps to `memory`. */
  create(memory: MemoryCount): Accumulator;
}

class Count implements Accumulator {
  #count = 0;

  add(value: Value): void {
    if (value !== undefined) this.#count++;
  }

  addRows(count: number): void {
    this.#count += count;
  }

  partial(): Value[] {
    return [this.#count];
  }

  merge([count]: readonly Value[]): void {
    this.#count += Number(count);
  }

  result(): Value {
    return this.#count;
  }
}

class CountIf extends Count {
  override add(value: Value): void {
    if (value === true) this.addRows(1);
  }
}

/** One non-numeric value makes the whole sum undefined: the language cannot add numbers and strings. */
class Sum implements Accumulator {
  readonly #sum = new ExactSum();
  #count = 0;

  add(value: Value): void {
    if (value === undefined) return;
    this.#sum.add(value);
    this.#count++;
  }

  /** An exact sum also has its digits. */
  partial(): Value[] {
    const { double, integer } = this.#sum;
    return integer === undefined ? [double, this.#count] : [double, this.#count, String(integer)];
  }

  merge([double, count, digits]: readonly Value[]): void {
    if (typeof digits === 'string') this.#sum.addInteger(BigInt(digits));
    else this.#sum.add(Number(double));
    this.#count += Number(count);
  }

  result(): Value {
    return this.#sum.value;
  }

  average(): Value {
    const { double } = this.#sum;
    return Number.isFinite(double) && this.#count > 0 ? double / this.#count : undefined;
  }
}

class Average implements Accumulator {
  readonly #sum = new Sum();

  add(value: Value): void {
    this.#sum.add(value);
  }

  partial(): Value[] {
    return this.#sum.partial();
  }

  merge(state: readonly Value[]): void {
    this.#sum.merge(state);
  }

  result(): Value {
    return this.#sum.average();
  }
}

/** MIN (`sign` 1) and MAX (`sign` -1) over primitives. Any array or object makes the result undefined. */
class Extreme implements Accumulator {
  readonly #sign: 1 | -1;
  readonly #memory: MemoryCount;
  #best: Value;
  #isSpoiled = false;

  constructor(sign: 1 | -1, memory: MemoryCount) {
    this.#sign = sign;
    this.#memory = memory;
  }

  add(value: Value): void {
    if (value === undefined) return;
    if (typeof value === 'number' && typeof this.#best === 'number') {
      if ((value - this.#best) * this.#sign < 0) this.#best = value;
    } else if (!isPrimitive(value)) this.#isSpoiled = true;
    else if (this.#best === undefined || compareForOrder(value, this.#best) * this.#sign < 0) {
      if (typeof this.#best === 'string') this.#memory.release(sizeOf(this.#best));
      if (typeof value === 'string') this.#memory.take(sizeOf(value));
      this.#best = value;
    }
  }

  partial(): Value[] {
    return [this.#best, this.#isSpoiled];
  }

  merge([best, isSpoiled]: readonly Value[]): void {
    this.add(best);
    this.#isSpoiled ||= isSpoiled === true;
  }

  result(): Value {
    return this.#isSpoiled ? undefined : this.#best;
  }
}

class List implements Accumulator {
  readonly #list: Json[] = [];
  readonly #memory: MemoryCount;
  readonly #seen: SpreadMap<true> | undefined;

  constructor(memory: MemoryCount, isSet: boolean) {
    this.#memory = memory;
    this.#seen = isSet ? new SpreadMap() : undefined;
  }

  add(value: Value, identity?: string): void {
    if (value === undefined) return;
    if (this.#seen !== undefined) {
      const text = identity ?? canonicalText(value);
      if (this.#seen.has(text)) return;
      this.#memory.take(2 * text.length);
      this.#seen.set(text, true);
    }
    this.#memory.take(sizeOf(value));
    this.#list.push(value);
  }

  result(): Value {
    return this.#list;
  }
}

const CREATORS: readonly (readonly [string, Aggregate['create']])[] = [
  ['COUNT', () => new Count()],
  ['COUNTIF', () => new CountIf()],
  ['SUM', () => new Sum()],
  ['AVG', () => new Average()],
  ['MIN', (memory) => new Extreme(1, memory)],
  ['MAX', (memory) => new Extreme(-1, memory)],
  ['MAKELIST', (memory) => new List(memory, false)],
  ['ARRAY_AGG', (memory) => new List(memory, false)],
  ['MAKESET', (memory) => new List(memory, true)],
];

const AGGREGATES: ReadonlyMap<string, Aggregate> = new Map(
  CREATORS.map(([name, create]) => [name, { name, isSet: name === 'MAKESET', create }]),
);

export const AGGREGATE_NAMES: readonly string[] = [...AGGREGATES.keys()];

export function isAggregateName(name: string): boolean {
  return findAggregate(name) !== undefined;
}

/** Undefined for a name (in any case) that is no aggregate. */
export function findAggregate(name: string): Aggregate | undefined {
  return AGGREGATES.get(name) ?? AGGREGATES.get(name.toUpperCase());
}
