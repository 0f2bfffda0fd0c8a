/**
 * Items as the account's consistency level promises them: who may answer a read, how long answers wait for
 * other regions, and what that costs. At Session and below there is nothing to add.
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
import type { Runtime } from '../../runtime/index.ts';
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
import { ResultError } from '../requests/result-error.ts';
import type { ForwardedCall, Forwarder } from './forwarding.ts';
import { hedgedRequest } from './hedged-request.ts';
import type { CommitWait, LevelGate } from './level-gate.ts';
import { sessionDemand, sessionTokenOf } from './request-gate.ts';

export interface LevelItemsOptions {
  readonly directory: Directory;
  readonly region: string;
  readonly gate: LevelGate;
  /** Resolves when fenced writes have been rolled back; undefined when none has to be. */
  readonly rolledBack?: () => Promise<void> | undefined;
  /** Undefined for items that answer forwarded requests: those go no further. */
  readonly forwarder: Forwarder | undefined;
  readonly runtime: Runtime;
  /** Repeats a read of the change feed, without `waitMs`, until it finds a change. */
  readonly poll: (request: ChangeRequest, read: Items['changes']) => Promise<ChangeResult>;
  /** How long an answer waits for other regions, in milliseconds. */
  readonly commitTimeoutMs: number;
}

/** A read at these levels asks two replicas where weaker ones ask one. */
const QUORUM_READ_FACTOR = 2;

/** Refusals that tell nothing of what is stored; all others wait like answers do. */
const TELLING_NOTHING: readonly ErrorCode[] = [
  'ReadSessionNotAvailable',
  'RequestTimeout',
  'ServiceUnavailable',
];

export class LevelItems implements Items {
  readonly #inner: Items;
  readonly #options: LevelItemsOptions;

  constructor(inner: Items, options: LevelItemsOptions) {
    this.#inner = inner;
    this.#options = options;
  }

  // --- reads -------------------------------------------------------------------------------------------

  read(target: ItemTarget): ItemResult | Promise<ItemResult> {
    if (this.#options.gate.kind === 'none') return this.#inner.read(target);
    return this.#read(target, { kind: 'read', request: target }, async () => this.#inner.read(target));
  }

  list(scope: FeedScope): Promise<FeedResult> {
    if (this.#options.gate.kind === 'none') return this.#inner.list(scope);
    return this.#read(scope, { kind: 'list', request: scope }, () => this.#inner.list(scope));
  }

  query(request: QueryRequest): Promise<FeedResult> {
    if (this.#options.gate.kind === 'none') return this.#inner.query(request);
    return this.#read(request, { kind: 'query', request }, () => this.#inner.query(request));
  }

  changes(request: ChangeRequest): Promise<ChangeResult> {
    // Each read of a long poll needs its own lease, and a forwarded read must not wait.
    if (request.waitMs !== undefined) return this.#options.poll(request, (once) => this.changes(once));
    if (this.#options.gate.kind === 'none') return this.#inner.changes(request);
    return this.#read(request, { kind: 'changes', request }, () => this.#inner.changes(request));
  }

  scan(request: ScanRequest): Promise<ScanResult> {
    if (this.#options.gate.kind === 'none') return this.#inner.scan(request);
    return this.#read(request, { kind: 'scan', request }, () => this.#inner.scan(request));
  }

  readMany(request: ReadManyRequest): Promise<ReadManyResult> {
    if (this.#options.gate.kind === 'none') return this.#inner.readMany(request);
    return this.#read(request, { kind: 'readMany', request }, () => this.#inner.readMany(request));
  }

  /** The level applies to opening a snapshot, which does not change afterwards. */
  snapshot(request: SnapshotRequest): Promise<SnapshotResult> {
    if (this.#options.gate.kind === 'none' || 'read' in request) return this.#inner.snapshot(request);
    return this.#read(request, { kind: 'snapshot', request }, () => this.#inner.snapshot(request));
  }

  async #read<A extends ItemResult | FeedResult>(
    context: RequestContext,
    call: ForwardedCall,
    ask: () => Promise<A>,
  ): Promise<A> {
    const { gate, directory } = this.#options;
    const level = this.#levelOf(context);
    if (!isStronger(level, 'Session')) return ask();
    // A lease is worth what was here when it was held, so it is looked at first. BoundedStaleness on a
    // Strong account promises no bound of its own, as with the original.
    const needsLease = gate.kind === 'bounded' || level === 'Strong';
    // Whoever forwarded the request charges for the answer, and may have done so for its session token only.
    const factor = this.#options.forwarder === undefined ? 1 : QUORUM_READ_FACTOR;
    const rollback = this.#options.rolledBack?.();
    if (rollback !== undefined) await rollback;
    const { generation } = directory.state.fencing;
    try {
      let answering: Promise<A>;
      if (needsLease && !gate.holdsLease()) answering = this.#askOthers<A>(call);
      else if (level === 'Strong')
        answering = this.#unlessFenced(this.#onceCommitted(ask(), context), generation);
      else answering = ask();
      const answer = await answering;
      return { ...answer, charge: answer.charge * factor };
    } catch (error) {
      if (directory.state.fencing.generation > generation) return this.#read(context, call, ask);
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

  // --- writes ------------------------------------------------------------------------------------------

  create(write: ItemWrite): Promise<ItemResult> {
    return this.#write(() => this.#inner.create(write), write);
  }

  upsert(write: ItemWrite): Promise<ItemResult> {
    return this.#write(() => this.#inner.upsert(write), write);
  }

  replace(target: ItemTarget, body: Buffer): Promise<ItemResult> {
    return this.#write(() => this.#inner.replace(target, body), target);
  }

  patch(target: ItemTarget, body: Buffer): Promise<ItemResult> {
    return this.#write(() => this.#inner.patch(target, body), target);
  }

  delete(target: ItemTarget): Promise<ItemResult> {
    return this.#write(() => this.#inner.delete(target), target);
  }

  modify(target: ModifyTarget, change: (current: Item | undefined) => Change): Promise<ItemResult> {
    return this.afterCommit(this.#inner.modify(target, change), target);
  }

  transact(scope: PartitionScope, body: (transaction: ItemTransaction) => void): Promise<ResultHead> {
    return this.withLease(() => this.#inner.transact(scope, body), scope);
  }

  /** Triggers may read whatever they like. */
  #write(run: () => Promise<ItemResult>, request: ItemWrite | ItemTarget): Promise<ItemResult> {
    return request.triggers === undefined ? this.afterCommit(run(), request) : this.withLease(run, request);
  }

  deletePartitionKey(scope: FeedScope): Promise<ResultHead> {
    return this.afterCommit(this.#inner.deletePartitionKey(scope), scope);
  }

  /** A batch that failed tells what is stored, too. */
  batch(request: BatchRequest): Promise<BatchResult> {
    const run = () => this.#inner.batch(request);
    const reads = request.operations.some(({ kind }) => kind === 'read');
    return reads ? this.withLease(run, request) : this.afterCommit(run(), request);
  }

  /** A transaction that reads. One of several write regions needs a lease for that, and cannot pass it on. */
  withLease<A extends ResultHead>(run: () => Promise<A>, context: RequestContext): Promise<A> {
    const { gate, directory, region } = this.#options;
    const needsLease = this.#levelOf(context) === 'BoundedStaleness' && takesWrites(directory.state, region);
    if (gate.kind !== 'bounded' || !needsLease || gate.holdsLease()) return this.afterCommit(run(), context);
    return Promise.reject(
      new DatabaseError('ServiceUnavailable', `The region '${region}' holds no read lease.`),
    );
  }

  /**
   * The answer once what it rests on is committed. A refusal that tells what is stored waits too: that may
   * be a write which is not committed yet.
   */
  afterCommit<A extends ResultHead>(answering: Promise<A>, context: RequestContext): Promise<A> {
    if (this.#options.gate.kind !== 'strong') return answering;
    const { generation, isDue } = this.#options.directory.state.fencing;
    // A write waits for a fence that is due before it looks at any item.
    return this.#unlessFenced(this.#onceCommitted(answering, context), generation + (isDue ? 1 : 0));
  }

  /**
   * Fails an operation that a forced failover overtakes. Its result may rest on a write that is fenced, and
   * the commit position passes fenced writes too once all regions have them.
   */
  #unlessFenced<A>(answering: Promise<A>, generation: number): Promise<A> {
    const { directory, region } = this.#options;
    return new Promise((resolve, reject) => {
      const fail = (reason: string) =>
        reject(new DatabaseError('RequestTimeout', `${reason}; the outcome of the operation is unknown.`));
      const stopListening = directory.onChange(({ fencing, regions }) => {
        if (findRegion({ regions }, region)?.phase === 'offline')
          fail(`The region '${region}' was taken offline`);
        else if (fencing.generation > generation) fail('The write region was replaced');
      });
      void answering.then(resolve, reject).then(stopListening);
    });
  }

  #onceCommitted<A extends ResultHead>(answering: Promise<A>, context: RequestContext): Promise<A> {
    return answering.then(
      async (answer) => {
        await this.#committed(answer);
        const sessionToken = this.#committedToken(answer, context);
        return sessionToken === undefined ? answer : { ...answer, sessionToken };
      },
      async (error: unknown) => {
        if (!(error instanceof ResultError)) throw error;
        if (!TELLING_NOTHING.includes(error.code)) await this.#committed(error.head);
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
    const parts =
      state.containers[answer.containerRid]?.partitions.filter((one) => isFrom(one, rangeId)) ?? [];
    const [record] = parts;
    const vector = record?.id === rangeId ? this.#committedIn(record) : this.#committedOfWhole(answer, parts);
    if (record === undefined || vector === undefined) return undefined;
    // Others may know sooner what is committed, and a session never goes back.
    const demand = sessionDemand(record, context);
    if (demand !== undefined) vector.join(demand);
    return sessionTokenOf(state, rangeId, vector);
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
  async #committed(answer: ResultHead | FeedResult): Promise<void> {
    const { directory, gate } = this.#options;
    const container = directory.state.containers[answer.containerRid];
    const isFeed = 'rows' in answer;
    const waits: Promise<void>[] = [];
    for (const record of container?.partitions ?? []) {
      // A feed may have read more than one range, and what others have that it did not read is soon there.
      if (!isFeed && !isFrom(record, answer.rangeId)) continue;
      for (const number of lineOf(record)) {
        const wait = gate.committed(number, isFeed ? undefined : answer.basedOn);
        if (wait !== undefined) waits.push(this.#waitAtMost(wait));
      }
    }
    await Promise.all(waits);
  }

  async #waitAtMost(wait: CommitWait): Promise<void> {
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
      'Not every region that has to has confirmed in time; the outcome of the operation is unknown.',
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
