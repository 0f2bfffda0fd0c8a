import { Histogram, type HistogramSnapshot } from '../base/index.ts';
import type { UnservedCounts } from '../engine/index.ts';
import type { Runtime } from '../runtime/index.ts';
import type { DecidedCount } from './decided-writes.ts';

/** `read` is a read by key. `query` is any other read of items, for one page. */
export type LatencyKind = 'read' | 'write' | 'query';
export type Latencies = Readonly<Record<LatencyKind, HistogramSnapshot>>;

/** What one process's listeners have counted since the monitor last asked. */
export interface ListenerCounts extends UnservedCounts {
  readonly latencies?: Latencies;
  readonly decided?: readonly DecidedCount[];
}

/**
 * The SLA covers items of 1 KB. These exceed the charges of a read at Strong, and of a replace of 25
 * values.
 */
const CHARGE_MAX = { read: 2.1, write: 20, query: Number.POSITIVE_INFINITY };

/** The time from the arrival of each successful request to its reply, in all APIs of a process and region. */
export class RequestLatencies {
  readonly #runtime: Pick<Runtime, 'busyMs'>;
  #histograms = emptyHistograms();

  constructor(runtime: Pick<Runtime, 'busyMs'>) {
    this.#runtime = runtime;
  }

  /** How long a request that the process reads now may have waited in its socket. */
  queuedMs(): number {
    return this.#runtime.busyMs?.() ?? 0;
  }

  /** `ms` includes the request's `queuedMs`. */
  note(kind: LatencyKind, ms: number, charge: number): void {
    if (charge <= CHARGE_MAX[kind]) this.#histograms[kind].add(ms);
  }

  /** The latencies since the previous call. */
  take(): Latencies {
    const { read, write, query } = this.#histograms;
    this.#histograms = emptyHistograms();
    return { read: read.snapshot(), write: write.snapshot(), query: query.snapshot() };
  }
}

function emptyHistograms(): Record<LatencyKind, Histogram> {
  const fine = () => new Histogram([], { isFine: true });
  return { read: fine(), write: fine(), query: fine() };
}
