import { regionServing, servingRegions, shardsOf, takesWrites } from '../../../account/index.ts';
import { DateTime, type Doc, doc } from '../bson/index.ts';
import type { Collection } from '../catalog/collection.ts';
import { toMongoError } from '../error-reply.ts';
import { Operation, type Services } from '../operation.ts';
import { queryOf } from '../query/query.ts';
import { writeMatches } from './matches.ts';

interface Expiry {
  readonly field: string;
  readonly seconds: number;
  readonly partialFilter?: Doc | undefined;
}

/**
 * Deletes the documents whose date has passed, and the excess that concurrent inserts in several regions
 * leave in a capped collection. The engine itself expires by `_ts`.
 */
export async function deleteExpired(services: Services): Promise<void> {
  const { catalog, engine, runtime } = services;
  const { account, region } = engine;
  // One region is enough, and several would each log the same expiry.
  if (servingRegions(account)[0]?.name !== region || !takesWrites(account, region)) return;
  for (const collection of catalog.list()) {
    if (!isSweeper(services, collection)) continue;
    if (collection.cap !== undefined) await services.capped.trim(services, collection);
    for (const { field, seconds, partialFilter } of expiriesOf(collection)) {
      const cutoff = new DateTime(Math.floor(runtime.nowMs() - seconds * 1000));
      const filter = { $and: [new Map([[field, doc({ $lte: cutoff })]]), partialFilter ?? {}] };
      const command = doc({ delete: collection.name, filter, $db: collection.path.database });
      try {
        const operation = new Operation(services, { id: 0, host: '', peer: '' }, command);
        await writeMatches(queryOf(operation, 'filter'), 'expire', { isMulti: true });
      } catch (error) {
        // `toMongoError` reports unexpected errors. After an expected one, such as a failover, the next call
        // resumes.
        toMongoError(error, services);
      }
    }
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
