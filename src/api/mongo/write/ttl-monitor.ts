/**
 * The background job behind MongoDB's TTL indexes, and the expiry of time series and clustered collections.
 * It searches each such collection for documents whose date has passed, and removes them. One region does
 * that, the collection's home or else the first, and replication carries the deletes to the others.
 */
import { deciderOf, regionServing, servingRegions, shardsOf, takesWrites } from '../../../account/index.ts';
import { decidesNow } from '../../../engine/index.ts';
import { TEMPORARY_COLLECTION } from '../../protocol/index.ts';
import { DateTime, type Doc, doc } from '../bson/index.ts';
import type { Collection } from '../catalog/collection.ts';
import { toMongoError } from '../error-reply.ts';
import { Operation, type Services } from '../operation.ts';
import { queryOf } from '../query/query.ts';
import { writeMatches } from './matches.ts';

/** How often cursors, sessions, transactions and documents are checked for expiry. */
export const EXPIRY_INTERVAL_MS = 2000;

interface Expiry {
  readonly field: string;
  readonly seconds: number;
  readonly partialFilter?: Doc | undefined;
}

/**
 * A search indexes every write that is not flushed yet, which is costly during a bulk load. So after a search
 * that found nothing, the collection rests this many times as long as the search took.
 */
const REST_FACTOR = 50;
const REST_MS_MAX = 30_000;

/** The monotonic time at which a collection's rest ends. */
const restEnds = new WeakMap<Collection, number>();

/**
 * Deletes the documents whose date has passed, and the excess that concurrent inserts in several regions
 * leave in a capped collection. The engine itself expires by `_ts`.
 */
export async function deleteExpired(services: Services): Promise<void> {
  const { catalog, engine, runtime } = services;
  const { account, region } = engine;
  // One region is enough, and several would each log the same expiry.
  const first = servingRegions(account)[0]?.name ?? region;
  if (!takesWrites(account, region)) return;
  for (const collection of catalog.list()) {
    // Only the region that fills a copy writes to it.
    if (TEMPORARY_COLLECTION.test(collection.path.container)) continue;
    const decider = deciderOf(engine.account, { region: first, container: collection.record });
    if (!decidesNow(decider, region) || !isSweeper(services, collection)) continue;
    if (collection.cap !== undefined) await services.capped.trim(services, collection);
    const [expiries, startMs] = [expiriesOf(collection), runtime.monotonicMs()];
    if (expiries.length === 0 || startMs < (restEnds.get(collection) ?? startMs)) continue;
    let isIdle = true;
    for (const expiry of expiries) if (await expire(services, collection, expiry)) isIdle = false;
    const restMs = Math.min(REST_FACTOR * (runtime.monotonicMs() - startMs), REST_MS_MAX);
    if (isIdle) restEnds.set(collection, startMs + restMs);
  }
}

/** Deletes the documents that have expired by one rule. True if there were some, or the search failed. */
async function expire(services: Services, { name, path }: Collection, expiry: Expiry): Promise<boolean> {
  const cutoff = new DateTime(Math.floor(services.runtime.nowMs() - expiry.seconds * 1000));
  const filter = { $and: [new Map([[expiry.field, doc({ $lte: cutoff })]]), expiry.partialFilter ?? {}] };
  const command = doc({ delete: name, filter, $db: path.database });
  try {
    const operation = new Operation(services, { id: 0, host: '', peer: '' }, command);
    return (await writeMatches(queryOf(operation, 'filter'), 'expire', { isMulti: true })).matched > 0;
  } catch (error) {
    // `toMongoError` reports unexpected errors. After an expected one, such as a failover, the next call
    // resumes.
    toMongoError(error, services);
    return true;
  }
}

/**
 * Whether this shard sweeps the collection. Once any documents can expire, every shard runs this API, so only
 * a collection's first shard does it.
 */
function isSweeper({ engine: { account, region }, shard = 0 }: Services, { record }: Collection): boolean {
  const first = shardsOf(record).find((one) => regionServing(account, one, region) === region);
  return first === undefined || first === shard;
}

function expiriesOf({ indexes, expiry }: Collection): Expiry[] {
  const ofIndexes = indexes.flatMap(({ fields: [field], expireAfterSeconds: seconds, partialFilter }) =>
    seconds === undefined || field === undefined || field === '_ts' ? [] : { field, seconds, partialFilter },
  );
  return expiry === undefined ? ofIndexes : [expiry, ...ofIndexes];
}
