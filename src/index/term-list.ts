/**
 * The index terms of an item: byte strings, each a path id and an encoded value. Every write makes dozens, so
 * they share one buffer instead of being objects of their own.
 */
import { compareTerms, isSameTerm, type TermBytes, type TermText } from './postings/posting-block.ts';
import type { ByteSink } from './value-encoding.ts';

/** Comparing a term with this many others costs less than making a string of it. */
const FEW = 12;

/** The work of making, comparing or filing one term. */
export const TERM_WORK = 256;

/** A list of terms in one reusable buffer. To add a term, write its bytes and then call `end`. */
export class TermList implements ByteSink {
  bytes: Buffer = Buffer.allocUnsafe(256);
  /** A view of `bytes`. */
  view = viewOf(this.bytes);
  length = 0;
  /** The number of completed terms. */
  count = 0;
  /** The offset of each term, and the end of the last. */
  readonly #starts = [0];
  /** The indexes of the first few terms that `endOnce` accepted. */
  readonly #few: number[] = [];
  #fewCount = 0;
  /** Its later terms, as strings, because a Set compares buffers by identity. */
  #many: Set<TermText> | undefined;

  clear(): void {
    this.length = 0;
    this.count = 0;
    this.#fewCount = 0;
    this.#many = undefined;
  }

  /** The offset of a term in `bytes`. For `place` equal to `count`, the end of the last term. */
  startOf(place: number): number {
    return this.#starts[place] as number;
  }

  /** Ensures that this many more bytes fit. */
  reserve(bytes: number): void {
    if (this.length + bytes <= this.bytes.length) return;
    this.bytes = Buffer.concat([this.bytes], 2 * (this.length + bytes));
    this.view = viewOf(this.bytes);
  }

  /** Completes the term whose bytes were written since the last one. */
  end(): void {
    this.#starts[++this.count] = this.length;
  }

  /** Like `end`, but drops the term if an earlier `endOnce` accepted an equal one. */
  endOnce(): void {
    const start = this.startOf(this.count);
    if (this.#isRepeated(start)) this.length = start;
    else this.end();
  }

  #isRepeated(start: number): boolean {
    const { bytes } = this;
    for (let i = 0; i < this.#fewCount; i++) {
      const place = this.#few[i] as number;
      const other = this.startOf(place);
      let left = this.length - start;
      if (this.startOf(place + 1) !== other + left) continue;
      // Compare from the end: terms begin with their path id, which is often the same.
      while (left > 0 && bytes[start + left - 1] === bytes[other + left - 1]) left--;
      if (left === 0) return true;
    }
    if (this.#fewCount < FEW) {
      this.#few[this.#fewCount++] = this.count;
      return false;
    }
    this.#many ??= new Set();
    const { size } = this.#many;
    return this.#many.add(bytes.toString('latin1', start, this.length)).size === size;
  }

  /** Adds `source[from..to)` as a term. */
  addBytes(source: Uint8Array, from: number, to: number): void {
    this.reserve(to - from);
    const { bytes, length } = this;
    for (let at = from; at < to; at++) bytes[length + at - from] = source[at] as number;
    this.length = length + to - from;
    this.end();
  }

  addText(term: TermText): void {
    this.reserve(term.length);
    const { bytes, length } = this;
    for (let i = 0; i < term.length; i++) bytes[length + i] = term.charCodeAt(i);
    this.length = length + term.length;
    this.end();
  }

  /** Replaces its terms by those of another list. */
  copyFrom(other: TermList): void {
    this.clear();
    this.reserve(other.length);
    this.bytes.set(other.bytes.subarray(0, other.length));
    this.length = other.length;
    this.count = other.count;
    for (let place = 1; place <= other.count; place++) this.#starts[place] = other.startOf(place);
  }

  /** Whether the term at `place` equals one of another list. */
  isSameAs(place: number, other: TermList, otherPlace: number): boolean {
    return isSameTerm(this.bytesOf(place), other.bytesOf(otherPlace));
  }

  /** Negative, zero or positive as the term at `a` sorts before, with or after the one at `b`. */
  compare(a: number, b: number): number {
    return compareTerms(this.bytesOf(a), this.bytesOf(b));
  }

  /** A view that is valid until the next write. */
  bytesOf(place: number): TermBytes {
    const from = this.startOf(place);
    return { view: this.view, from, length: this.startOf(place + 1) - from };
  }

  /** A copy that the caller may keep. */
  textOf(place: number): TermText {
    return this.bytes.toString('latin1', this.startOf(place), this.startOf(place + 1));
  }

  *places(): Iterable<number> {
    for (let place = 0; place < this.count; place++) yield place;
  }

  texts(): TermText[] {
    const texts: TermText[] = [];
    for (let place = 0; place < this.count; place++) texts.push(this.textOf(place));
    return texts;
  }
}

function viewOf(bytes: Buffer): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
}
