import { assert, fmix32 } from '../../base/index.ts';
import { TermList } from '../term-list.ts';
import { TERM_LENGTH_MAX, type TermText } from './posting-block.ts';

/** The integers in a slot: the term's hash, and its number plus one, or 0 if the slot is free. */
const SLOT = 2;
/** The slots probed for a term. A term that finds none free, by chance or by attack, goes into a Map. */
const PROBES_MAX = 32;

/**
 * Interns terms: numbers them in order of first appearance, in an open-addressing hash table. Terms are
 * bytes, and most are already known. A Map would need a string for each, and native calls to hash and compare
 * it.
 */
export class TermTable {
  /** The terms, indexed by their numbers. */
  readonly terms = new TermList();
  #slots = new Int32Array(SLOT * 8);
  readonly #crowded = new Map<TermText, number>();

  /** Forgets all terms, and keeps its memory. */
  clear(): void {
    // Shrink a mostly empty table, so that a small batch does not pay for clearing a large one's slots.
    if (16 * SLOT * this.terms.count < this.#slots.length) this.#slots = new Int32Array(SLOT * 8);
    else this.#slots.fill(0);
    this.terms.clear();
    this.#crowded.clear();
  }

  /** The number of the term in `list.bytes[from..to)`, which is added if it is new. */
  numberOf(list: TermList, from: number, to: number): number {
    if (2 * SLOT * this.terms.count >= this.#slots.length) this.#grow();
    const hash = hashOf(list.view, from, to);
    const slots = this.#slots;
    for (let probe = 0; probe < PROBES_MAX; probe++) {
      const at = ((hash + probe) * SLOT) & (slots.length - 1);
      const number = (slots[at + 1] as number) - 1;
      if (number < 0) break;
      if (slots[at] === hash && this.#equals(number, list.view, from, to)) return number;
    }
    const known =
      this.#crowded.size === 0 ? undefined : this.#crowded.get(list.bytes.toString('latin1', from, to));
    if (known !== undefined) return known;
    assert(to - from <= TERM_LENGTH_MAX, 'a term has at most 1,024 bytes');
    const number = this.terms.count;
    this.terms.addBytes(list.bytes, from, to);
    this.#place(hash, number);
    return number;
  }

  #place(hash: number, number: number): void {
    const slots = this.#slots;
    for (let probe = 0; probe < PROBES_MAX; probe++) {
      const at = ((hash + probe) * SLOT) & (slots.length - 1);
      if (slots[at + 1] !== 0) continue;
      slots[at] = hash;
      slots[at + 1] = number + 1;
      return;
    }
    this.#crowded.set(this.terms.textOf(number), number);
  }

  #grow(): void {
    const old = this.#slots;
    this.#slots = new Int32Array(4 * old.length);
    for (let at = 0; at < old.length; at += SLOT) {
      if (old[at + 1] !== 0) this.#place(old[at] as number, (old[at + 1] as number) - 1);
    }
  }

  #equals(number: number, view: DataView, from: number, to: number): boolean {
    const own = this.terms.view;
    const start = this.terms.startOf(number);
    const length = to - from;
    if (this.terms.startOf(number + 1) - start !== length) return false;
    let i = 0;
    while (i + 4 <= length && view.getInt32(from + i, true) === own.getInt32(start + i, true)) i += 4;
    while (i < length && view.getUint8(from + i) === own.getUint8(start + i)) i++;
    return i === length;
  }
}

function hashOf(view: DataView, from: number, to: number): number {
  let hash = to - from;
  let at = from;
  for (; at + 4 <= to; at += 4) hash = stir(hash ^ view.getInt32(at, true));
  for (; at < to; at++) hash = stir(hash ^ view.getUint8(at));
  return fmix32(hash);
}

function stir(hash: number): number {
  const product = Math.imul(hash, 0x9e3779b1);
  return product ^ (product >>> 15);
}
