/**
 * Corrects a region's wall clock by those of its peers. The corrected clock stamps writes, expires items and
 * checks the dates of signatures. Regions send their uncorrected clocks, so all follow if an operator sets
 * all clocks. A timestamp is permanent: writes that a region made before it heard any peer keep their times.
 *
 * Rejected:
 * - Clamping a wrong clock to the limit: it would still win every conflict by half a minute, and pull the
 *   other hybrid clocks ahead.
 * - Holding back a write from the future: all that depends on it would wait too, and it would still win.
 * - Changing a write's time on arrival: regions would order the same writes differently.
 */
import type { Runtime } from '../runtime/index.ts';
import { type OnClockAhead, SKEW_MS_MIN } from './clock-skews.ts';
import type { Origin } from './version-vector.ts';

/** The longest delay of a usable clock reading. A slower one is not used for corrections. */
export const READING_MS_MAX = 1_000;
/**
 * How far the local wall clock may seem to be from the median of all regions: half a minute, plus the delay
 * of a reading.
 */
const DEVIATION_MS_MAX = 30_000 + READING_MS_MAX;
/** How far apart two accepted clocks can be. Delayed readings make a slow clock seem closer to the others. */
export const SPREAD_MS_MAX = 2 * DEVIATION_MS_MAX + READING_MS_MAX;
/** A wrong clock counts as right again only within this distance, so that one at the limit does not flap. */
const RETURN_MS_MAX = 25_000;

/** The length of a window of readings. An offset is the maximum of the current and the previous window. */
const READINGS_MS = 10_000;

/** An estimate of a region's wall clock at this moment, in Unix milliseconds. */
export interface ClockReading {
  readonly origin: Origin;
  readonly wallMs: number;
}

/**
 * How far a peer's wall clock is ahead of the local monotonic clock. Readings arrive late, never early, so
 * the highest recent one is the best estimate.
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

  /** Whether a whole window has passed without a reading. */
  isOld(monotonicMs: number): boolean {
    return monotonicMs - this.#sinceMs >= 2 * READINGS_MS;
  }

  get ms(): number {
    return Math.max(this.#highest, this.#before);
  }
}

/** `doubted`: only two clocks are known and they disagree. Either may be wrong, so neither is corrected. */
export type ClockStatus = 'right' | 'wrong' | 'doubted';

/**
 * This region's wall clock, corrected by those of the other regions. A machine whose clock is an hour wrong
 * must not date its writes an hour ahead and win every conflict, nor expire items early, nor reject a request
 * that was signed a moment ago.
 *
 * Regions exchange their wall clocks periodically. Each reading is kept as an offset from the local monotonic
 * clock, which does not jump. The local clock is corrected only if it is too far above the upper median of
 * all clocks, its own included, or too far below the lower median. So two regions that disagree do not
 * correct each other. The limit allows for the delay of readings. Neighbours also relay the clocks that they
 * hear, because in a star topology a leaf hears only the centre directly.
 *
 * Within the limit, clocks still differ by seconds. A deadline that must pass at the same time in all
 * regions, and never early, uses the earliest clock: see `earliestMs`.
 */
export class PeerClocks {
  readonly #runtime: Pick<Runtime, 'nowMs' | 'monotonicMs'>;
  readonly #offsets = new Map<Origin, ClockOffset>();
  /** Offsets that neighbours have relayed. They are used only for regions that are not heard directly. */
  readonly #hearsay = new Map<Origin, ClockOffset>();
  readonly #late = new ClockOffset();
  readonly #onRead: (() => void) | undefined;
  readonly #onAhead: OnClockAhead | undefined;
  #ceiling = Number.POSITIVE_INFINITY;
  #floor = Number.NEGATIVE_INFINITY;
  #lowestOther = Number.POSITIVE_INFINITY;
  #standing: ClockStatus = 'right';

  /** `onRead` is called after each reading that confirms the local clock, or suffices to correct it. */
  constructor(runtime: Pick<Runtime, 'nowMs' | 'monotonicMs'>, onRead?: () => void, onAhead?: OnClockAhead) {
    this.#onAhead = onAhead;
    this.#onRead = onRead;
    this.#runtime = runtime;
  }

  /**
   * Records that the wall clock of `origin` showed `wallMs` a moment ago. `others` are the clocks that it
   * relays, without this region's. Readings that are not finite are ignored.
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

  /** Records a reading that was too slow for corrections. It still gives a lower bound of the time. */
  noteLate(wallMs: number): void {
    const monotonicMs = this.#runtime.monotonicMs();
    if (Number.isFinite(wallMs)) this.#late.note(wallMs - monotonicMs, monotonicMs);
  }

  /** Whether another region's clock confirms that `earliestMs` is not far ahead. */
  get isConfirmed(): boolean {
    if (this.#offsets.size > 0) return true;
    return this.#runtime.nowMs() <= this.#late.ms + this.#runtime.monotonicMs() + DEVIATION_MS_MAX;
  }

  #hearOf(reading: ClockReading): void {
    if (!Number.isFinite(reading.wallMs)) return;
    this.#read(this.#hearsay, reading);
    // The region is no longer heard directly, and its clock may have been set since then.
    if (this.#offsets.get(reading.origin)?.isOld(this.#runtime.monotonicMs())) {
      this.#offsets.delete(reading.origin);
    }
  }

  #read(offsets: Map<Origin, ClockOffset>, { origin, wallMs }: ClockReading): void {
    if (!Number.isFinite(wallMs)) return;
    const monotonicMs = this.#runtime.monotonicMs();
    let offset = offsets.get(origin);
    // No reading is this late, so the clock was set back. Its old offset must not back another wrong clock.
    if (offset === undefined || wallMs - monotonicMs < offset.ms - DEVIATION_MS_MAX) {
      offset = new ClockOffset();
      offsets.set(origin, offset);
    }
    offset.note(wallMs - monotonicMs, monotonicMs);
  }

  /** The directly heard clocks of all regions except `origin`, to relay to `origin`. */
  heardBeside(origin: Origin): ClockReading[] {
    const monotonicMs = this.#runtime.monotonicMs();
    const others = [...this.#offsets].filter(([other]) => other !== origin);
    return others.map(([other, offset]) => ({ origin: other, wallMs: offset.ms + monotonicMs }));
  }

  /** Forgets the clocks of all regions except these, after a change of membership. */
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
   * Unix milliseconds by the earliest regional clock that is not known to be wrong. It is the same in all
   * regions, apart from the delay of readings, and no later than the clock that dated any recent write.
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
    // Correct to the median, not to the limit: other regions' hybrid clocks follow this one's timestamps.
    if (wallMs > ceilingMs) return Math.floor(ceilingMs - DEVIATION_MS_MAX);
    return Math.floor(wallMs < floorMs ? floorMs + DEVIATION_MS_MAX : wallMs);
  }

  /** How far the wall clock is ahead of the corrected time, in milliseconds; 0 while it is not corrected. */
  get correctionMs(): number {
    // Read the clock once: a second reading would seem to be ahead of the first.
    const wallMs = this.#runtime.nowMs();
    return wallMs - this.#corrected(wallMs);
  }

  /** The wall clock's new status, if it has changed since the last call; undefined otherwise. */
  change(): ClockStatus | undefined {
    const wallMs = this.#runtime.nowMs();
    const offset = wallMs - this.#runtime.monotonicMs();
    const slack = this.#standing === 'right' ? 0 : DEVIATION_MS_MAX - RETURN_MS_MAX;
    const isWrong = offset > this.#ceiling - slack || offset < this.#floor + slack;
    // Doubt needs exactly one other clock, heard directly. With more, either most clocks agree, or the others
    // are further from each other than from this one.
    const isAlone = this.#knownCount === 1 && this.#offsets.size === 1;
    const isDoubted = isAlone && Math.abs(offset - this.#lowestOther) > DEVIATION_MS_MAX - slack;
    const standing = isWrong ? 'wrong' : isDoubted ? 'doubted' : 'right';
    if (standing === this.#standing) return undefined;
    this.#standing = standing;
    return standing;
  }
}
