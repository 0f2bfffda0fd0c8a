/**
 * The second phase of a commit across shards, in one shard. In the first phase, each partition logged the
 * writes that it promised to make, its *prepared part*, without applying them. This step logs the outcome in
 * all those partitions at once; for a commit, it runs the stored writes again, and logs them with it.
 */
import { forEachSteps, mapSteps, type Steps } from '../../base/index.ts';
import type { HybridTime } from '../../causality/index.ts';
import {
  type CommitDecision,
  itemKey,
  JointCommit,
  type PartitionWriter,
  type PrepareRecord,
} from '../../partition/index.ts';
import { pointRange } from '../../resource/index.ts';
import { ModelTransaction } from '../attempts/model-transaction.ts';
import type { ContainerHandle } from '../catalog/container-handle.ts';
import type { Change } from '../model-operations.ts';
import { WRITE_WORK } from '../writes/draft.ts';
import type { PreparedScope, PreparedWrite, PreparedWrites } from './prepared-writes.ts';

export interface OpenPart {
  readonly handle: ContainerHandle;
  readonly partition: PartitionWriter;
  readonly prepared: PreparedWrites;
}

export interface Finished {
  /** The time of the entries. */
  readonly time: HybridTime | undefined;
  readonly durable: Promise<unknown>;
}

/** Aborts if there is no decision. The writes were checked when they were prepared, so this cannot fail. */
export function finishParts(
  { id, generation }: Pick<PrepareRecord, 'id' | 'generation'>,
  parts: readonly OpenPart[],
  decision: CommitDecision | undefined,
): Finished {
  const joint = new JointCommit({ isMarked: decision !== undefined && generation !== undefined, generation });
  for (const { partition, prepared } of parts) {
    // A child of a split has its parent's whole part, and logs the outcome even if no write is its own.
    const { epk } = prepared.scopes[0] as PreparedScope;
    joint.join(partition, epk, pointRange(epk));
  }
  const written = decision === undefined ? [] : parts;
  const count = written.reduce((sum, { prepared }) => sum + prepared.writes.length, 0);
  const record = decision
    ? ({ phase: 'commit', id, ...decision } as const)
    : ({ phase: 'abort', id } as const);
  const durable = joint.finish(record, { count, steps: repeatAllWrites(joint, written) });
  return { time: joint.time, durable };
}

function* repeatAllWrites(joint: JointCommit, parts: readonly OpenPart[]): Steps<void> {
  for (const part of parts) yield* repeatWrites(joint, part);
}

function* repeatWrites(joint: JointCommit, { handle, partition, prepared }: OpenPart): Steps<void> {
  const targets = yield* mapSteps(prepared.scopes, WRITE_WORK, ({ partitionKey, epk }) => {
    if (!partition.holds(itemKey(epk, ''))) return undefined;
    const inner = joint.join(partition, epk, pointRange(epk));
    inner.allowsDuplicates = true;
    // A logged batch of Cassandra has read nothing.
    inner.isExplicit = handle.record.definition.model?.mergeRule !== 'cells';
    const scope = { partitionKey, retry: prepared.retry };
    return new ModelTransaction(handle, scope, inner, (step) => joint.noteStep(partition, step));
  });
  yield* forEachSteps(prepared.writes, WRITE_WORK, (write) => {
    const target = targets[write.scope];
    target?.write(write.id, changeOf(write, target.get(write.id) !== undefined));
  });
}

/** An item may have expired since the prepare. Its update then has no base, and becomes a full write. */
function changeOf({ change, hasItem }: PreparedWrite, hasItemNow: boolean): Change {
  if (hasItem === hasItemNow || change.kind === 'delete') return change;
  return change.kind === 'keep' ? { kind: 'keep' } : { ...change, edits: undefined, program: undefined };
}
