/**
 * A `transactMany` whose logical partitions lie in several shards. It is an open transaction: it locks the
 * items that the body uses, reads them, makes a draft here, and commits its writes in two phases.
 */
import { mapSteps, type WorkBudget } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { etagWithin, timeOfEtag } from '../../resource/index.ts';
import { type Runtime, retry, sleep } from '../../runtime/index.ts';
import type { Valued } from '../model-operations.ts';
import { demandFit } from '../requests/message-size.ts';
import { isOverload, overloaded } from '../requests/overload.ts';
import type { JointBody, JointResult, JointScope, LogicalPartition } from '../transaction-operations.ts';
import {
  type Coordinated,
  commitAcrossShards,
  demandOneWriteRegion,
} from '../transactions/cross-shard-commit.ts';
import { type Assumptions, Draft, joinId, readKey, splitId, WRITE_WORK } from '../writes/draft.ts';
import { BodyRuns } from '../writes/write-runner.ts';
import { shardFor } from './shard-router.ts';

/** The share of the operation timeout during which it begins new attempts. */
const RETRY_SHARE = 0.8;
const BACKOFF_MS_MAX = 20;
/** Routing and looking up this many keys takes some milliseconds. */
const READS_AT_ONCE = 2_048;

export interface CrossShardOptions {
  readonly runtime: Runtime;
  readonly engine: Coordinated;
  readonly operationTimeoutMs: number;
}

/** An item of a draft, with the index of its logical partition. */
interface Key {
  readonly part: number;
  readonly id: string;
}

/** @throws DatabaseError `BadRequest` for several shards with a `reserver`. */
export function spansShards({ resources }: Coordinated, scope: JointScope): boolean {
  const shardOf = (one: LogicalPartition) => shardFor(resources.containerOf(one.path), one);
  const first = scope.shard === undefined ? shardOf(scope) : undefined;
  if (first === undefined || scope.others.every((one) => shardOf(one) === first)) return false;
  if (scope.reserver === undefined) return true;
  throw new DatabaseError('BadRequest', 'The logical partitions of one transaction must be in one shard.');
}

/** The written items that the body gets have no etag or time. */
export async function transactAcrossShards<T>(
  options: CrossShardOptions,
  scope: JointScope,
  body: JointBody<T>,
  budget: WorkBudget,
): Promise<JointResult & Valued<T>> {
  const { runtime, operationTimeoutMs } = options;
  const endMs = (scope.requestedAtMs ?? runtime.monotonicMs()) + operationTimeoutMs * RETRY_SHARE;
  const places = [scope, ...scope.others].map(({ path, partitionKey, intendedContainerRid }) => ({
    path,
    partitionKey,
    ...(intendedContainerRid && { intendedContainerRid }),
  }));
  const backOff = (error: unknown) => {
    if (!isContention(error)) return undefined;
    if (runtime.monotonicMs() >= endMs) throw overloaded('contention', BACKOFF_MS_MAX);
    return sleep(runtime, runtime.random() * BACKOFF_MS_MAX);
  };
  const runs = new BodyRuns(body);
  const result = await retry(() => attempt(options, scope, places, runs, budget), backOff);
  return { value: runs.value as T, ...result };
}

function isContention(error: unknown): boolean {
  const codes = ['PreconditionFailed', 'RetryWith', 'PartitionKeyRangeGone'];
  return isOverload(error) || (error instanceof DatabaseError && codes.includes(error.code));
}

async function attempt(
  options: CrossShardOptions,
  scope: JointScope,
  places: readonly LogicalPartition[],
  runs: BodyRuns<unknown>,
  budget: WorkBudget,
): Promise<JointResult> {
  const { runtime, engine, operationTimeoutMs: lifetimeMs } = options;
  const { retry, afterTime, isSerial = false, awaitsMajority, majorityTimeoutMs } = scope;
  const { items, resources } = engine;
  const transaction = runtime.uuid();
  const shards = await budget.finish(
    mapSteps(places, WRITE_WORK, (place) => shardFor(resources.containerOf(place.path), place)),
  );
  demandOneWriteRegion(engine, shards);
  const known: Assumptions = new Map();
  const keyOf = (joined: string): Key => {
    const [part, id] = splitId(scope, joined);
    return { part, id };
  };
  /** Items that were not read yet count as absent, and are listed in `missing`. */
  const runOnce = async () => {
    const draft = new Draft(scope, known);
    const isAborted = await runs.fill(draft, budget);
    return { draft, isAborted, missing: draft.usedIds.filter((id) => !known.has(readKey(id))).map(keyOf) };
  };
  const entered: { readonly path: LogicalPartition['path']; readonly shard: number }[] = [];
  try {
    let run = await runOnce();
    let result: JointResult | undefined;
    // Every caller locks the shards in the same order, so waiting for a lock cannot deadlock.
    for (const shard of [...new Set(shards)].sort((a, b) => a - b)) {
      const place = places[shards.indexOf(shard)] as LogicalPartition;
      const locks = run.missing.flatMap(({ part, id }) =>
        shards[part] === shard ? { id, ...(places[part] as LogicalPartition) } : [],
      );
      entered.push({ path: place.path, shard });
      result = { ...(await items.beginTransaction({ ...place, transaction, lifetimeMs, locks })), parts: [] };
    }
    while (run.missing.length > 0) {
      for (let from = 0; from < run.missing.length; from += READS_AT_ONCE) {
        if (from > 0) await budget.turn();
        await readMissing(engine, transaction, {
          scope,
          places,
          known,
          missing: run.missing.slice(from, from + READS_AT_ONCE),
        });
      }
      run = await runOnce();
    }
    if (run.isAborted) throw runs.thrown;
    const writes = run.draft.changes.flatMap(({ id: joined, change }) => {
      const { part, id } = keyOf(joined);
      return change.kind === 'keep' ? [] : { id, change, ...(places[part] as LogicalPartition) };
    });
    if (writes.length === 0) return result as JointResult;
    demandFit(writes.map(({ change }) => (change.kind === 'put' ? change.body : undefined)));
    const decided = { isSerial, awaitsMajority, majorityTimeoutMs };
    const commit = { transaction, retry, afterTime, writes, ...decided };
    return await commitAcrossShards(engine, commit);
  } finally {
    // A shard that misses this call frees the transaction when its lifetime ends.
    for (const shard of entered) items.endTransaction({ ...shard, transaction }).catch(() => undefined);
  }
}

async function readMissing(
  { items }: Coordinated,
  transaction: string,
  {
    scope,
    places,
    known,
    missing,
  }: { scope: JointScope; places: readonly LogicalPartition[]; known: Assumptions; missing: readonly Key[] },
): Promise<void> {
  const byContainer = new Map<string, Key[]>();
  for (const one of missing) {
    const name = JSON.stringify(places[one.part]?.path);
    const group = byContainer.get(name) ?? [];
    byContainer.set(name, group);
    group.push(one);
    known.set(readKey(joinId(scope, one.part, one.id)), {});
  }
  const read = async (group: Key[]): Promise<void> => {
    const keys = group.map(({ part, id }) => ({ id, ...(places[part] as LogicalPartition) }));
    const { path } = keys[0] as LogicalPartition;
    const { rows, keyIndexes } = await items.readMany({ path, transaction, keys });
    for (const [at, body] of rows.entries()) {
      const { part, id } = group[keyIndexes[at] as number] as Key;
      const etag = etagWithin(body) ?? '';
      known.set(readKey(joinId(scope, part, id)), { item: { body, etag, time: timeOfEtag(etag) } });
    }
  };
  await Promise.all([...byContainer.values()].map(read));
}
