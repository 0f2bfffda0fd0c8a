/** The reads that combine the shards of one container. Each shard answers from its own snapshot. */

import { shardOf, shardsOf } from '../../account/index.ts';
import type { JsonObject } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { type IndexFigures, sumOfFigures } from '../../index/index.ts';
import type { EpkRange } from '../../resource/index.ts';
import { throughSplits } from '../catalog/region-partitions.ts';
import type { ContainerPath, ContainerUsage } from '../messages.ts';
import type { ReadManyRequest, ReadManyResult, RetryRequest, RetryResult } from '../model-operations.ts';
import { roundCharge } from '../requests/charge.ts';
import type { Addressed } from './shard-calls.ts';
import { type ShardRouter, shardFor } from './shard-router.ts';

function targetsOf(router: ShardRouter, path: ContainerPath): Addressed[] {
  return shardsOf(router.containerOf(path)).map((shard) => ({ path, shard }));
}

/** The answers of the container's shards. They are asked again if a partition has moved meanwhile. */
async function askAll<R>(
  router: ShardRouter,
  path: ContainerPath,
  ask: (target: Addressed) => Promise<R>,
): Promise<R[]> {
  const { placements } = router.containerOf(path);
  const answers = await throughSplits(() => Promise.all(targetsOf(router, path).map(ask)));
  return router.containerOf(path).placements === placements ? answers : askAll(router, path, ask);
}

/** The sum over the container's shards. */
export async function usage(
  router: ShardRouter,
  path: ContainerPath,
  rangeId?: string,
): Promise<ContainerUsage> {
  const parts = await askAll(router, path, (one) => router.call('usage', one, rangeId));
  return parts.reduce((a, b) => ({
    itemCount: a.itemCount + b.itemCount,
    itemBytes: a.itemBytes + b.itemBytes,
    indexPercent: Math.min(a.indexPercent, b.indexPercent),
  }));
}

export async function indexFigures(router: ShardRouter, path: ContainerPath): Promise<IndexFigures[]> {
  return sumOfFigures((await askAll(router, path, (one) => router.call('indexFigures', one))).flat());
}

/** The conflicts of all shards, oldest first. */
export async function listConflicts(
  router: ShardRouter,
  path: ContainerPath,
  withDetails?: boolean,
  withHidden?: boolean,
): Promise<JsonObject[]> {
  const parts = await askAll(router, path, (one) =>
    router.call('listConflicts', one, withDetails, withHidden),
  );
  return parts.flat().sort((a, b) => Number(a._ts) - Number(b._ts));
}

export async function awaitsCorrection(router: ShardRouter, path: ContainerPath): Promise<boolean> {
  return (await askAll(router, path, (one) => router.call('awaitsCorrection', one))).includes(true);
}

/** The answer of the first shard that does not say `NotFound`. */
export async function whereFound<R>(
  router: ShardRouter,
  path: ContainerPath,
  ask: (target: Addressed) => Promise<R>,
): Promise<R> {
  const { placements } = router.containerOf(path);
  let notFound: unknown;
  for (const target of targetsOf(router, path)) {
    try {
      return await ask(target);
    } catch (error) {
      if (!(error instanceof DatabaseError) || error.code !== 'NotFound') throw error;
      notFound = error;
    }
  }
  if (router.containerOf(path).placements !== placements) return whereFound(router, path, ask);
  throw notFound;
}

/** The shards may learn of a move before the router, and then none would answer for the partition. */
function withRanges(router: ShardRouter, target: Addressed): Addressed & { epkRanges: EpkRange[] } {
  const container = router.containerOf(target.path);
  const own = container.partitions.filter((partition) => shardOf(container, partition) === target.shard);
  return { ...target, epkRanges: own.map(({ range }) => range) };
}

async function readVersion(router: ShardRouter, request: ReadManyRequest): Promise<ReadManyResult> {
  const answers = await askAll(router, request.path, (one) =>
    router.call('readMany', { ...request, ...withRanges(router, one) }),
  );
  return {
    ...(answers[0] as ReadManyResult),
    versions: answers.every(({ versions }) => versions)
      ? answers.flatMap(({ versions = [] }) => versions)
      : undefined,
    sessionToken: answers.map(({ sessionToken }) => sessionToken).join(','),
    charge: roundCharge(answers.reduce((sum, { charge }) => sum + charge, 0)),
  };
}

/** The answer of the shard that has the retry record, if one does, with the session tokens of all. */
export async function readRetry(router: ShardRouter, request: RetryRequest): Promise<RetryResult> {
  const answers = await askAll(router, request.path, (one) =>
    router.call('readRetry', { ...request, ...withRanges(router, one) }),
  );
  const sessionToken = answers.map((answer) => answer.sessionToken).join(',');
  const highestClaim = Math.max(...answers.map((answer) => answer.highestClaim ?? 0));
  const lacksWriter = answers.some((answer) => answer.lacksWriter) || answers[0]?.lacksWriter;
  return {
    ...answers.reduce((a, b) => (a.rows.length > 0 ? a : b)),
    sessionToken,
    highestClaim,
    lacksWriter,
  };
}

/** Asks each shard for its own keys. */
export async function readMany(router: ShardRouter, request: ReadManyRequest): Promise<ReadManyResult> {
  if (request.version !== undefined) return readVersion(router, request);
  const container = router.containerOf(request.path);
  if (request.keys.length === 0) return router.call('readMany', request);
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
