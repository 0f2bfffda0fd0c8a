/** Marks kept at most. Once merged, a month of writes at every moment takes under half of them. */
const MARKS_MAX = 2_048;
/** Marks are merged, which makes ages seem greater, by this share of them at the most. */
const BLUR = 0.04;
/** Writes that become durable within so many milliseconds share a mark. */
const SPACING_MS = 1;

interface Mark {
  /** The last of the writes that it stands for. */
  n: number;
  /** When the first of them became durable, on the monotonic clock. */
  readonly atMs: number;
}

/**
 * When this region's own writes of one partition became durable. It gives the ages of the writes that
 * another region lacks: never too low, and at most 4 % and a millisecond too high. Pure.
 */
export class OwnWrites {
  #marks: Mark[] = [];
  /** Writes up to here were there before anybody took notes; their age is not known. */
  readonly #since: number;
  /** Writes up to here have no mark: they were there before, or everybody has them. */
  #unmarked: number;

  constructor(since: number) {
    this.#since = since;
    this.#unmarked = since;
  }

  /** The same notes, for a partition whose log begins with this one's. */
  copy(): OwnWrites {
    const copy = new OwnWrites(this.#since);
    copy.#marks = this.#marks.map((mark) => ({ ...mark }));
    copy.#unmarked = this.#unmarked;
    return copy;
  }

  note(n: number, nowMs: number): void {
    const last = this.#marks.at(-1);
    if (n <= (last?.n ?? this.#unmarked)) return;
    if (last !== undefined && nowMs - last.atMs < SPACING_MS) {
      last.n = n;
      return;
    }
    if (this.#marks.length >= MARKS_MAX) this.#thin(nowMs);
    this.#marks.push({ n, atMs: nowMs });
  }

  /**
   * Merges what has grown old: by its age, and never by its place, or what somebody lacks who is always a
   * little behind would share a mark with all that ever was.
   */
  #thin(nowMs: number): void {
    const thinned: Mark[] = [];
    for (const [place, mark] of this.#marks.entries()) {
      const last = thinned.at(-1);
      const endMs = this.#marks[place + 1]?.atMs ?? nowMs;
      if (last !== undefined && endMs - last.atMs <= BLUR * (nowMs - endMs)) last.n = mark.n;
      else thinned.push(mark);
    }
    const [first, second] = thinned;
    // Only after years, or when writes came at just the wrong moments.
    if (thinned.length >= MARKS_MAX && first !== undefined && second !== undefined)
      thinned.splice(0, 2, { n: second.n, atMs: first.atMs });
    this.#marks = thinned;
  }

  /**
   * Milliseconds since the first write after `acknowledged` became durable: 0 when there is none, infinite
   * when it was before anybody took notes.
   */
  ageAfter(acknowledged: number, nowMs: number): number {
    if (acknowledged < this.#since) return Number.POSITIVE_INFINITY;
    const mark = this.#marks[this.#positionAfter(acknowledged)];
    return mark === undefined ? 0 : Math.max(0, nowMs - mark.atMs);
  }

  /** Of the first mark with a write after `acknowledged`: every write of a BoundedStaleness account asks. */
  #positionAfter(acknowledged: number): number {
    let [from, to] = [0, this.#marks.length];
    while (from < to) {
      const middle = (from + to) >>> 1;
      if ((this.#marks[middle]?.n ?? 0) > acknowledged) to = middle;
      else from = middle + 1;
    }
    return from;
  }

  /** Forgets what everybody has. */
  prune(acknowledgedByAll: number): void {
    const done = this.#positionAfter(acknowledgedByAll);
    this.#unmarked = this.#marks[done - 1]?.n ?? this.#unmarked;
    if (done > 0) this.#marks.splice(0, done);
  }

  /** Tells of the writes after `before` and up to `until`, oldest first, how many became durable when. */
  each(before: number, until: number, tell: (atMs: number, count: number) => void): void {
    let place = this.#positionAfter(before);
    let told = Math.max(before, this.#marks[place - 1]?.n ?? this.#unmarked);
    for (let mark = this.#marks[place]; mark !== undefined && told < until; mark = this.#marks[++place]) {
      const upTo = Math.min(until, mark.n);
      tell(mark.atMs, upTo - told);
      told = upTo;
    }
  }
}
