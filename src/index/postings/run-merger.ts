/**
 * Merges runs of the index, for compaction and for scans of whole blocks.
 *
 * A *posting run* is an immutable, sorted list of *index terms* (path id and encoded value), each with its
 * item numbers. A later run removes an earlier run's number by listing it as `-1 - number`, and the merge
 * drops both. Unlike posting-merge.ts, it reads forward only, and allocates nothing for a term or a list.
 */
import { assert } from '../../base/index.ts';
import {
  compareTerms,
  copyTerm,
  EntryReader,
  isSameTerm,
  type TermRange,
  termRoom,
} from './posting-block.ts';
import type { RunBuilder } from './posting-run.ts';
import { hasRemovals, numberIn, type SignedNumber } from './signed-numbers.ts';

/** The numbers of a term that are buffered before they are passed to the builder. */
const PART_NUMBERS = 2_048;
/** The fixed cost of an entry, in postings. */
const POSTINGS_PER_ENTRY = 8;
/** A long term costs as much again for each so many bytes, which are compared and copied. */
const BYTES_LIKE_AN_ENTRY = 64;

/** The merger's position in one run. */
interface Head {
  /** The run's index; 0 is the oldest. */
  readonly age: number;
  readonly entry: EntryReader;
  /** The index of the entry's next number. */
  place: number;
  blocksLeft: number;
}

/**
 * A k-way merge of runs. It does no I/O: while it `lacks` a run's next block, the caller must `supply` it.
 */
export class RunMerger {
  readonly #builder: Pick<RunBuilder, 'add'>;
  readonly #isOldest: boolean;
  /** Sorted by term, next number and age, so that additions and removals of one posting alternate. */
  readonly #front: Head[] = [];
  readonly #lacking: Head[];
  /** The term whose numbers are being gathered. */
  readonly #term = termRoom();
  readonly #numbers: SignedNumber[] = [];
  #count = 0;
  #mayHaveRemovals = false;

  /**
   * `blockCounts` are those of consecutive runs, oldest first. `isOldest` means that the index has no older
   * run, so that no removal may remain in the output.
   */
  constructor(blockCounts: readonly number[], builder: Pick<RunBuilder, 'add'>, isOldest: boolean) {
    this.#builder = builder;
    this.#isOldest = isOldest;
    this.#lacking = blockCounts.map((blocksLeft, age) => ({
      age,
      entry: new EntryReader(),
      place: 0,
      blocksLeft,
    }));
  }

  /** The index of the run whose next block is needed; undefined if none is. */
  get lacks(): number | undefined {
    return this.#lacking[0]?.age;
  }

  /** Whether everything has been passed to the builder. */
  get isDone(): boolean {
    return this.#front.length === 0 && this.#lacking.length === 0;
  }

  /** With a `range`, the block's other entries are ignored. */
  supply(block: Buffer, range?: TermRange): void {
    const head = this.#lacking.shift();
    assert(head !== undefined, 'only a requested block is supplied');
    head.blocksLeft--;
    head.entry.open(block, range);
    this.#front.unshift(head);
    this.#advance(head);
    if (this.isDone) this.#flush();
  }

  /** Merges about this many postings; fewer if it lacks a block, or is done. */
  work(postings: number): void {
    for (let done = 0; done < postings && this.#lacking.length === 0;) {
      const head = this.#front[0];
      if (head === undefined) break;
      const weight = 1 + Math.floor(head.entry.term.length / BYTES_LIKE_AN_ENTRY);
      done += weight * POSTINGS_PER_ENTRY + this.#take(head, this.#front[1]);
      if (head.place < head.entry.count) this.#sink(head);
      else this.#advance(head);
    }
    if (this.isDone) this.#flush();
  }

  /** Takes the first head's numbers that precede the second head, at least one. Returns how many. */
  #take(head: Head, second: Head | undefined): number {
    const { entry, place: from } = head;
    const isShared = second !== undefined && isSameTerm(entry.term, second.entry.term);
    if (this.#count === 0 || !isSameTerm(entry.term, this.#term)) {
      this.#flush();
      if (!isShared && from === 0 && !entry.isLast && !entry.hasRemovals) {
        // No other entry has the term, so there is nothing to gather.
        this.#builder.add(entry.term, entry.numbers, entry.count);
        head.place = entry.count;
        return entry.count;
      }
      copyTerm(entry.term, this.#term);
    }
    this.#mayHaveRemovals ||= entry.hasRemovals;
    this.#add(entry.numbers[from] as number);
    head.place = this.#append(entry, from + 1, isShared ? numberAt(second) : Number.POSITIVE_INFINITY);
    return head.place - from;
  }

  /** Gathers numbers below `bound`, which cancel nothing, while there is room. Returns where it stopped. */
  #append({ numbers, count }: EntryReader, from: number, bound: number): number {
    const gathered = this.#numbers;
    let length = this.#count;
    const end = Math.min(count, from + PART_NUMBERS - length);
    let at = from;
    for (; at < end && numberIn(numbers[at] as number) < bound; at++)
      gathered[length++] = numbers[at] as number;
    this.#count = length;
    return at;
  }

  #add(signed: SignedNumber): void {
    const last = this.#count === 0 ? undefined : this.#numbers[this.#count - 1];
    assert(last !== signed, 'additions and removals of a posting alternate');
    if (last === -1 - signed) this.#count--;
    else {
      if (this.#count === PART_NUMBERS) this.#flush();
      this.#numbers[this.#count++] = signed;
    }
  }

  #flush(): void {
    if (this.#count === 0) return;
    const isSound = !this.#isOldest || !this.#mayHaveRemovals || !hasRemovals(this.#numbers, 0, this.#count);
    assert(isSound, 'the oldest run has no removals');
    this.#builder.add(this.#term, this.#numbers, this.#count);
    this.#count = 0;
  }

  /** Advances the first head to its next entry. */
  #advance(head: Head): void {
    head.place = 0;
    if (head.entry.next()) this.#sink(head);
    else {
      this.#front.shift();
      if (head.blocksLeft > 0) this.#lacking.push(head);
    }
  }

  /** Moves the first head to its sorted position. */
  #sink(head: Head): void {
    const front = this.#front;
    let low = 1;
    let high = front.length;
    // A binary search that begins with the neighbour: the head of a large run often stays first.
    for (let probe = 1; low < high; probe = (low + high) >>> 1) {
      if (compareHeads(head, front[probe] as Head) < 0) high = probe;
      else low = probe + 1;
    }
    for (let at = 1; at < low; at++) front[at - 1] = front[at] as Head;
    front[low - 1] = head;
  }
}

function compareHeads(a: Head, b: Head): number {
  return compareTerms(a.entry.term, b.entry.term) || numberAt(a) - numberAt(b) || a.age - b.age;
}

function numberAt({ entry, place }: Head): number {
  return numberIn(entry.numbers[place] as number);
}
