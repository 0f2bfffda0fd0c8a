/**
 * Finds out whether a transaction committed when it is not in this node's memory, as after a failover. The
 * answer must be certain: on an error with the label TransientTransactionError, a driver runs the whole
 * transaction again, so that error must never follow a successful commit.
 *
 * A commit stores a *retry record* with its writes, under its session and transaction number. A missing
 * record proves nothing while an earlier attempt may still be running. So those attempts are first *fenced*:
 * the shards are told to refuse them from now on.
 */
import type { Engine } from '../../../engine/index.ts';
import { doc, MongoError } from '../bson/index.ts';
import type { Collection } from '../catalog/collection.ts';
import { isEngineError } from '../error-reply.ts';
import { Operation, type Services } from '../operation.ts';
import { earlierAttempt, RetryableStatement } from '../write/retry.ts';
import { endEarlierAttempts } from './earlier-attempts.ts';

/** The collections that the commit may have written to, or may still write to. */
function candidatesOf({ retry, services: { catalog } }: Operation): Collection[] {
  const created = catalog.provisional.filter(
    ({ creation }) => creation?.stage === 'writing' || creation?.session === retry?.session,
  );
  return [...new Set([...catalog.list(), ...created])];
}

/** Searches all collections for the commit's retry record. */
export async function isCommitted(operation: Operation): Promise<boolean> {
  const retry = RetryableStatement.of(operation, 0);
  try {
    for (const collection of candidatesOf(operation)) await retry?.requireFirstAttempt(collection);
    return false;
  } catch (error) {
    // After HostUnreachable, the driver repeats only the commit.
    if (isEngineError(error, 'WriteForbidden', 'RegionGone'))
      throw new MongoError('HostUnreachable', (error as Error).message);
    earlierAttempt(error);
    return true;
  }
}

/**
 * Whether an earlier attempt of the commit succeeded. It fences those attempts, so none can succeed after a
 * false.
 * @throws MongoError 217 if a region that may hold the commit does not answer.
 */
export async function settleCommit(operation: Operation, sinceMs: number): Promise<boolean> {
  if (await isCommitted(operation)) return true;
  const { engine } = operation.services;
  if (operation.retry === undefined) throw unknownOutcome();
  const regions = isOnlyWriter(engine, sinceMs)
    ? [undefined]
    : engine.account.regions.map(({ name }) => name);
  const silent = await endEarlierAttempts(operation, {
    collections: candidatesOf(operation),
    regions,
    isPersistent: true,
  });
  if (await isCommitted(operation)) return true;
  if (silent.length === 0) return false;
  // Only shards of this region are silent. They get new leaders on their own, so let the driver retry the
  // commit.
  if (silent.every((region) => region === undefined))
    throw new MongoError('HostUnreachable', 'A shard that may hold the commit does not answer');
  throw unknownOutcome();
}

/** `settleCommit` for a transaction whose client is not asking. */
export function settleAbandoned(
  services: Services,
  retry: Operation['retry'],
  database: string,
  sinceMs: number,
): Promise<boolean> {
  const command = doc({ commitTransaction: 1, $db: database });
  const operation = new Operation(services, { id: 0, host: '', peer: '' }, command);
  operation.retry = retry;
  return settleCommit(operation, sinceMs);
}

/**
 * Whether this region holds all writes since `sinceMs`. A planned failover does not break that: it transfers
 * them.
 */
function isOnlyWriter({ account, region }: Engine, sinceMs: number): boolean {
  const { regions, failovers = [], shards = [] } = account;
  return (
    regions[0]?.name === region &&
    (regions.length === 1 || !account.multipleWriteRegions) &&
    [account, ...shards].every(({ handover }) => handover === null) &&
    shards.every(({ writer }) => writer === undefined) &&
    !failovers.some(({ atMs }) => atMs >= sinceMs) &&
    regions.every(({ phase }) => phase === undefined)
  );
}

function unknownOutcome(): MongoError {
  return new MongoError(
    'IncompleteTransactionHistory',
    'The outcome of this transaction is unknown: a region that may hold its commit cannot be asked',
  );
}
