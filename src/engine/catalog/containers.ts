import { isDeepStrictEqual } from 'node:util';
import {
  type AccountState,
  type ContainerRecord,
  type DatabaseRecord,
  type Directory,
  expiryOf,
  isHiddenDatabase,
  type PartitionRecord,
} from '../../account/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { PartitionReader, PartitionWriter } from '../../partition/index.ts';
import { historyMinutes, traitsOf } from '../../resource/index.ts';
import type { ContainerPath } from '../messages.ts';
import type { StrictContext } from '../strict-refusals.ts';
import type { AccountTraits } from './container-handle.ts';
import { type ContainerHandle, prepareContainer } from './container-handle.ts';
import { ownerNotFound, type PartitionPolicies, type RegionPartitions } from './region-partitions.ts';

type PartitionAccess = Pick<RegionPartitions, 'get' | 'requireOpen'>;
/**
 * Resolves when the partition has its part of each cross-partition transaction that another partition has
 * applied, so that no request sees half of one. Undefined if it has them now.
 */
type AwaitWhole = (partition: number) => Promise<void> | undefined;

/** Resolves the paths in requests to prepared containers and their open partitions. */
export class Containers {
  readonly #directory: Directory;
  readonly #partitions: PartitionAccess;
  readonly #strictness: StrictContext | undefined;
  readonly #awaitWhole: AwaitWhole | undefined;
  /** By container rid; replaced when the record changes. */
  readonly #handles = new Map<string, ContainerHandle>();
  /** The write mode that the handles were prepared for. */
  #account: AccountState | undefined;

  constructor(
    directory: Directory,
    partitions: PartitionAccess,
    strictness?: StrictContext,
    awaitWhole?: AwaitWhole,
  ) {
    this.#awaitWhole = awaitWhole;
    this.#strictness = strictness;
    this.#directory = directory;
    this.#partitions = partitions;
  }

  /** @throws DatabaseError `NotFound` */
  database(reference: string): DatabaseRecord {
    const database = this.#directory.findDatabase(reference);
    if (database === undefined || isHiddenDatabase(database.rid)) {
      throw new DatabaseError('NotFound', 'Owner resource does not exist');
    }
    return database;
  }

  /**
   * Resolves the container for a request on its contents. Only a change stream sets `readsDropped`.
   * @throws DatabaseError `OwnerNotFound` if the database or the container is missing.
   */
  owner(path: ContainerPath, readsDropped = false): ContainerHandle {
    const record = this.#directory.findContainer(path.database, path.container);
    if (record === undefined || (record.dropped !== undefined && !readsDropped)) throw ownerNotFound();
    return this.handle(record);
  }

  /**
   * Resolves the container for a request on the container itself.
   * @throws DatabaseError `NotFound`
   */
  container(path: ContainerPath): ContainerRecord {
    this.database(path.database);
    const record = this.#directory.findContainer(path.database, path.container);
    if (record === undefined) {
      throw new DatabaseError('NotFound', 'Entity with the specified id does not exist in the system.');
    }
    return record;
  }

  handle(record: ContainerRecord): ContainerHandle {
    const { state } = this.#directory;
    const { databases } = state;
    if (state !== this.#account) {
      if (this.#account && !isDeepStrictEqual(accountTraitsOf(state), accountTraitsOf(this.#account)))
        this.#handles.clear();
      this.#account = state;
    }
    const known = this.#handles.get(record.rid);
    // Do not use `findDatabase`, which also matches names: another database may be named like this rid.
    const database = databases[record.databaseRid];
    // The tokens of an older Cassandra table depend on the types of its keyspace.
    const isStale = known?.addToken !== undefined && database !== undefined && database !== known.database;
    if (known?.record === record && !isStale) return known;
    if (database === undefined) throw ownerNotFound();
    const handle = prepareContainer(database, record, {
      ...accountTraitsOf(state),
      strictness: this.#strictness,
    });
    this.#handles.set(record.rid, handle);
    return handle;
  }

  /** The container's policies as they are now. */
  policiesNow(record: ContainerRecord): PartitionPolicies {
    const now = this.#directory.state.containers[record.rid] ?? record;
    const { definition } = now;
    const keepsHistory = historyMinutes(definition) > 0;
    return {
      indexer: this.handle(now).indexer,
      ...expiryOf(now),
      keepsHistory,
    };
  }

  forget(record: ContainerRecord): void {
    this.#handles.delete(record.rid);
  }

  /**
   * The open partition, or a promise of it, which also waits for a long commit in the partition.
   * @throws DatabaseError `OwnerNotFound` if the container was deleted, `PartitionKeyRangeGone` if the
   * partition was split, `ServiceUnavailable` if its part of a cross-partition transaction does not arrive in
   * time.
   */
  partition(handle: ContainerHandle, record: PartitionRecord): PartitionWriter | Promise<PartitionWriter> {
    const partition = this.#partitions.get(handle.record, record, handle.indexer);
    const waiting: Promise<unknown> | undefined =
      partition instanceof Promise
        ? partition
        : (partition.applied.unfinished ?? this.#awaitWhole?.(record.number));
    return waiting === undefined ? partition : waiting.then(() => this.partition(handle, record));
  }

  /**
   * Checks that the partition is still open. Call it after every wait.
   * @throws DatabaseError as `partition`.
   */
  requireOpen(
    { record: container }: ContainerHandle,
    record: PartitionRecord,
    partition: PartitionReader,
  ): void {
    if (traitsOf(container.definition.model).isRenamable) this.#underSameName(container);
    this.#partitions.requireOpen(container, record, partition);
  }

  /**
   * The container's current record, unless it was deleted or renamed. A region must accept no write under a
   * name after it has reported its last write under that name; see account/dropped-containers.ts.
   */
  #underSameName({ rid, formerNames }: ContainerRecord): ContainerRecord {
    const now = this.#directory.state.containers[rid];
    if (now === undefined || now.formerNames?.at(-1)?.untilMs !== formerNames?.at(-1)?.untilMs)
      throw ownerNotFound();
    return now;
  }

  /** The container as it is now. @throws DatabaseError `OwnerNotFound` */
  present({ record }: ContainerHandle): ContainerHandle {
    return this.handle(this.#underSameName(record));
  }
}

function accountTraitsOf(account: AccountState): Omit<AccountTraits, 'strictness'> {
  const { multipleWriteRegions, regions } = account;
  return {
    hasOneWriter: !multipleWriteRegions,
    hasOneRegion: regions.length === 1,
  };
}
