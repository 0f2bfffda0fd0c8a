import { DatabaseError } from '../../errors/index.ts';
import type { Value } from '../../scan/index.ts';

/** One call of a user-defined function, `udf.name(operands)`. */
export interface FunctionCall {
  readonly name: string;
  readonly operands: readonly Value[];
  /** The operands as a JSON array. None is undefined. */
  readonly text: string;
}

/**
 * Runs calls and gives their values in the same order. The functions are taken to be pure: calls that are
 * equal are made once. Rejects with the DatabaseError that the query is to fail with.
 */
export type FunctionCaller = (calls: readonly FunctionCall[]) => Promise<readonly Value[]>;

/** The maximum number of cached results: those for a chunk of items, or for all items of a sort. */
const VALUES_MAX = 200_000;

/**
 * Thrown out of an expression that needs a call whose result is not yet known. The instance is shared:
 * thousands are thrown, and capturing their stack traces took longer than the calls.
 */
export const PENDING_CALL: Error = new (class PendingCall extends Error {})('a call has no value yet');

/**
 * Caches the results of user-defined functions. They run asynchronously in a sandbox, but expressions are
 * synchronous. So a call without a result is queued and aborts the evaluation, which is retried later.
 */
export class FunctionCalls {
  readonly #caller: FunctionCaller | undefined;
  #known = new Map<string, Value>();
  #wanted = new Map<string, FunctionCall>();

  /** Without a caller every call is refused. */
  constructor(caller: FunctionCaller | undefined) {
    this.#caller = caller;
  }

  /** The cached result. `text`: see `FunctionCall`. @throws PENDING_CALL after queuing an uncached call. */
  valueOf(name: string, operands: readonly Value[], text: string): Value {
    if (this.#caller === undefined) {
      throw new DatabaseError('BadRequest', `The user-defined function udf.${name} cannot be called here.`);
    }
    const key = `${name} ${text}`;
    if (this.#known.has(key)) return this.#known.get(key);
    this.#wanted.set(key, { name, operands, text });
    throw PENDING_CALL;
  }

  /** Whether any calls are queued. */
  get isAsked(): boolean {
    return this.#wanted.size > 0;
  }

  /** Runs the queued calls and caches their results. */
  async makeCalls(): Promise<void> {
    const wanted = [...this.#wanted];
    if (this.#caller === undefined) return;
    this.#wanted = new Map();
    if (this.#known.size + wanted.length > VALUES_MAX) {
      const message = `The query needs the values of more than ${VALUES_MAX} calls of functions at once.`;
      throw new DatabaseError('BadRequest', message);
    }
    const values = await this.#caller(wanted.map(([, call]) => call));
    wanted.forEach(([key], index) => {
      this.#known.set(key, values[index]);
    });
  }

  /** Drops the cached results, which later rows are unlikely to need. */
  forget(): void {
    if (this.#known.size > 0) this.#known = new Map();
  }
}

/** For expressions that call no user-defined function. */
export const NO_FUNCTIONS = new FunctionCalls(undefined);
