import type { Settings } from '../base/index.ts';
import type { Runtime } from '../runtime/index.ts';

/** What an API reports of one request. It names containers and properties, and never a value. */
export interface OperationReport {
  readonly api: 'sql' | 'mongo' | 'cassandra' | 'gremlin' | 'table';
  /** Empty if the request names none; the same holds for `container`. */
  readonly database: string;
  readonly container: string;
  readonly operation: string;
  /** The request in its API's language, with `?` for each literal and parameter. */
  readonly shape: string;
  /** Request units. */
  readonly charge: number;
  /** The items that were loaded to find the result; null if the operation does not count them. */
  readonly itemsRead: number | null;
  readonly itemsReturned: number;
  readonly failed: boolean;
  /** The indexes that would let the request read fewer items, each in its API's own syntax. */
  readonly suggestedIndexes: readonly string[];
}

export interface SlowOperation extends OperationReport {
  /** When the operation ended, in Unix milliseconds. */
  readonly time: number;
  readonly durationMs: number;
}

export const SLOW_OPERATIONS_MAX = 500;
/** A longer shape is cut, so an API may stop building it here. */
export const SHAPE_LENGTH_MAX = 1000;
const SLOW_MS_DEFAULT = 100;
const NAME_LENGTH_MAX = 256;
const SUGGESTIONS_MAX = 4;

/** The duration from which an operation counts as slow. */
export function slowThresholdMs(settings: Settings | undefined): number {
  return settings?.slowMs ?? SLOW_MS_DEFAULT;
}

/** The latest slow operations of the APIs that one process serves for a region. */
export class SlowLog {
  readonly #runtime: Pick<Runtime, 'nowMs'>;
  readonly thresholdMs: number;
  readonly #operations: SlowOperation[] = [];

  constructor(runtime: Pick<Runtime, 'nowMs'>, settings: Settings | undefined) {
    this.#runtime = runtime;
    this.thresholdMs = slowThresholdMs(settings);
  }

  /** An API asks this before it builds a report, so that a fast operation costs one comparison. */
  isSlow(durationMs: number): boolean {
    return durationMs >= this.thresholdMs;
  }

  add(durationMs: number, report: OperationReport): void {
    if (this.#operations.length === SLOW_OPERATIONS_MAX) this.#operations.shift();
    this.#operations.push({
      time: Math.floor(this.#runtime.nowMs()),
      ...report,
      database: cut(report.database, NAME_LENGTH_MAX),
      container: cut(report.container, NAME_LENGTH_MAX),
      operation: cut(report.operation, NAME_LENGTH_MAX),
      shape: cut(report.shape, SHAPE_LENGTH_MAX),
      durationMs: rounded(durationMs),
      charge: rounded(report.charge),
      suggestedIndexes: report.suggestedIndexes
        .slice(0, SUGGESTIONS_MAX)
        .map((index) => cut(index, SHAPE_LENGTH_MAX)),
    });
  }

  /** Newest first. */
  list(): SlowOperation[] {
    return this.#operations.toReversed();
  }
}

function rounded(value: number): number {
  return Math.round(value * 100) / 100;
}

/** Copies the text, because a slice of a string keeps the whole request in memory. */
function cut(text: string, lengthMax: number): string {
  return Buffer.from(text.length > lengthMax ? `${text.slice(0, lengthMax - 1)}…` : text).toString();
}
