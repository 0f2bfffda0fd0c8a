/**
 * Runs each operation of a shard in the region that decides it: the container's home, the serial region, or
 * for a forwardable write in a read region, the write region.
 *
 * An operation that is plain data travels whole. The body of a write cannot travel, so the APIs that have
 * bodies forward their requests before they get here; see request-forwarder.ts. For what is left, a draft
 * travels: background jobs, and the rest of a request that a handover has overtaken.
 */
import { type Decider, deciderOf, demandWriteRole, isGone, takesWrites } from '../../account/index.ts';
import { assert } from '../../base/index.ts';
import { awaitRevision } from '../catalog/await-revision.ts';
import type { LevelGate } from '../consistency/level-gate.ts';
import type { Items } from '../items-interface.ts';
import {
  decidesNow,
  homedPartitions,
  homeMoved,
  isHomeMoved,
  isRefusal,
  otherHome,
  untilDecided,
} from '../links/deciders.ts';
import { answerOf, type Forwarder } from '../links/forwarder.ts';
import { Outages } from '../links/outages.ts';
import type { AttemptAnswer, Outcome, Position, Subject, WholeName } from '../links/questions.ts';
import type { BatchResult } from '../messages.ts';
import type { PartitionScope } from '../model-operations.ts';
import { isReadOperation, type OperationRequest } from '../operations.ts';
import { demandFit } from '../requests/message-size.ts';
import { ResultError } from '../requests/result-error.ts';
import { MISPLACED } from '../requests/uncommitted.ts';
import { decodeError, withErrors } from '../requests/wire-error.ts';
import { type Attempt, bodiesOf, type Replayed, replayedOf } from '../writes/draft.ts';
import type { PartitionHolds } from './partition-holds.ts';
import { notApplied, type PositionOptions, positionsOf, reachPositions } from './positions.ts';

export interface ForwardingOptions extends PositionOptions {
  readonly region: string;
  readonly gate: Pick<LevelGate, 'kind' | 'holdsLease' | 'expedite' | 'noteOverdue'>;
  readonly forwarder: Forwarder;
}

type Run<R, G, A> = (request: R, argument: G) => Promise<A>;
/** Runs an operation in another region. `sinceMs` is when its request arrived. */
type Remote<R, G, A> = (request: R, argument: G, to: Decider, sinceMs: number) => Promise<A>;

/** A hold lasts three round trips, and at least long enough for a busy sender to run its body. */
const HOLD_TRIPS = 3;
const HOLD_MS_MIN = 100;
const ANY_WRITER = { kind: 'writer' } as const;

/** A transaction runs in the first home among its containers. @throws DatabaseError if it has two. */
function deciderFor({ directory, region }: ForwardingOptions, subject: Subject): Decider {
  const { state } = directory;
  const { isSerial = false, isForwardable = false, others = [] } = subject;
  let home: Decider | undefined;
  for (const { path } of homedPartitions(state).size === 0 ? [] : [subject, ...others]) {
    const container = directory.findContainer(path.database, path.container);
    if (container?.term === undefined) continue;
    const decider = deciderOf(state, { region, container });
    if (decider.awaited.length > 0) return decider;
    home ??= decider;
    if (decider.region !== home.region) throw otherHome(path.container, decider.region, home.region);
  }
  return home ?? deciderOf(state, { region, isSerial, isForwardable });
}

/** @throws DatabaseError for which `isRefusal` holds, unless this region decides for the subject now. */
export function demandDecider(options: ForwardingOptions, subject: Subject): void {
  const { directory, region, gate } = options;
  const decider = deciderFor(options, subject);
  // A failed condition writes nothing, so only the lease proves that no successor has written since.
  const lacksLease = subject.isSerial === true && gate.kind === 'strong' && !gate.holdsLease();
  if (decider.kind === 'writer') demandWriteRole(directory.state, region);
  if (lacksLease || !decidesNow(decider, region) || !takesWrites(directory.state, region))
    throw homeMoved(region);
}

/** At Strong every read is linearizable, in any region. */
function isSerialRead({ gate }: ForwardingOptions, { isSerial }: OperationRequest): boolean {
  return isSerial === true && gate.kind !== 'strong';
}

/** Refuses serial reads outside the region that decides them. Only they need that fence. */
export function withSerialCheck(inner: Items, options: ForwardingOptions): Items {
  const checked = <R extends OperationRequest, A>(read: Run<R, void, A>): Run<R, void, A> => {
    const serially = async (request: R): Promise<A> => {
      demandDecider(options, request);
      return read(request);
    };
    return (request) => (isSerialRead(options, request) ? serially(request) : read(request));
  };
  return { ...inner, scan: checked(inner.scan), readMany: checked(inner.readMany) };
}

export class ForwardedOperations {
  readonly #options: ForwardingOptions;
  readonly #outages: Outages;

  constructor(options: ForwardingOptions) {
    this.#options = options;
    this.#outages = new Outages(options.runtime);
  }

  around(inner: Items, holds: PartitionHolds): Items {
    const inTurn =
      <R extends PartitionScope, G, A>(run: Run<R, G, A>): Run<R, G, A> =>
      (scope, work) =>
        holds.turnOf(this.#options.region, scope)?.then(() => run(scope, work)) ?? run(scope, work);
    const [scan, readMany] = [this.whole('scan', inner.scan), this.whole('readMany', inner.readMany)];
    const [batch, readRetry] = [this.whole('batch', inner.batch), this.whole('readRetry', inner.readRetry)];
    const isSerial = (read: OperationRequest): boolean => isSerialRead(this.#options, read);
    return {
      ...inner,
      create: this.whole('create', inner.create),
      upsert: this.whole('upsert', inner.upsert),
      replace: this.whole('replace', inner.replace),
      patch: this.whole('patch', inner.patch),
      delete: this.whole('delete', inner.delete),
      bulk: this.whole('bulk', inner.bulk),
      deletePartitionKey: this.whole('deletePartitionKey', inner.deletePartitionKey),
      batch: (request) =>
        request.operations.every(({ kind }) => kind === 'read') ? inner.batch(request) : batch(request),
      scan: (request) => (isSerial(request) ? scan(request) : inner.scan(request)),
      readMany: (request) => (isSerial(request) ? readMany(request) : inner.readMany(request)),
      // A claim counts only in the region that commits the write.
      readRetry: (request) => (request.claim === undefined ? inner.readRetry(request) : readRetry(request)),
      attempt: this.#routed(inTurn(inner.attempt), () => Promise.reject(MISPLACED)),
      replay: this.#routed(inTurn(inner.replay), (...all) => this.#replayIn(...all)),
    };
  }

  /** Makes an operation whose arguments are plain data run in the region that decides it. */
  whole<R extends OperationRequest, A, G = void>(kind: WholeName, here: Run<R, G, A>): Run<R, G, A> {
    const { runtime, directory, forwarder } = this.#options;
    const isRead = isReadOperation(kind);
    const remote: Remote<R, G, A> = async (request, argument, to, sinceMs) => {
      const outcome = await forwarder.decide(to.region, {
        kind,
        request: undated(request),
        argument,
        ...(request.isSerial === true && !isRead && { after: positionsOf(this.#options, [request]) }),
        revision: directory.state.revision,
        elapsedMs: runtime.monotonicMs() - sinceMs,
      });
      const head = 'error' in outcome ? outcome.error.head : (outcome.answer as Position | undefined);
      if (!isRead) await this.#awaitApplied(to, outcome, head);
      const answer = answerOf(outcome);
      // The LSN is one of the other region's log.
      if (head !== undefined) Object.assign(head, { basedOn: 0 });
      return (
        kind === 'batch' || kind === 'bulk' ? withErrors(answer as BatchResult, decodeError) : answer
      ) as A;
    };
    return this.#routed(here, remote, isRead);
  }

  #routed<R extends OperationRequest, G, A>(
    here: Run<R, G, A>,
    remote: Remote<R, G, A>,
    isRead = false,
  ): Run<R, G, A> {
    const options = this.#options;
    const { runtime, directory, region } = options;
    const route: Run<R, G, A> = (request, argument) => {
      const sinceMs = request.requestedAtMs ?? runtime.monotonicMs();
      const find = (): Decider => {
        const decider = deciderFor(options, request);
        const isLeft = decider.region === region && isGone(directory.state, region);
        if (isLeft || !(isRead || request.isForwardable === true)) demandWriteRole(directory.state, region);
        return decider;
      };
      const attempt = (to: Decider): Promise<A> => {
        const running =
          to.region === region ? here(request, argument) : remote(request, argument, to, sinceMs);
        return isRead || to.kind === 'writer' ? running : namingDecider(running, to.region);
      };
      return untilDecided(options, { outages: this.#outages, sinceMs, find, attempt });
    };
    return (request, argument) => {
      const { state } = directory;
      const { isSerial, isForwardable = false } = request;
      if (isSerial === true || this.#hasHome(request) || (isForwardable && !takesWrites(state, region)))
        return route(request, argument);
      if (!state.multipleWriteRegions && !isForwardable) return here(request, argument);
      // A handover may begin before the operation writes.
      return here(request, argument).catch((error: unknown) => {
        if (!(isForwardable ? isRefusal(error, ANY_WRITER) : isHomeMoved(error))) throw error;
        return route(request, argument);
      });
    };
  }

  #hasHome({ path, others }: Subject): boolean {
    const { directory } = this.#options;
    if (homedPartitions(directory.state).size === 0) return false;
    if (directory.findContainer(path.database, path.container)?.term !== undefined) return true;
    return others?.some((other) => this.#hasHome(other)) === true;
  }

  async #replayIn(scope: PartitionScope, attempt: Attempt, to: Decider, sinceMs: number): Promise<Replayed> {
    const { runtime, directory, region, forwarder } = this.#options;
    demandFit(bodiesOf(attempt));
    // The first draft only guesses the items, so its failure is no sign of contention.
    const holdMs = attempt.previousMs === undefined ? 0 : HOLD_MS_MIN + HOLD_TRIPS * attempt.previousMs;
    const outcome = await forwarder.decide(to.region, {
      kind: 'write',
      scope: undated(scope),
      attempt,
      revision: directory.state.revision,
      elapsedMs: runtime.monotonicMs() - sinceMs,
      sender: { region, holdMs },
    });
    const answer = answerOf(outcome) as AttemptAnswer;
    if ('error' in answer) throw decodeError(answer.error);
    const { corrections, head } = answer.verdict;
    if (corrections.size === 0) await this.#awaitApplied(to, outcome, head);
    return { ...replayedOf(answer.verdict), basedOn: 0 };
  }

  async #awaitApplied(from: Decider, outcome: Outcome, head: Position | undefined): Promise<void> {
    const { runtime, directory, region } = this.#options;
    assert(from.region !== region, 'a region does not forward to itself');
    const { revision = 0, positions = head === undefined ? [] : [head] } = outcome;
    if (revision > directory.state.revision) await awaitRevision(runtime, directory, revision);
    const isApplied = await reachPositions(this.#options, positions);
    if (!isApplied && from.kind !== 'writer') throw notApplied(from.region);
  }
}

/** A failed condition is a decision too. */
function namingDecider<A>(running: Promise<A>, decidedIn: string): Promise<A> {
  return running.then(
    (answer) => answer && Object.assign(answer, { decidedIn }),
    (error: unknown) => {
      if (error instanceof ResultError) Object.assign(error.head, { decidedIn });
      throw error;
    },
  );
}

/** Monotonic clocks differ between regions. */
function undated<R extends OperationRequest>(request: R): R {
  return request.requestedAtMs === undefined ? request : { ...request, requestedAtMs: undefined };
}
