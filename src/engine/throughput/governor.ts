/**
 * Rate limits one shard's operations by provisioned throughput, and counts what they use.
 *
 * Work is measured in request units (RU). Each partition key range has a `Budget` of RU per second;
 * containers that share their database's throughput share one. An operation's charge is known only when it
 * ends, so it pays in two steps. `admit` refuses it with 429 if a budget is used up, and otherwise takes an
 * estimate: the recent average of that operation in that container. `settle` then pays or refunds the
 * difference. An operation in a throughput bucket also needs room in that bucket's part of each budget.
 *
 * A *ledger* holds those averages and the counts by status, which `snapshot` reports to the monitor.
 */

import {
  type AccountState,
  type ContainerRecord,
  type Directory,
  isInShard,
  isProbeContainer,
  isRateLimited,
  type ListedRange,
  rangesOf,
  SERVERLESS_RATE,
  userContainers,
} from '../../account/index.ts';
import type { Settings } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { DEFAULT_THROUGHPUT, throughputRate } from '../../resource/index.ts';
import type { Runtime } from '../../runtime/index.ts';
import { ownerNotFound } from '../catalog/region-partitions.ts';
import { isReadOperation } from '../operations.ts';
import { LOOKUP_CHARGE, sizeCharge } from '../requests/charge.ts';
import { Budget } from './budget.ts';
import { budgetsFor, type ChargedRequest } from './container-budgets.ts';
import type { SharedBudgets } from './shared-budgets.ts';
import type { DiscardCounts, RangeUsage, RegionUsage } from './usage.ts';

export interface GovernorOptions {
  readonly settings?: Settings | undefined;
  readonly runtime: Pick<Runtime, 'monotonicMs' | 'nowMs'>;
  readonly directory: Pick<Directory, 'state' | 'findContainer' | 'offerFor'>;
  /** Absent where the account can have only one shard. */
  readonly sharedBudgets?: Pick<SharedBudgets, 'budgetOf'> | undefined;
  readonly sizeOf: (range: ListedRange) => Pick<RangeUsage, 'bytes' | 'items'> & DiscardCounts;
}

/** What limits a request, and pays for it. */
interface Payer {
  readonly budgets: readonly Budget[];
  readonly isLowPriority: boolean;
  readonly bucket: number | undefined;
}

/** An admitted operation, which has paid an estimate of its charge. */
export interface Ticket extends Payer {
  readonly estimate: number;
  /** How many times the request's body should cost more than a small one. */
  readonly weight: number;
  readonly ledger: OperationLedger;
}

interface OperationLedger {
  /** A moving average, for a request of weight 1. */
  typicalCharge: number;
}

interface ContainerLedger {
  /** The state from which `budgets` was derived. */
  readonly state: AccountState;
  readonly budgets: readonly Budget[];
  /** Those of `budgets` whose ranges all lie in other shards, which enforce them; undefined for none. */
  readonly foreign: ReadonlySet<Budget> | undefined;
  readonly operations: Map<string, OperationLedger>;
}

/** The parts of an operation's result that are paid for. */
export interface ChargedResult {
  readonly charge: number;
  readonly chargedElsewhere?: number | undefined;
}

/** One expensive operation must not make the following cheap ones reserve a whole budget. */
const ESTIMATE_MAX = 100;
/** The weight of the latest charge in the moving average. */
const SMOOTHING = 0.25;
const REFUSAL = 'Request rate is large';
const BUCKET_SUBSTATUS = 3212;

export class Governor {
  readonly #options: GovernorOptions;
  readonly #startedMs: number;
  readonly #ledgers = new Map<string, ContainerLedger>();
  /** By the rid of the container or database that has the throughput, then by range id. */
  readonly #budgets = new Map<string, Map<string, Budget>>();

  constructor(options: GovernorOptions) {
    this.#options = options;
    this.#startedMs = options.runtime.nowMs();
  }

  /** Undefined if the container does not exist. @throws DatabaseError `TooManyRequests` */
  admit(operation: string, request: ChargedRequest, nowMs: number): Ticket | undefined {
    const record = this.#options.directory.findContainer(request.path.database, request.path.container);
    if (record === undefined || (record.dropped ?? record.staged) !== undefined) return undefined;
    if (isProbeContainer(record)) throw ownerNotFound();
    const container = this.#ledgerOf(record, nowMs);
    const ledger = container.operations.get(operation) ?? this.#addOperation(container, operation);
    const payer = payerOf(request, ownBudgets(request, record, container));
    const refusal = refusalBy(payer, nowMs);
    if (refusal !== undefined) throw refusal;
    const weight = request.body === undefined ? 1 : sizeCharge(request.body.length) / sizeCharge(0);
    const { budgets, isLowPriority, bucket } = payer;
    const ticket = {
      budgets,
      isLowPriority,
      bucket,
      estimate: weight * ledger.typicalCharge,
      weight,
      ledger,
    };
    spend(ticket, nowMs, ticket.estimate);
    return ticket;
  }

  /** The time until the request's budgets have room; 0 if they have now. */
  waitMs(request: ChargedRequest): number {
    const nowMs = this.#options.runtime.monotonicMs();
    const all = this.#budgetsOf(request, nowMs).flatMap((budget) => [budget, budget.bucket(request.bucket)]);
    return Math.max(0, ...all.map((budget) => budget?.waitMs(nowMs, false) ?? 0));
  }

  /**
   * Admits this shard's part of a read that another shard coordinates.
   * @throws DatabaseError `TooManyRequests`
   */
  admitPart(request: ChargedRequest): void {
    const nowMs = this.#options.runtime.monotonicMs();
    const refusal = refusalBy(payerOf(request, this.#budgetsOf(request, nowMs)), nowMs);
    if (refusal !== undefined) throw refusal;
  }

  /** Pays for such a part; see `ResultHead.chargedElsewhere`. */
  payPart(request: ChargedRequest, units: number): void {
    const nowMs = this.#options.runtime.monotonicMs();
    spend(payerOf(request, this.#budgetsOf(request, nowMs)), nowMs, units);
  }

  #budgetsOf(request: ChargedRequest, nowMs: number): readonly Budget[] {
    const record = this.#options.directory.findContainer(request.path.database, request.path.container);
    if (record === undefined || (record.dropped ?? record.staged) !== undefined) return [];
    return ownBudgets(request, record, this.#ledgerOf(record, nowMs));
  }

  /** Drops the budgets of a deleted container. */
  forget({ rid, databaseRid }: ContainerRecord): void {
    this.#ledgers.delete(rid);
    this.#budgets.delete(rid);
    if (!(databaseRid in this.#options.directory.state.databases)) this.#budgets.delete(databaseRid);
  }

  snapshot(): Omit<RegionUsage, 'probes'> {
    const { directory, runtime, sizeOf } = this.#options;
    const nowMs = runtime.monotonicMs();
    const containers = userContainers(directory.state).map((record) => {
      const { budgets } = this.#ledgerOf(record, nowMs);
      const ranges = rangesOf(record).map((range, index) => {
        const budget = (budgets[index] ?? budgets[0]) as Budget;
        const { rate: provisioned, throttled } = budget;
        const peak = isInShard(directory.state, record, range.partitions[0]) ? budget.peak(nowMs) : 0;
        return { id: range.id, provisioned, peak, throttled, ...sizeOf(range) };
      });
      return { rid: record.rid, ranges };
    });
    return { startedMs: this.#startedMs, containers };
  }

  #ledgerOf(record: ContainerRecord, nowMs: number): ContainerLedger {
    const { state } = this.#options.directory;
    const known = this.#ledgers.get(record.rid);
    if (known?.state === state) return known;
    const budgets = this.#provision(record, nowMs);
    const foreign = new Set(budgets);
    for (const [index, { partitions }] of rangesOf(record).entries())
      if (isInShard(state, record, partitions[0])) foreign.delete((budgets[index] ?? budgets[0]) as Budget);
    const operations = known?.operations ?? new Map();
    const ledger = { state, budgets, foreign: foreign.size > 0 ? foreign : undefined, operations };
    this.#ledgers.set(record.rid, ledger);
    return ledger;
  }

  /** Applies the current offer and ranges. A budget that remains keeps its consumption. */
  #provision(record: ContainerRecord, nowMs: number): Budget[] {
    const { directory, settings, sharedBudgets } = this.#options;
    const { serverless } = directory.state;
    const owner =
      !serverless && directory.offerFor(record.rid) === undefined ? record.databaseRid : record.rid;
    const offer = directory.offerFor(owner);
    const rate = throughputRate(offer?.throughput ?? DEFAULT_THROUGHPUT);
    const ids = owner === record.rid ? rangesOf(record).map(({ id }) => id) : ['shared'];
    const shared = owner === record.rid ? undefined : sharedBudgets?.budgetOf(owner);
    const budgets = new Map(
      ids.map((id) => [id, shared ?? this.#budgets.get(owner)?.get(id) ?? new Budget(nowMs)]),
    );
    for (const budget of budgets.values()) {
      budget.provision(nowMs, {
        rate: serverless ? SERVERLESS_RATE : rate / ids.length,
        isEnforced: isRateLimited(directory.state, settings),
        allowsBurst: directory.state.burstCapacity === true,
        buckets: offer?.buckets,
      });
    }
    this.#budgets.set(owner, budgets);
    return [...budgets.values()];
  }

  #addOperation({ operations }: ContainerLedger, operation: string): OperationLedger {
    const isRead = isReadOperation(operation);
    const ledger = { typicalCharge: isRead ? LOOKUP_CHARGE : sizeCharge(0) };
    operations.set(operation, ledger);
    return ledger;
  }
}

/** Replaces the estimate with the charge of an operation that has succeeded. */
export function settle(ticket: Ticket, result: ChargedResult, nowMs: number): void {
  const { ledger, estimate, weight } = ticket;
  const { charge, chargedElsewhere = 0 } = result;
  const due = charge - chargedElsewhere;
  if (due !== estimate) spend(ticket, nowMs, due - estimate);
  ledger.typicalCharge += SMOOTHING * (Math.min(due / weight, ESTIMATE_MAX) - ledger.typicalCharge);
}

/** Whether the message of an error, in any protocol's form, is that of a budget's refusal. */
export function isOverBudget(message: string): boolean {
  return message.includes(REFUSAL);
}

/** Pays for the work of an operation that has failed or timed out. */
export function pay(ticket: Ticket, charge: number, nowMs: number): void {
  spend(ticket, nowMs, charge);
}

/** Returns the estimate of an operation that has not succeeded. */
export function refund(ticket: Ticket, nowMs: number): void {
  spend(ticket, nowMs, -ticket.estimate);
}

function ownBudgets(
  request: ChargedRequest,
  record: ContainerRecord,
  { budgets, foreign }: ContainerLedger,
): readonly Budget[] {
  const addressed = budgetsFor(request, record, budgets);
  return foreign === undefined ? addressed : addressed.filter((budget) => !foreign.has(budget));
}

function payerOf({ priority, bucket }: ChargedRequest, budgets: readonly Budget[]): Payer {
  return { budgets, isLowPriority: priority === 'Low', bucket };
}

/** The refusal of the first budget that has no room. */
function refusalBy({ budgets, isLowPriority, bucket }: Payer, nowMs: number): DatabaseError | undefined {
  for (const budget of budgets) {
    // The bucket comes first, because a refusal by the range makes it reserve its next window.
    const part = budget.bucket(bucket);
    const partMs = part?.waitMs(nowMs, isLowPriority) ?? 0;
    if (part !== undefined && partMs > 0) {
      const message = `${REFUSAL}: the throughput bucket's ${Math.round(part.rate)} RU/s are used up.`;
      return new DatabaseError('TooManyRequests', message, {
        retryAfterMs: partMs,
        substatus: BUCKET_SUBSTATUS,
      });
    }
    const retryAfterMs = budget.waitMs(nowMs, isLowPriority);
    if (retryAfterMs === 0) continue;
    budget.throttled++;
    const message = `${REFUSAL}: the budget of ${Math.round(budget.rate)} RU/s is used up.`;
    return new DatabaseError('TooManyRequests', message, { retryAfterMs });
  }
  return undefined;
}

function spend({ budgets, isLowPriority, bucket }: Payer, nowMs: number, units: number): void {
  for (const budget of budgets) {
    budget.spend(nowMs, units / budgets.length, isLowPriority);
    budget.bucket(bucket)?.spend(nowMs, units / budgets.length, isLowPriority);
  }
}
