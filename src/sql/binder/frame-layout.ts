/** Numbers what the evaluators of one query find in their `Frame`: values, parameters and call sites. */

export const ITEM_SLOT = 0;

export class FrameLayout {
  readonly #parameters = new Map<string, number>();
  #slotCount = ITEM_SLOT + 1;
  #siteCount = 0;

  /** The names of all parameters seen, in slot order. */
  get parameterNames(): string[] {
    return [...this.#parameters.keys()];
  }

  /** The slot of each parameter, by name. */
  get parameterSlots(): ReadonlyMap<string, number> {
    return this.#parameters;
  }

  /** Slots that a frame needs. */
  get slotCount(): number {
    return this.#slotCount;
  }

  /** Allocates the id of a call site whose work may be deferred. `LongWork` keys its journal by it. */
  newSite(): number {
    return this.#siteCount++;
  }

  newSlot(): number {
    return this.#slotCount++;
  }

  parameterSlot(name: string): number {
    const known = this.#parameters.get(name);
    if (known !== undefined) return known;
    const slot = this.#parameters.size;
    this.#parameters.set(name, slot);
    return slot;
  }
}
