/**
 * Keeps concurrent upserts from each inserting the same key where no unique index does. MongoDB has that race
 * only for an instant. Here a search may serve hundreds of statements, or cross processes.
 *
 * An upsert that has found nothing takes the *turn* of its key, and keeps it until its insert has ended. If
 * another turn of that key has ended since its search began, it searches again first.
 *
 * The process that leads the key's shard keeps the turns, in memory. If it fails, or a turn outlasts its
 * lease, the upserts race.
 */
import { shardOf } from '../../../account/index.ts';
import { type Place, partitionOfKey } from '../../../engine/index.ts';
import { DatabaseError } from '../../../errors/index.ts';
import type { PartitionKey } from '../../../resource/index.ts';
import type { ApiContext } from '../../protocol/index.ts';
import type { Collection } from '../catalog/collection.ts';

/** The holder of a turn may have crashed. */
const LEASE_MS = 10_000;
/** The end of a turn is remembered for at least this many later keys. */
const REMEMBERED_KEYS = 4_096;

/** A key that an upsert may insert, and that no unique index guards. */
export interface RacedKey {
  /** Of the collection, the fields and their values. Keys that share it only wait for each other. */
  readonly hash: number;
  /** Decides which shard keeps the turn. */
  readonly partitionKey: PartitionKey;
}

export type TurnMessage =
  | { readonly kind: 'takeTurn'; readonly id: number; readonly hashes: readonly number[] }
  | { readonly kind: 'endTurn'; readonly id: number };

interface Turn {
  /** The time since the last turn of any of its keys has ended. */
  readonly quietMs: number;
  end(): void;
}

type Dependencies = Pick<ApiContext, 'runtime' | 'engine' | 'forwarder'>;

export class KeyTurns {
  readonly #context: Dependencies;
  /** By hash: resolves when the last turn in line has ended. */
  readonly #lines = new Map<number, Promise<void>>();
  /** By the id of a turn. */
  readonly #ends = new Map<number, () => void>();
  /** By hash, in two generations: when the last turn has ended. */
  #endedMs = new Map<number, number>();
  #earlierEndedMs = new Map<number, number>();
  #generationMs = -Infinity;
  /** No turn that has been forgotten has ended after this time. */
  #forgottenMs = -Infinity;

  constructor(context: Dependencies) {
    this.#context = context;
  }

  /**
   * Runs `insert` in the turns of the keys, and tells it whether a search that began at the monotonic time
   * `searchedMs` may have missed one.
   */
  async during<T>(
    collection: Collection,
    keys: readonly RacedKey[],
    searchedMs: number,
    insert: (isOutdated: boolean) => Promise<T>,
  ): Promise<T> {
    const { runtime, engine } = this.#context;
    const record = engine.account.containers[collection.record.rid] ?? collection.record;
    const byShard = Map.groupBy(keys, (key) => shardOf(record, partitionOfKey(record, key.partitionKey)));
    const turns: Turn[] = [];
    try {
      let isOutdated = false;
      // All take their turns in the order of the shards, so no two wait for each other.
      for (const [, own] of [...byShard].sort(([a], [b]) => a - b)) {
        const place = { path: collection.path, partitionKey: own[0]?.partitionKey };
        const turn = await this.#take(
          place,
          own.map(({ hash }) => hash),
        );
        turns.push(turn);
        isOutdated ||= turn.quietMs <= runtime.monotonicMs() - searchedMs;
      }
      return await insert(isOutdated);
    } finally {
      for (const turn of turns) turn.end();
    }
  }

  async #take(place: Place, hashes: readonly number[]): Promise<Turn> {
    const { runtime, forwarder } = this.#context;
    const id = runtime.random();
    const offer = (message: TurnMessage) =>
      forwarder
        ?.offer<number>(
          'mongo',
          () => place,
          () => message,
        )
        ?.catch((error: unknown) => {
          // The insert meets the shard's failure itself, and reports it.
          if (error instanceof DatabaseError) return 0;
          throw error;
        });
    const offered = offer({ kind: 'takeTurn', id, hashes });
    const quietMs = offered && (await offered);
    if (quietMs !== undefined) return { quietMs, end: () => void offer({ kind: 'endTurn', id }) };
    return { quietMs: await this.#takeHere(id, hashes), end: () => this.#ends.get(id)?.() };
  }

  /** For the messages of other processes. */
  async answer(message: TurnMessage): Promise<number | undefined> {
    if (message.kind === 'takeTurn') return this.#takeHere(message.id, message.hashes);
    return void this.#ends.get(message.id)?.();
  }

  /** Resolves with `Turn.quietMs`. A turn joins all of its lines at once, so they agree on the order. */
  async #takeHere(id: number, hashes: readonly number[]): Promise<number> {
    const { runtime } = this.#context;
    const earlier = new Set(hashes.flatMap((hash) => this.#lines.get(hash) ?? []));
    const [left, ended] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    this.#ends.set(id, left.resolve);
    for (const hash of hashes) this.#lines.set(hash, ended.promise);
    for (const turn of earlier) await turn;
    const cancelExpiry = runtime.after(LEASE_MS, left.resolve);
    void left.promise.then(() => {
      cancelExpiry();
      this.#ends.delete(id);
      this.#noteEnd(hashes);
      for (const hash of hashes) if (this.#lines.get(hash) === ended.promise) this.#lines.delete(hash);
      ended.resolve();
    });
    const endMs = (hash: number) => this.#endedMs.get(hash) ?? this.#earlierEndedMs.get(hash) ?? -Infinity;
    return runtime.monotonicMs() - Math.max(this.#forgottenMs, ...hashes.map(endMs));
  }

  #noteEnd(hashes: readonly number[]): void {
    const nowMs = this.#context.runtime.monotonicMs();
    if (this.#endedMs.size >= REMEMBERED_KEYS) {
      [this.#earlierEndedMs, this.#endedMs] = [this.#endedMs, new Map()];
      [this.#forgottenMs, this.#generationMs] = [this.#generationMs, nowMs];
    }
    for (const hash of hashes) this.#endedMs.set(hash, nowMs);
  }
}
