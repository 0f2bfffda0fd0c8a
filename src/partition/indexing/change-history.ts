import type { Lsn } from '../../log/index.ts';
import type { Incarnation } from '../../merge/index.ts';

/** The fewest changes to remember. A partition with more items remembers as many as it has items. */
const CHANGES_MIN = 65_536;

/** A bounded history of the item numbers that changed, in LSN order. */
export class ChangeHistory {
  readonly #itemCount: () => number;
  #lsns: Lsn[] = [];
  #numbers: Incarnation[] = [];
  /** The history has every change after this LSN. */
  #start: Lsn;

  constructor(start: Lsn, itemCount: () => number) {
    this.#start = start;
    this.#itemCount = itemCount;
  }

  add(lsn: Lsn, number: Incarnation): void {
    this.#lsns.push(lsn);
    this.#numbers.push(number);
    const max = Math.max(CHANGES_MIN, this.#itemCount());
    if (this.#lsns.length <= 2 * max) return;
    this.#start = this.#lsns[max - 1] as Lsn;
    this.#lsns = this.#lsns.slice(max);
    this.#numbers = this.#numbers.slice(max);
  }

  /** Numbers that changed after `from`, up to `to`; undefined when that is too long ago. */
  between(from: Lsn, to: Lsn): Set<Incarnation> | undefined {
    if (from < this.#start) return undefined;
    const numbers = new Set<Incarnation>();
    for (let place = this.#lsns.length - 1; place >= 0; place--) {
      const lsn = this.#lsns[place] as Lsn;
      if (lsn <= from) break;
      if (lsn <= to) numbers.add(this.#numbers[place] as Incarnation);
    }
    return numbers;
  }
}
