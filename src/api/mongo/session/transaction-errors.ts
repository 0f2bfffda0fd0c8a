/** The errors of transactions, and the check that two writes can commit together. */
import { isGathering, rangeIdOf } from '../../../account/index.ts';
import {
  commitsAcrossShards,
  type Engine,
  haveOneWriteRegion,
  partitionOfKey,
} from '../../../engine/index.ts';
import { samePartitionKey } from '../../../resource/index.ts';
import type { ApiContext } from '../../protocol/index.ts';
import { refusesStrictly, type StrictContext } from '../../protocol/index.ts';
import { MongoError } from '../bson/index.ts';
import { type Collection, type DocumentKey, nameOf } from '../catalog/collection.ts';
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
  const [a, b] = [first.collection, next.collection];
  if (mayCommitTogether(services.engine, first, next)) return;
  if (commitsAcrossShards(services.engine.account))
    throw new MongoError(
      'WriteConflict',
      'The shards of the transaction have different write regions. Retry after they have failed back.',
    );
  const isOneDatabase = a.record.databaseRid === b.record.databaseRid && !a.shardKey && !b.shardKey;
  if (isOneDatabase && isGathering(services.engine.account, a.record.databaseRid))
    throw new MongoError('WriteConflict', 'The database is moving to another shard: retry the transaction.');
  const describe = (one: DocumentPlace) => {
    const range = rangeOf(one);
    const part = range === undefined ? '' : `range ${range} of `;
    return `${part}${nameOf(one.collection.path)} is in shard ${shardOfPlace(one)}`;
  };
  const places = `${describe(first)} and ${describe(next)}`;
  const problem = `Until all nodes are upgraded, a transaction writes to one shard, but ${places}.`;
  throw new MongoError('OperationNotSupportedInTransaction', `${problem} ${remedy(first, next)}`);
}

export function mayCommitTogether(engine: Engine, a: DocumentPlace, b: DocumentPlace): boolean {
  const shards = [shardOfPlace(a), shardOfPlace(b)];
  return (
    shards[0] === shards[1] || (commitsAcrossShards(engine.account) && haveOneWriteRegion(engine, shards))
  );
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

/** The id of the document's range; undefined if the collection has only one. */
function rangeOf({ collection: { record }, key }: DocumentPlace): string | undefined {
  return record.partitions.length === 1 ? undefined : rangeIdOf(partitionOfKey(record, key.partitionKey));
}

function remedy(staying: DocumentPlace, moved: DocumentPlace): string {
  const { database, container } = moved.collection.path;
  const range = rangeOf(moved) === undefined ? '' : ` --range ${rangeOf(moved)}`;
  const command = `orrery move ${database}/${container}${range} --shard ${shardOfPlace(staying)}`;
  return `To bring them together, run: ${command}`;
}
