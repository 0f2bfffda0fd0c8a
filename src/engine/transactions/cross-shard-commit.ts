/**
 * The coordinator of a commit across shards (decision 197). It has no log of its own: the transaction is
 * committed once every shard has logged its prepare entries, and the shards finish it if the coordinator
 * fails.
 *
 * 1. Each shard checks and logs its writes, and answers with a *vote*, which proposes a number in the global
 *    order of commits.
 * 2. The highest proposal is the decision, and each shard applies its writes in that order. If a shard
 *    refuses, all abort.
 *
 * At Strong, a failover could still cancel a vote that other regions do not hold yet. So a *tentative* round
 * comes between the two: it tells the shards the order, and waits until the votes are committed.
 */
import { deciderOf, familyOf, type PartitionRecord, shardOf } from '../../account/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { CommitDecision, Participant, Vote } from '../../partition/index.ts';
import { partitionKeyRange } from '../../resource/index.ts';
import type { Engine } from '../engine.ts';
import type {
  FinishRequest,
  JointResult,
  LogicalPartition,
  PrepareRequest,
  UnstagedWrite,
} from '../transaction-operations.ts';

export type Coordinated = Pick<Engine, 'account' | 'region' | 'items'> & {
  readonly resources: Pick<Engine['resources'], 'containerOf'>;
};

export interface CrossShardCommit
  extends Pick<PrepareRequest, 'transaction' | 'retry' | 'afterTime' | 'isSerial' | 'awaitsMajority'>,
    Pick<FinishRequest, 'majorityTimeoutMs'> {
  /** One for each staged write, or else the writes that the shards have yet to stage. */
  readonly writes: readonly LogicalPartition[] | readonly UnstagedWrite[];
}

/** The writes in one shard. */
interface Share {
  readonly writes: (LogicalPartition | UnstagedWrite)[];
  /** One logical partition of each physical one. */
  readonly places: Map<PartitionRecord, LogicalPartition>;
}

/** False after a failover of only some shards. One region must decide the whole transaction. */
export function haveOneWriteRegion(
  { account, region }: Pick<Engine, 'account' | 'region'>,
  shards: Iterable<number>,
): boolean {
  return new Set([...shards].map((shard) => deciderOf(account, { region, shard }).region)).size <= 1;
}

/** @throws DatabaseError `ServiceUnavailable` unless `haveOneWriteRegion`. */
export function demandOneWriteRegion(engine: Coordinated, shards: Iterable<number>): void {
  if (!haveOneWriteRegion(engine, shards))
    throw new DatabaseError(
      'ServiceUnavailable',
      'The shards of the transaction have different write regions.',
    );
}

export function decisionOf(votes: readonly Vote[]): CommitDecision {
  return {
    order: Math.max(0, ...votes.map(({ proposal }) => proposal)),
    parts: votes.flatMap(({ parts }) => parts),
  };
}

/**
 * Commits an open transaction in all shards that it writes to, or in none. If a shard has the retry record of
 * an earlier attempt, it commits nothing, and returns that shard's answer.
 * @throws DatabaseError `RequestTimeout` if the outcome is unknown. After any other, nothing was written.
 */
export async function commitAcrossShards(
  engine: Coordinated,
  commit: CrossShardCommit,
): Promise<JointResult> {
  const { items } = engine;
  const { transaction, retry, afterTime, majorityTimeoutMs } = commit;
  const { shares, participants } = divide(engine, commit.writes);
  demandOneWriteRegion(engine, shares.keys());
  const finish = (outcome: Pick<FinishRequest, 'outcome' | 'isTentative'>) =>
    [...shares.values()].map(({ places }, at) => {
      const answer = answers[at];
      const all = [...places.values()];
      return items.finishTransaction({
        ...(all[0] as LogicalPartition),
        transaction,
        places: all,
        generation: answer?.status === 'fulfilled' ? answer.value.generation : undefined,
        majorityTimeoutMs,
        ...outcome,
      });
    });
  const decided = decidedContextOf(engine, commit, shares);
  const answers = await Promise.allSettled(
    [...shares.values()].map(({ writes, places }) => {
      const unstaged = writes.filter((write) => 'change' in write);
      const [first, ...others] = places.values();
      const request = { transaction, retry, afterTime, participants, writeCount: writes.length, unstaged };
      return items.prepareTransaction({ ...(first as LogicalPartition), others, ...request, ...decided });
    }),
  );
  const errors = answers.flatMap((answer): unknown[] =>
    answer.status === 'rejected' ? [answer.reason] : [],
  );
  const prepared = answers.flatMap((answer) => (answer.status === 'fulfilled' ? answer.value : []));
  const repeated = prepared.find(({ vote }) => vote === undefined);
  if (repeated !== undefined) {
    await Promise.allSettled(finish({ outcome: 'abort' }));
    return repeated;
  }
  if (errors.length > 0) {
    const refusal = errors.find((error) => error instanceof DatabaseError && error.code !== 'RequestTimeout');
    // The shards need not hear this: each asks the others after a second.
    await Promise.allSettled(finish({ outcome: refusal === undefined ? undefined : 'abort' }));
    throw refusal ?? errors[0];
  }
  const outcome = decisionOf(prepared.flatMap(({ vote }) => vote ?? []));
  try {
    if (prepared.some(({ isFinal }) => !isFinal)) await Promise.all(finish({ outcome, isTentative: true }));
    const results = await Promise.all(finish({ outcome }));
    const charge = prepared.reduce((sum, one) => sum + one.charge, 0);
    const parts = results.flatMap((result) => result.parts);
    // A client waits for an event at or after the commit's time, so that is the time of the earliest part.
    const time = Math.min(...parts.map(({ head }) => head.time ?? 0)) || undefined;
    const timed = parts.map(({ scope, head }) => ({ scope, head: { ...head, time } }));
    return { ...(results[0] as JointResult), charge, parts: timed };
  } catch (error) {
    if (!(error instanceof DatabaseError)) throw error;
    const message = `Not every shard has confirmed the transaction, which may still commit: ${error.message}`;
    throw new DatabaseError('RequestTimeout', message, { cause: error });
  }
}

/** The home of one container decides the whole transaction, also in the shards that do not hold it. */
function decidedContextOf(
  { resources }: Coordinated,
  { isSerial = false, awaitsMajority }: CrossShardCommit,
  shares: ReadonlyMap<number, Share>,
): Pick<PrepareRequest, 'isSerial' | 'awaitsMajority'> {
  const places = [...shares.values()].flatMap((share) => [...share.places.values()]);
  if (places.some(({ path }) => resources.containerOf(path).term !== undefined))
    return { awaitsMajority: awaitsMajority ?? true };
  return isSerial ? { isSerial, awaitsMajority } : {};
}

function divide(
  { resources }: Coordinated,
  writes: CrossShardCommit['writes'],
): { readonly shares: Map<number, Share>; readonly participants: Participant[] } {
  const shares = new Map<number, Share>();
  const participants: Participant[] = [];
  for (const write of writes) {
    const { path, partitionKey, intendedContainerRid } = write;
    const container = resources.containerOf(path);
    const epk = partitionKeyRange(container.definition.partitionKey, partitionKey).min;
    const record = container.partitions.find(({ range }) => epk < range.max) as PartitionRecord;
    const shard = shardOf(container, record);
    const share: Share = shares.get(shard) ?? { writes: [], places: new Map() };
    shares.set(shard, share);
    share.writes.push(write);
    if (share.places.has(record)) continue;
    share.places.set(record, { path, partitionKey, ...(intendedContainerRid && { intendedContainerRid }) });
    participants.push({ family: familyOf(record), first: epk, last: epk, shard });
  }
  return { shares, participants };
}
