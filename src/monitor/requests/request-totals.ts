import { addCounts, type HistogramSnapshot } from '../../base/index.ts';
import { type Outcome, outcomeOf, UNSERVED_OPERATIONS } from './ended-request.ts';
import type { RequestCounts } from './request-counter.ts';

export interface OperationTotals {
  readonly region: string;
  readonly operation: string;
  readonly outcomes: Record<Outcome, number>;
  /** Request units. */
  charge: number;
  durationMs: HistogramSnapshot | undefined;
}

interface Served {
  good: number;
  bad: number;
}

/** The requests since the monitor opened, for Prometheus's counters. */
export class RequestTotals {
  readonly #operations = new Map<string, OperationTotals>();
  readonly #served = new Map<string, Served>();

  /** The unserved operations are there from the start, so that `increase` sees a first outage whole. */
  operationsIn(region: string): OperationTotals[] {
    for (const operation of Object.values(UNSERVED_OPERATIONS)) this.#of(region, operation);
    return [...this.#operations.values()].filter((one) => one.region === region);
  }

  /** From 0 to 1; 1 if there were no requests. */
  availability(region: string, kind: 'read' | 'write'): number {
    const { good, bad } = this.#servedIn(region, kind);
    return bad === 0 ? 1 : good / (good + bad);
  }

  add(region: string, { rows, durations }: RequestCounts): void {
    for (const row of rows) {
      const [totals, outcome] = [this.#of(region, row.operation), outcomeOf(row)];
      totals.outcomes[outcome] += row.count;
      totals.charge += row.charge;
      const served = this.#servedIn(region, row.kind === 'query' ? 'read' : row.kind);
      if (outcome === 'ok' || outcome === 'refused') served.good += row.count;
      else if (outcome !== 'throttled') served.bad += row.count;
    }
    for (const [operation, { bounds, counts, sum }] of durations) {
      const totals = this.#of(region, operation);
      const { counts: before = [], sum: earlier = 0 } = totals.durationMs ?? {};
      totals.durationMs = { bounds, counts: addCounts(before, counts), sum: earlier + sum };
    }
  }

  #servedIn(region: string, kind: string): Served {
    return this.#served.getOrInsert(`${kind} ${region}`, { good: 0, bad: 0 });
  }

  #of(region: string, operation: string): OperationTotals {
    return this.#operations.getOrInsertComputed(`${operation} ${region}`, () => ({
      region,
      operation,
      outcomes: { ok: 0, refused: 0, throttled: 0, timedOut: 0, failed: 0 },
      charge: 0,
      durationMs: undefined,
    }));
  }
}
