/**
 * A `transactMany` whose logical partitions lie in several shards. It is an open transaction: it locks the
 * items that the callback uses, reads them, runs the callback here, and commits its writes in two phases.
 */
import { mapSteps, type Steps, type WorkBudget } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { etagWithin, timeOfEtag } from '../../resource/index.ts';
import { type Runtime, retry, sleep } from '../../runtime/index.ts';
import type { Item, ItemTransaction } from '../model-operations.ts';
import { LongTransaction, WRITE_WORK } from '../models/long-transaction.ts';
import { isOverload, overloaded } from '../requests/overload.ts';
import type { JointResult, JointScope, LogicalPartition, UnstagedWrite } from '../transaction-operations.ts';
import {
  type Coordinated,
  commitAcrossShards,
  demandOneWriteRegion,
} from '../transactions/cross-shard-commit.ts';
import { demandFit } from './message-size.ts';
import { shardFor } from './shard-router.ts';

/** The share of the operation timeout during which it begins new attempts. */
const RETRY_SHARE = 0.8;
const BACKOFF_MS_MAX = 20;
/** Routing and looking up this many keys takes some milliseconds. */
const READS_AT_ONCE = 2_048;

type Body = (parts: readonly ItemTransaction[]) => void;

export interface CrossShardOptions {
  readonly runtime: Runtime;
  readonly engine: Coordinated;
  readonly operationTimeoutMs: number;
}

/** One run of the callback. Items that were not read yet count as absent, and are listed in `missing`. */
interface Run {
  readonly missing: { readonly part: number; readonly id: string }[];
  readonly writes: UnstagedWrite[];
  thrown?: { readonly error: unknown };
}

/** The items that were read, for each logical partition by id. */
type Known = readonly Map<string, Item | undefined>[];

/** The written items that the callback gets have no etag or time. */
export async function transactAcrossShards(
  options: CrossShardOptions,
  scope: JointScope,
  body: Body,
  budget: WorkBudget,
): Promise<JointResult> {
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
  return retry(() => attempt(options, scope, places, body, budget), backOff);
}

function isContention(error: unknown): boolean {
  const codes = ['PreconditionFailed', 'RetryWith', 'PartitionKeyRangeGone'];
  return isOverload(error) || (error instanceof DatabaseError && codes.includes(error.code));
}

async function attempt(
  options: CrossShardOptions,
  { retry, afterTime, isSerial = false, awaitsMajority, majorityTimeoutMs }: JointScope,
  places: readonly LogicalPartition[],
  body: Body,
  budget: WorkBudget,
): Promise<JointResult> {
  const { runtime, engine, operationTimeoutMs: lifetimeMs } = options;
  const { items, resources } = engine;
  const transaction = runtime.uuid();
  const shards = await budget.finish(
    mapSteps(places, WRITE_WORK, (place) => shardFor(resources.containerOf(place.path), place)),
  );
  demandOneWriteRegion(engine, shards);
  const known: Known = places.map(() => new Map());
  const entered: { readonly path: LogicalPartition['path']; readonly shard: number }[] = [];
  try {
    let run = await budget.finish(runOnce(places, known, body));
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
          places,
          known,
          missing: run.missing.slice(from, from + READS_AT_ONCE),
        });
      }
      run = await budget.finish(runOnce(places, known, body));
    }
    if (run.thrown !== undefined) throw run.thrown.error;
    if (run.writes.length === 0) return result as JointResult;
    demandFit(run.writes.map(({ change }) => (change.kind === 'put' ? change.body : undefined)));
    const decided = { isSerial, awaitsMajority, majorityTimeoutMs };
    const commit = { transaction, retry, afterTime, writes: run.writes, ...decided };
    return await commitAcrossShards(engine, commit);
  } finally {
    // A shard that misses this call frees the transaction when its lifetime ends.
    for (const shard of entered) items.endTransaction({ ...shard, transaction }).catch(() => undefined);
  }
}

function* runOnce(places: readonly LogicalPartition[], known: Known, body: Body): Steps<Run> {
  const long = new LongTransaction();
  const postpone = <T>(steps: Steps<T>): T => long.postpone(steps);
  const run: Run = { missing: [], writes: [] };
  const parts = places.map((place, part): ItemTransaction => {
    const visible = new Map(known[part]);
    const get = (id: string): Item | undefined => {
      if (!visible.has(id)) run.missing.push({ part, id });
      visible.set(id, visible.get(id));
      return visible.get(id);
    };
    return {
      get,
      postpone,
      write(id, change) {
        const current = get(id);
        if (change.kind === 'keep') return current;
        run.writes.push({ id, change, ...place });
        visible.set(id, change.kind === 'put' ? { body: change.body, etag: '', time: 0 } : undefined);
        return visible.get(id);
      },
    };
  });
  try {
    yield* long.runOnCopies(() => body(parts));
  } catch (error) {
    run.thrown = { error };
  }
  return run;
}

async function readMissing(
  { items }: Coordinated,
  transaction: string,
  { places, known, missing }: Pick<Run, 'missing'> & { places: readonly LogicalPartition[]; known: Known },
): Promise<void> {
  const byContainer = new Map<string, Run['missing']>();
  for (const one of missing) {
    const name = JSON.stringify(places[one.part]?.path);
    const group = byContainer.get(name) ?? [];
    byContainer.set(name, group);
    group.push(one);
    known[one.part]?.set(one.id, undefined);
  }
  const read = async (group: Run['missing']): Promise<void> => {
    const keys = group.map(({ part, id }) => ({ id, ...(places[part] as LogicalPartition) }));
    const { path } = keys[0] as LogicalPartition;
    const { rows, keyIndexes } = await items.readMany({ path, transaction, keys });
    for (const [at, body] of rows.entries()) {
      const { part, id } = group[keyIndexes[at] as number] as Run['missing'][number];
      const etag = etagWithin(body) ?? '';
      known[part]?.set(id, { body, etag, time: timeOfEtag(etag) });
    }
  };
  await Promise.all([...byContainer.values()].map(read));
}
