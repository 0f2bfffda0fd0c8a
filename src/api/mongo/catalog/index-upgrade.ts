/** Gives sorted indexes to collections of earlier releases, and renews those whose collation has changed. */
import { servingRegions, takesWrites } from '../../../account/index.ts';
import { uniqueViolationOf } from '../../../engine/index.ts';
import { toMongoError } from '../error-reply.ts';
import type { Services } from '../operation.ts';
import type { Collection } from './collection.ts';
import { sortedViewsOf } from './sorted-definition.ts';

/** Without postings for the documents' own languages, every text search scans. */
function lacksLanguages({ textIndex, record }: Collection): boolean {
  const { indexingPolicy } = record.definition;
  if (textIndex?.spec.get('language_override') !== 'language' || !indexingPolicy.fullTextIndexes?.length)
    return false;
  return !indexingPolicy.includedPaths.some(({ path }) => path === '/language/?');
}

function isOutdated(collection: Collection): boolean {
  if (lacksLanguages(collection)) return true;
  return [...sortedViewsOf(collection).values()].some(
    (view) => !view.isStored || view.collationName === undefined,
  );
}

/** Only the first region does it, so regions with different ICU versions do not undo each other's work. */
export async function upgradeIndexes(services: Services): Promise<void> {
  const { catalog, engine } = services;
  const { account, region } = engine;
  const isInCharge = servingRegions(account)[0]?.name === region && takesWrites(account, region);
  if (!isInCharge) return;
  const rewrite = ({ indexes }: Collection) => ({ indexes: [...indexes] });
  for (const collection of catalog.list()) {
    const namespace = { database: collection.path.database, container: collection.name };
    try {
      if (!isOutdated(collection)) continue;
      await catalog.alter(namespace, rewrite, { collatesIds: true }).catch((error: unknown) => {
        // The collection has ids that only its collation calls equal, and keeps them.
        if (uniqueViolationOf(error) === undefined) throw error;
        return catalog.alter(namespace, rewrite);
      });
    } catch (error) {
      // Reports faults. After an expected error, such as a failover, the next round tries again.
      toMongoError(error, services);
    }
  }
}
