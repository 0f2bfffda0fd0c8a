/**
 * Reads a range of one *posting run* of the index: an immutable list of *index terms* (path id and encoded
 * value), each with its item numbers. A negative number is a removal.
 *
 * A run is stored in *posting blocks*, and its *block fences* give each block's first entry, so the cursor
 * finds its first block without reading any. Within a block, terms are prefix-compressed in *prefix groups*,
 * which are decoded one at a time. A term with many numbers may continue in the next block.
 */
import { type EntryGroup, PostingBlock, type TermText } from './posting-block.ts';
import { blocksBefore, type Fences } from './posting-run.ts';
import { numberIn, type SignedNumber } from './signed-numbers.ts';

/** Which postings are wanted, and in which order. */
export interface PostingRange {
  readonly from: TermText;
  /** Exclusive. */
  readonly to: TermText;
  /** Reads backwards, including the numbers within a term. */
  readonly reverse?: boolean;
  /** Starts after this posting, in the order of reading. Its term must be in the range. */
  readonly after?: { readonly term: TermText; readonly number: number } | undefined;
}

/**
 * Iterates over the postings of one run. It does no I/O: when it needs a block, `wanted` names it, and the
 * caller passes it to `supply`. The cursor's head is one entry: a term and its numbers, descending in
 * reverse.
 */
export class RunCursor {
  /** The block it needs; undefined while it has a head, and at its end. */
  wanted: number | undefined;
  /** Undefined while a block is wanted, and at the end. */
  term: TermText | undefined;
  /** Whether the next block may have further numbers of the term. */
  goesOn = false;
  /** The head's signed numbers. The caller consumes them by advancing `place`. */
  numbers: SignedNumber[] = [];
  place = 0;
  readonly #fences: Fences;
  readonly #range: PostingRange;
  readonly #reverse: boolean;
  /** The first block beyond the range, in the direction of reading. */
  readonly #endBlock: number;
  #blockPlace: number;
  #block: PostingBlock | undefined;
  #group: EntryGroup | undefined;
  #groupPlace = 0;
  #entry = 0;

  constructor(fences: Fences, range: PostingRange) {
    this.#fences = fences;
    this.#range = range;
    this.#reverse = range.reverse === true;
    const { after } = range;
    const low = { term: range.from, number: -1 };
    const high = { term: range.to, number: -1 };
    if (this.#reverse) {
      this.#blockPlace = blocksBefore(fences, after ?? high, false) - 1;
      this.#endBlock = Math.max(0, blocksBefore(fences, low, false) - 1) - 1;
    } else {
      this.#blockPlace = Math.max(0, blocksBefore(fences, after ?? low, after !== undefined) - 1);
      this.#endBlock = blocksBefore(fences, high, false);
    }
    this.#wantBlock();
  }

  /** Blocks that will be wanted, the next first. */
  *upcoming(count: number): Generator<number> {
    const step = this.#reverse ? -1 : 1;
    for (let i = 0, block = this.#blockPlace; i < count && block !== this.#endBlock; i++, block += step) {
      if (block < 0 || block >= this.#fences.terms.length) return;
      yield block;
    }
  }

  /** Provides the block that `wanted` names. */
  supply(bytes: Buffer): void {
    const block = new PostingBlock(bytes);
    const isFirst = this.#block === undefined;
    this.#block = block;
    this.wanted = undefined;
    this.#groupPlace = this.#reverse ? block.groupCount - 1 : 0;
    if (isFirst) this.#seek(block);
    else this.#enterGroup(block);
    this.#settle();
  }

  /** Goes to the next entry. */
  advance(): void {
    this.#step();
    this.#settle();
  }

  #seek(block: PostingBlock): void {
    const { from, to, after } = this.#range;
    // The group may begin before the target; `#settle` skips those entries one by one.
    const target = after?.term ?? (this.#reverse ? to : from);
    this.#groupPlace = block.groupBefore(this.#reverse && after !== undefined ? `${target}\0` : target);
    if (this.#reverse) this.#enterGroup(block);
    else {
      // A short scan takes at most one entry from most runs, so decode no further than that.
      this.#group = block.readGroup(this.#groupPlace, { from: target, to }, true);
      this.#entry = this.#group.terms.length - 1;
    }
  }

  #enterGroup(block: PostingBlock): void {
    this.#group = block.readGroup(this.#groupPlace, this.#range);
    this.#entry = this.#reverse ? this.#group.terms.length - 1 : 0;
  }

  /** Moves by one entry, to the next group or block where it must. */
  #step(): void {
    const block = this.#block;
    const group = this.#group;
    if (block === undefined || group === undefined) return;
    this.#entry += this.#reverse ? -1 : 1;
    if (this.#entry >= 0 && this.#entry < group.terms.length) return;
    if (group.isPartial) {
      this.#group = block.readGroup(this.#groupPlace, this.#range);
      return;
    }
    this.#groupPlace += this.#reverse ? -1 : 1;
    if (this.#groupPlace >= 0 && this.#groupPlace < block.groupCount) {
      this.#enterGroup(block);
      return;
    }
    this.#group = undefined;
    this.#blockPlace += this.#reverse ? -1 : 1;
    this.#wantBlock();
  }

  #wantBlock(): void {
    const isThere = this.#reverse ? this.#blockPlace > this.#endBlock : this.#blockPlace < this.#endBlock;
    this.wanted = isThere ? this.#blockPlace : undefined;
  }

  /** Skips entries outside the range, and makes the next one the head. */
  #settle(): void {
    const { from, to } = this.#range;
    for (;;) {
      const term = this.#group?.terms[this.#entry];
      if (term === undefined) break;
      if (this.#reverse ? term < from : term >= to) {
        this.#group = undefined;
        break;
      }
      if ((this.#reverse ? term < to : term >= from) && this.#show(term)) return;
      this.#step();
    }
    this.term = undefined;
    this.numbers = [];
    this.place = 0;
  }

  /** Makes the current entry the head; false if none of its numbers comes after the start position. */
  #show(term: TermText): boolean {
    const { after } = this.#range;
    if (after !== undefined && (this.#reverse ? term > after.term : term < after.term)) return false;
    const numbers = this.#block?.readList(this.#group?.listPlaces[this.#entry] as number) ?? [];
    let place = 0;
    if (this.#reverse) numbers.reverse();
    if (after !== undefined && term === after.term) {
      place = numbers.findIndex((signed) =>
        this.#reverse ? numberIn(signed) < after.number : numberIn(signed) > after.number,
      );
      if (place < 0) return false;
    }
    this.term = term;
    this.goesOn = this.#isAtEdge() && this.#fences.terms[this.#blockPlace + (this.#reverse ? 0 : 1)] === term;
    this.numbers = numbers;
    this.place = place;
    return true;
  }

  /** Whether the entry is the last of its block, in the direction of reading. */
  #isAtEdge(): boolean {
    if (this.#reverse) return this.#entry === 0 && this.#groupPlace === 0;
    return (
      this.#group?.isPartial === false &&
      this.#entry === this.#group.terms.length - 1 &&
      this.#groupPlace === (this.#block?.groupCount ?? 0) - 1
    );
  }
}
