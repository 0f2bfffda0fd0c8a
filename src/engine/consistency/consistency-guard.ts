/**
 * Enforces the account's consistency level: which region may serve a read, how long a response waits for
 * other regions, and what that costs.
 */

import {
  type ConsistencyLevel,
  type Directory,
  findRegion,
  isStronger,
  type PartitionRecord,
  servingRegions,
  takesWrites,
} from '../../account/index.ts';
import { parseSessionTokens, type VersionVector } from '../../causality/index.ts';
import { DatabaseError, type ErrorCode } from '../../errors/index.ts';
import type { PartitionNumber } from '../../log/index.ts';
import { type Runtime, sleep } from '../../runtime/index.ts';
import type { FeedResult, ItemResult, RequestContext, ResultHead } from '../engine.ts';
import { ResultError } from '../requests/result-error.ts';
import type { JointResult } from '../transaction-operations.ts';
import type { ForwardedCall, Forwarder } from './forwarding.ts';
import { hedgedRequest } from './hedged-request.ts';
import type { CommitWait, LevelGate } from './level-gate.ts';
import { sessionDemand, sessionTokenOf } from './request-gate.ts';

export interface ConsistencyGuardOptions {
  readonly directory: Directory;
  readonly region: string;
  readonly gate: LevelGate;
  /** Resolves when fenced writes have been rolled back; undefined when none has to be. */
  readonly rolledBack?: (() => Promise<void> | undefined) | undefined;
  /** Undefined for items that answer forwarded requests: those go no further. */
  readonly forwarder: Forwarder | undefined;
  readonly runtime: Runtime;
  /** How long an answer waits for other regions, in milliseconds. */
  readonly commitTimeoutMs: number;
}

/** A read at these levels asks two replicas where weaker ones ask one. */
const QUORUM_READ_FACTOR = 2;
const LEASE_POLL_MS = 20;

/** Refusals that tell nothing of what is stored; all others wait like answers do. */
const TELLING_NOTHING: readonly ErrorCode[] = [
  'ReadSessionNotAvailable',
  'RequestTimeout',
  'ServiceUnavailable',
];

/** What a timeout says of a read, and of an operation that may write. */
const NO_EFFECT = 'the read changed nothing';
const UNKNOWN = 'the outcome of the operation is unknown';

export class ConsistencyGuard {
  readonly #options: ConsistencyGuardOptions;

  constructor(options: ConsistencyGuardOptions) {
    this.#options = options;
  }

  /** False at Session and below, where a read needs no guard. */
  get isActive(): boolean {
    return this.#options.gate.kind !== 'none';
  }

  /** Serves a read with `ask`, or forwards `call` if this region lacks the lease. */
  async read<A extends ItemResult | FeedResult>(call: ForwardedCall, ask: () => Promise<A>): Promise<A> {
    const context = call.request;
    const { gate, directory } = this.#options;
    const level = this.#levelOf(context);
    // A change feed could not take back a write that is fenced later, so it waits at every level.
    const awaitsCommit = level === 'Strong' || (gate.kind === 'strong' && call.kind === 'changes');
    const isQuorumRead = isStronger(level, 'Session');
    if (!isQuorumRead && !awaitsCommit) return ask();
    // Check the lease before reading: it covers only the state at that time. As in Azure, BoundedStaleness
    // on a Strong account promises no bound of its own.
    const needsLease = (gate.kind === 'bounded' || level === 'Strong') && !readsOpenSnapshot(call);
    // Whoever forwarded the request charges for the answer, and may have done so for its session token only.
    const factor = this.#options.forwarder === undefined || !isQuorumRead ? 1 : QUORUM_READ_FACTOR;
    const rollback = this.#options.rolledBack?.();
    if (rollback !== undefined) await rollback;
    while (needsLease && gate.isLeaseDue()) await sleep(this.#options.runtime, LEASE_POLL_MS);
    const { generation } = directory.state.fencing;
    try {
      let answering: Promise<A>;
      if (needsLease && !gate.holdsLease()) answering = this.#askOthers<A>(call);
      else if (awaitsCommit)
        answering = this.#unlessFenced(this.#onceCommitted(ask(), context, NO_EFFECT), generation, NO_EFFECT);
      else answering = ask();
      const answer = await answering;
      return { ...answer, charge: answer.charge * factor };
    } catch (error) {
      if (directory.state.fencing.generation > generation) return this.read(call, ask);
      throw ResultError.withCharge(error, factor);
    }
  }

  /** The level that the request is served at; one that asks for too much is refused further in. */
  #levelOf({ consistency }: RequestContext): ConsistencyLevel {
    const { level } = this.#options.directory.state.consistency;
    return consistency === undefined || isStronger(consistency, level) ? level : consistency;
  }

  /**
   * Without a lease this region cannot vouch for what it has. Whoever holds one can: the write region, which
   * stands first, needs none from anybody.
   */
  async #askOthers<A extends ItemResult | FeedResult>(call: ForwardedCall): Promise<A> {
    const { runtime, forwarder, directory, region } = this.#options;
    const others = servingRegions(directory.state).filter(({ name }) => name !== region);
    // A snapshot stays in the region that opens it. Two regions would open two different ones.
    if (call.kind === 'beginTransaction')
      throw new DatabaseError('ServiceUnavailable', `The region '${region}' holds no read lease.`);
    if (forwarder !== undefined) {
      const asks = others.map(
        ({ name }) =>
          () =>
            forwarder.call(name, call) as Promise<A>,
      );
      const answer = await hedgedRequest(runtime, asks, UNANSWERED);
      if (answer !== undefined) return answer;
    }
    throw new DatabaseError(
      'ServiceUnavailable',
      `The region '${region}' holds no read lease, and no region that could answer can be reached.`,
    );
  }

  /** A transaction that reads. One of several write regions needs a lease for that, and cannot pass it on. */
  withLease<A extends ResultHead>(run: () => Promise<A>, context: RequestContext): Promise<A> {
    const { gate, directory, region, runtime } = this.#options;
    const needsLease = this.#levelOf(context) === 'BoundedStaleness' && takesWrites(directory.state, region);
    if (gate.kind !== 'bounded' || !needsLease || gate.holdsLease()) return this.afterCommit(run(), context);
    if (gate.isLeaseDue()) return sleep(runtime, LEASE_POLL_MS).then(() => this.withLease(run, context));
    return Promise.reject(
      new DatabaseError('ServiceUnavailable', `The region '${region}' holds no read lease.`),
    );
  }

  /**
   * The answer once what it rests on is committed. A refusal that tells what is stored waits too: that may
   * be a write which is not committed yet.
   */
  afterCommit<A extends ResultHead>(answering: Promise<A>, context: RequestContext): Promise<A> {
    const { gate } = this.#options;
    if (gate.isSynchronous)
      return answering.then((answer) => this.#committed(answer, UNKNOWN).then(() => answer));
    if (gate.kind !== 'strong') return answering;
    const { generation, isDue } = this.#options.directory.state.fencing;
    // A write waits for a fence that is due before it looks at any item.
    return this.#unlessFenced(this.#onceCommitted(answering, context), generation + (isDue ? 1 : 0));
  }

  /**
   * Fails an operation that a forced failover overtakes. Its result may rest on a write that is fenced, and
   * the commit position passes fenced writes too once all regions have them.
   */
  #unlessFenced<A>(answering: Promise<A>, generation: number, effect = UNKNOWN): Promise<A> {
    const { directory, region } = this.#options;
    return new Promise((resolve, reject) => {
      const fail = (reason: string) => reject(new DatabaseError('RequestTimeout', `${reason}; ${effect}.`));
      const stopListening = directory.onChange(({ fencing, regions }) => {
        if (findRegion({ regions }, region)?.phase === 'offline')
          fail(`The region '${region}' was taken offline`);
        else if (fencing.generation > generation) fail('The write region was replaced');
      });
      void answering.then(resolve, reject).then(stopListening);
    });
  }

  #onceCommitted<A extends ResultHead>(
    answering: Promise<A>,
    context: RequestContext,
    effect = UNKNOWN,
  ): Promise<A> {
    return answering.then(
      async (answer) => {
        await this.#committed(answer, effect);
        const sessionToken = this.#committedToken(answer, context);
        return sessionToken === undefined ? answer : { ...answer, sessionToken };
      },
      async (error: unknown) => {
        if (!(error instanceof ResultError)) throw error;
        if (!TELLING_NOTHING.includes(error.code)) await this.#committed(error.head, effect);
        const sessionToken = this.#committedToken(error.head, context);
        throw sessionToken === undefined ? error : ResultError.withToken(error, sessionToken);
      },
    );
  }

  /**
   * Names nothing that is not committed: it could still be lost, and then no region would ever come as far as
   * the token says. Undefined for a token to be left as it is: a feed waits for all that it names.
   */
  #committedToken(answer: ResultHead | FeedResult, context: RequestContext): string | undefined {
    if ('rows' in answer) return undefined;
    const { state } = this.#options.directory;
    const { rangeId } = answer;
    const container = state.containers[answer.containerRid];
    if (container === undefined) return undefined;
    const parts = container.partitions.filter((one) => isFrom(one, rangeId));
    const [record] = parts;
    const vector = record?.id === rangeId ? this.#committedIn(record) : this.#committedOfWhole(answer, parts);
    if (record === undefined || vector === undefined) return undefined;
    // Others may know sooner what is committed, and a session never goes back.
    const demand = sessionDemand(record, context);
    if (demand !== undefined) vector.join(demand);
    return sessionTokenOf(state, container, rangeId, vector);
  }

  #committedIn(record: PartitionRecord): VersionVector | undefined {
    const vectors = lineOf(record).map((number) => this.#options.gate.committedHere(number));
    return vectors.find((one) => one !== undefined);
  }

  /**
   * Of a range that was split since it answered. Any part may be the first to know what is committed.
   * But its token is shown to all of them, and so may name no write that only one has.
   */
  #committedOfWhole(answer: ResultHead, parts: readonly PartitionRecord[]): VersionVector | undefined {
    const [known, ...others] = parts.flatMap((part) => this.#committedIn(part) ?? []);
    for (const other of others) known?.join(other);
    return known && parseSessionTokens(answer.sessionToken, [answer.rangeId])?.meet(known);
  }

  /** Resolves when what the answer rests on is held by every region that is waited for. */
  async #committed(answer: ResultHead | FeedResult | JointResult, effect: string): Promise<void> {
    if ('parts' in answer)
      return void (await Promise.all(answer.parts.map(({ head }) => this.#committed(head, effect))));
    const { directory, gate } = this.#options;
    const container = directory.state.containers[answer.containerRid];
    const isFeed = 'rows' in answer;
    const waits: Promise<void>[] = [];
    for (const record of container?.partitions ?? []) {
      // A feed may have read more than one range, and what others have that it did not read is soon there.
      if (!isFeed && !isFrom(record, answer.rangeId)) continue;
      for (const number of lineOf(record)) {
        const wait = gate.committed(number, isFeed ? undefined : answer.basedOn);
        if (wait !== undefined) waits.push(this.#waitAtMost(wait, effect));
      }
    }
    await Promise.all(waits);
  }

  async #waitAtMost(wait: CommitWait, effect: string): Promise<void> {
    const { runtime, commitTimeoutMs } = this.#options;
    let cancelTimer: () => void = () => undefined;
    const tooLate = new Promise<'too late'>((resolve) => {
      cancelTimer = runtime.after(commitTimeoutMs, () => resolve('too late'));
    });
    const outcome = await Promise.race([wait.promise, tooLate]);
    cancelTimer();
    if (outcome === undefined) return;
    wait.cancel();
    // Durable here and perhaps elsewhere: it may well become committed later.
    throw new DatabaseError(
      'RequestTimeout',
      `Not every region that has to has confirmed in time; ${effect}.`,
    );
  }
}

/** Whether the range is the named one, or came from it: places in its log are places in theirs. */
function isFrom({ id, parents }: PartitionRecord, rangeId: string): boolean {
  return id === rangeId || parents.includes(rangeId);
}

/** A partition and those whose place it takes: the account may know of a split before this region made it. */
function lineOf({ number, ancestors = [] }: PartitionRecord): readonly PartitionNumber[] {
  return [number, ...ancestors];
}

/** Why another region cannot answer. Its 404/1002 comes early, and would make the client drop its token. */
const UNANSWERED: readonly ErrorCode[] = [
  'ServiceUnavailable',
  'OwnerNotFound',
  'RequestTimeout',
  'ReadSessionNotAvailable',
];

/** The lease applies to opening a transaction's snapshot, which does not change afterwards. */
function readsOpenSnapshot({ kind, request }: ForwardedCall): boolean {
  return kind !== 'beginTransaction' && 'transaction' in request && request.transaction !== undefined;
}
