import { type OnClockAhead, PeerClocks } from '../causality/index.ts';
import type { Runtime } from '../runtime/index.ts';

/** Long enough to connect and ask round the globe; a region that is cut off writes all the same. */
const CHECK_MS_MAX = 1_000;

/** A region's wall clock as the others' correct it: see decision 071. */
export class RegionClock {
  readonly peers: PeerClocks;
  /** The machine's, with the corrected wall clock. */
  readonly runtime: Runtime;
  #checking: Promise<void> | undefined;
  #endCheck: (() => void) | undefined;

  constructor(base: Runtime, onAhead?: OnClockAhead) {
    const peers = new PeerClocks(base, () => this.endCheck(), onAhead);
    this.peers = peers;
    this.runtime = {
      nowMs: () => peers.nowMs(),
      monotonicMs: () => base.monotonicMs(),
      random: () => base.random(),
      uuid: () => base.uuid(),
      after: (delayMs, task) => base.after(delayMs, task),
      soon: (task) => base.soon(task),
    };
  }

  /** The region starts to ask the others. A write's date stays for ever, so writes wait for an answer. */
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

  /** Resolves when writes may be dated; undefined when they may. */
  get checking(): Promise<void> | undefined {
    return this.#checking;
  }

  /** For the log: once when the clock goes wrong, and once when it is right again. */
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
