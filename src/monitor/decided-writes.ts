import type { CostApi } from './costs/cost-report.ts';

/** How many requests of an API one region has decided. */
export interface DecidedCount {
  readonly api: CostApi;
  readonly region: string;
  readonly count: number;
}

/** Sums the counts of decided writes. */
export class DecidedWrites {
  readonly #counts = new Map<string, DecidedCount>();

  add({ api, region, count }: DecidedCount): void {
    const key = `${api} ${region}`;
    this.#counts.set(key, { api, region, count: count + (this.#counts.get(key)?.count ?? 0) });
  }

  list(): DecidedCount[] {
    return [...this.#counts.values()];
  }

  /** The counts since the previous call. */
  take(): DecidedCount[] {
    const counts = this.list();
    this.#counts.clear();
    return counts;
  }
}
