/**
 * Keeps a commit across shards whole in the regions that receive it (decision 197). Each shard replicates by
 * itself, so it holds its part until the region's other shards say that they hold theirs. A seed or a crash
 * can still leave one behind. So a shard also tells the others which parts its commits require, until they
 * have them.
 *
 * A *transaction part* is what the transaction wrote in one partition. A shard *holds* a part that it has
 * received and could apply, but has not. A *seed* is a copy of another region's checkpoint, which may include
 * a part whose companions have not arrived.
 */
import type { Directory } from '../account/index.ts';
import type { Origin } from '../causality/index.ts';
import {
  isLostPart,
  lackersOf,
  partitionsOfPart,
  shardsOfPart,
  type VoteAnswer,
  type VoteQuestion,
} from '../engine/index.ts';
import type { PartitionNumber } from '../log/index.ts';
import {
  type CommitRecord,
  type PartitionHost,
  type RequiredPart,
  requiredPartsOf,
} from '../partition/index.ts';
import type { Replication } from '../replication/index.ts';
import { type Cancel, type Runtime, sleep } from '../runtime/index.ts';

/** The longest wait for an answer. The asking shard then asks again, if it still holds its part. */
const WAIT_MS = 1_000;
const RETRY_MS = 100;
const TICK_MS = 1_000;
/** Another region may still relay the part of a lost one, so a shard gives up only after this many waits. */
const LOST_WAITS = 5;
const ANSWERS_KEPT = 1024;

/**
 * `held` asks whether the shard can apply the parts. `durable` tells it that the region shows their commits.
 */
interface ArrivalQuestion {
  readonly kind: 'held' | 'durable';
  readonly parts: readonly RequiredPart[];
}

/** `lost`: see `isLostPart`. `elsewhere`: the shards disagree on where a part belongs. */
type ArrivalAnswer = 'yes' | 'no' | 'lost' | 'elsewhere';

export type PartsQuestion = VoteQuestion | ArrivalQuestion;

/** How a shard reaches the leaders of the others, also while they serve no clients. */
export interface ShardLinks {
  /** The whole account. */
  readonly account: Pick<Directory, 'state'>;
  /** Undefined if the shard does not answer. Never rejects. */
  ask(region: string, shard: number, question: ArrivalQuestion): Promise<ArrivalAnswer | undefined>;
  ask(region: string, shard: number, question: VoteQuestion): Promise<VoteAnswer | undefined>;
}

interface PartArrivalsOptions {
  readonly runtime: Runtime;
  readonly region: string;
  readonly origin: Origin;
  /** The shard's own view of the account. */
  readonly directory: Pick<Directory, 'state'>;
  readonly shardLinks: ShardLinks;
  readonly host: Pick<PartitionHost, 'get' | 'parts'>;
  readonly heldParts: () => Replication['heldParts'] | undefined;
  /** Stops the part's range from serving until it has the part. */
  readonly onLacking: ((part: RequiredPart) => void) | undefined;
  readonly warn?: ((line: string) => void) | undefined;
}

export class PartArrivals {
  readonly #options: PartArrivalsOptions;
  /** By transaction: false while this shard asks, and true once all other shards hold their parts. */
  readonly #answers = new Map<string, boolean>();
  /** The questions of other shards that wait for a part. */
  readonly #waiters = new Set<() => void>();
  /** The last list of required parts that all shards have confirmed. */
  #confirmed: readonly RequiredPart[] | undefined;
  #cancelTick: Cancel | undefined;
  #isStopped = false;

  constructor(options: PartArrivalsOptions) {
    this.#options = options;
  }

  start(): void {
    void this.#announce();
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancelTick?.();
  }

  /** See `JointDeliveryOptions.isHeldElsewhere`. */
  isHeldElsewhere(commit: CommitRecord, partition: PartitionNumber): boolean {
    const known = this.#answers.get(commit.id);
    if (known !== undefined) return known;
    const shards = this.#byShard(requiredPartsOf(commit));
    shards?.delete(this.#shard);
    if (shards === undefined || shards.size === 0) return shards !== undefined;
    this.#answers.set(commit.id, false);
    void Promise.all([...shards].map((question) => this.#askUntilKnown(...question))).then((answers) => {
      if (this.#isStopped) return;
      this.#answers.delete(commit.id);
      if (!answers.includes('no')) this.#noteHeld(commit, partition, answers.includes('lost'));
      this.#options.heldParts()?.recheck();
    });
    return false;
  }

  /** See `JointDeliveryOptions.onAdvance`. */
  onAdvance(): void {
    for (const check of this.#waiters) check();
  }

  async answer({ kind, parts }: ArrivalQuestion): Promise<ArrivalAnswer> {
    const { runtime, directory, host } = this.#options;
    if (!parts.every((part) => this.#isHere(part))) return 'elsewhere';
    if (kind === 'durable') return this.#require(parts);
    const isHeld = await new Promise<boolean>((resolve) => {
      const end = (result: boolean): void => {
        cancel();
        this.#waiters.delete(check);
        resolve(result);
      };
      const check = (): void => {
        if (this.#isHeld(parts)) end(true);
      };
      const cancel = runtime.after(WAIT_MS, () => end(false));
      this.#waiters.add(check);
      check();
    });
    if (isHeld) return parts.every((part) => this.#isHere(part)) ? 'yes' : 'elsewhere';
    return parts.some((part) => isLostPart(directory.state, host, part)) ? 'lost' : 'no';
  }

  get #shard(): number {
    return this.#options.directory.state.shard ?? 0;
  }

  #isHeld(parts: readonly RequiredPart[]): boolean {
    return this.#options.heldParts()?.arrivalOf(parts) === 'ready';
  }

  /**
   * False if the part has moved to another shard, or this shard has yet to learn of its move or container.
   */
  #isHere(part: RequiredPart): boolean {
    const shards = shardsOfPart(this.#options.shardLinks.account.state, part);
    return shards?.length === 0 || shards?.includes(this.#shard) === true;
  }

  /** Undefined while the account does not have the container of a part yet. */
  #byShard(parts: readonly RequiredPart[]): Map<number, RequiredPart[]> | undefined {
    const byShard = new Map<number, RequiredPart[]>();
    for (const part of parts) {
      const shards = shardsOfPart(this.#options.shardLinks.account.state, part);
      if (shards === undefined) return undefined;
      for (const shard of shards) byShard.set(shard, [...(byShard.get(shard) ?? []), part]);
    }
    return byShard;
  }

  async #askUntilKnown(shard: number, parts: readonly RequiredPart[]): Promise<'yes' | 'no' | 'lost'> {
    const { runtime, region, shardLinks } = this.#options;
    for (let waits = 0; waits < LOST_WAITS; waits++) {
      const answer = await shardLinks.ask(region, shard, { kind: 'held', parts });
      if (answer === 'yes' || answer === 'no') return answer;
      if (answer === 'lost') continue;
      await sleep(runtime, RETRY_MS);
      return 'no';
    }
    return 'lost';
  }

  #noteHeld({ id }: CommitRecord, number: PartitionNumber, isPartLost: boolean): void {
    const { host, region, warn } = this.#options;
    this.#answers.set(id, true);
    for (const [oldest, isHeld] of this.#answers) {
      if (this.#answers.size <= ANSWERS_KEPT) break;
      if (isHeld) this.#answers.delete(oldest);
    }
    const partition = host.get(number);
    if (!isPartLost || partition === undefined) return;
    partition.items.losses.report('failover', undefined, undefined);
    warn?.(
      `region ${region}: applies the transaction ${id} without a part that a forced failover has lost; ` +
        'the part follows if its region returns',
    );
  }

  /** Resolves to `yes` if this shard has the parts durably. */
  async #require(parts: readonly RequiredPart[]): Promise<ArrivalAnswer> {
    const { directory, host, onLacking } = this.#options;
    const lacking = parts.filter((part) => lackersOf(directory.state, host, part)?.length !== 0);
    for (const part of lacking) onLacking?.(part);
    if (lacking.length > 0) return 'no';
    const partitions = parts.flatMap((part) => partitionsOfPart(directory.state, host, part) ?? []);
    await Promise.all(
      partitions.map((number) => host.get(number)?.settled(host.get(number)?.applied.lsn ?? 0)),
    );
    return 'yes';
  }

  /** Tells every shard, this one too, the parts that other regions' commits require of it. */
  async #announce(): Promise<void> {
    const { runtime, region, origin, host, shardLinks } = this.#options;
    const { required } = host.parts;
    // This region finishes its own parts, and a client has no answer until it has.
    const shards =
      required === this.#confirmed
        ? undefined
        : this.#byShard(required.filter((part) => part.origin !== origin));
    const answers = [...(shards ?? [])].map(([shard, parts]) =>
      shard === this.#shard
        ? this.#require(parts).catch(() => undefined)
        : shardLinks.ask(region, shard, { kind: 'durable', parts }),
    );
    if (shards !== undefined && (await Promise.all(answers)).every((answer) => answer === 'yes'))
      this.#confirmed = required;
    if (!this.#isStopped) this.#cancelTick = runtime.after(TICK_MS, () => void this.#announce());
  }
}
