import {
  type ContainerRecord,
  type Directory,
  expiryOf,
  familyOf,
  isSealed,
  type PartitionRecord,
  shardOf,
} from '../../account/index.ts';
import { assert } from '../../base/index.ts';
import type { Origin } from '../../causality/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { Indexer } from '../../index/index.ts';
import type { PartitionNumber } from '../../log/index.ts';
import {
  DamagedRangeError,
  type Partition,
  type PartitionHost,
  type PartitionReader,
  type PartitionRules,
  type PartitionWriter,
  type SplitChild,
} from '../../partition/index.ts';
import { historyMinutes, uniqueKeysOf } from '../../resource/index.ts';
import { redirectTo } from '../requests/redirect.ts';
import { correctsRaces, decidesConditions, replaysUpdates } from './merge-policy.ts';

/** The policies of a container that its partitions apply. */
export interface PartitionPolicies {
  readonly indexer: Indexer;
  readonly defaultTtl: number | undefined;
  readonly ttlPath: string | undefined;
  /** See PartitionRules. */
  readonly keepsHistory: boolean;
}

/**
 * Keeps a shard's open partitions in step with the containers in the account state. A request may arrive
 * before the region has reacted to a new container or a split, so a partition is opened at its first use.
 */
export class RegionPartitions {
  readonly #host: PartitionHost;
  readonly #origin: Origin;
  readonly #shard: number;
  readonly #directory: Pick<Directory, 'state'>;
  readonly #opening = new Map<PartitionNumber, Promise<Partition>>();

  constructor(host: PartitionHost, origin: Origin, directory: Pick<Directory, 'state'>) {
    this.#shard = directory.state.shard ?? 0;
    this.#host = host;
    this.#origin = origin;
    this.#directory = directory;
  }

  /** The container as it is now; undefined if it was deleted. */
  #now({ rid }: ContainerRecord): ContainerRecord | undefined {
    return this.#directory.state.containers[rid];
  }

  /**
   * The open partition, or a promise of it.
   * @throws DatabaseError `OwnerNotFound` if the container was deleted, and `PartitionKeyRangeGone` if the
   * partition was split after the request looked it up. Throws a redirect if the partition is in another
   * shard, or sealed for a move. `ServiceUnavailable` while a long repair of it runs, or if it cannot serve.
   */
  get(container: ContainerRecord, record: PartitionRecord, indexer: Indexer): Partition | Promise<Partition> {
    if (isSealed(this.#directory.state, record.number)) throw redirectTo(this.#shard);
    const known = this.#host.get(record.number);
    if (known !== undefined && !known.isSuspended) return known;
    const opening = this.#open(container, record, indexer);
    return known?.damage === undefined ? opening : this.#host.repairs.briefly(opening, known.damage);
  }

  #obtain(
    container: ContainerRecord,
    record: PartitionRecord,
    indexer: Indexer,
  ): Partition | Promise<Partition> {
    const known = this.#host.get(record.number);
    return known !== undefined && !known.isSuspended ? known : this.#open(container, record, indexer);
  }

  /** @throws DatabaseError as `get`, if the partition is no longer open. */
  requireOpen(container: ContainerRecord, record: PartitionRecord, partition: PartitionReader): void {
    if (partition.isSuspended) throw partition.damage;
    if (this.#host.get(record.number) !== partition) throw this.#absent(container);
  }

  #absent(container: ContainerRecord): DatabaseError {
    return this.#now(container) === undefined ? ownerNotFound() : rangeGone();
  }

  #open(container: ContainerRecord, { number }: PartitionRecord, indexer: Indexer): Promise<Partition> {
    const now = this.#now(container);
    const record = now?.partitions.find((one) => one.number === number);
    if (now === undefined || record === undefined) throw this.#absent(container);
    if (shardOf(now, record) !== this.#shard) throw redirectTo(shardOf(now, record));
    const opening = this.#opening.get(number);
    if (opening !== undefined) return opening;
    const isHere = (one: PartitionNumber) => this.#host.get(one) !== undefined || this.#opening.has(one);
    const parent = isHere(number) ? undefined : record.ancestors?.findLast(isHere);
    if (parent !== undefined) return this.#succeed(now, { parent, number }, indexer);
    return this.#note(
      number,
      this.#host.open(number, this.#origin, indexer, rulesOf(this.#directory, now, record)),
    );
  }

  #note(number: PartitionNumber, opening: Promise<Partition>): Promise<Partition> {
    const noted = opening.finally(() => this.#opening.delete(number));
    this.#opening.set(number, noted);
    // Avoids an unhandled rejection; the caller gets the failure through the returned promise.
    noted.catch(() => undefined);
    return noted;
  }

  /** Replaces a split parent with all of its children in one step, and resolves to the child `number`. */
  #succeed(
    container: ContainerRecord,
    { parent, number }: { readonly parent: PartitionNumber; readonly number: PartitionNumber },
    indexer: Indexer,
  ): Promise<Partition> {
    const splitChildren = container.partitions
      .filter(({ ancestors }) => ancestors?.includes(parent) === true)
      .map((record) => this.#splitChildOf(container, record, indexer));
    const succeeding = Promise.resolve(this.#opening.get(parent)).then(() =>
      this.#host.lifecycle.succeed(parent, splitChildren),
    );
    for (const splitChild of splitChildren) {
      const opening = succeeding.then(() => {
        const partition = this.#host.get(splitChild.number);
        if (partition === undefined) throw this.#absent(container);
        return partition;
      });
      void this.#note(splitChild.number, opening);
    }
    const asked = this.#opening.get(number);
    assert(asked !== undefined, 'the requested partition is a child of the parent');
    return asked;
  }

  #splitChildOf(container: ContainerRecord, record: PartitionRecord, indexer: Indexer): SplitChild {
    const rules = { ...rulesOf(this.#directory, container, record), descent: descentOf(record) };
    return { number: record.number, origin: this.#origin, indexer, rules };
  }

  /**
   * Builds the children of the ranges that are being split, if the parent is open here. Returns the ids of
   * the parents whose children are ready.
   */
  async prepareSplits(container: ContainerRecord, indexer: Indexer): Promise<string[]> {
    const ready: string[] = [];
    for (const { parent, children } of container.splits ?? []) {
      const number = container.partitions.find(({ id }) => id === parent)?.number;
      const mayGrow = () =>
        number !== undefined && this.#host.get(number) !== undefined && this.#isBeingSplit(container, parent);
      for (const child of children) {
        if (mayGrow()) await this.#host.lifecycle.grow(this.#splitChildOf(container, child, indexer));
      }
      if (mayGrow()) ready.push(parent);
    }
    return ready;
  }

  /** Applies the entries that its log has so far to the copy of a moving partition. */
  growCopy(
    containerRid: string,
    copy: PartitionRecord,
    indexerOf: (container: ContainerRecord) => Indexer,
  ): Promise<Partition> {
    const container = this.#directory.state.containers[containerRid];
    assert(container !== undefined, 'deleting a container ends its move');
    return this.#host.lifecycle.grow(this.#splitChildOf(container, copy, indexerOf(container)));
  }

  /** Closes a partition that has moved away; at once, unless it is still opening. */
  async retire(number: PartitionNumber): Promise<void> {
    if (this.#opening.has(number)) await this.#opening.get(number);
    this.#host.lifecycle.retire(number, rangeGone());
  }

  #isBeingSplit(container: ContainerRecord, parent: string): boolean {
    return this.#now(container)?.splits?.some((split) => split.parent === parent) === true;
  }

  /**
   * Opens this shard's partitions of a container, and applies its current policies to them. Returns without
   * an error if the container is deleted meanwhile, and passes over a partition that is beyond repair.
   */
  async openAll(container: ContainerRecord, policiesNow: () => PartitionPolicies): Promise<void> {
    const now = this.#now(container);
    if (now === undefined) return;
    for (const record of now.partitions) {
      if (shardOf(now, record) !== this.#shard) continue;
      // The partition may have been split during an earlier wait.
      const isWanted = () => this.#now(container)?.partitions.some((one) => one.number === record.number);
      if (isWanted() !== true) continue;
      try {
        const partition = await this.#obtain(container, record, policiesNow().indexer);
        if (isWanted() !== true) continue;
        this.#host.lifecycle.setIndexer(partition, policiesNow().indexer);
        partition.items.keepsHistory = policiesNow().keepsHistory;
        const { defaultTtl, ttlPath } = policiesNow();
        await this.#host.lifecycle.setDefaultTtl(partition, defaultTtl, ttlPath);
        await partition.modelKeys.declare(this.#now(container)?.definition.model?.uniqueKeys);
      } catch (error) {
        if (isWanted() === true && !(error instanceof DamagedRangeError)) throw error;
      }
    }
  }

  /**
   * The open partitions that serve a container here. A parent serves until this region has applied its split.
   */
  servingOf({ partitions }: ContainerRecord): ReadonlySet<PartitionWriter> {
    const serving = partitions.map((record) => servingPartition(this.#host, record));
    return new Set(serving.filter((partition) => partition !== undefined));
  }

  async dropAll(container: ContainerRecord): Promise<void> {
    const numbers = [...numbersOf(container)];
    for (const number of numbers) await this.#opening.get(number)?.catch(() => undefined);
    await this.#host.lifecycle.drop(...numbers);
  }
}

/**
 * The open partition that holds the record's items: the partition itself, or else its nearest open ancestor.
 */
export function servingPartition<P>(
  host: { get(number: PartitionNumber): P | undefined },
  { number, ancestors = [] }: PartitionRecord,
): P | undefined {
  const open = [number, ...ancestors.toReversed()].find((one) => host.get(one) !== undefined);
  return open === undefined ? undefined : host.get(open);
}

/**
 * The numbers of a container's partitions, of the children of pending splits, and of their recorded
 * ancestors.
 */
export function numbersOf({ partitions, splits = [] }: ContainerRecord): ReadonlySet<PartitionNumber> {
  const all = [...partitions, ...splits.flatMap(({ children }) => children)];
  return new Set(all.flatMap(({ number, ancestors = [] }) => [number, ...ancestors]));
}

function descentOf(record: PartitionRecord): SplitChild['rules']['descent'] {
  const { ancestors = [], share = 0, range, formerLineages, parents } = record;
  return {
    ancestors,
    share,
    range,
    moved: formerLineages && { family: familyOf(record), splits: parents.length },
  };
}

function rulesOf(
  directory: Pick<Directory, 'state'>,
  container: ContainerRecord,
  record: PartitionRecord,
): PartitionRules {
  const { rid, definition } = container;
  const descent = familyOf(record) === record.number ? undefined : descentOf(record);
  const keepsHistory = historyMinutes(definition) > 0;
  return {
    ...expiryOf(container),
    name: `range ${record.id} of ${directory.state.databases[container.databaseRid]?.id}/${definition.id}`,
    uniqueKeys: uniqueKeysOf(definition),
    modelKeys: definition.model?.uniqueKeys,
    keepsHistory,
    replaysUpdates: () => replaysUpdates(directory.state, definition),
    isOnlyRegion: () => directory.state.regions.length === 1,
    correctsRaces: () => correctsRaces(directory.state, definition),
    decidesConditions: () => decidesConditions(directory.state, directory.state.containers[rid]),
    numberedFromMs: () => directory.state.containers[rid]?.definition.model?.numberedFromMs,
    descent,
  };
}

export function ownerNotFound(): DatabaseError {
  return new DatabaseError('OwnerNotFound', 'Owner resource does not exist');
}

export function rangeGone(): DatabaseError {
  return new DatabaseError('PartitionKeyRangeGone', 'The partition was split.');
}

/**
 * Whether an operation reached a partition that was just split. It then had no effect, and can be retried.
 */
export function isGone(error: unknown): boolean {
  return error instanceof DatabaseError && error.code === 'PartitionKeyRangeGone';
}

/** One operation is not expected to meet more splits than this. */
const ATTEMPTS_MAX = 8;

/** Runs an operation that names no range, and restarts it if a split interrupts it. */
export async function throughSplits<A>(begin: () => Promise<A>): Promise<A> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await begin();
    } catch (error) {
      if (!isGone(error) || attempt === ATTEMPTS_MAX) throw error;
    }
  }
}
