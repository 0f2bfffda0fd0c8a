/**
 * Finds out whether a transaction committed when it is not in this node's memory, as after a failover. The
 * answer must be certain: on an error with the label TransientTransactionError, a driver runs the whole
 * transaction again, so that error must never follow a successful commit.
 *
 * A commit stores a *retry record* with its writes, under its session and transaction number. A missing
 * record proves nothing while an earlier attempt may still be running. So those attempts are first *fenced*:
 * the shards are told to refuse them from now on.
 *
 * A region that does not answer cannot be fenced so. But where every commit waits for a majority, a takeover
 * has either brought that region's commit to its successor, or cancelled it (decision 199).
 */
import {
  type AccountState,
  decidingRegions,
  isWriteRegion,
  majorityOf,
  needsMajority,
  pendingTerms,
  shardsInTakeover,
  writeRegions,
} from '../../../account/index.ts';
import type { Engine } from '../../../engine/index.ts';
import { sleep } from '../../../runtime/index.ts';
import { doc, MongoError } from '../bson/index.ts';
import type { Collection } from '../catalog/collection.ts';
import { isEngineError } from '../error-reply.ts';
import { Operation, type Services } from '../operation.ts';
import { earlierAttempt, RetryableStatement } from '../write/retry.ts';
import { endEarlierAttempts, WAIT_MS } from './earlier-attempts.ts';

/** A silent decider is soon replaced, so it first gets little time. That doubles with each round. */
const FIRST_ANSWER_MS = 1_000;
const PAUSE_MS = 200;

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
 * @throws MongoError 217 if a region that may hold the commit does not answer, and no takeover can tell.
 */
export async function settleCommit(operation: Operation, sinceMs: number): Promise<boolean> {
  if (await isCommitted(operation)) return true;
  const { engine } = operation.services;
  if (operation.retry === undefined) throw unknownOutcome();
  if (majorityKnowsCommits(operation.services)) return settleByMajority(operation);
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

/**
 * Whether a majority can tell the outcome of any commit. A repeated commit does not name its collections,
 * so none may merge. With half of the write regions offline, a takeover sets no fence.
 */
export function majorityKnowsCommits({ engine: { account }, catalog, forwarder }: Services): boolean {
  if (forwarder === undefined || !needsMajority(account)) return false;
  const isDecided = ({ path }: Collection): boolean =>
    forwarder.decidesConditions(path) || forwarder.homeOf(path) !== undefined;
  return (
    writeRegions(account).length >= majorityIn(account) &&
    [...catalog.list(), ...catalog.provisional].every(isDecided)
  );
}

/** Of all write regions, offline ones included. */
function majorityIn(account: AccountState): number {
  return majorityOf(account.regions.filter(({ name }) => isWriteRegion(account, name)).length);
}

/**
 * Asks until all regions that decide have answered within one term. They have every commit of their
 * predecessors that stands. The majority shows that no other region has taken over meanwhile.
 */
async function settleByMajority(operation: Operation): Promise<boolean> {
  const { engine, runtime } = operation.services;
  const endMs = runtime.monotonicMs() + Math.min(WAIT_MS, operation.remainingMs);
  for (let waitMs = FIRST_ANSWER_MS; runtime.monotonicMs() < endMs; await sleep(runtime, PAUSE_MS)) {
    const before = engine.account;
    if (shardsInTakeover(before).length > 0 || pendingTerms(before).length > 0) continue;
    const deciders = decidingRegions(before);
    const regions = writeRegions(before)
      .map(({ name }) => name)
      .filter((name) => deciders.has(name) || before.absent?.[name] === undefined);
    const search = { collections: candidatesOf(operation), regions, isPersistent: false, waitMs };
    const silent = await endEarlierAttempts(operation, search);
    if (await isCommitted(operation)) return true;
    const answered = regions.filter((name) => !silent.includes(name));
    const needed = [...deciders, ...decidingRegions(engine.account)];
    const isWhole = answered.length >= majorityIn(before) && needed.every((name) => answered.includes(name));
    if (isWhole && engine.account.epoch === before.epoch) return false;
    waitMs *= 2;
  }
  throw new MongoError('HostUnreachable', 'The region that decides the transaction does not answer');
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
