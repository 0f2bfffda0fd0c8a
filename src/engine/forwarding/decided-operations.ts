/**
 * Runs the operations that this region decides: serial ones, and writes to a container whose home it is.
 *
 * A write's `Decision` checks, in the step that logs, that the region still decides. With three or more write
 * regions it also marks the entry, and the reply waits until a majority has what it rests on (decision 199).
 * So does the reply to a read, to a failed condition and to a write that changes nothing.
 */
import { isInShard, needsMajority } from '../../account/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { Decision } from '../../partition/index.ts';
import { servingPartition } from '../catalog/region-partitions.ts';
import type { EngineOptions } from '../engine-options.ts';
import type { Items } from '../items-interface.ts';
import { homedPartitions, homeMoved, RETRY_SHARE } from '../links/deciders.ts';
import type { Subject } from '../links/questions.ts';
import type { ResultHead } from '../messages.ts';
import { type Operation, type OperationRequest, operationOf } from '../operations.ts';
import { ResultError } from '../requests/result-error.ts';
import type { CommitRequest, FinishRequest, JointResult } from '../transaction-operations.ts';
import type { OpenTransactions } from '../transactions/open-transactions.ts';
import { demandDecider, type ForwardingOptions } from './forwarded-operations.ts';
import { type Goal, Majorities } from './majorities.ts';
import { partitionsAt } from './positions.ts';

type Options = EngineOptions & ForwardingOptions & { readonly transactions: Pick<OpenTransactions, 'get'> };
type Run<R, G, A> = (request: R, argument: G) => Promise<A>;
type Range = Pick<ResultHead, 'containerRid'> & Partial<Pick<ResultHead, 'rangeId'>>;

/** An operation whose reply waits for a majority. */
interface Awaiting {
  readonly subject: Subject;
  readonly decision: Decision;
  /** Of the fences when it began. */
  readonly generation: number;
  /** Its deadline, on the monotonic clock. */
  readonly endMs: number;
  /** The client's own limit for the wait. */
  readonly timeoutMs: number | undefined;
}

const WRITES = [
  ...['create', 'upsert', 'replace', 'patch', 'delete', 'batch', 'bulk', 'deletePartitionKey'],
  ...['attempt', 'replay'],
] as (keyof Items)[];

/** Errors with these statuses reveal nothing to a client. An attempt that will be repeated has 449. */
const TELLING_NOTHING: readonly number[] = [403, 408, 410, 429, 449, 503];

/** An unconfirmed answer leaves this long before the deadline, which would replace it by an error. */
const ANSWER_MS = 100;

export class DecidedOperations {
  readonly #options: Options;
  readonly #majorities: Majorities;

  constructor(options: Options) {
    this.#options = options;
    this.#majorities = new Majorities(options);
  }

  around(inner: Items): Items {
    const writes = WRITES.map((name): [string, Operation] => [name, this.write(operationOf(inner, name))]);
    const read = <R extends OperationRequest, A extends ResultHead>(
      run: Run<R, void, A>,
    ): Run<R, void, A> => {
      const serially = this.write(run, (request) => request, true);
      return (request) => (request.isSerial === true ? serially(request) : run(request));
    };
    return {
      ...inner,
      ...Object.fromEntries(writes),
      scan: read(inner.scan),
      readMany: read(inner.readMany),
      commitTransaction: this.write<CommitRequest, JointResult>(inner.commitTransaction, (request) => {
        const [first = request, ...others] = this.#options.transactions.get(request.transaction).scopes;
        return { path: first.path, others, isSerial: request.isSerial === true };
      }),
      prepareTransaction: async (request) => {
        const decision = this.#decisionOf(request, request);
        if (!decision?.isMarked)
          return inner.prepareTransaction(decision ? { decision, ...request } : request);
        await this.#ready(request);
        const { generation } = this.#options.directory.state.fencing;
        return { ...(await inner.prepareTransaction({ decision, ...request })), generation };
      },
      finishTransaction: (request) => this.#finish(inner, request),
    };
  }

  write<R extends OperationRequest, A extends ResultHead, G = void>(
    run: Run<R, G, A>,
    subjectOf: (request: R) => Subject = (request) => request,
    isRead = false,
  ): Run<R, G, A> {
    const { directory } = this.#options;
    const decided: Run<R, G, A> = async (request, argument) => {
      const subject = subjectOf(request);
      const decision = this.#decisionOf(request, subject);
      // A read can be passed on to another shard or region.
      const passed = decision === undefined || isRead ? request : { decision, ...request };
      if (!decision?.isMarked) return run(passed, argument);
      const endMs = this.#startOf(request) + this.#options.operationTimeoutMs;
      const ready = this.#ready(request);
      if (ready !== undefined) await ready;
      const { generation } = directory.state.fencing;
      const awaiting = { subject, decision, generation, endMs, timeoutMs: request.majorityTimeoutMs };
      return this.#confirmed(awaiting, run(passed, argument));
    };
    return (request, argument) => {
      const { state } = directory;
      const mayBeDecided = request.isSerial || request.awaitsMajority || homedPartitions(state).size > 0;
      return state.multipleWriteRegions && mayBeDecided ? decided(request, argument) : run(request, argument);
    };
  }

  /** Undefined for a local write. */
  #decisionOf({ isSerial, awaitsMajority }: OperationRequest, subject: Subject): Decision | undefined {
    const { directory } = this.#options;
    if (!directory.state.multipleWriteRegions) return undefined;
    const isChecked = isSerial === true || this.#hasHome(subject);
    if (!isChecked && awaitsMajority !== true) return undefined;
    return {
      isMarked: awaitsMajority !== false && needsMajority(directory.state),
      admit: isChecked ? () => demandDecider(this.#options, subject) : undefined,
    };
  }

  #hasHome({ path, others }: Subject): boolean {
    if (this.#options.directory.findContainer(path.database, path.container)?.term !== undefined) return true;
    return others?.some((other) => this.#hasHome(other)) === true;
  }

  #startOf({ requestedAtMs }: OperationRequest): number {
    return requestedAtMs ?? this.#options.runtime.monotonicMs();
  }

  /** Resolves when the operation can expect a majority; undefined if it can now. */
  #ready(request: OperationRequest): Promise<void> | undefined {
    const { region, operationTimeoutMs, rolledBack } = this.#options;
    const majorities = this.#majorities;
    if (!majorities.isTakingOver && majorities.isConnected) return rolledBack?.();
    const endMs = this.#startOf(request) + operationTimeoutMs * RETRY_SHARE;
    const wait = async (): Promise<void> => {
      // A topology may link a region to few others, and every link restarts with a new epoch.
      const isHeard = majorities.isConnected || (await majorities.ping());
      if (isHeard && (await majorities.awaitTakeover(endMs))) return rolledBack?.();
      const reason = isHeard ? 'waits for a takeover by' : 'cannot reach';
      throw new DatabaseError(
        'ServiceUnavailable',
        `The region '${region}' ${reason} a majority of the write regions. This attempt had no effect.`,
      );
    };
    return wait();
  }

  async #confirmed<A extends ResultHead>(awaiting: Awaiting, running: Promise<A>): Promise<A> {
    const { path, partitionKey } = awaiting.subject;
    const answer = await running.catch(async (error: unknown) => {
      if (error instanceof DatabaseError && TELLING_NOTHING.includes(error.kind.status)) throw error;
      const containerRid = this.#options.directory.findContainer(path.database, path.container)?.rid ?? '';
      const range = error instanceof ResultError ? error.head : { containerRid };
      throw (await this.#confirm(awaiting, [range], false)) ? error : unconfirmed(awaiting);
    });
    const heads = headsOf(answer);
    const isWide = 'rows' in answer && partitionKey === undefined;
    const ranges = isWide ? [{ containerRid: answer.containerRid }] : heads;
    // A bulk request may have read more after its last entry.
    const restsOnEntry = awaiting.decision.hasEntry === true && !('results' in answer);
    const isConfirmed = await this.#confirm(awaiting, ranges, restsOnEntry);
    if (!isConfirmed && !this.#hasOwnLimit(awaiting)) throw unconfirmed(awaiting);
    const confirmedIn = isConfirmed ? this.#majorities.size : 1;
    for (const head of [answer, ...heads]) Object.assign(head, { confirmedIn });
    return answer;
  }

  async #finish(inner: Items, request: FinishRequest): Promise<JointResult> {
    const { generation, outcome, isTentative, majorityTimeoutMs: timeoutMs } = request;
    const running = inner.finishTransaction(request);
    if (generation === undefined || typeof outcome !== 'object' || isTentative) return running;
    const endMs = this.#startOf(request) + this.#options.operationTimeoutMs;
    const decision = { isMarked: true, hasEntry: true } as const;
    return this.#confirmed({ subject: request, decision, generation, endMs, timeoutMs }, running);
  }

  /** Whether the client's limit ends the wait, and not the operation's deadline. */
  #hasOwnLimit({ timeoutMs = Infinity }: Awaiting): boolean {
    return timeoutMs <= this.#options.operationTimeoutMs;
  }

  /**
   * False if no majority answers in time. With `restsOnEntry`, the reply rests only on the operation's
   * entries and on what precedes them.
   */
  async #confirm(awaiting: Awaiting, ranges: readonly Range[], restsOnEntry: boolean): Promise<boolean> {
    const { region, origin, directory, runtime, lease } = this.#options;
    const { decision, generation, timeoutMs = Infinity } = awaiting;
    const lastMs = awaiting.endMs + (this.#hasOwnLimit(awaiting) ? -ANSWER_MS : (lease?.extraMs() ?? 0));
    const endMs = Math.min(lastMs, runtime.monotonicMs() + timeoutMs);
    const majorities = this.#majorities;
    const goals = ranges.flatMap((range) => this.#goalsOf(range, restsOnEntry));
    // Without an entry, nothing has checked that no planned move came before the operation read.
    if (!decision.hasEntry) decision.admit?.();
    const isKnown = decision.hasEntry || majorities.awaitAnswers(endMs);
    const isHeld = await majorities.awaitReports(goals, endMs);
    // An answer may have told of a takeover.
    if (!isHeld || !(await isKnown) || (majorities.isTakingOver && !(await majorities.awaitTakeover(endMs))))
      return false;
    if (directory.state.fencing.generation === generation) return true;
    if (!decision.hasEntry) throw homeMoved(region);
    // A majority also reports an entry that was cancelled, or that its successor has not seen.
    if ((directory.state.fencing.outvoted?.[origin] ?? 0) > generation)
      throw new DatabaseError(
        'RequestTimeout',
        `The region '${region}' was deposed; whether the write took effect is unknown.`,
      );
    return true;
  }

  #goalsOf({ containerRid, rangeId }: Range, restsOnEntry: boolean): Goal[] {
    const { directory, host } = this.#options;
    const container = directory.state.containers[containerRid];
    if (container === undefined) return [];
    const records = rangeId === undefined ? container.partitions : partitionsAt(container, { rangeId });
    return records.flatMap((record) => {
      const partition = servingPartition(host, record);
      if (partition === undefined && !isInShard(directory.state, container, record)) return [];
      if (partition === undefined) throw new DatabaseError('RequestTimeout', 'The partition is not open.');
      // Causal delivery brings what precedes an entry first.
      const writes = restsOnEntry
        ? partition.applied.decided.meet(partition.vector)
        : partition.vector.clone();
      return { containerRid, rangeId: record.id, family: partition.family, writes };
    });
  }
}

function unconfirmed({ decision }: Awaiting): DatabaseError {
  const effect = decision.hasEntry ? 'The write may still take effect' : 'This attempt had no effect';
  return new DatabaseError(
    'RequestTimeout',
    `A majority of the write regions has not confirmed the request in time. ${effect}.`,
  );
}

function headsOf(answer: ResultHead | JointResult): ResultHead[] {
  return 'parts' in answer && answer.parts.length > 0 ? answer.parts.map(({ head }) => head) : [answer];
}
