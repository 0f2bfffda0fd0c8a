import { assert, fmix32 } from '../../base/index.ts';
import { TermList } from '../term-list.ts';
import { TERM_LENGTH_MAX, type TermText } from './posting-block.ts';

/** Numbers in a slot: the term's hash, and its number plus one; 0 in a free slot. */
const SLOT = 2;
/** Slots that are tried for a term; those that find none, by chance or by design, go into a Map. */
const PROBES_MAX = 32;

/**
 * Numbers terms in the order in which they first come. They are bytes, and mostly known already: to find that
 * out a Map needs a string of each, and calls into the runtime to hash and compare it.
 */
export class TermTable {
  /** By their numbers. */
  readonly terms = new TermList();
  #slots = new Int32Array(SLOT * 8);
  readonly #crowded = new Map<TermText, number>();

  /** Forgets all terms, and keeps its memory. */
  clear(): void {
    // Few terms must not pay for wiping what many have needed.
    if (16 * SLOT * this.terms.count < this.#slots.length) this.#slots = new Int32Array(SLOT * 8);
    else this.#slots.fill(0);
    this.terms.clear();
    this.#crowded.clear();
  }

  /** Of the term that is these bytes of the list. */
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
    assert(to - from <= TERM_LENGTH_MAX, 'blocks are read by terms of 1,024 bytes at the most');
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
