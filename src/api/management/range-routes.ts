/** The management routes that split, merge and move partition key ranges. */

import {
  type AccountState,
  applyCommand,
  type ContainerRecord,
  changeOf,
  followersOf,
  type ListedRange,
  movesOf,
  rangeById,
  rangesOf,
  shardOf,
  withoutShards,
} from '../../account/index.ts';
import { isJsonObject, type Json, type JsonObject } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { type Runtime, waitUntil } from '../../runtime/index.ts';
import type { Deployment } from './deployment.ts';

/** How long a route waits for a split, merge or move. The change then goes on, and `isDone` is false. */
const TIMEOUT_MS = 30_000;
const POLL_MS = 25;

interface RouteContext {
  readonly deployment: Deployment;
  readonly runtime: Runtime;
}

/** A range and its size; `bytes` is undefined while the range is being split or merged. */
interface Weighed {
  readonly id: string;
  readonly bytes: number | undefined;
}

/**
 * Splits one range of a container, the largest unless the body names one, and waits for the split. A large
 * range takes a while to split, and keeps serving meanwhile.
 * @throws DatabaseError `BadRequest`, `NotFound`, and the directory's refusals.
 */
export async function splitRange(around: RouteContext, body: Json | undefined): Promise<JsonObject> {
  const { deployment } = around;
  const { container, range } = readBody(deployment, body);
  const { rid } = container;
  const rangeId = range ?? firstBy(await weigh(deployment, container), (bytes) => -bytes);
  const into = await deployment.directory.execute({ kind: 'beginSplit', containerRid: rid, rangeId });
  return { container: rid, range: rangeId, into: [...into], isDone: await untilGone(around, rid, rangeId) };
}

/**
 * Merges a range with the next higher one, and waits for the merge, which needs every region to be ready.
 * Unless the body names a range, it takes the adjacent pair that stores least.
 * @throws DatabaseError as `splitRange`.
 */
export async function mergeRanges(around: RouteContext, body: Json | undefined): Promise<JsonObject> {
  const { deployment } = around;
  const { container, range } = readBody(deployment, body);
  const { rid } = container;
  const rangeId = range ?? firstBy(inPairs(await weigh(deployment, container)), (bytes) => bytes);
  await bringTogether(around, rid, rangeId);
  const { id, parents } = await deployment.directory.execute({
    kind: 'beginMerge',
    containerRid: rid,
    rangeId,
  });
  return { container: rid, ranges: [...parents], into: id, isDone: await untilGone(around, rid, rangeId) };
}

/** If the two ranges of a merge lie in different shards, first moves one to the other's shard. */
async function bringTogether(around: RouteContext, containerRid: string, rangeId: string): Promise<void> {
  const { state } = around.deployment.directory;
  if (state.shards === undefined) return;
  // A dry run, so that nothing moves for a merge that would be refused anyway.
  const { parents } = applyCommand(withoutShards(state), {
    kind: 'beginMerge',
    containerRid,
    rangeId,
  }).result;
  const container = containerNamed(state, containerRid);
  const [lower, upper] = [rangeById(container, parents[0]), rangeById(container, parents[1])];
  const [moving, staying] =
    upper.partitions.length <= lower.partitions.length ? [upper, lower] : [lower, upper];
  const to = shardOf(container, staying.partitions[0]);
  if (to === shardOf(container, moving.partitions[0]) || (await runMove(around, containerRid, moving.id, to)))
    return;
  throw new DatabaseError(
    'Conflict',
    `The range '${moving.id}' is moving to shard ${to} first; merge again when it is there.`,
  );
}

/**
 * Moves a range, the largest unless the body names one, to the body's `shard`, and waits for that.
 * @throws DatabaseError as `splitRange`, and `ServiceUnavailable` if the move is aborted.
 */
export async function moveRange(around: RouteContext, body: Json | undefined): Promise<JsonObject> {
  const { container, range } = readBody(around.deployment, body);
  const shard = isJsonObject(body) ? body.shard : undefined;
  if (typeof shard !== 'number') throw new DatabaseError('BadRequest', 'shard must be the number of a shard');
  const { rid } = container;
  const rangeId = range ?? firstBy(await weigh(around.deployment, container), (bytes) => -bytes);
  const others = followersOf(around.deployment.directory.state, container, shard);
  const followers = others.map(({ definition }) => definition.id);
  const isDone = await runMove(around, rid, rangeId, shard);
  return { container: rid, range: rangeId, shard, isDone, ...(followers.length > 0 && { followers }) };
}

/** False if the move is still in progress at the timeout. */
async function runMove(
  { deployment: { directory }, runtime }: RouteContext,
  containerRid: string,
  rangeId: string,
  to: number,
): Promise<boolean> {
  const { copy } = await directory.execute({ kind: 'beginMove', containerRid, rangeId, to, isPinned: true });
  const isMoving = () => movesOf(directory.state).some((move) => move.copy.number === copy.number);
  if (!(await outlast(runtime, isMoving))) return false;
  if (directory.state.containers[containerRid]?.placements?.[copy.id]?.shard === to) return true;
  throw new DatabaseError(
    'ServiceUnavailable',
    `The move was aborted, and the range '${rangeId}' stays in its shard. A move needs every region.`,
  );
}

function readBody({ directory }: Deployment, body: Json | undefined) {
  const { container, range } = isJsonObject(body) ? body : {};
  if (typeof container !== 'string') throw new DatabaseError('BadRequest', 'container must name a container');
  if (range !== undefined && typeof range !== 'string')
    throw new DatabaseError('BadRequest', 'range must be the id of a partition key range');
  return { container: containerNamed(directory.state, container), range };
}

/** False if the range still exists at the timeout. */
function untilGone({ deployment, runtime }: RouteContext, rid: string, rangeId: string): Promise<boolean> {
  const isThere = () => {
    const container = deployment.directory.state.containers[rid];
    return container !== undefined && rangesOf(container).some(({ id }) => id === rangeId);
  };
  return outlast(runtime, isThere);
}

/** Waits while `isPending`; false at the timeout. */
export function outlast(runtime: Runtime, isPending: () => boolean): Promise<boolean> {
  return waitUntil(runtime, () => !isPending(), { pollMs: POLL_MS, timeoutMs: TIMEOUT_MS });
}

/**
 * `reference`: a container's rid, id, `dbs/…/colls/…` or `database/container`.
 * @throws DatabaseError `NotFound`, and `BadRequest` when several have the id.
 */
export function containerNamed({ containers, databases }: AccountState, reference: string): ContainerRecord {
  const found = Object.values(containers).filter(({ rid, databaseRid, definition: { id } }) => {
    const database = databases[databaseRid]?.id;
    return [rid, id, `dbs/${database}/colls/${id}`, `${database}/${id}`].includes(reference);
  });
  const [only] = found;
  if (only === undefined) throw new DatabaseError('NotFound', `There is no container '${reference}'.`);
  if (found.length > 1) {
    throw new DatabaseError('BadRequest', `Several containers are called '${reference}': say dbs/…/colls/….`);
  }
  return only;
}

/** The container's ranges in key order, each with the largest size that any region reports for it. */
async function weigh(deployment: Deployment, asked: ContainerRecord): Promise<Weighed[]> {
  const bytes = new Map<string, number>();
  for (const answer of await Promise.all(deployment.regions.map((region) => deployment.status(region)))) {
    for (const { container, pkRangeId, bytes: stored } of answer?.partitions ?? []) {
      if (container === asked.rid) bytes.set(pkRangeId, Math.max(stored, bytes.get(pkRangeId) ?? 0));
    }
  }
  const container = deployment.directory.state.containers[asked.rid] ?? asked;
  const bytesIn = ({ partitions }: ListedRange) =>
    partitions.reduce((sum, { id }) => sum + (bytes.get(id) ?? 0), 0);
  return rangesOf(container).map((range) => ({
    id: range.id,
    bytes: changeOf(container, range) === undefined ? bytesIn(range) : undefined,
  }));
}

/** The combined size of each range and the next. @throws DatabaseError `BadRequest` for a single range. */
function inPairs(ranges: readonly Weighed[]): Weighed[] {
  if (ranges.length < 2) throw new DatabaseError('BadRequest', 'The container has one range only.');
  return ranges.map(({ id, bytes }, place) => {
    const above = ranges[place + 1]?.bytes;
    return { id, bytes: bytes === undefined || above === undefined ? undefined : bytes + above };
  });
}

/** The id of the lowest-ranked range that is not being split or merged. Ties go to the lowest keys. */
function firstBy(ranges: readonly Weighed[], rankOf: (bytes: number) => number): string {
  const ranked = ranges.flatMap(({ id, bytes }) =>
    bytes === undefined ? [] : [{ id, rank: rankOf(bytes) }],
  );
  const [first] = ranked.sort((a, b) => a.rank - b.rank);
  if (first !== undefined) return first.id;
  throw new DatabaseError('Conflict', 'The ranges of the container are being split or merged already.');
}
