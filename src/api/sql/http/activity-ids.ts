import type { Runtime } from '../../../runtime/index.ts';

const LOW_COUNT = 0x1000000;

/**
 * Activity ids for responses: GUIDs that share a random prefix and end in a counter. Clients need them
 * unique, not unguessable, and a counter costs a hundredth as much as random bytes.
 */
export class ActivityIds {
  /** The first 24 characters: everything before the last group. */
  readonly #random: string;
  #prefix: string;
  #high = 0;
  #low = 0;

  constructor(runtime: Pick<Runtime, 'uuid'>) {
    this.#random = runtime.uuid().slice(0, 24);
    this.#prefix = this.#prefixOf(0);
  }

  next(): string {
    if (++this.#low === LOW_COUNT) {
      this.#low = 0;
      this.#prefix = this.#prefixOf(++this.#high);
    }
    // Adding `LOW_COUNT` pads the number with zeros; its leading 1 is then cut off.
    return this.#prefix + (LOW_COUNT + this.#low).toString(16).slice(1);
  }

  #prefixOf(high: number): string {
    return this.#random + (LOW_COUNT + high).toString(16).slice(1);
  }
}
