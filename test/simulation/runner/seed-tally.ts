import { SCALES } from '../workloads/swarm.ts';
import { describeChecks, excusedTooOften, reachedTooSeldom } from './reachability.ts';
import type { SeedRange, SeedReport } from './seed-workers.ts';

/** A tally as plain data. */
export interface TallyState {
  readonly passed: number;
  readonly failed: readonly number[];
  /** Wall time of all runs. */
  readonly seconds: number;
  /** Sum of the hashes of all stories, in hex: the same seeds of the same code tell the same ones. */
  readonly stories: string;
  /** Sums; of those whose names begin with `longest` or `fewest`, the extreme. */
  readonly counts: Readonly<Record<string, number>>;
  /** A bit for each seed that was played, the lowest for the first of the range; in hex. */
  readonly played: string;
}

const NOTHING_YET: TallyState = { passed: 0, failed: [], seconds: 0, stories: '0', counts: {}, played: '0' };

/** What many seeds came to, in whatever order they come in. */
export class SeedTally {
  readonly #range: Pick<SeedRange, 'from' | 'seeds' | 'scale'>;
  readonly #startMs: number;
  readonly #counts: Map<string, number>;
  readonly #failed: number[];
  #passed: number;
  #stories: bigint;
  #played: bigint;

  /** `range.seeds` may be infinite. `earlier`: what other runs of the same range came to. */
  constructor(range: Pick<SeedRange, 'from' | 'seeds' | 'scale'>, earlier = NOTHING_YET) {
    this.#range = range;
    this.#startMs = performance.now() - 1_000 * earlier.seconds;
    this.#counts = new Map(Object.entries(earlier.counts));
    this.#failed = [...earlier.failed];
    this.#passed = earlier.passed;
    this.#stories = BigInt(`0x${earlier.stories}`);
    this.#played = BigInt(`0x${earlier.played}`);
  }

  add({ seed, digest, violations, counts }: SeedReport): void {
    this.#played |= this.#bitOf(seed);
    this.#stories = BigInt.asUintN(64, this.#stories + BigInt(`0x${digest}`));
    for (const [name, count] of counts) this.#count(name, count);
    if (violations.length > 0) {
      this.#failed.push(seed);
      return;
    }
    this.#passed += 1;
    const own = new Map(counts);
    for (const name of ['requests', 'strikes']) this.#count(`fewest ${name} of a seed`, own.get(name) ?? 0);
  }

  #count(name: string, count: number): void {
    const before = this.#counts.get(name);
    if (before === undefined) this.#counts.set(name, count);
    else if (name.startsWith('longest')) this.#counts.set(name, Math.max(before, count));
    else if (name.startsWith('fewest')) this.#counts.set(name, Math.min(before, count));
    else this.#counts.set(name, before + count);
  }

  #bitOf(seed: number): bigint {
    return 1n << BigInt(seed - this.#range.from);
  }

  has(seed: number): boolean {
    return (this.#played & this.#bitOf(seed)) !== 0n;
  }

  get state(): TallyState {
    return {
      passed: this.#passed,
      failed: this.#failed.toSorted((a, b) => a - b),
      seconds: Math.round(this.#seconds),
      stories: this.#stories.toString(16),
      counts: Object.fromEntries([...this.#counts].sort()),
      played: this.#played.toString(16),
    };
  }

  get #seconds(): number {
    return (performance.now() - this.#startMs) / 1_000;
  }

  get #size(): number {
    return this.#passed + this.#failed.length;
  }

  /** How many of those that were asked for have not been played. */
  get left(): number {
    return this.#range.seeds - this.#size;
  }

  /** Nothing failed, was met too seldom or excused too often, and every seed did as much as it should. */
  get isGreen(): boolean {
    return this.#failed.length + this.#flaws().length === 0;
  }

  /** One line. */
  progress(): string {
    const { seeds } = this.#range;
    const perSecond = this.#size / this.#seconds;
    const left = Math.ceil(this.left / perSecond / 60);
    const rest = Number.isFinite(left) ? `, ${left} min left` : '';
    const of = Number.isFinite(seeds) ? ` of ${seeds}` : '';
    return `${this.#size}${of} seeds, ${this.#failed.length} failed, ${perSecond.toFixed(2)} a second${rest}`;
  }

  summary(): string[] {
    const { passed, failed, seconds, counts, stories } = this.state;
    return [
      `${this.#size} seeds from ${this.#range.from}: ${passed} passed, ${failed.length} failed, ${seconds} s`,
      ...Object.entries(counts).map(([name, count]) => `  ${name.padEnd(60)} ${count}`),
      `  ${describeChecks({ seeds: this.#size, scale: this.#range.scale })}`,
      ...this.#flaws().map((line) => `  ${line}`),
      `  stories ${stories}`,
    ];
  }

  /** Why the seeds prove less than they should, in words. */
  #flaws(): string[] {
    const { scale } = this.#range;
    const least = { requests: SCALES[scale].requests[0], strikes: SCALES[scale].strikesMin };
    const tooShort = Object.entries(least).filter(
      ([name, count]) => (this.#counts.get(`fewest ${name} of a seed`) ?? count) < count,
    );
    const missing = reachedTooSeldom(this.#counts, { seeds: this.#size, scale });
    return [
      ...tooShort.map(([name, count]) => `a seed had fewer than ${count} ${name}`),
      ...missing.map(({ name, count, least }) => `${name}: ${count} times, expected ${least}`),
      ...excusedTooOften(this.#counts, this.#size).map((name) => `${name}: too often, too little was judged`),
    ];
  }
}
