import { sortInTurns } from '../../base/index.ts';
import { type PackedTerms, visitTerms } from '../packed-terms.ts';
import { PATH_ID_BYTES } from '../path-id.ts';
import type { TermText } from './posting-block.ts';
import { type Fences, RunBuilder } from './posting-run.ts';
import { compareSigned, type SignedNumber } from './signed-numbers.ts';
import { TermTable } from './term-table.ts';

/** Collects what a batch of changes means for an index, and makes a run of it. */
export class PostingGatherer {
  readonly #table = new TermTable();
  /** By the numbers of their terms in the table. */
  readonly #lists: SignedNumber[][] = [];

  /** How many postings were collected. */
  size = 0;

  get isEmpty(): boolean {
    return this.size === 0;
  }

  /** The item `number` now has `term`. */
  add(term: TermText, number: number): void {
    this.#table.look(term);
    this.#push(0, term.length, number);
  }

  /** The item `number` now has all these. */
  addAll(terms: PackedTerms, number: number): void {
    this.#table.look(terms);
    visitTerms(terms, (from, length) => this.#push(from, length, number));
  }

  /** The item `number`, which had `term`, no longer has it. */
  remove(term: TermText, number: number): void {
    this.add(term, -1 - number);
  }

  #push(from: number, length: number, signed: SignedNumber): void {
    this.size++;
    const term = this.#table.numberOf(from, length);
    if (term === this.#lists.length) this.#lists.push([signed]);
    else this.#lists[term]?.push(signed);
  }

  /** All of it as a run; `emit` gets the blocks in order. `turn` lets others run. */
  async build(
    emit: (place: number, block: Buffer) => void,
    turn: () => Promise<void>,
  ): Promise<{ fences: Fences; bytes: number }> {
    const builder = new RunBuilder(emit);
    let sinceTurn = 0;
    for (const terms of await this.#sortedTerms(turn)) {
      for (const term of terms) {
        const list = this.#lists[term] as SignedNumber[];
        if (!isRising(list)) list.sort(compareSigned);
        builder.add(this.#table.terms[term] as TermText, list);
        sinceTurn += list.length;
        if (sinceTurn < POSTINGS_PER_TURN) continue;
        sinceTurn = 0;
        await turn();
      }
    }
    const fences = builder.finish();
    return { fences, bytes: builder.bytes };
  }

  /** Numbers of terms, path by path: those of one path are fewer, and have often come in their order. */
  async #sortedTerms(turn: () => Promise<void>): Promise<readonly number[][]> {
    const texts = this.#table.terms;
    const byPath = new Map<TermText, number[]>();
    texts.forEach((text, term) => {
      const path = text.slice(0, PATH_ID_BYTES);
      const terms = byPath.get(path);
      if (terms === undefined) byPath.set(path, [term]);
      else terms.push(term);
    });
    const compare = (a: number, b: number) => ((texts[a] as TermText) < (texts[b] as TermText) ? -1 : 1);
    const sorted: number[][] = [];
    for (const path of [...byPath.keys()].sort()) {
      const terms = byPath.get(path) as number[];
      sorted.push(
        terms.length > SORTED_AT_ONCE ? await sortInTurns(terms, compare, turn) : terms.sort(compare),
      );
      await turn();
    }
    return sorted;
  }
}

/** Postings put into blocks before others are asked whether they have waited. */
const POSTINGS_PER_TURN = 512;
/** Terms of one path that are sorted at one go. */
const SORTED_AT_ONCE = 4_096;

function isRising(list: readonly SignedNumber[]): boolean {
  for (let i = 1; i < list.length; i++) {
    if (compareSigned(list[i - 1] as number, list[i] as number) > 0) return false;
  }
  return true;
}
