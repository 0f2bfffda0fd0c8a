/**
 * Requests that count regions: CQL's consistency levels, and MongoDB's write concerns and majority reads.
 *
 * All rest on one *exchange* of positions, which takes a round trip. This region names the writes that it has
 * of some partitions. Another region answers once it has those on disk too, and names its own. All regions
 * are asked at once, so the nearest ones make up the quorum.
 *
 * A write waits for an exchange. A read also waits until replication has brought the writes that the answers
 * name, so it sees each write whose quorum overlaps its own. And it returns only rows that a quorum has, so
 * that no later read goes back.
 */
import {
  clusterVersionOf,
  type RegionRecord,
  regionServing,
  servingRegions,
  shardNumbers,
} from '../../account/index.ts';
import { type Origin, withoutLanes } from '../../causality/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { type Runtime, sleep, waitUntil } from '../../runtime/index.ts';
import type { Engine } from '../engine.ts';
import type { ForwardedRequest, Outcome, Place, Position } from '../links/questions.ts';
import type { ContainerPath } from '../messages.ts';
import { recordsAt } from './positions.ts';
import { type RegionShards, unlessRefused } from './region-shards.ts';
import { RegionVectors } from './region-vectors.ts';

interface RegionQuorumsOptions {
  readonly runtime: Runtime;
  readonly engine: Engine;
  readonly shards: RegionShards;
  readonly operationTimeoutMs: number;
  readonly isLinked: (region: string) => boolean;
}

export interface Quorum {
  readonly places: readonly Place[];
  /** How many regions must take part, this one included. */
  readonly size: number;
  /** For each wait. By default, the timeout of an operation. */
  readonly timeoutMs?: number;
}

/** Asks how much of a container's indexes a region has built, as they are defined from `revision` on. */
export interface IndexQuestion {
  readonly path: ContainerPath;
  readonly revision: number;
}

/** Too few regions are reachable (`ServiceUnavailable`), or have answered in time (`RequestTimeout`). */
export class QuorumError extends DatabaseError {
  /** Both count this region too. */
  readonly regions: { readonly required: number; readonly answered: number };

  constructor(code: 'ServiceUnavailable' | 'RequestTimeout', required: number, answered: number) {
    const state = code === 'RequestTimeout' ? 'answered in time' : 'can be reached';
    super(code, `The request needs ${required} regions, and only ${answered} ${state}.`);
    this.regions = { required, answered };
  }
}

/** Whether the region counts for the quorum now. */
type Attempt = (region: RegionRecord, attempts: number) => Promise<boolean>;

/** The name under which regions answer an exchange, and the cluster version that has introduced it. */
export const QUORUM_API = 'quorum';
const EXCHANGE_VERSION = 4;
/** The name under which regions answer an `IndexQuestion`. */
export const INDEXES_API = 'indexes';
const RETRY_MS_MIN = 2;
const RETRY_MS_MAX = 250;
const TAKEOVER_POLL_MS = 20;

export class RegionQuorums {
  readonly #options: RegionQuorumsOptions;
  /** By origin, because a wiped region has a new one. */
  readonly #held = new Map<Origin, RegionVectors>();

  constructor(options: RegionQuorumsOptions) {
    this.#options = options;
  }

  /** Asks only the regions to which no healthy link leads. @throws QuorumError `ServiceUnavailable` */
  async demandReachable(quorum: Quorum, others = this.#othersOf(quorum)): Promise<void> {
    const { isLinked } = this.#options;
    if (1 + others.filter(({ name }) => isLinked(name)).length >= quorum.size) return;
    const answers = async (name: string, attempts: number): Promise<boolean> =>
      (await this.#exchange(name, [], [], attempts)) !== undefined;
    const isReachable: Attempt = async ({ name }) =>
      isLinked(name) || (await answers(name, 0)) || (this.#linksTo(name).length > 1 && answers(name, 1));
    const answered = await this.#gather(quorum, others, isReachable, 1);
    if (answered < quorum.size) throw new QuorumError('ServiceUnavailable', quorum.size, answered);
  }

  /**
   * Waits until a quorum has all writes of the places that this region has now, and those of `written`.
   * @throws QuorumError `RequestTimeout`
   */
  async confirm(quorum: Quorum, written: readonly Position[] = []): Promise<void> {
    await this.#spread(quorum, this.#othersOf(quorum), [...(await this.#positionsOf(quorum)), ...written]);
  }

  /**
   * Whether, within the time, the other regions of a quorum have built the indexes that the container has
   * here. `onPercent` gets each answer.
   */
  async haveIndexes(
    path: ContainerPath,
    terms: Omit<Quorum, 'places'>,
    onPercent: (region: string, percent: number) => void,
  ): Promise<boolean> {
    const quorum = { ...terms, places: [{ path }] };
    const message: IndexQuestion = { path, revision: this.#options.engine.account.revision };
    const hasBuilt: Attempt = async ({ name }, attempts) => {
      const outcome = await this.#ask(name, { api: INDEXES_API, message, after: [] }, attempts);
      if (outcome === undefined || !('answer' in outcome)) return false;
      onPercent(name, outcome.answer as number);
      return outcome.answer === 100;
    };
    return (await this.#gather(quorum, this.#othersOf(quorum), hasBuilt, Infinity)) >= quorum.size;
  }

  async #spread(quorum: Quorum, others: readonly RegionRecord[], after: readonly Position[]): Promise<void> {
    const holds = ({ origin }: RegionRecord): boolean =>
      this.#heldBy(origin).covers(this.#options.engine.account, after);
    if (1 + others.filter(holds).length >= quorum.size) return;
    await this.#demand(quorum, others, async (region, attempts) => {
      if (!holds(region)) await this.#learn(region, quorum, after, attempts);
      return holds(region);
    });
  }

  /**
   * Waits until this region has the writes of the places that another one has now.
   * @throws QuorumError `RequestTimeout`
   */
  async catchUpWith(name: string, scope: Omit<Quorum, 'size'>): Promise<void> {
    const region = this.#options.engine.account.regions.filter((one) => one.name === name);
    await this.#catchUp({ ...scope, size: 2 }, region);
  }

  /**
   * Waits until the region `name` has each write of the places whose quorum overlaps this one.
   * @throws QuorumError
   */
  async collectIn(name: string, quorum: Quorum): Promise<void> {
    const others = this.#othersOf(quorum);
    const target = others.filter((one) => one.name === name);
    await this.demandReachable(quorum);
    if (target.length === 0) return this.#catchUp(quorum, others);
    // This region and the target are two members of the quorum.
    const [pair, rest] = [{ ...quorum, size: 2 }, others.filter((one) => one.name !== name)];
    await this.demandReachable(pair, target);
    if (quorum.size > 2) await this.#catchUp({ ...quorum, size: quorum.size - 1 }, rest);
    await this.#spread(pair, target, await this.#positionsOf(quorum));
  }

  #catchUp(quorum: Quorum, others: readonly RegionRecord[]): Promise<void> {
    return this.#demand(quorum, others, async (other, attempts) => {
      const theirs = await this.#learn(other, quorum, [], attempts);
      return theirs !== undefined && this.#options.shards.reach(theirs);
    });
  }

  /**
   * The result of `read`, which runs a second time if the exchange has brought new writes. Only a result that
   * differs from the first may need a second exchange, as a digest mismatch does in Cassandra.
   * @throws QuorumError `RequestTimeout`
   */
  async read<R>(quorum: Quorum, read: () => Promise<R>, isSame: (one: R, other: R) => boolean): Promise<R> {
    for (;;) {
      const { generation } = this.#options.engine.account.fencing;
      const result = await this.#readOnce(quorum, read, isSame);
      if (await this.hasNoFenceSince(generation, quorum)) return result;
    }
  }

  /**
   * A quorum also has the entries that a takeover cancels. So what a read has shown holds only if no fence
   * was set since it began. Waits for a takeover that still runs. @throws QuorumError `RequestTimeout`
   */
  async hasNoFenceSince(generation: number, { size, timeoutMs }: Quorum): Promise<boolean> {
    const { runtime, engine, operationTimeoutMs } = this.#options;
    const isSettled = (): boolean => engine.account.fencing.deposedAt === undefined;
    const waiting = { pollMs: TAKEOVER_POLL_MS, timeoutMs: timeoutMs ?? operationTimeoutMs };
    if (!isSettled() && !(await waitUntil(runtime, isSettled, waiting)))
      throw new QuorumError('RequestTimeout', size, 1);
    return engine.account.fencing.generation === generation;
  }

  async #readOnce<R>(quorum: Quorum, read: () => Promise<R>, isSame: (a: R, b: R) => boolean): Promise<R> {
    const { engine, shards } = this.#options;
    const before = await this.#positionsOf(quorum);
    const seen = new RegionVectors().note(engine.account, before);
    const first = await read();
    const after = await this.#positionsOf(quorum);
    let hasNews = false;
    await this.#demand(quorum, this.#othersOf(quorum), async (region, attempts) => {
      const theirs = await this.#learn(region, quorum, after, attempts);
      if (theirs === undefined || !this.#heldBy(region.origin).covers(engine.account, after)) return false;
      if (seen.covers(engine.account, theirs)) return true;
      hasNews = true;
      return shards.reach(theirs);
    });
    if (!hasNews) return first;
    const second = await read();
    if (!isSame(first, second)) await this.confirm(quorum);
    return second;
  }

  /** The other serving regions. A copy of a shard counts once, even if it stands in for an offline one. */
  #othersOf({ places }: Quorum): RegionRecord[] {
    const { engine, shards } = this.#options;
    const { account, region } = engine;
    const others = servingRegions(account).filter(({ name }) => name !== region);
    if (account.shards === undefined) return others;
    const used = [...new Set(places.flatMap((place) => shards.shardsAt(place)))];
    const hasOwnCopy = (name: string, shard: number): boolean =>
      regionServing(account, shard, name) === name && regionServing(account, shard, region) !== name;
    return others.filter(({ name }) => used.every((shard) => hasOwnCopy(name, shard)));
  }

  /** The shards that run in both regions, the caller's first. */
  #linksTo(other: string): number[] {
    const { account, region } = this.#options.engine;
    if (account.shards === undefined) return [0];
    return [...new Set([this.#options.shards.ownShard, ...shardNumbers(account)])].filter((shard) =>
      [region, other].every((one) => regionServing(account, shard, one) === one),
    );
  }

  #heldBy(origin: Origin): RegionVectors {
    const held = this.#held.get(origin) ?? new RegionVectors();
    this.#held.set(origin, held);
    return held;
  }

  async #positionsOf(quorum: Quorum): Promise<Position[]> {
    const { runtime, shards, operationTimeoutMs } = this.#options;
    let positions: Position[] = [];
    const isKnown = async (): Promise<boolean> => {
      positions = await shards.positionsOf(quorum.places);
      return this.#isWhole(positions, quorum);
    };
    const waiting = { pollMs: RETRY_MS_MAX, timeoutMs: quorum.timeoutMs ?? operationTimeoutMs };
    if (await waitUntil(runtime, isKnown, waiting)) return positions;
    throw new QuorumError('RequestTimeout', quorum.size, 0);
  }

  /** A region leaves out a partition whose shard is down, and one that it has yet to learn of. */
  #isWhole(positions: readonly Position[], { places }: Quorum): boolean {
    const { engine, shards } = this.#options;
    const named = new RegionVectors().note(engine.account, positions);
    return places.every((place) => {
      const container = shards.containerAt(place.path);
      return container === undefined || recordsAt(container, place).every((record) => named.knows(record));
    });
  }

  /** The region's positions of all places; undefined if it does not tell them. */
  async #learn(
    { name, origin }: RegionRecord,
    quorum: Quorum,
    after: readonly Position[],
    attempts: number,
  ): Promise<readonly Position[] | undefined> {
    const theirs = await this.#exchange(name, quorum.places, after, attempts);
    if (theirs === undefined) return undefined;
    this.#heldBy(origin).note(this.#options.engine.account, theirs);
    return this.#isWhole(theirs, quorum) ? theirs : undefined;
  }

  async #exchange(
    region: string,
    places: readonly Place[],
    after: readonly Position[],
    attempts: number,
  ): Promise<readonly Position[] | undefined> {
    if (clusterVersionOf(this.#options.engine.account) < EXCHANGE_VERSION)
      return this.#poll(region, places).catch(unlessRefused);
    return (await this.#ask(region, { api: QUORUM_API, message: places, after }, attempts))?.positions;
  }

  /** Each attempt takes another shard's link, so that only the shards with the data must be running. */
  async #ask(
    region: string,
    request: Pick<ForwardedRequest, 'api' | 'message' | 'after'>,
    attempts: number,
  ): Promise<Outcome | undefined> {
    const { engine, shards } = this.#options;
    const links = this.#linksTo(region);
    const shard = links[attempts % links.length];
    if (shard === undefined) return undefined;
    const { revision } = engine.account;
    return shards
      .forward({ region, shard }, { kind: 'request', subject: undefined, revision, ...request })
      .catch(unlessRefused);
  }

  /** At cluster version 3, a region tells its positions only in the session token of a read. */
  async #poll(servedBy: string, places: readonly Place[]): Promise<Position[]> {
    const { engine } = this.#options;
    const reads = places.map(async (place) => {
      const { path, partitionKey } = place;
      const scope = partitionKey
        ? { keys: [{ partitionKey, id: '~' }] }
        : { keys: [], version: 'repeated' as const };
      const read = await engine.items.readMany({ path, ...scope, servedBy, consistency: 'Eventual' });
      const head = { containerRid: read.containerRid, sessionToken: withoutLanes(read.sessionToken) };
      return recordsAt(engine.resources.containerOf(path), place).map(({ id }) => ({ rangeId: id, ...head }));
    });
    return (await Promise.all(reads)).flat();
  }

  async #demand(quorum: Quorum, others: readonly RegionRecord[], attempt: Attempt): Promise<void> {
    const answered = await this.#gather(quorum, others, attempt, Number.POSITIVE_INFINITY);
    if (answered < quorum.size) throw new QuorumError('RequestTimeout', quorum.size, answered);
  }

  /** How many regions count, once they make up the quorum, have used their attempts, or the time is over. */
  async #gather(
    { size, timeoutMs = this.#options.operationTimeoutMs }: Quorum,
    others: readonly RegionRecord[],
    attempt: Attempt,
    attemptsMax: number,
  ): Promise<number> {
    const { runtime } = this.#options;
    let answered = 1;
    let isOver = false;
    let cancel = (): void => undefined;
    const ask = async (region: RegionRecord): Promise<boolean> => {
      for (let attempts = 0; !isOver; attempts++) {
        if (await attempt(region, attempts)) return true;
        if (attempts + 1 >= attemptsMax) break;
        await sleep(runtime, Math.min(RETRY_MS_MIN * 2 ** attempts, RETRY_MS_MAX));
      }
      return false;
    };
    try {
      await new Promise<void>((resolve, reject) => {
        cancel = runtime.after(timeoutMs, resolve);
        const asks = others.map(async (region) => {
          if ((await ask(region)) && ++answered >= size) resolve();
        });
        Promise.all(asks).then(() => resolve(), reject);
      });
      return answered;
    } finally {
      isOver = true;
      cancel();
    }
  }
}
