/**
 * Turns the index changes of a batch of writes into a *posting run*: an immutable list of postings, sorted
 * and cut into blocks. A *posting* says that an item has an *index term* (a path id and an encoded value).
 * Removing one is a posting too, with the item number stored as `-1 - number`.
 *
 * Postings arrive by item. Each is linked to the previous posting of its term, so `build` only has to sort
 * the distinct terms, and can then follow each term's chain.
 */
import { forEachSteps, type Steps, sortInTurns } from '../../base/index.ts';
import { PATH_ID_BYTES } from '../path-id.ts';
import { differingTerms } from '../term-difference.ts';
import { TERM_WORK, TermList } from '../term-list.ts';
import type { TermText } from './posting-block.ts';
import { type Fences, RunBuilder } from './posting-run.ts';
import { compareSigned, type SignedNumber } from './signed-numbers.ts';
import { TermTable } from './term-table.ts';

/** The postings encoded, or the terms grouped, between two chances to yield. */
const POSTINGS_PER_TURN = 512;
/** The fixed cost of encoding a term, in postings. */
const POSTINGS_PER_TERM = 8;

/**
 * Collects the postings of a batch of changes, and builds a run from them. A batch lives long enough for its
 * objects to reach V8's old generation. So terms and postings are not objects but indexes into a few arrays,
 * which the next run reuses.
 */
export class PostingGatherer {
  /** How many postings were collected. */
  size = 0;
  readonly #table = new TermTable();
  readonly #paths = new TermTable();
  /** For each term, by its number in the table: its count of postings, and the index of the last one. */
  readonly #counts: number[] = [];
  readonly #lasts: number[] = [];
  /** For each posting: its signed item number, and the index of the same term's previous posting. */
  readonly #numbers: SignedNumber[] = [];
  readonly #formers: number[] = [];
  #list: SignedNumber[] = [];
  /** Scratch space for a term that is passed as a string. */
  readonly #single = new TermList();
  /** Scratch space for an item's old terms. */
  readonly #old = new TermList();

  get isEmpty(): boolean {
    return this.size === 0;
  }

  /** The item `number` now has `term`. */
  add(term: TermText, number: number): void {
    this.#single.clear();
    this.#single.addText(term);
    this.addAll(this.#single, number);
  }

  /** Adds a posting of the item `number` for each term. */
  addAll(terms: TermList, number: number): void {
    for (let place = 0; place < terms.count; place++) this.#addOne(terms, place, number);
  }

  /** Adds a removal of the item `number` for each term. */
  removeAll(terms: TermList, number: number): void {
    this.addAll(terms, -1 - number);
  }

  /**
   * Records the difference between an item's `old` terms and those of `termsNow`, which may overwrite `old`.
   */
  replaceAll(old: TermList, termsNow: () => TermList, number: number): void {
    this.#old.copyFrom(old);
    const now = termsNow();
    const [gone, fresh] = differingTerms(this.#old, now);
    for (const place of gone) this.#addOne(this.#old, place, -1 - number);
    for (const place of fresh) this.#addOne(now, place, number);
  }

  /** Like `replaceAll`, for a large item. An item that is new or gone lacks one of the lists. */
  *replaceSteps(number: number, old = new TermList(), now = new TermList()): Steps<void> {
    const isKept = (place: number) =>
      place < old.count && place < now.count && old.isSameAs(place, now, place);
    const gone = new Map<TermText, number>();
    yield* forEachSteps(old.places(), TERM_WORK, (place) => {
      if (!isKept(place)) gone.set(old.textOf(place), place);
    });
    yield* forEachSteps(now.places(), TERM_WORK, (place) => {
      const isOld = isKept(place) || (gone.size > 0 && gone.delete(now.textOf(place)));
      if (!isOld) this.#addOne(now, place, number);
    });
    yield* forEachSteps(gone.values(), TERM_WORK, (place) => this.#addOne(old, place, -1 - number));
  }

  #addOne(terms: TermList, place: number, number: SignedNumber): void {
    const known = this.#table.terms.count;
    const term = this.#table.numberOf(terms, terms.startOf(place), terms.startOf(place + 1));
    const isNew = term === known;
    this.#numbers[this.size] = number;
    this.#formers[this.size] = isNew ? -1 : (this.#lasts[term] as number);
    this.#counts[term] = isNew ? 1 : (this.#counts[term] as number) + 1;
    this.#lasts[term] = this.size++;
  }

  /** The item `number`, which had `term`, no longer has it. */
  remove(term: TermText, number: number): void {
    this.add(term, -1 - number);
  }

  /**
   * Builds the run and resets the gatherer. `emit` gets the blocks in order; `turn` is awaited between steps.
   */
  async build(
    emit: (place: number, block: Buffer) => void,
    turn: () => Promise<void>,
  ): Promise<{ fences: Fences; bytes: number }> {
    const builder = new RunBuilder(emit);
    const { terms } = this.#table;
    const compare = (a: number, b: number) => terms.compare(a, b);
    let sinceTurn = 0;
    for (const some of await this.#termsByPath(turn)) {
      await turn();
      const sorted = await sortInTurns(some, compare, turn);
      for (let place = 0; place < sorted.length; place++) {
        const term = sorted[place] as number;
        const count = this.#listNumbers(term);
        builder.add(terms.bytesOf(term), this.#list, count);
        sinceTurn += POSTINGS_PER_TERM + count;
        if (sinceTurn < POSTINGS_PER_TURN) continue;
        sinceTurn = 0;
        await turn();
      }
    }
    this.size = 0;
    this.#table.clear();
    this.#paths.clear();
    const fences = builder.finish();
    return { fences, bytes: builder.bytes };
  }

  /** Groups the term numbers by ascending path. Each group is smaller to sort, and often already in order. */
  async #termsByPath(turn: () => Promise<void>): Promise<number[][]> {
    const { terms } = this.#table;
    const byPath: number[][] = [];
    for (let term = 0; term < terms.count; term++) {
      if (term % POSTINGS_PER_TURN === 0) await turn();
      const from = terms.startOf(term);
      const path = this.#paths.numberOf(terms, from, Math.min(from + PATH_ID_BYTES, terms.startOf(term + 1)));
      if (path === byPath.length) byPath.push([term]);
      else byPath[path]?.push(term);
    }
    return byPath.sort((a, b) => terms.compare(a[0] as number, b[0] as number));
  }

  /** Puts a term's item numbers, ascending, at the start of `#list`, and returns their count. */
  #listNumbers(term: number): number {
    const list = this.#list;
    const count = this.#counts[term] as number;
    while (list.length < count) list.push(0);
    let isRising = true;
    for (let place = count - 1, posting = this.#lasts[term] as number; place >= 0; place--) {
      const signed = this.#numbers[posting] as number;
      list[place] = signed;
      if (place + 1 < count && compareSigned(signed, list[place + 1] as number) > 0) isRising = false;
      posting = this.#formers[posting] as number;
    }
    if (!isRising) this.#list = list.slice(0, count).sort(compareSigned);
    return count;
  }
}
