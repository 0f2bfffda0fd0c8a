import type { Runtime } from '../runtime/index.ts';
import { type OnClockAhead, SKEW_MS_MIN } from './clock-skews.ts';
import type { Origin } from './version-vector.ts';

/** How late a reading can be: one that took longer is not noted. */
export const READING_MS_MAX = 1_000;
/**
 * How far this machine's wall clock may seem to be from what most regions' clocks say: half a minute, and
 * what late readings add to that.
 */
const DEVIATION_MS_MAX = 30_000 + READING_MS_MAX;
/** How far two clocks that are believed can be apart: late readings let the one behind seem nearer. */
export const SPREAD_MS_MAX = 2 * DEVIATION_MS_MAX + READING_MS_MAX;
/** How near a clock that was wrong has to come to be right again: one at the limit would go to and fro. */
const RETURN_MS_MAX = 25_000;

/** Readings are compared within one and the last of such spans of time. */
const READINGS_MS = 10_000;

/** A region's wall clock (Unix), as somebody knows it at this moment. */
export interface ClockReading {
  readonly origin: Origin;
  readonly wallMs: number;
}

/**
 * How far a wall clock is ahead of our monotonic clock. Readings come late, never early, so the highest of
 * the last ones is the best.
 */
class ClockOffset {
  #highest = Number.NEGATIVE_INFINITY;
  #before = Number.NEGATIVE_INFINITY;
  #sinceMs = Number.NEGATIVE_INFINITY;

  note(offset: number, monotonicMs: number): void {
    if (monotonicMs - this.#sinceMs >= READINGS_MS) {
      this.#before = this.#highest;
      this.#highest = offset;
      this.#sinceMs = monotonicMs;
    } else this.#highest = Math.max(this.#highest, offset);
  }

  /** Whether a whole span has passed without a reading. */
  isOld(monotonicMs: number): boolean {
    return monotonicMs - this.#sinceMs >= 2 * READINGS_MS;
  }

  get ms(): number {
    return Math.max(this.#highest, this.#before);
  }
}

/** Of two that disagree nobody can tell which is wrong: both are doubted, and go on as they are. */
export type ClockStatus = 'right' | 'wrong' | 'doubted';

/**
 * This region's wall clock, held near those of the other regions: one machine whose clock is an hour wrong
 * must neither date its writes an hour ahead, and so win every conflict for that hour, nor end the life of
 * items early, nor refuse what was signed a moment ago.
 *
 * Regions tell each other their wall clocks now and then. Each reading is kept as its distance from our own
 * monotonic clock, which does not jump; half of all clocks, ours included, must agree that ours is wrong
 * before it is held back (to the upper median) or drawn on (to the lower one). Two regions that
 * disagree leave each other alone. Readings are late by the way they took, which the limit allows for. Who
 * has few neighbours hears of the other clocks from them: in a star the ends know only the middle themselves.
 *
 * Within the limit clocks still differ by seconds. What has to end at one time in all regions, and never
 * before its time, goes by the earliest of them: see `earliestMs`.
 */
export class PeerClocks {
  readonly #runtime: Pick<Runtime, 'nowMs' | 'monotonicMs'>;
  readonly #offsets = new Map<Origin, ClockOffset>();
  /** Of regions that others know better: used as long as they are not heard themselves. */
  readonly #hearsay = new Map<Origin, ClockOffset>();
  readonly #late = new ClockOffset();
  readonly #onRead: (() => void) | undefined;
  readonly #onAhead: OnClockAhead | undefined;
  #ceiling = Number.POSITIVE_INFINITY;
  #floor = Number.NEGATIVE_INFINITY;
  #lowestOther = Number.POSITIVE_INFINITY;
  #standing: ClockStatus = 'right';

  /** `onRead`: called after each reading that bears our clock out, or is enough to correct it. */
  constructor(runtime: Pick<Runtime, 'nowMs' | 'monotonicMs'>, onRead?: () => void, onAhead?: OnClockAhead) {
    this.#onAhead = onAhead;
    this.#onRead = onRead;
    this.#runtime = runtime;
  }

  /**
   * Another region's wall clock showed `wallMs` a moment ago, and it had heard of `others`, this region not
   * among them. Nonsense is not listened to.
   */
  note(origin: Origin, wallMs: number, others: readonly ClockReading[] = []): void {
    this.#read(this.#offsets, { origin, wallMs });
    for (const other of others) this.#hearOf(other);
    this.#refresh();
    const nowMs = this.nowMs();
    const aheadMs = wallMs - nowMs;
    if (Number.isFinite(aheadMs) && aheadMs > SKEW_MS_MIN) this.#onAhead?.({ nowMs, aheadMs });
    const agrees = Math.abs(wallMs - this.#runtime.nowMs()) <= DEVIATION_MS_MAX;
    if (agrees || this.#knownCount > 1) this.#onRead?.();
  }

  /** A reading that took long corrects nothing, but says that it is at least so late. */
  noteLate(wallMs: number): void {
    const monotonicMs = this.#runtime.monotonicMs();
    if (Number.isFinite(wallMs)) this.#late.note(wallMs - monotonicMs, monotonicMs);
  }

  /** Whether another region's clock bears out that `earliestMs` is not far ahead. */
  get isConfirmed(): boolean {
    if (this.#offsets.size > 0) return true;
    return this.#runtime.nowMs() <= this.#late.ms + this.#runtime.monotonicMs() + DEVIATION_MS_MAX;
  }

  #hearOf(reading: ClockReading): void {
    if (!Number.isFinite(reading.wallMs)) return;
    this.#read(this.#hearsay, reading);
    // It is a neighbour no more, and its clock may have been set since it was heard here.
    if (this.#offsets.get(reading.origin)?.isOld(this.#runtime.monotonicMs())) {
      this.#offsets.delete(reading.origin);
    }
  }

  #read(offsets: Map<Origin, ClockOffset>, { origin, wallMs }: ClockReading): void {
    if (!Number.isFinite(wallMs)) return;
    const monotonicMs = this.#runtime.monotonicMs();
    let offset = offsets.get(origin);
    // None comes so late: the clock was set back, and what it showed must not side with another wrong one.
    if (offset === undefined || wallMs - monotonicMs < offset.ms - DEVIATION_MS_MAX) {
      offset = new ClockOffset();
      offsets.set(origin, offset);
    }
    offset.note(wallMs - monotonicMs, monotonicMs);
  }

  /** The clocks of the regions that are heard here, but for one, to tell that one of. */
  heardBeside(origin: Origin): ClockReading[] {
    const monotonicMs = this.#runtime.monotonicMs();
    const others = [...this.#offsets].filter(([other]) => other !== origin);
    return others.map(([other, offset]) => ({ origin: other, wallMs: offset.ms + monotonicMs }));
  }

  /** Forgets all others: they are members no more. */
  retain(origins: ReadonlySet<Origin>): void {
    for (const known of [this.#offsets, this.#hearsay])
      for (const origin of known.keys()) if (!origins.has(origin)) known.delete(origin);
    this.#refresh();
  }

  get #knownCount(): number {
    return new Set([...this.#offsets.keys(), ...this.#hearsay.keys()]).size;
  }

  #refresh(): void {
    if (this.#offsets.size === 0) {
      this.#ceiling = Number.POSITIVE_INFINITY;
      this.#floor = Number.NEGATIVE_INFINITY;
      this.#lowestOther = Number.POSITIVE_INFINITY;
      return;
    }
    const own = this.#runtime.nowMs() - this.#runtime.monotonicMs();
    const others = [...new Map([...this.#hearsay, ...this.#offsets]).values()].map(({ ms }) => ms);
    const sorted = [own, ...others].sort((a, b) => a - b);
    this.#ceiling = (sorted[sorted.length >> 1] ?? own) + DEVIATION_MS_MAX;
    this.#floor = (sorted[(sorted.length - 1) >> 1] ?? own) - DEVIATION_MS_MAX;
    this.#lowestOther = Math.min(...others);
  }

  /** Unix milliseconds: the wall clock, unless it is known to be wrong. */
  nowMs(): number {
    return this.#corrected(this.#runtime.nowMs());
  }

  /**
   * Unix milliseconds by the earliest clock of all regions that is not known to be wrong: the same in all of
   * them, but for the way that readings took, and no later than the clock that dated any recent write.
   */
  earliestMs(): number {
    const wallMs = this.#runtime.nowMs();
    if (this.#offsets.size === 0) return wallMs;
    const monotonicMs = this.#runtime.monotonicMs();
    const lowest = Math.min(wallMs, this.#lowestOther + monotonicMs);
    return Math.floor(Math.max(this.#floor + monotonicMs, lowest));
  }

  #corrected(wallMs: number): number {
    if (this.#offsets.size === 0) return wallMs;
    const monotonicMs = this.#runtime.monotonicMs();
    const floorMs = this.#floor + monotonicMs;
    const ceilingMs = this.#ceiling + monotonicMs;
    // To the median, not to the limit: the others' hybrid clocks follow whatever this one dates.
    if (wallMs > ceilingMs) return Math.floor(ceilingMs - DEVIATION_MS_MAX);
    return Math.floor(wallMs < floorMs ? floorMs + DEVIATION_MS_MAX : wallMs);
  }

  /** How far the wall clock is ahead of what it is taken for, in milliseconds; 0 while it is believed. */
  get correctionMs(): number {
    // One reading: of two, the later would seem to be ahead.
    const wallMs = this.#runtime.nowMs();
    return wallMs - this.#corrected(wallMs);
  }

  /** What has become of the wall clock since this was asked last; undefined while it stays what it was. */
  change(): ClockStatus | undefined {
    const wallMs = this.#runtime.nowMs();
    const offset = wallMs - this.#runtime.monotonicMs();
    const slack = this.#standing === 'right' ? 0 : DEVIATION_MS_MAX - RETURN_MS_MAX;
    const isWrong = offset > this.#ceiling - slack || offset < this.#floor + slack;
    // Of more than two, most agree, or the others are further from each other than this one from them.
    // Hearsay alone is not compared with.
    const isAlone = this.#knownCount === 1 && this.#offsets.size === 1;
    const isDoubted = isAlone && Math.abs(offset - this.#lowestOther) > DEVIATION_MS_MAX - slack;
    const standing = isWrong ? 'wrong' : isDoubted ? 'doubted' : 'right';
    if (standing === this.#standing) return undefined;
    this.#standing = standing;
    return standing;
  }
}
