import type { Runtime } from '../../runtime/index.ts';

/** A new balancer has its first samples within this time. */
const UNKNOWN_MS = 30_000;
const HOLD_MS = 600_000;

/** What the balancer tells automatic merges: which ranges it would split again if they merged. */
export class BusyRanges {
  readonly #runtime: Pick<Runtime, 'monotonicMs'>;
  readonly #unknownUntilMs: number;
  /** By container rid, alone or with the id of the lower of two neighbours. */
  readonly #untilMs = new Map<string, number>();

  constructor(runtime: Pick<Runtime, 'monotonicMs'>) {
    this.#runtime = runtime;
    this.#unknownUntilMs = runtime.monotonicMs() + UNKNOWN_MS;
  }

  /** For ten minutes, keeps a range apart from the next higher one; without `rangeId`, all ranges. */
  hold(containerRid: string, rangeId = ''): void {
    this.#untilMs.set(`${containerRid} ${rangeId}`, this.#runtime.monotonicMs() + HOLD_MS);
  }

  isHeld(containerRid: string, rangeId: string): boolean {
    const ends = ['', rangeId].map((id) => this.#untilMs.get(`${containerRid} ${id}`) ?? 0);
    return this.#runtime.monotonicMs() < Math.max(this.#unknownUntilMs, ...ends);
  }

  /** Frees the memory of the holds that have ended. */
  expire(): void {
    const nowMs = this.#runtime.monotonicMs();
    for (const [name, untilMs] of this.#untilMs) if (untilMs <= nowMs) this.#untilMs.delete(name);
  }
}
