import { assert } from '../../base/index.ts';

/** The most marks to keep. After merging, a month of continuous writes needs fewer than half as many. */
const MARKS_MAX = 2_048;
/** Merging marks overstates the age of a write by at most this fraction. */
const BLUR = 0.04;
/** Writes that become durable within this many milliseconds share a mark. */
const SPACING_MS = 1;

interface Mark {
  /** The counter of the last write that the mark covers. */
  n: number;
  /** How many items those writes have put or deleted. */
  items: number;
  /** When the first of them became durable, on the monotonic clock. */
  readonly atMs: number;
}

/**
 * When this region's own writes of one partition became durable. It gives the ages of the writes that
 * another region lacks: never too low, and at most 4 % and a millisecond too high. Pure.
 *
 * A time for each write would take unbounded memory while a region is away. So consecutive writes share a
 * *commit mark* with the time of the first, and old marks are merged into ever coarser ones.
 */
export class OwnWrites {
  #marks: Mark[] = [];
  /** The writes up to this counter predate this object, so their age is unknown. */
  readonly since: number;
  /** The writes up to this counter have no mark: they predate this object, or every region has them. */
  #unmarked: number;

  constructor(since: number) {
    this.since = since;
    this.#unmarked = since;
  }

  /**
   * A copy for a split child, whose log begins with this partition's. Each child takes half of the items, so
   * that their sum stays right.
   */
  copy(): OwnWrites {
    const copy = new OwnWrites(this.since);
    copy.#marks = this.#marks.map((mark) => ({ ...mark, items: mark.items / 2 }));
    copy.#unmarked = this.#unmarked;
    return copy;
  }

  note(n: number, nowMs: number, items: number): void {
    const last = this.#marks.at(-1);
    if (n <= (last?.n ?? this.#unmarked)) return;
    if (last !== undefined && nowMs - last.atMs < SPACING_MS) {
      last.n = n;
      last.items += items;
      return;
    }
    if (this.#marks.length >= MARKS_MAX) this.#thin(nowMs);
    this.#marks.push({ n, items, atMs: nowMs });
  }

  /**
   * Merges old marks. The criterion is age, never position in the list: otherwise the writes that a slightly
   * lagging region lacks could end up sharing a mark with the oldest writes.
   */
  #thin(nowMs: number): void {
    const thinned: Mark[] = [];
    for (const [place, mark] of this.#marks.entries()) {
      const last = thinned.at(-1);
      const endMs = this.#marks[place + 1]?.atMs ?? nowMs;
      if (last !== undefined && endMs - last.atMs <= BLUR * (nowMs - endMs)) {
        last.n = mark.n;
        last.items += mark.items;
      } else thinned.push(mark);
    }
    const [first, second] = thinned;
    // This happens only after years, or with an unlucky pattern of write times.
    if (thinned.length >= MARKS_MAX && first !== undefined && second !== undefined)
      thinned.splice(0, 2, { n: second.n, items: first.items + second.items, atMs: first.atMs });
    assert(thinned.length < MARKS_MAX, 'merging makes room for a mark');
    this.#marks = thinned;
  }

  /**
   * Milliseconds since the first write after `acknowledged` became durable. 0 if there is no such write, and
   * infinite if it predates this object.
   */
  ageAfter(acknowledged: number, nowMs: number): number {
    if (acknowledged < this.since) return Number.POSITIVE_INFINITY;
    const mark = this.#marks[this.#positionAfter(acknowledged)];
    return mark === undefined ? 0 : Math.max(0, nowMs - mark.atMs);
  }

  /**
   * The index of the first mark after `acknowledged`. A binary search: at BoundedStaleness each write asks.
   */
  #positionAfter(acknowledged: number): number {
    let [from, to] = [0, this.#marks.length];
    while (from < to) {
      const middle = (from + to) >>> 1;
      if ((this.#marks[middle]?.n ?? 0) > acknowledged) to = middle;
      else from = middle + 1;
    }
    return from;
  }

  /** Drops the marks of the writes that every region has. */
  prune(acknowledgedByAll: number): void {
    const done = this.#positionAfter(acknowledgedByAll);
    this.#unmarked = this.#marks[done - 1]?.n ?? this.#unmarked;
    if (done > 0) this.#marks.splice(0, done);
  }

  /**
   * Calls `tell` for each mark of the writes in (`before`, `until`], oldest first, with its time and count,
   * and their share of its items.
   */
  each(before: number, until: number, tell: (atMs: number, count: number, items: number) => void): void {
    let place = this.#positionAfter(before);
    let told = Math.max(before, this.#marks[place - 1]?.n ?? this.#unmarked);
    for (let mark = this.#marks[place]; mark !== undefined && told < until; mark = this.#marks[++place]) {
      const upTo = Math.min(until, mark.n);
      assert(upTo > told, 'the marks are in the order of their writes');
      const covered = mark.n - (this.#marks[place - 1]?.n ?? this.#unmarked);
      tell(mark.atMs, upTo - told, (mark.items * (upTo - told)) / covered);
      told = upTo;
    }
  }
}
