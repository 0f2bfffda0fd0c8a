/** Commits writes: one engine transaction for each partition or for a whole logged batch. */

import { mayShareEntries } from '../../../account/index.ts';
import { assert, type Steps } from '../../../base/index.ts';
import { type ItemTransaction, shardFor } from '../../../engine/index.ts';
import { DatabaseError } from '../../../errors/index.ts';
import type { CellTime } from '../../../resource/index.ts';
import type { BatchType } from '../cql/syntax.ts';
import { refuse } from '../errors.ts';
import { type Node, type Request, type Result, VOID } from '../request.ts';
import { Conditions, type Failure, type Guarded } from './conditions.ts';
import { checkWriteLevel, isGivenByDecider, quorumSizeOf, writeAtQuorum } from './consistency.ts';
import type { Slice } from './keys.ts';
import { PartitionWriter } from './partition-writer.ts';
import { SharedCommits, type SharedWrite } from './shared-commits.ts';
import { type Group, groupBy, transact } from './transactions.ts';
import { isDueToTruncation } from './truncation.ts';

/** What one statement does to one row or partition. */
export interface Mutation extends Guarded {
  /** From USING TIMESTAMP. */
  readonly timestamp: CellTime | undefined;
  /** An estimate of the size of the written values. */
  readonly valueBytes?: number;
  readonly deletedSlices?: readonly Slice[];
  /**
   * Whether a dry run is needed: `apply` may throw, as for a list index out of bounds, or overfill the row.
   */
  mayBeRefused?(): boolean;
  apply(writer: PartitionWriter, time: CellTime): Steps<void>;
}

/** What a logged batch writes in one transaction. */
interface BatchPart extends SharedWrite {
  readonly request: Request;
  readonly groups: readonly Group<Mutation>[];
  readonly time: CellTime;
}

/** The `PartitionWriter.listKeys` of each partition of a commit. */
type ListKeys = readonly (readonly string[])[];

const SHARED_COMMITS = new WeakMap<Node, SharedCommits<BatchPart, boolean>>();
const REFUSALS = [400, 404, 413];
/** Partitions commit concurrently until they have this many rows. */
const CONCURRENT_ROWS = 128;
const PARTITIONS_PER_STEP = 8;
/**
 * In microseconds. Drivers fill the last three digits of a timestamp with a counter, so it can lag this much.
 */
const CLOCK_RESOLUTION = 1000;
/**
 * In microseconds. A timestamp further in the future is not clock skew: a client chose it in order to win, so
 * a conditional write does not go above it.
 */
const CLOCK_SKEW_MAX = 86_400e6;

export const partitionOf = ({ table, key }: Mutation): string =>
  `${table.keyspace.name}.${table.name}.${key._pk}`;

const scopeOf = ([{ table, key }]: Group<Mutation>) => ({ path: table.path, partitionKey: [key._pk] });

/** Runs the mutations of a statement or batch with one timestamp, at the request's consistency level. */
export function commitMutations(
  request: Request,
  mutations: readonly Mutation[],
  batch: BatchType | undefined,
): Promise<Result> {
  const size = quorumSizeOf(request);
  if (size === 1 || isGivenByDecider(request, size, mutations)) return commitHere(request, mutations, batch);
  return writeAtQuorum(request, size, mutations, () => commitHere(request, mutations, batch));
}

async function commitHere(
  request: Request,
  mutations: readonly Mutation[],
  batch: BatchType | undefined,
): Promise<Result> {
  const isConditional = mutations.some(({ condition }) => condition);
  checkWriteLevel(request, isConditional);
  request.partitions = mutations;
  const groups = groupBy(mutations, partitionOf);
  if (mutations.length > CONCURRENT_ROWS) await request.budget.turn();
  if (isConditional && groups.length > 1)
    refuse('Batch with conditions cannot span multiple partitions or tables');
  if (isConditional && mutations.some(({ timestamp }) => timestamp !== undefined))
    refuse('Cannot provide custom timestamp for conditional updates');
  const now = request.clock.tick();
  let result = VOID;
  const commit = async (group: Group<Mutation>) => {
    const [{ table, key }] = group;
    const conditions = isConditional ? new Conditions(group) : undefined;
    const body = (store: ItemTransaction) => writeGroup(request, store, group, { now, conditions });
    const failure = await transact(request, table, key._pk, body, isConditional);
    if (conditions) result = await conditions.outcome(request, failure, batch !== undefined);
    if (!failure) await sweepAll(request, group);
  };
  if (groups.length > 1) await rehearse(request, groups, request.options.timestamp ?? now);
  const isJoint = batch === 'logged' && groups.length > 1;
  if (isJoint && (await commitLogged(request, groups, request.options.timestamp ?? now))) return result;
  await forEachPartition(request, groups, commit);
  return result;
}

/** Writes the mutations of one partition, unless a condition fails. */
function* writeGroup(
  request: Request,
  store: ItemTransaction,
  group: Group<Mutation>,
  { now, conditions }: { readonly now: number; readonly conditions: Conditions | undefined },
): Steps<Failure | undefined> {
  const [{ table }] = group;
  const writer = new PartitionWriter(table, store, request);
  if (conditions && group.length === 1) yield* writer.load(group[0].key);
  const failure = conditions?.check(writer);
  if (failure) return failure;
  // A write that depends on what it read needs a later timestamp than those cells, whatever the clocks say.
  const time =
    conditions || table.hasCounters
      ? writer.timeAfter(
          group.map((mutation) => mutation.key.id),
          now - CLOCK_RESOLUTION,
          table.hasCounters ? Number.POSITIVE_INFINITY : now + CLOCK_SKEW_MAX,
        )
      : (request.options.timestamp ?? now);
  yield* apply(writer, group, time);
  yield* writer.flush(conditions && 'condition');
  return undefined;
}

function* apply(writer: PartitionWriter, group: Group<Mutation>, time: CellTime): Steps<void> {
  for (const mutation of group) {
    if (writer.isDue(mutation.valueBytes)) yield;
    yield* mutation.apply(writer, mutation.timestamp ?? time);
  }
}

/** A dry run of the mutations that may be refused, so that they fail before any partition has committed. */
async function rehearse(request: Request, groups: readonly Group<Mutation>[], time: CellTime): Promise<void> {
  const doubtful = groups.filter((group) => group.some((mutation) => mutation.mayBeRefused?.()));
  await forEachPartition(request, doubtful, async (group) => {
    function* steps(store: ItemTransaction): Steps<void> {
      const writer = new PartitionWriter(group[0].table, store, request);
      yield* apply(writer, group, time);
      yield* writer.check();
    }
    const { items } = request.node.context.engine;
    const { charge } = await request.steps.admit(() => items.transact(scopeOf(group), steps, request.budget));
    request.charge += charge;
  });
}

async function forEachPartition(
  { budget }: Request,
  groups: readonly Group<Mutation>[],
  run: (group: Group<Mutation>) => Promise<void>,
): Promise<void> {
  for (let start = 0; start < groups.length;) {
    if (start > 0) await budget.turn();
    const running: Promise<void>[] = [];
    for (let rows = 0; rows < CONCURRENT_ROWS && start < groups.length; start++) {
      const group = groups[start] as Group<Mutation>;
      rows += group.length;
      running.push(run(group));
    }
    await Promise.all(running);
  }
}

/**
 * Commits the partitions in one transaction. Returns false, with nothing written, if together they are too
 * large for one log entry.
 */
async function commitLogged(request: Request, groups: Group<Mutation>[], time: CellTime): Promise<boolean> {
  const { account, resources } = request.node.context.engine;
  const shardOf = (group: Group<Mutation>) => {
    const scope = scopeOf(group);
    return String(shardFor(resources.containerOf(scope.path), scope));
  };
  const { node } = request;
  const commits = SHARED_COMMITS.get(node) ?? new SharedCommits(commitParts);
  SHARED_COMMITS.set(node, commits);
  const [[{ table }]] = groups as Group<Group<Mutation>>;
  // Batches share a commit only if they agree on the schema, the table that is charged, the shards and
  // `now_in_seconds`.
  const lane = [
    node.catalog.version,
    table.keyspace.name,
    table.name,
    ...[...new Set(groups.map(shardOf))].sort(),
    request.options.nowSeconds,
  ].join();
  if (groups.length > CONCURRENT_ROWS) await request.budget.turn();
  const partitions = groups.map(([mutation]) => partitionOf(mutation));
  const part = { request, groups, time, partitions };
  const submit = () => (mayShareEntries(account) ? commits.submit(lane, part) : commitJointly([part]));
  if (!(await request.steps.write(submit, (isCommitted) => isCommitted))) return false;
  for (const group of groups) await sweepAll(request, group);
  return true;
}

/**
 * Commits the parts of several batches together. A part's outcome is false, with nothing written, if its rows
 * do not fit into one log entry.
 */
function commitParts(parts: readonly BatchPart[]): Promise<boolean>[] {
  const together = commitJointly(parts);
  if (parts.length === 1) return [together];
  // A refused commit writes nothing, and a single part may be the cause. Each part is then retried alone.
  const isDone = together.catch((error) => {
    if (error instanceof DatabaseError && !REFUSALS.includes(error.kind.status)) throw error;
    return false;
  });
  return parts.map(async (part) => (await isDone) || commitJointly([part]));
}

/**
 * Runs again if a truncation of one of the tables interrupts it. The other tables may have the writes by
 * then, so `earlier` makes the next attempt write the same cells there.
 */
async function commitJointly(parts: readonly BatchPart[], earlier?: ListKeys): Promise<boolean> {
  const { request } = parts.at(-1) as BatchPart;
  const { context } = request.node;
  const before = context.engine.account;
  const writes = groupBy(
    parts.flatMap(({ groups, time }) => groups.map((group) => ({ group, time }))),
    ({ group }) => partitionOf(group[0]),
  );
  const scopes = writes.map(([{ group }]) => scopeOf(group));
  const [first, ...others] = scopes;
  assert(first !== undefined, 'a part of a batch has a partition');
  /** Set once the rows have proved valid. */
  let chosen: ListKeys | undefined;
  function* body(stores: readonly ItemTransaction[]): Steps<void> {
    chosen = undefined;
    chosen = yield* writeJointly(request, stores, writes, earlier);
  }
  try {
    const { charge } = await context.engine.items.transactMany({ ...first, others }, body, request.budget);
    const count = writes.flat().length;
    for (const part of parts) part.request.charge += charge * (part.groups.length / count);
    return true;
  } catch (error) {
    const code = error instanceof DatabaseError ? error.code : undefined;
    if (chosen && !earlier && code === 'RequestEntityTooLarge') return false;
    const paths = [...new Set(scopes.map(({ path }) => path))];
    if (await isDueToTruncation(context, { paths, before, mayTimeOut: true }, error))
      return commitJointly(parts, chosen ?? earlier);
    const mayBeCommitted = earlier !== undefined || (chosen && code === 'OwnerNotFound' && paths.length > 1);
    if (!mayBeCommitted) throw error;
    const message = 'A table of the batch was truncated or dropped while it ran.';
    throw new DatabaseError('RequestTimeout', message, { cause: error });
  }
}

function* writeJointly(
  request: Request,
  stores: readonly ItemTransaction[],
  writes: readonly Group<{ readonly group: Group<Mutation>; readonly time: CellTime }>[],
  earlier: ListKeys | undefined,
): Steps<ListKeys> {
  const keys: string[][] = [];
  for (const [index, ofPartition] of writes.entries()) {
    if (index % PARTITIONS_PER_STEP === PARTITIONS_PER_STEP - 1) yield;
    const [{ table }] = ofPartition[0].group;
    const writer = new PartitionWriter(table, stores[index] as ItemTransaction, request, earlier?.[index]);
    for (const { group, time } of ofPartition) yield* apply(writer, group, time);
    yield* writer.flush();
    keys.push(writer.listKeys);
  }
  return keys;
}

async function sweepAll(request: Request, group: Group<Mutation>): Promise<void> {
  const [{ table, key }] = group;
  const slices = group.flatMap(({ deletedSlices = [] }) => deletedSlices);
  if (slices.length > 0) await request.node.sweeps.afterDelete(request, table, key._pk, slices);
}
