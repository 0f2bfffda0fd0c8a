import { servingRegions, takesWrites } from '../../../account/index.ts';
import { DateTime, doc } from '../bson/index.ts';
import { toMongoError } from '../error-reply.ts';
import { Operation, type Services } from '../operation.ts';
import { queryOf } from '../query/query.ts';
import { writeMatches } from './matches.ts';

/** Deletes the documents whose date in a TTL index has passed. The engine itself expires by `_ts`. */
export async function deleteExpired(services: Services): Promise<void> {
  const { catalog, engine, runtime } = services;
  const { account, region } = engine;
  // A delete wins over a concurrent update, so a lagging region would delete documents that were renewed.
  if (servingRegions(account)[0]?.name !== region || !takesWrites(account, region)) return;
  for (const { path, name, indexes } of catalog.list()) {
    for (const {
      fields: [field],
      expireAfterSeconds,
      partialFilter,
    } of indexes) {
      if (expireAfterSeconds === undefined || field === undefined || field === '_ts') continue;
      const cutoff = new DateTime(Math.floor(runtime.nowMs() - expireAfterSeconds * 1000));
      const filter = { $and: [new Map([[field, doc({ $lte: cutoff })]]), partialFilter ?? {}] };
      const command = doc({ delete: name, filter, $db: path.database });
      try {
        const operation = new Operation(services, { id: 0, host: '', peer: '' }, command);
        await writeMatches(queryOf(operation, 'filter'), 'delete', { isMulti: true });
      } catch (error) {
        // Reports faults. After an expected error, such as a failover, the next round continues.
        toMongoError(error, services);
      }
    }
  }
}
