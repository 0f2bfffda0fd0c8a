/**
 * The outcome of a commit whose transaction is not in memory. After an error with the label
 * TransientTransactionError a driver runs the whole transaction again, so no such error may follow a commit.
 */
import { MongoError } from '../bson/index.ts';
import { isEngineError } from '../error-reply.ts';
import type { Operation } from '../operation.ts';
import { earlierAttempt, RetryableStatement } from '../write/retry.ts';

/** Searches all collections for the commit's retry record. */
export async function isCommitted(operation: Operation): Promise<boolean> {
  const retry = RetryableStatement.of(operation, 0);
  try {
    for (const collection of operation.services.catalog.list()) await retry?.requireFirstAttempt(collection);
    return false;
  } catch (error) {
    // After HostUnreachable, the driver repeats only the commit.
    if (isEngineError(error, 'WriteForbidden', 'RegionGone'))
      throw new MongoError('HostUnreachable', (error as Error).message);
    earlierAttempt(error);
    return true;
  }
}

/** Whether an attempt since `sinceMs` may have committed although this region has no record of it. */
export function mayLackRecord({ body, retry, services }: Operation, sinceMs: number): boolean {
  // Drivers send every repeated commit with a write concern, so this is the first attempt.
  if (!body.has('writeConcern')) return false;
  const { account, region } = services.engine;
  const { regions, failovers = [] } = account;
  const isOnlyWriter = regions[0]?.name === region && (regions.length === 1 || !account.multipleWriteRegions);
  const mayLackWrites =
    account.handover !== null ||
    regions.some(({ phase }) => phase !== undefined) ||
    account.retiredOrigins.length > 0 ||
    failovers.some(({ atMs }) => atMs >= sinceMs);
  // With shards, the node that held the transaction may still deliver its commit to another node.
  const hasShards = (account.shards?.length ?? account.shardCount ?? 1) > 1;
  return retry === undefined || !isOnlyWriter || mayLackWrites || hasShards;
}

export function unknownOutcome(): MongoError {
  return new MongoError(
    'IncompleteTransactionHistory',
    'The outcome of this transaction is unknown in this region',
  );
}
