import type { Directory } from '../../account/index.ts';
import type { Runtime } from '../../runtime/index.ts';
import type { RangeBarrier } from '../catalog/range-barrier.ts';
import type { Conflicts } from '../conflicts/conflict-feed.ts';
import { atItsLevel } from '../consistency/request-gate.ts';
import type {
  BatchRequest,
  BatchResult,
  ChangeRequest,
  ChangeResult,
  FeedResult,
  FeedScope,
  ItemResult,
  Items,
  ItemTarget,
  ItemWrite,
  QueryRequest,
  RequestContext,
  ResultHead,
} from '../engine.ts';
import type {
  Change,
  Item,
  ItemTransaction,
  ModifyTarget,
  PartitionScope,
  ReadManyRequest,
  ReadManyResult,
  ScanRequest,
  ScanResult,
} from '../model-operations.ts';
import type { SnapshotRequest, SnapshotResult } from '../remote/snapshot-protocol.ts';
import { isRedirect } from '../routing/redirect.ts';
import type { ChargedRequest } from '../throughput/container-budgets.ts';
import {
  type ChargedResult,
  type Governor,
  refund,
  settle,
  settleFailure,
  type Ticket,
} from '../throughput/governor.ts';
import { rethrowUnwrapped, wrappingErrors } from './callback-errors.ts';
import { type Deadlines, tooLate, tooLateToBegin } from './deadlines.ts';
import type { MergedRanges } from './merged-ranges.ts';
import type { Meter, OperationMeter } from './meter.ts';

export interface TimedItemsOptions {
  readonly runtime: Pick<Runtime, 'monotonicMs' | 'after'>;
  readonly directory: Pick<Directory, 'state'>;
  readonly deadlines: Deadlines;
  readonly meter: Meter;
  /** Absent: operations are not charged to any budget. */
  readonly governor?: Governor;
  readonly news: Pick<RangeBarrier, 'awaited'>;
  readonly ranges: Pick<MergedRanges, 'inward' | 'outward' | 'outwardFailure'>;
}

/** Node.js timers can fire a little early by the monotonic clock. */
const TIMER_SLACK_MS = 2;

/** An operation in progress, and where its end is counted. */
interface Running {
  readonly meter: OperationMeter;
  readonly startMs: number;
  ticket: Ticket | undefined;
}

/** What every operation on items is asked with. */
type Request = Parameters<RangeBarrier['awaited']>[0] & ChargedRequest;

/**
 * Items with a clock beside them: every operation ends in time, if only with `RequestTimeout`, which says
 * that nobody knows whether a write took effect; and every end is counted. As the outermost shell it is also
 * where clients' ranges become partitions, and back.
 */
export class TimedItems implements Items {
  readonly #inner: Items;
  readonly #options: TimedItemsOptions;
  readonly #reads: OperationMeter;

  constructor(inner: Items, options: TimedItemsOptions) {
    this.#inner = inner;
    this.#options = options;
    this.#reads = options.meter.of('read');
  }

  /** As synchronous as what it reads from: what is at hand needs no deadline. */
  read(asked: ItemTarget): ItemResult | Promise<ItemResult> {
    const { runtime, directory, ranges, governor } = this.#options;
    const target = ranges.inward(asked);
    const startMs = target.requestedAtMs ?? runtime.monotonicMs();
    const running: Running = { meter: this.#reads, startMs, ticket: undefined };
    let answer: ItemResult | Promise<ItemResult>;
    try {
      if (this.#isOver(target)) throw tooLateToBegin(this.#options.deadlines.lengthMs);
      const served = atItsLevel(directory.state, target);
      running.ticket = governor?.admit('read', asked, startMs);
      const news = this.#options.news.awaited(served);
      answer =
        news === undefined
          ? this.#inner.read(served)
          : news.then(() => this.#inner.read({ ...served, requestedAtMs: startMs }));
    } catch (error) {
      this.#failed(running, error);
      throw ranges.outwardFailure(error, target);
    }
    if (answer instanceof Promise) return this.#inTime(running, answer, target);
    this.#succeeded(running, answer);
    return ranges.outward(answer, target);
  }

  list(scope: FeedScope): Promise<FeedResult> {
    return this.run('list', this.dated(scope), (inward) => this.#inner.list(inward), true);
  }

  query(request: QueryRequest): Promise<FeedResult> {
    return this.run('query', this.dated(request), (inward) => this.#inner.query(inward), true);
  }

  snapshot(request: SnapshotRequest): Promise<SnapshotResult> {
    return this.#inner.snapshot(request);
  }

  changes(request: ChangeRequest): Promise<ChangeResult> {
    // The shard that asks has already admitted and translated the request.
    if (request.roomBytes !== undefined) return this.#inner.changes(request);
    return this.run('changes', this.dated(request), (inward) => this.#inner.changes(inward), true);
  }

  /** A later page waits for its budget: otherwise a scan that costs more than the budget could never end. */
  scan(request: ScanRequest): Promise<ScanResult> {
    const { governor, runtime, deadlines } = this.#options;
    const begin = () => this.run('scan', this.dated(request), (inward) => this.#inner.scan(inward), true);
    const waitMs = request.continuation === undefined ? 0 : (governor?.waitMs(request) ?? 0);
    if (waitMs === 0 || waitMs > deadlines.lengthMs / 2) return begin();
    return new Promise<void>((resolve) => runtime.after(waitMs + TIMER_SLACK_MS, resolve)).then(begin);
  }

  readMany(request: ReadManyRequest): Promise<ReadManyResult> {
    return this.run('readMany', this.dated(request), (inward) => this.#inner.readMany(inward), true);
  }

  modify(target: ModifyTarget, change: (current: Item | undefined) => Change): Promise<ItemResult> {
    const result = this.run('modify', target, (inward) => this.#inner.modify(inward, wrappingErrors(change)));
    return result.catch(rethrowUnwrapped);
  }

  transact(scope: PartitionScope, body: (transaction: ItemTransaction) => void): Promise<ResultHead> {
    const result = this.run('transact', scope, (inward) =>
      this.#inner.transact(inward, wrappingErrors(body)),
    );
    return result.catch(rethrowUnwrapped);
  }

  create(write: ItemWrite): Promise<ItemResult> {
    return this.run('create', this.#datedIfTriggered(write), (inward) => this.#inner.create(inward));
  }

  upsert(write: ItemWrite): Promise<ItemResult> {
    return this.run('upsert', this.#datedIfTriggered(write), (inward) => this.#inner.upsert(inward));
  }

  replace(target: ItemTarget, body: Buffer): Promise<ItemResult> {
    return this.run('replace', this.#datedIfTriggered(target), (inward) => this.#inner.replace(inward, body));
  }

  patch(target: ItemTarget, body: Buffer): Promise<ItemResult> {
    return this.run('patch', target, (inward) => this.#inner.patch(inward, body));
  }

  delete(target: ItemTarget): Promise<ItemResult> {
    return this.run('delete', this.#datedIfTriggered(target), (inward) => this.#inner.delete(inward));
  }

  deletePartitionKey(scope: FeedScope): Promise<ResultHead> {
    // It watches its own time, and stops working with it.
    const timed = { ...scope, requestedAtMs: scope.requestedAtMs ?? this.#options.runtime.monotonicMs() };
    return this.run('deletePartitionKey', timed, (inward) => this.#inner.deletePartitionKey(inward));
  }

  batch(request: BatchRequest): Promise<BatchResult> {
    return this.run('batch', this.dated(request), (inward) => this.#inner.batch(inward));
  }

  /** With the moment from which its deadline counts: what may take long must not write after it. */
  dated<R extends RequestContext>(request: R): R {
    return { ...request, requestedAtMs: request.requestedAtMs ?? this.#options.runtime.monotonicMs() };
  }

  #datedIfTriggered<R extends ItemWrite | ItemTarget>(request: R): R {
    return request.triggers === undefined ? request : this.dated(request);
  }

  /** Something else on items that is to end in time, counted under a name of its own. */
  run<R extends Request, A extends ResultHead>(
    operation: string,
    asked: R,
    begin: (request: R) => Promise<A>,
    isRead = false,
  ): Promise<A> {
    const { runtime, directory, deadlines, meter, news, ranges, governor } = this.#options;
    const request = ranges.inward(asked);
    // The answer's token is made with the request's in any case: see MergedRanges.
    const served = isRead ? atItsLevel(directory.state, request) : request;
    const startMs = request.requestedAtMs ?? runtime.monotonicMs();
    const running: Running = { meter: meter.of(operation), startMs, ticket: undefined };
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

  /** The same for what has neither a session nor a charge that anybody counts. */
  async runUncharged<A>(operation: string, begin: () => Promise<A>): Promise<A> {
    const { runtime, meter } = this.#options;
    const running = { meter: meter.of(operation), startMs: runtime.monotonicMs(), ticket: undefined };
    const ending = async () => ({ answer: await begin(), charge: 0 });
    return (await this.#inTime(running, ending(), {})).answer;
  }

  /** Whether the request of which this is an operation has had its time. */
  #isOver({ requestedAtMs }: RequestContext): boolean {
    if (requestedAtMs === undefined) return false;
    const { runtime, deadlines } = this.#options;
    return runtime.monotonicMs() - requestedAtMs >= deadlines.lengthMs;
  }

  #succeeded({ meter, startMs, ticket }: Running, result: ChargedResult): void {
    const nowMs = this.#options.runtime.monotonicMs();
    meter.succeeded(nowMs - startMs, result.charge);
    if (ticket !== undefined) settle(ticket, result, nowMs, nowMs - startMs);
  }

  #failed({ meter, startMs, ticket }: Running, error: unknown): void {
    const nowMs = this.#options.runtime.monotonicMs();
    if (isRedirect(error)) {
      if (ticket !== undefined) refund(ticket, nowMs);
      return;
    }
    meter.failed(nowMs - startMs, error);
    if (ticket !== undefined) settleFailure(ticket, error, nowMs);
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
      const deadline = deadlines.begin(running.startMs, () => fail(tooLate(deadlines.lengthMs)));
      answering.then(
        (answer) => {
          if (!deadline.end()) return;
          this.#succeeded(running, answer);
          resolve(hasHead(answer) ? ranges.outward(answer, request) : answer);
        },
        (error: unknown) => {
          if (deadline.end()) fail(error);
        },
      );
    });
  }
}

function hasHead<A extends object>(answer: A): answer is A & ResultHead {
  return 'sessionToken' in answer;
}

/** The conflicts feed under the same deadlines. What it charges is that of metadata. */
export function timedConflicts(timed: TimedItems, inner: Conflicts): Conflicts {
  return {
    list: (path, withDetails) => timed.runUncharged('listConflicts', () => inner.list(path, withDetails)),
    read: (path, id, key) => timed.runUncharged('readConflict', () => inner.read(path, id, key)),
    delete: (path, id, key) => timed.runUncharged('deleteConflict', () => inner.delete(path, id, key)),
  };
}
