import type { Directory } from '../../account/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { PartitionKey } from '../../resource/index.ts';
import { outlastReply, type Runtime } from '../../runtime/index.ts';
import type { RangeBarrier } from '../catalog/range-barrier.ts';
import { atItsLevel } from '../consistency/request-gate.ts';
import type { Items } from '../items-interface.ts';
import type {
  BulkRequest,
  BulkResult,
  BulkWriteResult,
  ItemResult,
  ItemTarget,
  RequestContext,
  ResultHead,
} from '../messages.ts';
import { isReadOperation } from '../operations.ts';
import { refusalCharge } from '../requests/charge.ts';
import { type Deadlines, readTooLate, tooLate, tooLateToBegin } from '../requests/deadlines.ts';
import { isIndexingBacklog } from '../requests/indexing-backlog.ts';
import { isRedirect } from '../requests/redirect.ts';
import { ResultError } from '../requests/result-error.ts';
import { isUncommitted } from '../requests/uncommitted.ts';
import type { ChargedRequest } from '../throughput/container-budgets.ts';
import {
  type ChargedResult,
  type Governor,
  pay,
  refund,
  settle,
  type Ticket,
} from '../throughput/governor.ts';
import type { PartitionLoads } from '../throughput/partition-loads.ts';
import type { MergedRanges } from './merged-ranges.ts';

export interface OperationRunnerOptions {
  readonly runtime: Pick<Runtime, 'monotonicMs' | 'after'>;
  readonly directory: Pick<Directory, 'state'>;
  readonly deadlines: Deadlines;
  /** Absent: operations are not charged to any budget. */
  readonly governor?: Governor | undefined;
  readonly loads?: PartitionLoads | undefined;
  readonly news: Pick<RangeBarrier, 'awaited'>;
  readonly ranges: Pick<MergedRanges, 'inward' | 'outward' | 'outwardFailure'>;
}

/** Node.js timers can fire a little early by the monotonic clock. */
const TIMER_SLACK_MS = 2;

/** An operation in progress. */
interface Running {
  readonly startMs: number;
  readonly isRead: boolean;
  readonly key?: PartitionKey | undefined;
  ticket: Ticket | undefined;
}

/** The fields that the request of every item operation has. */
type Request = Parameters<RangeBarrier['awaited']>[0] & ChargedRequest;

/**
 * Admits an operation against its budget, enforces its deadline, and pays its charge. At the deadline the
 * caller gets `RequestTimeout`, which leaves a write's outcome unknown. The runner also translates session
 * tokens between clients' ranges and partitions.
 */
export class OperationRunner {
  readonly #options: OperationRunnerOptions;

  constructor(options: OperationRunnerOptions) {
    this.#options = options;
  }

  get runtime(): OperationRunnerOptions['runtime'] {
    return this.#options.runtime;
  }

  /** A point read. If `inner` answers synchronously, so does this, without a deadline. */
  read(inner: Items, asked: ItemTarget): ItemResult | Promise<ItemResult> {
    const { runtime, directory, ranges, governor } = this.#options;
    const target = ranges.inward(asked, true);
    const startMs = target.requestedAtMs ?? runtime.monotonicMs();
    const running: Running = {
      startMs,
      isRead: true,
      key: asked.partitionKey,
      ticket: undefined,
    };
    let answer: ItemResult | Promise<ItemResult>;
    try {
      if (this.#isOver(target)) throw tooLateToBegin(this.#options.deadlines.lengthMs);
      const served = atItsLevel(directory.state, target);
      running.ticket = governor?.admit('read', asked, startMs);
      const news = this.#options.news.awaited(served);
      answer =
        news === undefined
          ? inner.read(served)
          : news.then(() => inner.read({ ...served, requestedAtMs: startMs }));
    } catch (error) {
      this.#failed(running, error);
      throw ranges.outwardFailure(error, target);
    }
    if (answer instanceof Promise) return this.#inTime(running, answer, target);
    this.#succeeded(running, answer);
    return ranges.outward(answer, target);
  }

  /** Resolves when the request's budget has refilled; undefined if it has, or would take too long. */
  awaitBudget(
    request: ChargedRequest,
    leftMs = this.#options.deadlines.lengthMs / 2,
  ): Promise<void> | undefined {
    const { governor, runtime } = this.#options;
    const waitMs = governor?.waitMs(request) ?? 0;
    if (waitMs === 0 || waitMs > leftMs) return undefined;
    // A share of a database's budget may refill more slowly than the whole.
    return new Promise<void>((resolve) => runtime.after(waitMs + TIMER_SLACK_MS, resolve)).then(() =>
      this.awaitBudget(request, leftMs - waitMs - TIMER_SLACK_MS),
    );
  }

  /** The budgets, for this shard's part of a read that another shard coordinates. */
  get parts(): Pick<Governor, 'admitPart' | 'payPart'> | undefined {
    return this.#options.governor;
  }

  /**
   * Fixes the start of the request's deadline, so that a long operation does not write after it has timed
   * out.
   */
  dated<R extends RequestContext>(request: R): R {
    const requestedAtMs = request.requestedAtMs ?? this.#options.runtime.monotonicMs();
    return Object.assign({ requestedAtMs }, request, { requestedAtMs });
  }

  /** Runs an operation under its deadline and its budget. */
  run<R extends Request, A extends ResultHead>(
    operation: string,
    asked: R,
    begin: (request: R) => Promise<A>,
    isRead = false,
  ): Promise<A> {
    const { runtime, directory, deadlines, news, ranges, governor } = this.#options;
    const request = ranges.inward(asked, isRead);
    // Only `served` loses its token: MergedRanges needs the request's token for the result's at every level.
    const served = isRead ? atItsLevel(directory.state, request) : request;
    const startMs = request.requestedAtMs ?? runtime.monotonicMs();
    const running: Running = {
      startMs,
      isRead,
      key: asked.partitionKey,
      ticket: undefined,
    };
    try {
      if (this.#isOver(request)) throw tooLateToBegin(deadlines.lengthMs);
      running.ticket = governor?.admit(operation, asked, runtime.monotonicMs());
    } catch (error) {
      return this.#inTime(running, Promise.reject(error), request);
    }
    const answering =
      news.awaited(served)?.then(() => begin({ ...served, requestedAtMs: startMs })) ?? begin(served);
    return this.#inTime(running, answering, request);
  }

  /** Like `run`, but admits and charges each write as if it had come alone. */
  async runBulk(inner: Items, asked: BulkRequest): Promise<BulkResult> {
    const { runtime, news, ranges } = this.#options;
    const request = ranges.inward(asked);
    const startMs = request.requestedAtMs ?? runtime.monotonicMs();
    const results = asked.writes.map((): BulkWriteResult => 'deferred');
    // Either the answer or a failure takes the writes out, so each is settled once.
    const unsettled = this.#admitEach(request, startMs, results);
    const admitted = { ...request, writes: asked.writes.filter((_, at) => unsettled.has(at)) };
    const run = async (): Promise<BulkResult> => {
      await news.awaited(admitted);
      const { results: own, ...head } = await inner.bulk(admitted);
      for (const [place, [at, running]] of [...unsettled].entries())
        results[at] = this.#settled(running, own[place] as BulkWriteResult, head);
      unsettled.clear();
      return { ...head, results };
    };
    try {
      return await this.#inTime({ startMs, isRead: false, ticket: undefined }, run(), request);
    } catch (error) {
      for (const running of unsettled.values()) this.#failed(running, error);
      unsettled.clear();
      throw error;
    }
  }

  /** Returns the admitted writes by their position. The refusals of the others go to `results`. */
  #admitEach(request: BulkRequest, startMs: number, results: BulkWriteResult[]): Map<number, Running> {
    const { runtime, governor } = this.#options;
    const { path, priority, bucket, writes, stopsAtFailure } = request;
    const [admitted, nowMs] = [new Map<number, Running>(), runtime.monotonicMs()];
    for (const [at, write] of writes.entries()) {
      const { kind, partitionKey } = write;
      const running = { startMs, isRead: false, key: partitionKey, ticket: undefined };
      const charged = { path, partitionKey, ...(priority && { priority }), ...(bucket && { bucket }) };
      try {
        const isWhole = write.kind === 'create' || write.kind === 'upsert';
        const ticket = governor?.admit(kind, isWhole ? { body: write.body, ...charged } : charged, nowMs);
        admitted.set(at, { ...running, ticket });
      } catch (error) {
        if (!(error instanceof DatabaseError)) throw error;
        this.#failed(running, error);
        results[at] = { error };
        if (stopsAtFailure) break;
      }
    }
    return admitted;
  }

  #settled(running: Running, result: BulkWriteResult, head: ResultHead): BulkWriteResult {
    if (result === 'deferred') {
      if (running.ticket !== undefined) refund(running.ticket, this.#options.runtime.monotonicMs());
    } else if ('error' in result) {
      this.#failed(running, ResultError.at(result.error, { ...head, charge: refusalCharge(result.error) }));
    } else this.#succeeded(running, Object.assign({}, head, result));
    return result;
  }

  /** Like `run`, for an operation without a session token or a charge. */
  async runUncharged<A>(operation: string, begin: () => Promise<A>): Promise<A> {
    const { runtime } = this.#options;
    const isRead = isReadOperation(operation);
    const running = { startMs: runtime.monotonicMs(), isRead, ticket: undefined };
    const ending = async () => ({ answer: await begin(), charge: 0 });
    return (await this.#inTime(running, ending(), {})).answer;
  }

  /** Whether the enclosing request has already timed out. */
  #isOver({ requestedAtMs }: RequestContext): boolean {
    if (requestedAtMs === undefined) return false;
    const { runtime, deadlines } = this.#options;
    return runtime.monotonicMs() - requestedAtMs >= deadlines.lengthMs;
  }

  #succeeded({ key, ticket }: Running, result: ChargedResult): void {
    if (ticket === undefined) return;
    settle(ticket, result, this.#options.runtime.monotonicMs());
    if (hasHead(result)) this.#options.loads?.add(result, key);
  }

  #failed({ ticket }: Running, error: unknown): void {
    if (ticket === undefined) return;
    const nowMs = this.#options.runtime.monotonicMs();
    refund(ticket, nowMs);
    const isRepeated = isRedirect(error) || isUncommitted(error) || isIndexingBacklog(error);
    if (!isRepeated && error instanceof ResultError) pay(ticket, error.head.charge, nowMs);
  }

  #inTime<A extends { readonly charge: number }>(
    running: Running,
    answering: Promise<A>,
    request: RequestContext,
  ): Promise<A> {
    const { deadlines, ranges } = this.#options;
    return new Promise((resolve, reject) => {
      const fail = (error: unknown) => {
        this.#failed(running, error);
        reject(ranges.outwardFailure(error, request));
      };
      const late = running.isRead ? readTooLate : tooLate;
      const deadline = deadlines.begin(running.startMs, () => {
        if (!running.isRead) outlastReply(answering);
        fail(late(deadlines.lengthMs));
      });
      answering.then(
        (answer) => {
          if (!deadline.end()) return;
          this.#succeeded(running, answer);
          resolve(hasHead(answer) ? ranges.outward(answer, request) : answer);
        },
        (error: unknown) => {
          if (deadline.end()) fail(error);
          // The caller has its timeout already, but the work until then is not free.
          else if (running.ticket !== undefined && error instanceof ResultError)
            pay(running.ticket, error.head.charge, this.#options.runtime.monotonicMs());
        },
      );
    });
  }
}

function hasHead<A extends object>(answer: A): answer is A & ResultHead {
  return 'sessionToken' in answer;
}
