import { integerOfNumber, isLong, isSharedDouble, numberOfInteger } from '../../base/index.ts';
import type { Value } from '../../scan/index.ts';

/** A sum that is exact while all terms are integers of up to 64 bits, and a double otherwise. */
export class ExactSum {
  #double = 0;
  /** The integers that `#double` could not have held exactly. */
  #carried = 0n;

  /** Any value but a number makes the sum undefined. */
  add(value: Value): void {
    if (typeof value !== 'number') {
      if (isLong(value)) this.#carried += value as unknown as bigint;
      else this.#double = Number.NaN;
      return;
    }
    const next = this.#double + value;
    if (Math.abs(next) <= Number.MAX_SAFE_INTEGER && Math.abs(value) <= Number.MAX_SAFE_INTEGER)
      this.#double = next;
    else if (Number.isSafeInteger(value) || isSharedDouble(value))
      this.#carried += integerOfNumber(value) as bigint;
    else this.#double = next;
  }

  addInteger(integer: bigint): void {
    this.#carried += integer;
  }

  /** The nearest double; not finite if the sum is undefined. */
  get double(): number {
    return Number(this.integer ?? this.#double + Number(this.#carried));
  }

  /** The exact sum, if a term or a partial sum was beyond 53 bits and the rest is an integer. */
  get integer(): bigint | undefined {
    if (this.#carried === 0n || !Number.isSafeInteger(this.#double)) return undefined;
    return this.#carried + BigInt(this.#double);
  }

  get value(): Value {
    const { integer, double } = this;
    if (integer !== undefined) return numberOfInteger(integer);
    return Number.isFinite(double) ? double : undefined;
  }
}
