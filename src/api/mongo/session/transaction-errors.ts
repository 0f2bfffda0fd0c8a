import { type Engine, haveOneWriteRegion } from '../../../engine/index.ts';
import { samePartitionKey } from '../../../resource/index.ts';
import type { ApiContext } from '../../protocol/index.ts';
import { refusesStrictly, type StrictContext } from '../../protocol/index.ts';
import { MongoError } from '../bson/index.ts';
import type { Collection, DocumentKey } from '../catalog/collection.ts';
import { shardOfKey } from './placement.ts';

export interface DocumentPlace {
  readonly collection: Collection;
  readonly key: DocumentKey;
}

export function noSuchTransaction(): MongoError {
  return new MongoError('NoSuchTransaction', 'The transaction has been aborted or was never started.');
}

export function writeConflict(): MongoError {
  return new MongoError('WriteConflict', 'Write conflict: please retry the transaction.');
}

export function snapshotLost(): MongoError {
  return new MongoError('NoSuchTransaction', 'The snapshot of the transaction is no longer available.');
}

export function skewedReads(): MongoError {
  return new MongoError(
    'WriteConflict',
    'Documents changed while the transaction read several shards. Retry, or use the read concern snapshot.',
  );
}

/** Refuses a write that cannot be committed together with the first. */
export function requireOneCommit(
  services: Pick<ApiContext, 'engine'> & StrictContext,
  first: DocumentPlace,
  next: DocumentPlace,
): void {
  const reason = 'A transaction writes to a second collection or shard key value';
  if (!isSamePartition(first, next) && refusesStrictly(services, 'mongo', reason, next.collection.path))
    throw new MongoError(
      'OperationNotSupportedInTransaction',
      'Under --strict, a transaction can write to one collection only, and to one value of its shard key.',
    );
  if (!mayCommitTogether(services.engine, first, next))
    throw new MongoError(
      'WriteConflict',
      'The shards of the transaction have different write regions. Retry after they have failed back.',
    );
}

export function mayCommitTogether(engine: Engine, a: DocumentPlace, b: DocumentPlace): boolean {
  const shards = [shardOfPlace(a), shardOfPlace(b)];
  return shards[0] === shards[1] || haveOneWriteRegion(engine, shards);
}

function isSamePartition(a: DocumentPlace, b: DocumentPlace): boolean {
  return (
    a.collection.record.rid === b.collection.record.rid &&
    samePartitionKey(a.key.partitionKey, b.key.partitionKey)
  );
}

function shardOfPlace({ collection, key }: DocumentPlace): number {
  return shardOfKey(collection.record, key.partitionKey);
}
