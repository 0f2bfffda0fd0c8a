import type { Settings } from '../base/index.ts';
import type { Runtime } from '../runtime/index.ts';
import { CostLedger, type CostPlace } from './costs/cost-ledger.ts';
import type { CostApi } from './costs/cost-report.ts';
import { type DecidedCount, DecidedWrites } from './decided-writes.ts';
import { cut, NAME_LENGTH_MAX, type OperationReport, SHAPE_LENGTH_MAX } from './operation-report.ts';
import { RequestCounter, type RequestCounts } from './requests/request-counter.ts';
import type { NodeResources } from './resources.ts';
import { RunningOperations } from './running-operations.ts';
import { activeTelemetry } from './telemetry/active-telemetry.ts';
import type { RequestFacts, TraceCarrier } from './telemetry/telemetry.ts';

export interface SlowOperation extends OperationReport {
  /** When the operation ended, in Unix milliseconds. */
  readonly time: number;
  readonly durationMs: number;
}

/** What one process has counted for a region since the monitor last asked. */
export interface ListenerCounts extends RequestCounts {
  readonly decided?: readonly DecidedCount[];
  readonly resources?: NodeResources | undefined;
}

export const SLOW_OPERATIONS_MAX = 500;
const SLOW_MS_DEFAULT = 100;
const SUGGESTIONS_MAX = 4;

/** The duration from which an operation counts as slow. */
export function slowThresholdMs(settings: Settings | undefined): number {
  return settings?.slowMs ?? SLOW_MS_DEFAULT;
}

/** The counts, costs, running and slow operations of the APIs that one process serves for a region. */
export class SlowLog {
  readonly #runtime: Pick<Runtime, 'nowMs'>;
  readonly thresholdMs: number;
  readonly running: RunningOperations;
  readonly requests: RequestCounter;
  readonly decided = new DecidedWrites();
  /** Absent without `--report`. */
  readonly costs: CostLedger | undefined;
  readonly #operations: SlowOperation[] = [];
  readonly #trace = activeTelemetry()?.trace;

  constructor(
    runtime: Pick<Runtime, 'nowMs' | 'busyMs' | 'monotonicMs' | 'uuid'>,
    settings: Settings | undefined,
  ) {
    this.running = new RunningOperations(runtime);
    this.requests = new RequestCounter(runtime);
    this.costs = settings?.report === true ? new CostLedger() : undefined;
    this.#runtime = runtime;
    this.thresholdMs = slowThresholdMs(settings);
  }

  /** An API asks this before `report`, so that without tracing a fast operation costs nothing more. */
  wants(durationMs: number): boolean {
    return this.#trace !== undefined || this.isSlow(durationMs);
  }

  /** Lists the operation if it is slow, and traces it. Only a slow one needs suggested indexes. */
  report(durationMs: number, describe: (isSlow: boolean) => OperationReport, parent?: TraceCarrier): void {
    const slow = this.isSlow(durationMs) ? describe(true) : undefined;
    if (slow !== undefined) this.add(durationMs, slow);
    this.trace(durationMs, () => slow ?? describe(false), parent);
  }

  /** Records a span, if the process exports traces. */
  trace(durationMs: number, describe: () => RequestFacts, parent?: TraceCarrier): void {
    this.#trace?.(durationMs, () => shortened(describe()), parent);
  }

  /** Counts a request that `region` has decided. A home also decides writes that give no `reason` for it. */
  noteDecided(api: CostApi, place: CostPlace, region: string, reason: string | undefined): void {
    this.decided.add({ api, region, count: 1 });
    if (reason !== undefined) this.costs?.noteDecided(api, place, reason);
  }

  takeCounts(resources?: NodeResources): ListenerCounts {
    return { ...this.requests.take(), decided: this.decided.take(), resources };
  }

  isSlow(durationMs: number): boolean {
    return durationMs >= this.thresholdMs;
  }

  add(durationMs: number, { errorCode: _, cancelled, ...report }: OperationReport): void {
    if (this.#operations.length === SLOW_OPERATIONS_MAX) this.#operations.shift();
    this.#operations.push({
      time: Math.floor(this.#runtime.nowMs()),
      ...shortened(report),
      ...(cancelled && report.failed && { cancelled }),
      durationMs: rounded(durationMs),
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

function shortened(facts: RequestFacts): RequestFacts {
  return {
    ...facts,
    database: cut(facts.database, NAME_LENGTH_MAX),
    container: cut(facts.container, NAME_LENGTH_MAX),
    operation: cut(facts.operation, NAME_LENGTH_MAX),
    shape: cut(facts.shape, SHAPE_LENGTH_MAX),
    charge: rounded(facts.charge),
  };
}

function rounded(value: number): number {
  return Math.round(value * 100) / 100;
}
