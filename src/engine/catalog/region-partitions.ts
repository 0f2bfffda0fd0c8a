import {
  type ContainerRecord,
  type Directory,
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
import type {
  Partition,
  PartitionHost,
  PartitionReader,
  PartitionRules,
  PartitionWriter,
  SplitChild,
} from '../../partition/index.ts';
import { historyMinutes, ttlPathOf, uniqueKeysOf } from '../../resource/index.ts';
import { redirectTo } from '../routing/redirect.ts';
import { replaysUpdates } from './merge-policy.ts';

/** What a partition follows of its container's policies. */
export interface PartitionPolicies {
  readonly indexer: Indexer;
  readonly defaultTtl: number | undefined;
  readonly ttlPath: string | undefined;
  /** See PartitionRules. */
  readonly keepsHistory: boolean;
}

/**
 * Keeps the partitions that a region's node has open in step with those that the account's containers have.
 * A request may come before the region has heard of its container's birth, or has done what the account says
 * of a split, so whoever needs a partition opens it.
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
   * @throws DatabaseError `OwnerNotFound` when the account has the container no more, and
   * `PartitionKeyRangeGone` when the partition was split: a request may have found it before, and come here
   * after. A redirect when it is in another shard, or sealed for a move.
   */
  get(container: ContainerRecord, record: PartitionRecord, indexer: Indexer): Partition | Promise<Partition> {
    if (isSealed(this.#directory.state, record.number)) throw redirectTo(this.#shard);
    return this.#obtain(container, record, indexer);
  }

  #obtain(
    container: ContainerRecord,
    record: PartitionRecord,
    indexer: Indexer,
  ): Partition | Promise<Partition> {
    return this.#host.get(record.number) ?? this.#open(container, record, indexer);
  }

  /** @throws DatabaseError as `get` when the partition is not there any more. */
  requireOpen(container: ContainerRecord, record: PartitionRecord, partition: PartitionReader): void {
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
    const parent = record.ancestors?.findLast(isHere);
    if (parent !== undefined) return this.#succeed(now, { parent, number }, indexer);
    return this.#note(
      number,
      this.#host.open(number, this.#origin, indexer, rulesOf(this.#directory, now, record)),
    );
  }

  #note(number: PartitionNumber, opening: Promise<Partition>): Promise<Partition> {
    const noted = opening.finally(() => this.#opening.delete(number));
    this.#opening.set(number, noted);
    // One that fails to open is told to whoever asked for it.
    noted.catch(() => undefined);
    return noted;
  }

  /** All that take the place of a partition do so together. */
  #succeed(
    container: ContainerRecord,
    { parent, number }: { readonly parent: PartitionNumber; readonly number: PartitionNumber },
    indexer: Indexer,
  ): Promise<Partition> {
    const heirs = container.partitions
      .filter(({ ancestors }) => ancestors?.includes(parent) === true)
      .map((record) => this.#heirOf(container, record, indexer));
    const succeeding = Promise.resolve(this.#opening.get(parent)).then(() =>
      this.#host.succeed(parent, heirs),
    );
    for (const heir of heirs) {
      const opening = succeeding.then(() => {
        const partition = this.#host.get(heir.number);
        if (partition === undefined) throw this.#absent(container);
        return partition;
      });
      void this.#note(heir.number, opening);
    }
    const asked = this.#opening.get(number);
    assert(asked !== undefined, 'who is asked for is among the heirs');
    return asked;
  }

  #heirOf(container: ContainerRecord, record: PartitionRecord, indexer: Indexer): SplitChild {
    const rules = { ...rulesOf(this.#directory, container, record), descent: descentOf(record) };
    return { number: record.number, origin: this.#origin, indexer, rules };
  }

  /**
   * Makes ready what is to take the place of ranges that are being split, as far as they are open here. Gives
   * the ids of those for which all is ready.
   */
  async prepareSplits(container: ContainerRecord, indexer: Indexer): Promise<string[]> {
    const ready: string[] = [];
    for (const { parent, children } of container.splits ?? []) {
      const number = container.partitions.find(({ id }) => id === parent)?.number;
      const mayGrow = () =>
        number !== undefined && this.#host.get(number) !== undefined && this.#isBeingSplit(container, parent);
      for (const child of children) {
        if (mayGrow()) await this.#host.grow(this.#heirOf(container, child, indexer));
      }
      if (mayGrow()) ready.push(parent);
    }
    return ready;
  }

  /** Applies to the copy of a moving partition what its log has so far. */
  growCopy(
    containerRid: string,
    copy: PartitionRecord,
    indexerOf: (container: ContainerRecord) => Indexer,
  ): Promise<Partition> {
    const container = this.#directory.state.containers[containerRid];
    assert(container !== undefined, 'deleting a container ends its move');
    return this.#host.grow(this.#heirOf(container, copy, indexerOf(container)));
  }

  /** Closes a partition that has moved away; at once, unless it is still opening. */
  async retire(number: PartitionNumber): Promise<void> {
    if (this.#opening.has(number)) await this.#opening.get(number);
    this.#host.retire(number, rangeGone());
  }

  #isBeingSplit(container: ContainerRecord, parent: string): boolean {
    return this.#now(container)?.splits?.some((split) => split.parent === parent) === true;
  }

  /**
   * Opens all partitions of a container, and lets them follow its policy as it is by then; stops quietly when
   * it is deleted meanwhile.
   */
  async openAll(container: ContainerRecord, policiesNow: () => PartitionPolicies): Promise<void> {
    const now = this.#now(container);
    if (now === undefined) return;
    for (const record of now.partitions) {
      if (shardOf(now, record) !== this.#shard) continue;
      // It may have been split since.
      const isWanted = () => this.#now(container)?.partitions.some((one) => one.number === record.number);
      if (isWanted() !== true) continue;
      try {
        const partition = await this.#obtain(container, record, policiesNow().indexer);
        if (isWanted() !== true) continue;
        this.#host.setIndexer(partition, policiesNow().indexer);
        partition.keepsHistory = policiesNow().keepsHistory;
        const { defaultTtl, ttlPath } = policiesNow();
        await this.#host.setDefaultTtl(partition, defaultTtl, ttlPath);
        await partition.modelKeys.declare(this.#now(container)?.definition.model?.uniqueKeys);
      } catch (error) {
        if (isWanted() === true) throw error;
      }
    }
  }

  /** Those that serve a container here: until a range is split in this region, the whole does. */
  servingOf({ partitions }: ContainerRecord): ReadonlySet<PartitionWriter> {
    const serving = partitions.map((record) => servingPartition(this.#host, record));
    return new Set(serving.filter((partition) => partition !== undefined));
  }

  async dropAll(container: ContainerRecord): Promise<void> {
    const numbers = [...numbersOf(container)];
    for (const number of numbers) await this.#opening.get(number)?.catch(() => undefined);
    await this.#host.drop(...numbers);
  }
}

/** The open partition that has what belongs to the range: its own, or one that it came from. */
export function servingPartition<P>(
  host: { get(number: PartitionNumber): P | undefined },
  { number, ancestors = [] }: PartitionRecord,
): P | undefined {
  const open = [number, ...ancestors.toReversed()].find((one) => host.get(one) !== undefined);
  return open === undefined ? undefined : host.get(open);
}

/** Of all partitions that a container has, had or is about to have, as far as something of them is kept. */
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
  { definition }: ContainerRecord,
  record: PartitionRecord,
): PartitionRules {
  const descent = familyOf(record) === record.number ? undefined : descentOf(record);
  const keepsHistory = historyMinutes(definition) > 0;
  return {
    defaultTtl: definition.defaultTtl,
    ttlPath: ttlPathOf(definition),
    uniqueKeys: uniqueKeysOf(definition),
    modelKeys: definition.model?.uniqueKeys,
    keepsHistory,
    replaysUpdates: () => replaysUpdates(directory.state, definition),
    descent,
  };
}

export function ownerNotFound(): DatabaseError {
  return new DatabaseError('OwnerNotFound', 'Owner resource does not exist');
}

export function rangeGone(): DatabaseError {
  return new DatabaseError('PartitionKeyRangeGone', 'The partition was split.');
}

/** Whether an operation came to a partition that was just split: it has not happened, and can be repeated. */
export function isGone(error: unknown): boolean {
  return error instanceof DatabaseError && error.code === 'PartitionKeyRangeGone';
}

/** More splits do not come in the way of one operation. */
const ATTEMPTS_MAX = 8;

/** The outcome of an operation that names no range: one that a split got in the way of is begun anew. */
export async function throughSplits<A>(begin: () => Promise<A>): Promise<A> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await begin();
    } catch (error) {
      if (!isGone(error) || attempt === ATTEMPTS_MAX) throw error;
    }
  }
}
