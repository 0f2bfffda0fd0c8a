/** The positions of a whole region, which each of its shards knows for its own partitions. */
import { type ContainerRecord, shardOf, shardsOf } from '../../account/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { Runtime } from '../../runtime/index.ts';
import { awaitRevision } from '../catalog/await-revision.ts';
import type { Engine } from '../engine.ts';
import type { ForwardedRequest, Outcome, Place, Position } from '../links/questions.ts';
import type { ContainerPath } from '../messages.ts';
import { shardFor } from '../routing/shard-router.ts';
import { partitionsAt } from './positions.ts';
import { RegionVectors } from './region-vectors.ts';

const NO_PATH: ContainerPath = { database: '', container: '' };

export class RegionShards {
  readonly #runtime: Runtime;
  readonly #engine: Engine;
  readonly #own: Engine;

  /** `engine` reaches all shards of the region, and `own` is that of the caller's shard. */
  constructor(runtime: Runtime, engine: Engine, own: Engine) {
    this.#runtime = runtime;
    this.#engine = engine;
    this.#own = own;
  }

  get ownShard(): number {
    return this.#own.account.shard ?? 0;
  }

  containerAt(path: ContainerPath): ContainerRecord | undefined {
    return unlessMissing(() => this.#engine.resources.containerOf(path));
  }

  shardsAt(place: Place): number[] {
    const container = this.containerAt(place.path);
    if (container === undefined) return [];
    return place.partitionKey === undefined ? shardsOf(container) : [shardFor(container, place)];
  }

  /** Sends a request over a shard's link, and waits briefly for the account state that the receiver had. */
  async forward(
    { region, shard }: { readonly region: string; readonly shard: number },
    request: ForwardedRequest,
  ): Promise<Outcome> {
    const engine = this.#engine;
    const outcome = await this.#shard(shard).forward({ path: NO_PATH, shard }, region, request);
    const { revision = 0 } = outcome;
    if (revision > engine.account.revision) {
      const directory = {
        get state() {
          return engine.account;
        },
      };
      await awaitRevision(this.#runtime, directory, revision);
    }
    return outcome;
  }

  /** Leaves out a shard that does not answer. */
  async positionsOf(places: readonly Place[]): Promise<Position[]> {
    const answers = await this.#inShards(
      places,
      (place) => this.shardsAt(place),
      (shard, own) => this.#shard(shard).positions({ path: NO_PATH, shard }, own),
    );
    return answers.flatMap((positions) => positions ?? []);
  }

  /** Waits until the region has the positions. False after `waitMs`, or if replication stalls. */
  async reach(positions: readonly Position[], waitMs?: number): Promise<boolean> {
    const shardsAt = (position: Position): number[] => {
      const container = this.#engine.account.containers[position.containerRid];
      return container ? partitionsAt(container, position).map((one) => shardOf(container, one)) : [];
    };
    const answers = await this.#inShards(positions, shardsAt, (shard, own) =>
      this.#shard(shard).reach({ path: NO_PATH, shard }, own, waitMs),
    );
    return answers.every((isReached) => isReached === true);
  }

  /** The positions that the region does not have after `waitMs`. */
  async lacking(positions: readonly Position[], waitMs: number): Promise<Position[]> {
    if (await this.reach(positions, waitMs)) return [];
    const { account } = this.#engine;
    const places = [...new Set(positions.map(({ containerRid }) => containerRid))].flatMap((rid) => {
      const database = account.containers[rid]?.databaseRid;
      return database === undefined ? [] : { path: { database, container: rid } };
    });
    const held = new RegionVectors().note(account, await this.positionsOf(places));
    return positions.filter((position) => !held.covers(account, [position]));
  }

  #shard(shard: number): Engine['forwarding'] {
    return (shard === this.ownShard ? this.#own : this.#engine).forwarding;
  }

  /** Asks each shard about its own elements. The answer of a shard that fails is undefined. */
  #inShards<T, A>(
    all: readonly T[],
    shardsAt: (one: T) => number[],
    ask: (shard: number, own: readonly T[]) => Promise<A>,
  ): Promise<(A | undefined)[]> {
    if (this.#engine.account.shards === undefined) return ask(0, all).then((answer) => [answer]);
    const groups = new Map<number, T[]>();
    for (const one of all)
      for (const shard of shardsAt(one)) {
        const group = groups.get(shard) ?? [];
        groups.set(shard, group);
        group.push(one);
      }
    return Promise.all([...groups].map(([shard, own]) => ask(shard, own).catch(unlessRefused)));
  }
}

/** For `catch`: a DatabaseError becomes undefined. */
export function unlessRefused(error: unknown): undefined {
  if (!(error instanceof DatabaseError)) throw error;
}

export function unlessMissing<T>(find: () => T): T | undefined {
  try {
    return find();
  } catch (error) {
    if (error instanceof DatabaseError && error.kind.status === 404) return undefined;
    throw error;
  }
}
