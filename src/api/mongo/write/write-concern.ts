/**
 * Write concerns, and the read concerns that count regions. Each serving region counts as one member, and
 * every write is journaled.
 */
import { majorityOf, servingRegions } from '../../../account/index.ts';
import { assert } from '../../../base/index.ts';
import {
  type ContainerPath,
  type Quorum,
  QuorumError,
  type RegionQuorums,
  type RequestContext,
} from '../../../engine/index.ts';
import { CODES, type Doc, doc, isNumeric, MongoError, toNumber } from '../bson/index.ts';
import type { Operation } from '../operation.ts';

export interface WriteConcern {
  /** How many regions besides this one must have the writes on disk. */
  readonly replicas: number;
  readonly timeoutMs: number;
}

/** Undefined if this region alone satisfies the command. Refuses a concern that can never be met. */
export function writeConcernOf(operation: Operation): WriteConcern | undefined {
  const concern = operation.nested('writeConcern')?.allow(['w', 'j', 'fsync', 'wtimeout']);
  if (concern === undefined) return undefined;
  concern.flag('j');
  concern.flag('fsync');
  const timeoutMs = timeoutOf(concern.value('wtimeout')) ?? Infinity;
  const mode = concern.value('w');
  if (typeof mode === 'string' && mode !== 'majority')
    throw new MongoError('UnknownReplWriteConcern', `No write concern mode named '${mode}' exists`);
  const members = servingRegions(operation.services.engine.account).length;
  const needed = mode === 'majority' ? majorityOf(members) : (concern.count('w') ?? 1);
  if (needed > members)
    throw new MongoError(
      'UnsatisfiableWriteConcern',
      `The write concern needs ${needed} regions, and the account has ${members}`,
    );
  return needed > 1 ? { replicas: needed - 1, timeoutMs } : undefined;
}

/** As in MongoDB, anything but a positive number means no timeout. */
function timeoutOf(wtimeout: ReturnType<Doc['get']>): number | undefined {
  return Math.max(0, Math.trunc(toNumber(wtimeout))) || undefined;
}

/** A decided write waits for other regions until `wtimeout`, and not at all with `w: 1` or `w: 0`. */
export function majorityContextOf({
  body,
}: Pick<Operation, 'body'>): Pick<RequestContext, 'awaitsMajority' | 'majorityTimeoutMs'> {
  const concern = body.get('writeConcern');
  if (!(concern instanceof Map)) return {};
  const members = concern.get('w');
  if (isNumeric(members) && toNumber(members) <= 1) return { awaitsMajority: false };
  const majorityTimeoutMs = timeoutOf(concern.get('wtimeout'));
  return Number.isFinite(majorityTimeoutMs) ? { majorityTimeoutMs } : {};
}

/** Holds the reply until enough regions have the command's writes. A timeout does not undo the writes. */
export async function onceReplicated(
  operation: Operation,
  { replicas, timeoutMs }: WriteConcern,
  running: Doc | Promise<Doc>,
): Promise<Doc> {
  const reply = await running;
  if (operation.isUnconfirmed) return reply;
  const written = [...operation.written.values()];
  // The reply to a decided write has waited for a majority already.
  if (written.every(({ head: { confirmedIn = 1 } }) => confirmedIn > replicas)) return reply;
  const quorum = {
    places: written.map(({ scope: { path, partitionKey } }) => ({ path, partitionKey })),
    size: 1 + replicas,
    timeoutMs: Math.min(timeoutMs, operation.remainingMs),
  };
  const heads = written.map(({ head }) => head);
  try {
    await operation.interruption.race(quorumsOf(operation).confirm(quorum, heads));
    return reply;
  } catch (error) {
    // Copy the reply: a retryable write keeps the original for its next attempt, which may meet the write
    // concern.
    return new Map(reply).set('writeConcernError', concernErrorOf(error));
  }
}

function concernErrorOf(error: unknown): Doc {
  if (error instanceof MongoError)
    return doc({ code: error.code, codeName: error.codeName, errmsg: error.message });
  if (!(error instanceof QuorumError)) throw error;
  return replicationTimeout();
}

/** The `writeConcernError` after `wtimeout`. */
export function replicationTimeout(): Doc {
  return doc({
    code: CODES.WriteConcernFailed,
    codeName: 'WriteConcernFailed',
    errmsg: 'waiting for replication timed out',
    errInfo: { wtimeout: true },
  });
}

/**
 * Holds the reply of a `majority` read, or of its `getMore`, until a majority has all that it may show. A
 * region keeps no older state to answer from. `generation` is that of the fences when the command began.
 */
export async function onceMajorityHolds(operation: Operation, reply: Doc, generation: number): Promise<Doc> {
  const { work, readContext, readsMajority } = operation.continued ?? operation;
  if (!readsMajority) return reply;
  const { account, region } = operation.services.engine;
  const size = majorityOf(servingRegions(account).length);
  const paths = new Set(work.queries.flatMap(({ collection }) => collection?.path ?? []));
  if (size === 1 || paths.size === 0 || account.consistency.level === 'Strong') return reply;
  const scope = { places: [...paths].map((path) => ({ path })), timeoutMs: operation.remainingMs };
  const quorums = quorumsOf(operation);
  const servedBy = readContext?.servedBy ?? region;
  try {
    if (servedBy !== region) await operation.interruption.race(quorums.catchUpWith(servedBy, scope));
    const quorum = (): Quorum => ({ ...scope, size, timeoutMs: operation.remainingMs });
    await operation.interruption.race(quorums.confirm(quorum()));
    if (await operation.interruption.race(quorums.hasNoFenceSince(generation, quorum()))) return reply;
    throw new MongoError('HostUnreachable', 'A takeover may have cancelled writes that the read has seen');
  } catch (error) {
    throw asUnmetRead(error);
  }
}

/** Before a `linearizable` read: waits until this region has the collection's writes that a majority has. */
export async function collectMajority(operation: Operation, path: ContainerPath): Promise<void> {
  const { account, region } = operation.services.engine;
  const size = majorityOf(servingRegions(account).length);
  if (size === 1) return;
  const quorum = { places: [{ path }], size, timeoutMs: operation.remainingMs };
  await operation.interruption
    .race(quorumsOf(operation).collectIn(region, quorum))
    .catch((error: unknown) => {
      throw asUnmetRead(error);
    });
}

function asUnmetRead(error: unknown): unknown {
  if (!(error instanceof QuorumError)) return error;
  return new MongoError('MaxTimeMSExpired', `The read concern majority is not met. ${error.message}`);
}

function quorumsOf({ services: { forwarder } }: Operation): RegionQuorums {
  assert(forwarder !== undefined, 'an API with several regions has a forwarder');
  return forwarder.quorums;
}
