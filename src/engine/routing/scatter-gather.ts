/** The reads that combine the shards of one container. Each shard answers from its own snapshot. */
import { type ContainerRecord, shardOf, shardsOf } from '../../account/index.ts';
import type { JsonObject } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { EpkRange } from '../../resource/index.ts';
import type { ContainerPath, ContainerUsage } from '../engine.ts';
import { EVERYTHING, intersectRanges } from '../feeds/feed-token.ts';
import type { ReadManyRequest, ReadManyResult, ScanRequest, ScanResult } from '../model-operations.ts';
import { roundCharge } from '../requests/charge.ts';
import type { Addressed } from './shard-calls.ts';
import { type ShardRouter, shardFor } from './shard-router.ts';

function targetsOf(router: ShardRouter, path: ContainerPath): Addressed[] {
  return shardsOf(router.containerOf(path)).map((shard) => ({ path, shard }));
}

/** The sum over the container's shards. */
export async function usage(
  router: ShardRouter,
  path: ContainerPath,
  rangeId?: string,
): Promise<ContainerUsage> {
  const parts = await Promise.all(targetsOf(router, path).map((one) => router.call('usage', one, rangeId)));
  return parts.reduce((a, b) => ({
    itemCount: a.itemCount + b.itemCount,
    itemBytes: a.itemBytes + b.itemBytes,
    indexPercent: Math.min(a.indexPercent, b.indexPercent),
  }));
}

/** The conflicts of all shards, oldest first. */
export async function listConflicts(router: ShardRouter, path: ContainerPath): Promise<JsonObject[]> {
  const parts = await Promise.all(targetsOf(router, path).map((one) => router.call('listConflicts', one)));
  return parts.flat().sort((a, b) => Number(a._ts) - Number(b._ts));
}

/** The answer of the first shard that does not say `NotFound`. */
export async function whereFound<R>(
  router: ShardRouter,
  path: ContainerPath,
  ask: (target: Addressed) => Promise<R>,
): Promise<R> {
  let notFound: unknown;
  for (const target of targetsOf(router, path)) {
    try {
      return await ask(target);
    } catch (error) {
      if (!(error instanceof DatabaseError) || error.code !== 'NotFound') throw error;
      notFound = error;
    }
  }
  throw notFound;
}

/** Asks each shard for its own keys. */
export async function readMany(router: ShardRouter, request: ReadManyRequest): Promise<ReadManyResult> {
  const container = router.containerOf(request.path);
  if (request.keys.length === 0 || shardsOf(container).length === 1) return router.call('readMany', request);
  const all = request.keys.map((key, index) => ({ ...key, index, shard: shardFor(container, key) }));
  const found: { index: number; row: Buffer }[] = [];
  const reads = [...new Set(all.map(({ shard }) => shard))].map(async (shard) => {
    const part = { ...request, shard, keys: all.filter((key) => key.shard === shard) };
    const result = await router.call('readMany', part);
    for (const [at, keyIndex] of result.keyIndexes.entries())
      found.push({ index: part.keys[keyIndex]?.index ?? 0, row: result.rows[at] as Buffer });
    return result;
  });
  const results = await Promise.all(reads);
  found.sort((a, b) => a.index - b.index);
  return {
    ...(results[0] as ReadManyResult),
    rows: found.map(({ row }) => row),
    keyIndexes: found.map(({ index }) => index),
    sessionToken: results.map(({ sessionToken }) => sessionToken).join(','),
    charge: roundCharge(results.reduce((sum, { charge }) => sum + charge, 0)),
  };
}

/** Reads shard after shard, in key order. No index orders the items of several shards by a path. */
export async function scan(router: ShardRouter, request: ScanRequest): Promise<ScanResult> {
  const { continuation: token = '', order = [], ...scope } = request;
  const container = router.containerOf(request.path);
  const isNamed = request.partitionKey !== undefined || request.rangeId !== undefined;
  const slices = isNamed || shardsOf(container).length === 1 ? [] : slicesOf(container, request.epkRange);
  if (slices.length === 0) return router.call('scan', request);
  if ('length' in order && order.length > 0) {
    const nothing = await router.call('scan', { ...scope, epkRange: { min: '', max: '' } });
    return { ...nothing, continuation: undefined, isOrdered: false, indexPaths: [] };
  }
  if ('isDescending' in order && order.isDescending) slices.reverse();
  const [, shard, inner] = /^(\d+)-(.*)$/.exec(token) ?? [];
  const at = token === '' ? 0 : slices.findIndex((slice) => slice.shard === Number(shard));
  if (at < 0) throw new DatabaseError('BadRequest', 'Invalid Continuation Token');
  const page = await router.call('scan', {
    ...scope,
    order,
    ...slices[at],
    ...(inner && { continuation: inner }),
  });
  const next = slices[page.continuation === undefined ? at + 1 : at];
  return { ...page, continuation: next && `${next.shard}-${page.continuation ?? ''}` };
}

/** Each shard holds one contiguous key range of a container. */
function slicesOf(container: ContainerRecord, asked = EVERYTHING): { shard: number; epkRange: EpkRange }[] {
  return shardsOf(container).flatMap((shard) => {
    const own = container.partitions.filter((partition) => shardOf(container, partition) === shard);
    const epkRange = intersectRanges(
      { min: own[0]?.range.min ?? '', max: own.at(-1)?.range.max ?? '' },
      asked,
    );
    return epkRange === undefined ? [] : [{ shard, epkRange }];
  });
}
