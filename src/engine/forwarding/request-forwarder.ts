/**
 * Forwards a client's whole request to the same API in the region that decides it. That region evaluates the
 * request's filters and conditions, and charges and counts it. So a distant writer needs one round trip, and
 * cannot lose again and again to nearer ones.
 *
 * The sender has authenticated the client. The answer names the positions of the partitions that the request
 * has used, and the sender replies once replication has brought it there.
 *
 * Within a region, a write of one logical partition travels the same way, to the process that leads its
 * shard. Its items then stay where they are, and its writer needs one round trip however many others it has.
 */

import {
  type AccountState,
  type ContainerRecord,
  clusterVersionOf,
  type Decider,
  deciderOf,
  demandWriteRole,
  mergesAll,
  regionServing,
  shardNumbers,
} from '../../account/index.ts';
import { assert } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { Runtime } from '../../runtime/index.ts';
import { decidesConditions, hasRivalWriters } from '../catalog/merge-policy.ts';
import type { Engine } from '../engine.ts';
import { decidesNow, homedPartitions, homeMoved, RETRY_SHARE, untilDecided } from '../links/deciders.ts';
import { answerOf } from '../links/forwarder.ts';
import type { LongRequests } from '../links/long-requests.ts';
import { Outages } from '../links/outages.ts';
import type {
  ForwardedRequest,
  Outcome,
  Place,
  Position,
  RequestHandlers,
  Subject,
} from '../links/questions.ts';
import type { ContainerPath } from '../messages.ts';
import { shardFor } from '../routing/shard-router.ts';
import { lacksWrites, notApplied } from './positions.ts';
import { INDEXES_API, type IndexQuestion, QUORUM_API, RegionQuorums } from './region-quorums.ts';
import { RegionShards, unlessMissing, unlessRefused } from './region-shards.ts';

interface RequestForwarderOptions {
  readonly runtime: Runtime;
  /** Reaches all shards of the region. */
  readonly engine: Engine;
  /** The engine of the shard whose APIs use this forwarder. */
  readonly own: Engine;
  /** Whether this process leads the region's copy of a shard. By default it leads all. */
  readonly leads?: ((shard: number) => boolean) | undefined;
}

/** The instance of an API that has answered a request. */
export interface Destination extends Pick<Decider, 'region' | 'kind'> {
  readonly shard: number;
}

/** An API's answer as plain data, and the places whose state the client may have learned from it. */
export interface Served {
  readonly answer: unknown;
  readonly places: readonly Place[];
}

/** A message of `offer`, for the API of that name. */
export interface ShardMessage {
  readonly api: string;
  readonly message: unknown;
}

interface Limit {
  /**
   * The request's timeout, by default that of an operation. It ends each wait for replication. A long request
   * may run for longer, and then has all of this time again to wait for its writes.
   */
  readonly timeoutMs?: number | undefined;
}

interface Sending extends Limit {
  /** Places that the request reads, and whose writes in this region it must see. */
  readonly after?: readonly Place[];
  /** Places that the requests which continue it may read. The receiver's API learns which of them lag. */
  readonly expected?: readonly Place[];
  /** Called before each attempt. Its error ends the request. */
  readonly onSend?: (to: Destination) => void;
}

/** Bounds the memory of the requests that wait for a silent region. */
const WAITING_MAX = 16_384;
/** Writes that left just before a request arrive within this time after it, unless replication lags. */
const EXPECTED_WAIT_MS = 50;
/** The cluster version from which a receiver knows `expected`. */
const EXPECTED_VERSION = 4;
/** The cluster version from which a shard's leader takes the messages of `offer`. */
const SHARD_VERSION = 4;
/** The name under which a shard listens for those. */
export const SHARD_API = 'shard';
const HELD = Symbol('held');

export class RequestForwarder {
  readonly longRequests: LongRequests;
  readonly quorums: RegionQuorums;
  readonly #shards: RegionShards;
  readonly #engine: Engine;
  readonly #own: Engine;
  readonly #timing: { readonly runtime: Runtime; readonly operationTimeoutMs: number };
  readonly #handlers: RequestHandlers;
  readonly #outages: Outages;
  readonly #leads: (shard: number) => boolean;
  #waiting = 0;

  constructor({ runtime, engine, own, leads = () => true }: RequestForwarderOptions) {
    assert(own.inbox !== undefined, 'a shard has its own engine');
    this.#engine = engine;
    this.#own = own;
    this.#leads = leads;
    this.#outages = new Outages(runtime);
    this.#timing = { runtime, operationTimeoutMs: own.inbox.operationTimeoutMs };
    this.longRequests = own.inbox.longRequests;
    this.#handlers = own.inbox.handlers;
    this.#shards = new RegionShards(runtime, engine, own);
    this.quorums = new RegionQuorums({ runtime, engine, shards: this.#shards, ...own.inbox });
    this.listen(QUORUM_API, async (places: readonly Place[]) => ({ answer: undefined, places }));
    this.listen(INDEXES_API, async ({ path, revision }: IndexQuestion) => ({
      answer: engine.account.revision < revision ? 0 : (await engine.resources.usage(path)).indexPercent,
      places: [],
    }));
  }

  /** Whether any database or container has a home, or is about to get one. */
  get hasHomes(): boolean {
    return hasHomes(this.#engine.account);
  }

  /** The container's home. One that does not exist yet will have its database's. */
  homeOf(path: ContainerPath): Decider | undefined {
    if (!this.hasHomes) return undefined;
    const decider = this.#deciderFor({ path });
    return decider.kind === 'home' ? decider : undefined;
  }

  /** False if every write is local, whatever its container. */
  get mayDecide(): boolean {
    return hasRivalWriters(this.#engine.account) || this.hasHomes;
  }

  /** Whether writes with a condition must be `isSerial`. A missing container follows its database. */
  decidesConditions(path: ContainerPath): boolean {
    const { account, resources } = this.#engine;
    if (this.#own.inbox?.isStrict || !hasRivalWriters(account)) return false;
    const container = this.#shards.containerAt(path);
    const database = container ? undefined : unlessMissing(() => resources.databaseOf(path.database));
    return database?.home !== false && decidesConditions(account, container);
  }

  /** The container, if it exists and `decidesConditions` holds. */
  decidingContainer(path: ContainerPath): ContainerRecord | undefined {
    const { account } = this.#engine;
    if (this.#own.inbox?.isStrict || !hasRivalWriters(account)) return undefined;
    const container = this.#shards.containerAt(path);
    return container && decidesConditions(account, container) ? container : undefined;
  }

  /** Whether the user has chosen that every write of the container is local. */
  mergesAll(path: ContainerPath): boolean {
    const { account } = this.#engine;
    const container = hasRivalWriters(account) ? this.#shards.containerAt(path) : undefined;
    return container !== undefined && mergesAll(account, container);
  }

  /** Whether a request must go through `send` before it may run here. */
  isNeeded(subject: Subject): boolean {
    const { account, region } = this.#engine;
    if (subject.isSerial !== true && subject.isForwardable !== true && !hasHomes(account)) return false;
    return this.#isHeld(subject) || !decidesNow(this.#deciderFor(subject), region);
  }

  /**
   * Whether the last request has failed to reach the subject's decider, so that one which can do without it
   * need not wait. Finds out in the background whether it answers again.
   */
  isCutOffFrom(subject: Subject): boolean {
    const { region } = this.#deciderFor(subject);
    if (!this.#outages.has(region) || region === this.#engine.region) return false;
    if (this.#own.inbox?.isLinked(region)) return false;
    void this.tell(region, QUORUM_API, [], []).then((isHeard) => isHeard && this.#outages.end(region));
    return true;
  }

  /**
   * The answer of the API in the region that decides; undefined if that has become this one.
   * @throws DatabaseError `ServiceUnavailable` if the request had no effect, `RequestTimeout` if it may have
   * had one, and as `demandWriteRole` for this region.
   */
  async send<A>(
    api: string,
    subject: Subject,
    message: unknown,
    sending: Sending = {},
  ): Promise<A | undefined> {
    const engine = this.#engine;
    if (this.#waiting >= WAITING_MAX)
      throw new DatabaseError('ServiceUnavailable', 'Too many requests wait for another region.');
    const find = (): Decider => {
      if (subject.isForwardable !== true) demandWriteRole(engine.account, engine.region);
      return this.#deciderFor(subject);
    };
    let attempts = 0;
    let sinceMs = 0;
    const attempt = async ({ region, kind }: Decider): Promise<A | typeof HELD | undefined> => {
      if (this.#isHeld(subject)) return HELD;
      const shard = this.#shardTowards(region, subject, attempts++);
      // Where every shard has failed over, each operation finds its own way.
      if (region === engine.region || shard === undefined) return undefined;
      const to = { region, kind, shard };
      const needs = await this.#needsOf(subject, sending);
      sending.onSend?.(to);
      const { revision } = engine.account;
      return this.#ask(to, { kind: 'request', api, message, subject, revision, ...needs }, sinceMs, sending);
    };
    this.#waiting++;
    try {
      for (;;) {
        sinceMs = this.#timing.runtime.monotonicMs();
        const answer = await untilDecided(this.#timing, { outages: this.#outages, sinceMs, find, attempt });
        if (answer !== HELD) return answer;
        await this.longRequests.awaitRelease(subject.path);
      }
    } finally {
      this.#waiting--;
    }
  }

  /**
   * Offers a write of one logical partition as data. If another process leads its shard, this resolves with
   * the answer of the API there, whose engine reaches all shards and so can follow a move. Undefined, at once
   * or later, means that the write has had no effect, and that the caller must run it. Either function may
   * withdraw the offer with undefined, and is called only if needed.
   * @throws DatabaseError `ServiceUnavailable` if the shard has no leader, `RequestTimeout` if the write may
   * have had its effect.
   */
  offer<A>(
    api: string,
    placeOf: () => Place | undefined,
    messageOf: () => object | undefined,
  ): Promise<A | undefined> | undefined {
    const { account, region } = this.#engine;
    const place = account.shards === undefined ? undefined : placeOf();
    const container = place && this.#shards.containerAt(place.path);
    if (place === undefined || container === undefined) return undefined;
    const shard = shardFor(container, place);
    if (this.#leads(shard) || clusterVersionOf(account) < SHARD_VERSION) return undefined;
    const message = regionServing(account, shard, region) === region ? messageOf() : undefined;
    return message && this.#sendToShard(api, place, message);
  }

  async #sendToShard<A>(api: string, place: Place, message: object): Promise<A | undefined> {
    const { forwarding, region } = this.#engine;
    const sent: ShardMessage = { api, message };
    // The router itself lets the shard wait for this process's revision.
    const request = {
      kind: 'request',
      api: SHARD_API,
      message: sent,
      subject: undefined,
      after: [],
      revision: 0,
    } as const;
    try {
      return answerOf(await forwarding.forward(place, region, request)) as A | undefined;
    } catch (error) {
      if (!(error instanceof DatabaseError)) throw error;
      // Here the request meets any refusal again, and its API reports that as usual.
      if (!['ServiceUnavailable', 'RequestTimeout', 'InternalServerError'].includes(error.code))
        return undefined;
      throw error;
    }
  }

  /** As `send`, for a request that needs the state which an earlier one has left at `to`. */
  continueAt<A>(to: Destination, api: string, message: unknown, limit: Limit = {}): Promise<A> {
    const { revision } = this.#engine.account;
    const sinceMs = this.#timing.runtime.monotonicMs();
    return untilDecided(this.#timing, {
      outages: this.#outages,
      sinceMs,
      find: () => ({ ...to, awaited: [] }),
      attempt: () =>
        this.#ask(
          to,
          { kind: 'request', api, message, subject: undefined, after: [], revision },
          sinceMs,
          limit,
        ),
    });
  }

  /** Whether the API in `region` has got the message. That region first waits until it has `after`. */
  async tell(region: string, api: string, message: unknown, after: readonly Position[]): Promise<boolean> {
    const { revision } = this.#engine.account;
    const request = { kind: 'request', api, message, subject: undefined, after, revision } as const;
    const to = { region, shard: this.#shards.ownShard };
    const outcome = await this.#shards.forward(to, request).catch(unlessRefused);
    return outcome !== undefined && 'answer' in outcome;
  }

  /** What this region has on disk of the places. Leaves out a shard that does not answer. */
  positionsOf(places: readonly Place[]): Promise<Position[]> {
    return this.#shards.positionsOf(places);
  }

  /** Waits until this region has the positions. False after `waitMs`, or if replication stalls. */
  reach(positions: readonly Position[], waitMs: number): Promise<boolean> {
    return this.#shards.reach(positions, waitMs);
  }

  /**
   * Answers other regions' requests. If `serve` rejects with `HomeMoved`, the sender repeats its request.
   * `lacking` are the writes of `Sending.expected` that this region does not have yet.
   */
  listen<M>(api: string, serve: (message: M, lacking: readonly Position[]) => Promise<Served>): void {
    const { region } = this.#engine;
    this.#handlers.set(api, async ({ subject, message, after, waitMs, expected }): Promise<Outcome> => {
      if (after.length > 0 && !(await this.#shards.reach(after, waitMs))) throw lacksWrites(region);
      const lacking = expected === undefined ? [] : await this.#shards.lacking(expected, EXPECTED_WAIT_MS);
      if (subject !== undefined) {
        demandWriteRole(this.#engine.account, region);
        if (this.#isHeld(subject) || !decidesNow(this.#deciderFor(subject), region)) throw homeMoved(region);
      }
      const { answer, places } = await serve(message as M, lacking);
      return { answer, positions: await this.#shards.positionsOf(places) };
    });
  }

  /** A request with a condition sees its region's earlier writes, which may have been local. */
  async #needsOf(subject: Subject, sending: Sending): Promise<Pick<ForwardedRequest, 'after' | 'expected'>> {
    const { expected, after: read = [] } = sending;
    const { path, partitionKey, isSerial } = subject;
    const after = isSerial === true && this.mayDecide ? [{ path, partitionKey }, ...read] : read;
    const of = async (places: readonly Place[]) =>
      places.length === 0 ? [] : this.#shards.positionsOf(places);
    if (expected === undefined || clusterVersionOf(this.#engine.account) < EXPECTED_VERSION)
      return { after: await of([...after, ...(expected ?? [])]) };
    const [needed, wanted] = await Promise.all([of(after), of(expected)]);
    return { after: needed, expected: wanted };
  }

  async #ask<A>(to: Destination, request: ForwardedRequest, sinceMs: number, limit: Limit): Promise<A> {
    const { runtime, operationTimeoutMs } = this.#timing;
    const { timeoutMs = operationTimeoutMs } = limit;
    const leftMs = (): number => sinceMs + timeoutMs - runtime.monotonicMs();
    const outcome = await this.#shards.forward(to, { waitMs: leftMs(), ...request });
    const { positions = [] } = outcome;
    // An answer often overtakes its writes, so one that comes at the last moment still waits briefly.
    const leastMs = request.subject?.isLong === true ? timeoutMs : timeoutMs * (1 - RETRY_SHARE);
    if (!(await this.#shards.reach(positions, Math.max(leftMs(), leastMs))) && to.kind !== 'writer')
      throw notApplied(to.region);
    return answerOf(outcome) as A;
  }

  #isHeld({ path, isLong }: Subject): boolean {
    return isLong === true && this.longRequests.holds(path);
  }

  #deciderFor({ path, isSerial = false, isForwardable = false }: Subject): Decider {
    const { account, region, resources } = this.#engine;
    if (!hasHomes(account)) return deciderOf(account, { region, isSerial, isForwardable });
    const container = this.#shards.containerAt(path);
    const database = container ? undefined : unlessMissing(() => resources.databaseOf(path.database));
    return deciderOf(account, { region, container, database, isSerial, isForwardable });
  }

  /**
   * A shard has links only to its own copies in other regions. Attempts alternate between this shard and the
   * subject's, so that a request depends on no shard but the one with its data.
   */
  #shardTowards(to: string, subject: Subject, attempt: number): number | undefined {
    const { account, region } = this.#engine;
    if (account.shards === undefined) return 0;
    const isLinked = (shard: number): boolean =>
      [region, to].every((one) => regionServing(account, shard, one) === one);
    const container = this.#shards.containerAt(subject.path);
    const own = this.#own.account.shard ?? 0;
    const data = container === undefined ? own : shardFor(container, subject);
    const preferred = (subject.partitionKey === undefined ? [own, data] : [data]).filter(isLinked);
    return preferred[attempt % preferred.length] ?? shardNumbers(account).find(isLinked);
  }
}

const databaseHomes = new WeakMap<AccountState['databases'], boolean>();

function hasHomes(account: AccountState): boolean {
  const { databases, multipleWriteRegions } = account;
  if (!multipleWriteRegions) return false;
  let known = databaseHomes.get(databases);
  if (known === undefined) {
    known = Object.values(databases).some(({ home }) => home !== undefined);
    databaseHomes.set(databases, known);
  }
  return known || Boolean(account.homeNotice) || homedPartitions(account).size > 0;
}

/**
 * The engine for requests from other regions. Their writes follow a handover even if this region loses its
 * write role, because that refusal is not meant for another region's client.
 */
export function withForwardableWrites(engine: Engine): Engine {
  const { items } = engine;
  return {
    ...engine,
    get account() {
      return engine.account;
    },
    items: {
      ...items,
      create: (write) => items.create({ isForwardable: true, ...write }),
      modify: (target, ...rest) => items.modify({ isForwardable: true, ...target }, ...rest),
      transact: (scope, ...rest) => items.transact({ isForwardable: true, ...scope }, ...rest),
      transactMany: (scope, ...rest) => items.transactMany({ isForwardable: true, ...scope }, ...rest),
    },
  };
}
