/** Collects the errors of one query, so that its response lists them all. */
import { type QueryFault, queryErrors } from '../syntax/syntax-error.ts';

export class QueryFaults {
  /** The errors found so far, keyed by code and location. */
  readonly #faults = new Map<string, QueryFault>();

  /**
   * Records an error and lets compilation continue, so that further errors are found. The code compiled for
   * the faulty node never runs, because `check` rejects the query. A duplicate of an error is dropped.
   */
  report(fault: QueryFault): void {
    const key = `${fault.code} ${fault.location?.start}`;
    if (!this.#faults.has(key)) this.#faults.set(key, fault);
  }

  /** Records a fatal error. @throws DatabaseError `BadRequest` with all errors so far. */
  refuse(fault: QueryFault): never {
    this.report(fault);
    throw queryErrors([...this.#faults.values()]);
  }

  /** Call this before running compiled code. @throws DatabaseError `BadRequest` with all errors. */
  check(): void {
    if (this.#faults.size > 0) throw queryErrors([...this.#faults.values()]);
  }
}
