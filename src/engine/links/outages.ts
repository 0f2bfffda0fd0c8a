import type { Runtime } from '../../runtime/index.ts';

/** A restart, a handover or a takeover ends within this time. */
const BRIEF_MS = 15_000;
/** A failure after this long without one begins a new outage. */
const FORGOTTEN_MS = 60_000;
const RETRY_AFTER_MS = 1_000;

/** Since when requests have failed to reach each region that decides. */
export class Outages {
  readonly #runtime: Pick<Runtime, 'monotonicMs'>;
  readonly #byRegion = new Map<string, { readonly sinceMs: number; readonly lastMs: number }>();

  constructor(runtime: Pick<Runtime, 'monotonicMs'>) {
    this.#runtime = runtime;
  }

  /** Notes a request that has tried since `triedMs`. While the outage is brief, returns when to try again. */
  note(region: string, triedMs: number): number | undefined {
    const lastMs = this.#runtime.monotonicMs();
    const known = this.#byRegion.get(region);
    const sinceMs = known !== undefined && lastMs - known.lastMs < FORGOTTEN_MS ? known.sinceMs : triedMs;
    this.#byRegion.set(region, { sinceMs, lastMs });
    return lastMs - sinceMs < BRIEF_MS ? RETRY_AFTER_MS : undefined;
  }

  has(region: string): boolean {
    return this.#runtime.monotonicMs() - (this.#byRegion.get(region)?.lastMs ?? -Infinity) < FORGOTTEN_MS;
  }

  /** A region has answered a request. */
  end(region: string): void {
    this.#byRegion.delete(region);
  }
}
