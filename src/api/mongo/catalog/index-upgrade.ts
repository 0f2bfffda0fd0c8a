/**
 * Upgrades indexes in the background: adds sorted indexes to collections of data format 3 or earlier, and
 * rebuilds those whose stored collation table differs from this process's. It also makes older capped
 * collections number documents by time.
 *
 * A *sorted index* is the engine's index in BSON order. With a collation, its definition stores a *collation
 * table*: the order of characters that ICU gave when the index was made. An upgrade only writes the
 * collection's definition again, from which the engine builds the indexes.
 */
import { servingRegions, takesWrites } from '../../../account/index.ts';
import { uniqueViolationOf } from '../../../engine/index.ts';
import { toMongoError } from '../error-reply.ts';
import type { Services } from '../operation.ts';
import type { Collection } from './collection.ts';
import { searchViewsOf } from './search-definition.ts';
import { sortedViewsOf } from './sorted-definition.ts';

/**
 * Whether the text index lacks postings for the documents' `language` field. Every text search then scans.
 */
function lacksLanguages({ textIndex, record }: Collection): boolean {
  const { indexingPolicy } = record.definition;
  if (textIndex?.spec.get('language_override') !== 'language' || !indexingPolicy.fullTextIndexes?.length)
    return false;
  return !indexingPolicy.includedPaths.some(({ path }) => path === '/language/?');
}

function isOutdated(collection: Collection): boolean {
  if (lacksLanguages(collection)) return true;
  if (collection.cap && collection.record.definition.model?.numberedFromMs === undefined) return true;
  return [...sortedViewsOf(collection).values()].some(
    (view) => !view.isStored || view.collationName === undefined,
  );
}

/**
 * Only the first region upgrades, so that regions with different ICU versions do not undo each other's work.
 */
export async function upgradeIndexes(services: Services): Promise<void> {
  const { catalog, engine } = services;
  const { account, region } = engine;
  const isInCharge = servingRegions(account)[0]?.name === region && takesWrites(account, region);
  if (!isInCharge) return;
  const rewrite = ({ indexes }: Collection) => ({ indexes: [...indexes] });
  for (const collection of catalog.list()) {
    const namespace = { database: collection.path.database, container: collection.name };
    try {
      const lacksKeys = searchViewsOf(collection).some((view) => !view.isStored);
      if (!lacksKeys && !isOutdated(collection)) continue;
      await catalog.alter(namespace, rewrite, { collatesIds: true }).catch((error: unknown) => {
        // Some `_id` values are equal under the collation. Upgrade without making `_id` unique under it.
        if (uniqueViolationOf(error) === undefined) throw error;
        return catalog.alter(namespace, rewrite);
      });
    } catch (error) {
      // `toMongoError` reports unexpected errors. After an expected one, such as a failover, the next call
      // retries.
      toMongoError(error, services);
    }
  }
}
