import { assert, fmix32 } from '../../base/index.ts';
import { TERM_LENGTH_MAX, type TermText } from './posting-block.ts';

/** Numbers in a slot: the term's hash, and its number plus one; 0 in a free slot. */
const SLOT = 2;
/** Slots that are tried for a term; those that find none, by chance or by design, go into a Map. */
const PROBES_MAX = 32;

/**
 * Numbers terms in the order in which they first come. They are parts of longer texts, and mostly known
 * already: to find that out a Map needs a string of each, and calls into the runtime to hash and compare it.
 */
export class TermTable {
  /** By their numbers. */
  readonly terms: TermText[] = [];
  readonly #starts: number[] = [0];
  /** All terms, one after the other; behind them the text that is being looked at. */
  #bytes = Buffer.allocUnsafe(1_024);
  #view = viewOf(this.#bytes);
  #textStart = 0;
  #slots = new Int32Array(SLOT * 8);
  readonly #crowded = new Map<TermText, number>();

  /** The text, a character for each byte, of which `numberOf` is asked from here on. */
  look(text: string): void {
    this.#textStart = this.#starts[this.terms.length] as number;
    if (this.#textStart + text.length > this.#bytes.length) {
      this.#bytes = Buffer.concat([this.#bytes], 2 * (this.#textStart + text.length));
      this.#view = viewOf(this.#bytes);
    }
    this.#bytes.write(text, this.#textStart, 'latin1');
  }

  /** Of the term that stands there in the text. Terms are asked for from left to right. */
  numberOf(from: number, length: number): number {
    if (2 * SLOT * this.terms.length >= this.#slots.length) this.#grow();
    const start = this.#textStart + from;
    const hash = this.#hash(start, length);
    const slots = this.#slots;
    for (let probe = 0; probe < PROBES_MAX; probe++) {
      const at = ((hash + probe) * SLOT) & (slots.length - 1);
      const number = (slots[at + 1] as number) - 1;
      if (number < 0) return this.#enter(start, length, hash);
      if (slots[at] === hash && this.#equals(number, start, length)) return number;
    }
    return this.#enter(start, length, hash);
  }

  /** For a term that has no slot. */
  #enter(start: number, length: number, hash: number): number {
    assert(length <= TERM_LENGTH_MAX, 'blocks are read by terms of 1,024 bytes at the most');
    const bytes = this.#bytes;
    const term = bytes.toString('latin1', start, start + length);
    const known = this.#crowded.size === 0 ? undefined : this.#crowded.get(term);
    if (known !== undefined) return known;
    const number = this.terms.push(term) - 1;
    const end = this.#starts[number] as number;
    for (let i = 0; i < length; i++) bytes[end + i] = bytes[start + i] as number;
    this.#starts.push(end + length);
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
    this.#crowded.set(this.terms[number] as TermText, number);
  }

  #grow(): void {
    const old = this.#slots;
    this.#slots = new Int32Array(4 * old.length);
    for (let at = 0; at < old.length; at += SLOT) {
      if (old[at + 1] !== 0) this.#place(old[at] as number, (old[at + 1] as number) - 1);
    }
  }

  #hash(start: number, length: number): number {
    const view = this.#view;
    let hash = length;
    let i = 0;
    for (; i + 4 <= length; i += 4) hash = stir(hash ^ view.getInt32(start + i, true));
    for (; i < length; i++) hash = stir(hash ^ view.getUint8(start + i));
    return fmix32(hash);
  }

  #equals(number: number, start: number, length: number): boolean {
    const view = this.#view;
    const other = this.#starts[number] as number;
    if ((this.#starts[number + 1] as number) - other !== length) return false;
    let i = 0;
    while (i + 4 <= length && view.getInt32(start + i, true) === view.getInt32(other + i, true)) i += 4;
    while (i < length && view.getUint8(start + i) === view.getUint8(other + i)) i++;
    return i === length;
  }
}

function stir(hash: number): number {
  const product = Math.imul(hash, 0x9e3779b1);
  return product ^ (product >>> 15);
}

function viewOf(bytes: Buffer): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
}
