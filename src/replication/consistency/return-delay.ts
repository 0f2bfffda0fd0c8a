/** The timing of one heartbeat exchange with a peer. */
export interface DelaySample {
  readonly roundTripMs: number;
  /** This region's wall clock at the answer's arrival, less the peer's at its departure. */
  readonly apparentMs: number;
}

/** Two round trips count as equal within this share of them, plus the resolution of two wall clocks. */
const TOLERANCE = 0.05;
const RESOLUTION_MS = 2;

/**
 * Estimates how long a peer's messages take to arrive. Half the round trip is wrong on an asymmetric link,
 * and wall clocks are wrong by their offset. So the shortest round trips calibrate the offset, as in NTP, and
 * the calibrated clocks tell which direction has made a round trip longer.
 */
export class ReturnDelay {
  #offsetMs = 0;
  /** `share`: the part of a round trip that the answer took. */
  #shortest = { roundTripMs: Number.POSITIVE_INFINITY, share: 0.5 };
  #latest = { roundTripMs: 0, share: 0.5 };

  get ms(): number {
    return this.#latest.share * this.#latest.roundTripMs;
  }

  get roundTripMs(): number {
    return this.#latest.roundTripMs;
  }

  add(sample: DelaySample): void {
    const { roundTripMs, apparentMs } = sample;
    this.#latest = { roundTripMs, share: this.#shareOf(sample) };
    if (roundTripMs < this.#shortest.roundTripMs) this.#shortest = this.#latest;
    this.#offsetMs = apparentMs - this.ms;
  }

  #shareOf({ roundTripMs, apparentMs }: DelaySample): number {
    if (roundTripMs <= RESOLUTION_MS) return 0.5;
    const slackMs = TOLERANCE * roundTripMs + RESOLUTION_MS;
    const excessMs = roundTripMs - this.#shortest.roundTripMs;
    if (Math.abs(excessMs) <= slackMs) return this.#shortest.share;
    const isPossible = (ms: number): boolean => ms >= -slackMs && ms <= roundTripMs + slackMs;
    const ms = [apparentMs - this.#offsetMs, apparentMs].find(isPossible);
    // An answer cannot precede its question, so one of the clocks has been set.
    if (ms === undefined) return excessMs < 0 ? 0.5 : this.#latest.share;
    return Math.min(1, Math.max(0, ms / roundTripMs));
  }
}
