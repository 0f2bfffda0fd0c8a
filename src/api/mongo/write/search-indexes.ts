/**
 * A geospatial index refuses an invalid geometry, a vector index a vector that it cannot hold, and a text
 * index an unknown language.
 */
import { type Doc, doc, isIdentical } from '../bson/index.ts';
import type { Collection } from '../catalog/collection.ts';
import { boundsOf, type Index } from '../catalog/index-definition.ts';
import { checkGeoKeys, compileFilter } from '../match/index.ts';
import type { Operation } from '../operation.ts';
import { Query } from '../query/query.ts';
import { checkVectors } from '../vectors/stored-vectors.ts';
import { checkTextLanguages } from './text-languages.ts';

const checksDocuments = ({ geoFields, weights, vector }: Index): boolean =>
  geoFields.length > 0 || vector !== undefined || weights !== undefined;

function checkKeys(index: Index, document: Doc, before?: Doc): void {
  if (index.geoFields.length > 0) checkGeoKeys(index.key, boundsOf(index.spec), document, before);
  if (index.vector !== undefined) checkVectors(index.vector, document);
  checkTextLanguages(index, document, before);
}

export function checkSearchKeys(
  operation: Operation,
  collection: Collection,
  document: Doc,
  before?: Doc,
): void {
  for (const index of collection.indexes) {
    if (!checksDocuments(index)) continue;
    const { partialFilter } = index;
    const matcher = partialFilter && compileFilter(partialFilter, operation.contextFor(collection));
    if (matcher?.test(document) === false) continue;
    checkKeys(index, document, before && matcher?.test(before) !== false ? before : undefined);
  }
}

/** Checks the documents of a collection before it gets new indexes. */
export async function checkStoredSearchKeys(
  operation: Operation,
  collection: Collection,
  added: readonly Index[],
): Promise<void> {
  for (const index of added) {
    const { partialFilter = doc() } = index;
    const exists = collection.indexes.some(
      ({ name, key }) => name === index.name && isIdentical(key, index.key),
    );
    if (!checksDocuments(index) || exists) continue;
    const query = new Query(operation, collection, {
      filter: partialFilter,
      context: operation.contextFor(collection),
    });
    for await (const batch of query.batches()) {
      for (const document of batch) checkKeys(index, document);
      operation.noteProgress();
    }
  }
}
