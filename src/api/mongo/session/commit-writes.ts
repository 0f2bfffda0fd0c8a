/**
 * Commits the staged writes of a MongoDB transaction.
 *
 * A commit has one *transaction part* in each partition that it writes to. It also stores a *retry record*,
 * from which a repeated commit learns the outcome. There are three cases: - All writes are in one shard,
 * which commits what it has staged. - The writes are in several shards, which commit in two phases. - A
 * *move* has taken the documents to another shard, which lacks the staged writes. They are sent again,
 *   and commit only if each document still has the *document fingerprint* that the transaction saw.
 *
 * The error tells the driver what to do. After `WriteConflict` it runs the whole transaction again, so
 * that error must never follow a successful commit. After `HostUnreachable` it repeats only the commit, so
 * that error stands for an outcome that is not known yet.
 */
import {
  commitAcrossShards,
  isOverload,
  type JointResult,
  type PartitionScope,
} from '../../../engine/index.ts';
import { MongoError } from '../bson/index.ts';
import { isEngineError } from '../error-reply.ts';
import type { Operation } from '../operation.ts';
import { RetryableStatement } from '../write/retry.ts';
import type { Footprint } from './footprint.ts';
import type { Snapshot } from './snapshot.ts';
import { writeConflict } from './transaction-errors.ts';

const ONLY_SHARD: ReadonlySet<number> = new Set([0]);

/** What an open transaction has done. */
interface Staged {
  readonly snapshot: Snapshot;
  readonly footprint: Footprint;
  readonly hasShards: boolean;
  /** The monotonic time of the last staged write. Its shard was open at that time. */
  readonly preparedMs: () => number;
}

export async function commitWrites(staged: Staged, operation: Operation): Promise<void> {
  const [first] = staged.footprint.writes;
  if (first === undefined) return;
  const { engine } = operation.services;
  const target = operation.stamped(
    first.collection,
    first.collection.target(first.key, RetryableStatement.of(operation, 0)?.key),
  );
  const shards = staged.hasShards ? staged.footprint.shardsOfWrites(engine.account) : ONLY_SHARD;
  try {
    const { charge, parts } = await (shards.size > 1
      ? commitInTwoPhases(staged, operation, target)
      : commitInShard(staged, operation, target));
    staged.snapshot.end(shards);
    operation.charge += charge;
    for (const { scope, head } of parts) operation.recordWrite(scope, head);
  } catch (error) {
    // A collection was dropped or renamed, its home has moved, or another writer has locked a document.
    const isConflict =
      isEngineError(error, 'OwnerNotFound', 'IntendedContainerMismatch', 'HomeMoved') || isOverload(error);
    throw isConflict ? writeConflict() : error;
  }
}

function commitInShard(staged: Staged, operation: Operation, first: PartitionScope): Promise<JointResult> {
  const { engine } = operation.services;
  const writeCount = staged.footprint.writes.length;
  const request = { transaction: staged.snapshot.id, reads: [], writeCount, ...first };
  return engine.items.commitTransaction(request).catch((error: unknown) => {
    const isLost = isEngineError(error, 'PreconditionFailed');
    if (!isLost || !staged.footprint.hasMoved(engine.account)) throw error;
    return commitAfterMove(staged, operation, first);
  });
}

async function commitInTwoPhases(
  staged: Staged,
  { services: { engine } }: Operation,
  first: PartitionScope,
): Promise<JointResult> {
  const writes = staged.footprint.writes.map(({ collection, key }) => collection.target(key));
  try {
    const result = await commitAcrossShards(engine, { ...first, transaction: staged.snapshot.id, writes });
    // `earlier` means that a previous attempt has committed. The repeated commit will find its retry
    // record.
    if (result.earlier === undefined) return result;
    throw new MongoError('HostUnreachable', 'The transaction has committed before.');
  } catch (error) {
    // The shards find the outcome by themselves, and the driver asks for it by repeating the commit.
    if (isEngineError(error, 'RequestTimeout'))
      throw new MongoError('HostUnreachable', (error as Error).message);
    const isTransient = isEngineError(error, 'ServiceUnavailable', 'PartitionKeyRangeGone', 'RetryWith');
    throw isTransient ? writeConflict() : error;
  }
}

/**
 * Commits by replaying the writes on their new shard. `first` is the logical partition of the first write.
 */
function commitAfterMove(
  staged: Staged,
  { services: { engine, runtime } }: Operation,
  first: PartitionScope,
): Promise<JointResult> {
  const { places, body } = staged.footprint.replay();
  const others = places.slice(1).map(({ collection, key }) => collection.target(key));
  const requestedAtMs = runtime.monotonicMs();
  const preparedAgoMs = requestedAtMs - staged.preparedMs();
  return engine.items.transactMany(
    { ...first, others, requestedAtMs, preparedAgoMs, reserver: staged.snapshot.id },
    body,
  );
}
