/** A geospatial index refuses documents whose geometry it cannot hold. */
import { type Doc, doc } from '../bson/index.ts';
import type { Collection } from '../catalog/collection.ts';
import type { Index } from '../catalog/index-definition.ts';
import { checkGeoKeys, compileFilter } from '../match/index.ts';
import type { Operation } from '../operation.ts';
import { Query } from '../query/query.ts';

export function checkGeometries(
  operation: Operation,
  collection: Collection,
  document: Doc,
  before?: Doc,
): void {
  for (const { key, geoFields, partialFilter } of collection.indexes) {
    if (geoFields.length === 0) continue;
    const matcher = partialFilter && compileFilter(partialFilter, operation.contextFor(collection));
    if (matcher?.test(document) === false) continue;
    checkGeoKeys(key, document, before && matcher?.test(before) !== false ? before : undefined);
  }
}

/** Checks the documents of a collection before it gets new indexes. */
export async function checkStoredGeometries(
  operation: Operation,
  collection: Collection,
  added: readonly Index[],
): Promise<void> {
  for (const { name, key, geoFields, partialFilter = doc() } of added) {
    if (geoFields.length === 0 || collection.indexes.some((index) => index.name === name)) continue;
    const query = new Query(operation, collection, {
      filter: partialFilter,
      context: operation.contextFor(collection),
    });
    for await (const batch of query.batches()) {
      for (const document of batch) checkGeoKeys(key, document);
      operation.noteProgress();
    }
  }
}
