import { HybridClock, type OnClockAhead, PeerClocks } from '../causality/index.ts';
import { type Runtime, withClocks } from '../runtime/index.ts';

/** Long enough to connect and ask around the globe. After that, a region that is cut off writes anyway. */
const CHECK_MS_MAX = 1_000;

/** A region's wall clock, corrected by the clocks of the other regions: see `PeerClocks`. */
export class RegionClock {
  readonly peers: PeerClocks;
  /** The machine's runtime, with the corrected wall clock. */
  readonly runtime: Runtime;
  /** Gives writes their timestamps, from the corrected wall clock. */
  readonly hybrid: HybridClock;
  #checking: Promise<void> | undefined;
  #endCheck: (() => void) | undefined;

  constructor(base: Runtime, onAhead?: OnClockAhead, sharedClockMs?: () => number) {
    // The monotonic clock stops while a machine sleeps, whereas the clocks of its regions jump together.
    const clocks = sharedClockMs ? { nowMs: () => base.nowMs(), monotonicMs: sharedClockMs } : base;
    const peers = new PeerClocks(clocks, () => this.endCheck(), onAhead);
    this.peers = peers;
    this.runtime = withClocks(base, { nowMs: () => peers.nowMs() });
    this.hybrid = new HybridClock(this.runtime, undefined, onAhead);
  }

  /**
   * Starts the comparison with the other regions' clocks. Writes wait for it, because a timestamp is
   * permanent.
   */
  beginCheck(): void {
    this.#checking = new Promise((resolve) => {
      const cancel = this.runtime.after(CHECK_MS_MAX, () => this.endCheck());
      this.#endCheck = () => {
        cancel();
        resolve();
      };
    });
  }

  endCheck(): void {
    this.#endCheck?.();
    this.#endCheck = undefined;
    this.#checking = undefined;
  }

  /** Resolves when the check is over and writes may get timestamps; undefined if no check is running. */
  get checking(): Promise<void> | undefined {
    return this.#checking;
  }

  /**
   * A line for the server's log when the clock goes wrong, and when it is right again; otherwise undefined.
   */
  news(): string | undefined {
    const standing = this.peers.change();
    if (standing === undefined) return undefined;
    const aheadMs = Math.round(this.peers.correctionMs);
    return {
      wrong:
        `its wall clock is ${Math.abs(aheadMs)} ms too far ${aheadMs > 0 ? 'ahead of' : 'behind'} those ` +
        'of most regions, and is ignored; correct the clock',
      doubted:
        'its wall clock is more than half a minute from that of the only other region; ' +
        'check both clocks',
      right: 'its wall clock agrees with the other regions again',
    }[standing];
  }
}
