/** The writes that run a body, and the two operations by which their runner reaches a shard. */
import type { Steps, WorkBudget } from '../../base/index.ts';
import type { ItemResult } from '../messages.ts';
import type {
  Body,
  Change,
  Item,
  ItemTransaction,
  ModifyTarget,
  PartitionScope,
  Retried,
  Valued,
} from '../model-operations.ts';
import type { JointBody, JointResult, JointScope } from '../transaction-operations.ts';
import type { Contender } from './contention.ts';
import type { Attempt, Replayed, WriteScope } from './draft.ts';

/** What a shard runs for one attempt at a write. It cannot travel. */
export interface Work {
  readonly contender: Contender;
  /** `parts` has one member for each logical partition. Work that returns no steps never yields. */
  steps(parts: readonly ItemTransaction[]): Steps<void> | undefined;
  /** Its steps may take longer than an operation has. They are then `MISPLACED`, and a draft takes over. */
  readonly mayLeave?: boolean;
  /** Runs before the steps, and if they have yielded, again in the step that commits. */
  check?(): void;
  /** Runs in the step that commits, once the steps have succeeded. */
  beforeCommit?(): void;
}

/** For a scope with `others`, each result is a `JointResult`. */
export interface WriteAttempts {
  /** Runs the work on the items, and commits. @throws MISPLACED outside the shard's process; OVERTAKEN */
  attempt(scope: WriteScope, work: Work): Promise<Retried>;
  /** Commits a draft wherever its shard is decided. See `verdictOf` for what it throws. */
  replay(scope: WriteScope, attempt: Attempt): Promise<Replayed>;
}

/**
 * The writes that run a body, above all layers of `Items`. With `budget`, that of its request, a body may
 * take longer than an operation has.
 */
export interface ModelWrites {
  /**
   * Atomic read-modify-write. The status is 201 (created), 200 (replaced), 204 (deleted) or 304 (nothing
   * written); `body` and `etag` describe the item afterwards, if it exists.
   */
  modify(
    target: ModifyTarget,
    decide: Body<Item | undefined, Change>,
    budget?: WorkBudget,
  ): Promise<ItemResult & Retried>;
  /** Commits all writes of `body` as one log entry. */
  transact<T>(
    scope: PartitionScope,
    body: Body<ItemTransaction, T>,
    budget?: WorkBudget,
  ): Promise<Retried & Valued<T>>;
  /**
   * Like `transact`, with one `ItemTransaction` for the scope's logical partition and then one for each of
   * the `others`. All writes have one time, and are applied together in every region. Seeds and restores
   * keep them together in the containers of `hasJointCommits`.
   * In several shards (see `shardFor`) they commit in two phases, each shard with a time of its own. Only
   * the logical partitions, `retry` and `afterTime` of the scope count then. The body's writes never
   * throw: the call itself rejects with a violation of a unique key.
   * @throws DatabaseError `BadRequest` for several shards with a `reserver`.
   */
  transactMany<T>(
    scope: JointScope,
    body: JointBody<T>,
    budget?: WorkBudget,
  ): Promise<JointResult & Valued<T>>;
}
