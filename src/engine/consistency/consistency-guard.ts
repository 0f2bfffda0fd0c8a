/**
 * Enforces the account's consistency level: which region may serve a read, how long a response waits for
 * other regions, and what that costs.
 *
 * - At Strong and BoundedStaleness, a region reads its own data only under a *read lease* from the write
 *   regions. Without one, it forwards the read.
 * - At Strong, a response waits until the writes that it reflects are *committed*: durable in every region of
 *   the quorum set.
 * - A forced failover cancels (*fences*) the lost region's uncommitted writes. A read that overlaps one runs
 *   again, and a write fails with an unknown outcome.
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
import type { ForwardedCall, Forwarder } from '../links/forwarder.ts';
import type { FeedResult, ItemResult, RequestContext, ResultHead } from '../messages.ts';
import { ResultError } from '../requests/result-error.ts';
import type { JointResult } from '../transaction-operations.ts';
import { hedgedRequest } from './hedged-request.ts';
import type { CommitWait, LevelGate } from './level-gate.ts';
import { sessionDemand, sessionTokenOf } from './request-gate.ts';

export interface ConsistencyGuardOptions {
  readonly directory: Directory;
  readonly region: string;
  readonly gate: LevelGate;
  /** Resolves when fenced writes have been rolled back; undefined when none has to be. */
  readonly rolledBack?: (() => Promise<void> | undefined) | undefined;
  /** Undefined in the layer that serves forwarded requests, which are never forwarded again. */
  readonly forwarder: Forwarder | undefined;
  readonly runtime: Runtime;
  /** How long an answer waits for other regions, in milliseconds. */
  readonly commitTimeoutMs: number;
  /** See ShardLease.extraMs. */
  readonly extraMs?: (() => number) | undefined;
}

/** A Strong or BoundedStaleness read is charged as a read of two replicas. */
const QUORUM_READ_FACTOR = 2;
const LEASE_POLL_MS = 20;
const SWITCHOVER_POLL_MS = 100;

/** Errors that reveal nothing of the stored data. All other errors wait for the commit, as results do. */
const TELLING_NOTHING: readonly ErrorCode[] = [
  'ReadSessionNotAvailable',
  'RequestTimeout',
  'ServiceUnavailable',
];

/** The endings of a timeout's message: for a read, and for an operation that may write. */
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
    // The region that forwarded a request multiplies the charge. It may have forwarded only for a session
    // token.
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

  /** The level at which the request is served. An inner layer rejects a request for a stronger level. */
  #levelOf({ consistency }: RequestContext): ConsistencyLevel {
    const { level } = this.#options.directory.state.consistency;
    return consistency === undefined || isStronger(consistency, level) ? level : consistency;
  }

  /**
   * Forwards a read for which this region lacks the lease. The write region comes first, and needs no lease.
   */
  async #askOthers<A extends ItemResult | FeedResult>(call: ForwardedCall): Promise<A> {
    const { runtime, forwarder, directory, region, extraMs } = this.#options;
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
      let answer = await hedgedRequest(runtime, asks, UNANSWERED);
      // During a switchover of its log, the write region neither grants leases nor answers.
      while (answer === undefined && extraMs?.()) {
        await sleep(runtime, SWITCHOVER_POLL_MS);
        answer = await hedgedRequest(runtime, asks, UNANSWERED);
      }
      if (answer !== undefined) return answer;
    }
    throw new DatabaseError(
      'ServiceUnavailable',
      `The region '${region}' holds no read lease, and no region that could answer can be reached.`,
    );
  }

  /**
   * Runs a write that also reads. At BoundedStaleness with several write regions, that needs a read lease,
   * and without one it fails, because it cannot be forwarded.
   */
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
   * Delays a result until the writes that it depends on are committed. An error that reveals stored data
   * waits too, because it may reflect an uncommitted write.
   */
  afterCommit<A extends ResultHead>(answering: Promise<A>, context: RequestContext): Promise<A> {
    const { gate } = this.#options;
    if (gate.isSynchronous)
      return answering.then((answer) => this.#committed(answer, UNKNOWN).then(() => answer));
    if (gate.kind !== 'strong') return answering;
    const { generation, isDue } = this.#options.directory.state.fencing;
    // A write waits for a pending fence before it reads any item, so that fence does not affect it.
    return this.#unlessFenced(this.#onceCommitted(answering, context), generation + (isDue ? 1 : 0));
  }

  /**
   * Fails an operation if a forced failover happens while it runs. Its result may depend on a fenced write,
   * and waiting for the commit point does not detect that: it passes fenced writes too once all regions have
   * them.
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
   * A session token of committed writes only. An uncommitted write could still be lost, and then no region
   * would ever satisfy the token. Undefined keeps the result's token: a feed waits for all writes that its
   * token names.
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
    // Another region may have learned of a commit sooner, and a session's token must never go back.
    const demand = sessionDemand(record, context);
    if (demand !== undefined) vector.join(demand);
    return sessionTokenOf(state, container, rangeId, vector);
  }

  #committedIn(record: PartitionRecord): VersionVector | undefined {
    const vectors = lineOf(record).map((number) => this.#options.gate.committedHere(number));
    return vectors.find((one) => one !== undefined);
  }

  /**
   * The committed writes of a range that was split after it answered. Any child may be the first to learn of
   * a commit. But the client sends the token to all children, so it must not name a write that only one has.
   */
  #committedOfWhole(answer: ResultHead, parts: readonly PartitionRecord[]): VersionVector | undefined {
    const [known, ...others] = parts.flatMap((part) => this.#committedIn(part) ?? []);
    for (const other of others) known?.join(other);
    return known && parseSessionTokens(answer.sessionToken, [answer.rangeId])?.meet(known);
  }

  /** Resolves when the whole quorum set holds the writes that the result depends on. */
  async #committed(answer: ResultHead | FeedResult | JointResult, effect: string): Promise<void> {
    if ('parts' in answer)
      return void (await Promise.all(answer.parts.map(({ head }) => this.#committed(head, effect))));
    const { directory, gate } = this.#options;
    const container = directory.state.containers[answer.containerRid];
    const isFeed = 'rows' in answer;
    const waits: Promise<void>[] = [];
    for (const record of container?.partitions ?? []) {
      // A feed may have read several ranges, so wait for all of them. The unread ones add little delay.
      if (!isFeed && !isFrom(record, answer.rangeId)) continue;
      for (const number of lineOf(record)) {
        const wait = gate.committed(number, isFeed ? undefined : answer.basedOn);
        if (wait !== undefined) waits.push(this.#waitAtMost(wait, effect));
      }
    }
    await Promise.all(waits);
  }

  async #waitAtMost(wait: CommitWait, effect: string): Promise<void> {
    const { runtime, commitTimeoutMs, extraMs } = this.#options;
    let cancelTimer: () => void = () => undefined;
    const tooLate = new Promise<'too late'>((resolve) => {
      const giveUp = () => resolve('too late');
      cancelTimer = runtime.after(commitTimeoutMs, () => {
        if (extraMs?.()) cancelTimer = runtime.after(extraMs(), giveUp);
        else giveUp();
      });
    });
    const outcome = await Promise.race([wait.promise, tooLate]);
    cancelTimer();
    if (outcome === undefined) return;
    wait.cancel();
    // The write is durable here, and may still be committed later.
    throw new DatabaseError(
      'RequestTimeout',
      `Not every region that has to has confirmed in time; ${effect}.`,
    );
  }
}

/**
 * Whether the partition is the named range or descends from it. An LSN of a parent is valid in its children.
 */
function isFrom({ id, parents }: PartitionRecord, rangeId: string): boolean {
  return id === rangeId || parents.includes(rangeId);
}

/** A partition and its ancestors: the account state may show a split before this region has applied it. */
function lineOf({ number, ancestors = [] }: PartitionRecord): readonly PartitionNumber[] {
  return [number, ...ancestors];
}

/**
 * Errors after which the next region is asked. Another region's 404/1002 comes before the deadline, and would
 * make the client drop its session token.
 */
const UNANSWERED: readonly ErrorCode[] = [
  'ServiceUnavailable',
  'OwnerNotFound',
  'RequestTimeout',
  'ReadSessionNotAvailable',
  'RegionGone',
];

/** The lease applies to opening a transaction's snapshot, which does not change afterwards. */
function readsOpenSnapshot({ kind, request }: ForwardedCall): boolean {
  return kind !== 'beginTransaction' && 'transaction' in request && request.transaction !== undefined;
}
