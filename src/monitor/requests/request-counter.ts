/**
 * The one place that counts requests. Each is counted once, in the process and region where its reply leaves
 * for the client. A layer below would count one request as many operations, count again what the server
 * repeats or forwards, and miss the failures that never reach it.
 */
import { Histogram, type HistogramSnapshot } from '../../base/index.ts';
import type { HttpHandler, HttpRequest, HttpResponse, Runtime } from '../../runtime/index.ts';
import { cut, NAME_LENGTH_MAX } from '../operation-report.ts';
import type { EndedRequest, RequestKind } from './ended-request.ts';

/** An API describes the request on its response, which other nodes may pass on before it is counted. */
export interface DescribedResponse extends HttpResponse {
  readonly ended?: EndedRequest | undefined;
}

/** Equal requests, with the sum of their charges. */
export interface RequestRow extends Omit<EndedRequest, 'charge' | 'isUntimed'> {
  count: number;
  charge: number;
}

export type Latencies = Readonly<Record<RequestKind, HistogramSnapshot>>;

/** What a counter has counted since the monitor last asked. */
export interface RequestCounts {
  readonly rows: readonly RequestRow[];
  /** Of all requests that reached their API, by operation. */
  readonly durations: readonly (readonly [operation: string, HistogramSnapshot])[];
  /** Of the successful requests that the SLA covers. */
  readonly latencies: Latencies;
}

/** Upper bounds in milliseconds. */
const DURATION_BOUNDS = [0.1, 0.2, 0.5, 1, 2, 5, 10, 20, 50, 100, 200, 500, 1_000, 2_000, 5_000, 10_000];
/** The SLA covers items of 1 KB. These exceed the charges of a read at Strong, and a replace of 25 values. */
const CHARGE_MAX = { read: 2.1, write: 20, query: Number.POSITIVE_INFINITY };
/** Clients can make up names. Beyond this many rows, a new one counts without its place. */
const ROWS_MAX = 50_000;

export class RequestCounter {
  readonly #runtime: Pick<Runtime, 'busyMs' | 'monotonicMs'>;
  /** By database, then by container. */
  #rows = new Map<string, Map<string, RequestRow[]>>();
  #rowCount = 0;
  #durations = new Map<string, Histogram>();
  #latencies = emptyLatencies();

  constructor(runtime: Pick<Runtime, 'busyMs' | 'monotonicMs'>) {
    this.#runtime = runtime;
  }

  /** When a request that the process reads now may have reached its socket, on the monotonic clock. */
  arrivalMs(): number {
    return this.#runtime.monotonicMs() - (this.#runtime.busyMs?.() ?? 0);
  }

  /** Undefined stands for a request that is not on items. Without `arrivalMs`, the request is not timed. */
  count(request: EndedRequest | undefined, arrivalMs?: number): void {
    if (request === undefined) return;
    const { operation, kind, status, charge } = request;
    const row = this.#rowOf(request);
    row.count++;
    row.charge += charge;
    if (arrivalMs === undefined || kind === 'connection') return;
    const ms = this.#runtime.monotonicMs() - arrivalMs;
    this.#durations.getOrInsertComputed(operation, emptyDurations).add(ms);
    if (status < 400 && !request.isUntimed && charge <= CHARGE_MAX[kind]) this.#latencies[kind].add(ms);
  }

  /** Counts the requests of a handler. `unserved` describes one that has failed before or beside its API. */
  counting(handler: HttpHandler, unserved: (request: HttpRequest) => EndedRequest | undefined): HttpHandler {
    const counted = (request: HttpRequest, response: DescribedResponse, arrivalMs: number): HttpResponse => {
      const { ended, status } = response;
      if (ended !== undefined) this.count(ended, arrivalMs);
      else if (status >= 500 || status === 408) {
        const failed = unserved(request);
        this.count(failed && { ...failed, status });
      }
      return response;
    };
    return (request) => {
      const arrivalMs = this.arrivalMs();
      const response = handler(request);
      return response instanceof Promise
        ? response.then((later) => counted(request, later, arrivalMs))
        : counted(request, response, arrivalMs);
    };
  }

  /** The counts since the previous call. */
  take(): RequestCounts {
    const rows = [...this.#rows.values()].flatMap((containers) => [...containers.values()].flat());
    const durations = [...this.#durations].map(([name, histogram]) => [name, histogram.snapshot()] as const);
    const { read, write, query } = this.#latencies;
    this.#rows = new Map();
    this.#rowCount = 0;
    this.#durations = new Map();
    this.#latencies = emptyLatencies();
    const latencies = { read: read.snapshot(), write: write.snapshot(), query: query.snapshot() };
    return { rows, durations, latencies };
  }

  #rowOf(request: EndedRequest): RequestRow {
    const { database, container, operation, kind, status, isOwnLimit = false } = request;
    for (const row of this.#rows.get(database)?.get(container) ?? NO_ROWS)
      if (row.status === status && row.operation === operation && row.kind === kind)
        if (row.isOwnLimit === isOwnLimit) return row;
    const isOdd = this.#rowCount >= ROWS_MAX || Math.max(database.length, container.length) > NAME_LENGTH_MAX;
    if (isOdd && database + container !== '') return this.#rowOf({ ...request, database: '', container: '' });
    const place = { database: cut(database, NAME_LENGTH_MAX), container: cut(container, NAME_LENGTH_MAX) };
    const row = { ...place, operation, kind, status, isOwnLimit, count: 0, charge: 0 };
    this.#rows.getOrInsert(database, new Map()).getOrInsert(container, []).push(row);
    this.#rowCount++;
    return row;
  }
}

const NO_ROWS: readonly RequestRow[] = [];

function emptyDurations(): Histogram {
  return new Histogram(DURATION_BOUNDS);
}

function emptyLatencies(): Record<RequestKind, Histogram> {
  const fine = () => new Histogram([], { isFine: true });
  return { read: fine(), write: fine(), query: fine() };
}
