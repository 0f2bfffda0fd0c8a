/** Runs a vector search: the shards name their nearest documents, and the best of those are read by key. */
import { type NearestRow, type NearestScan, nearestRows } from '../../../engine/index.ts';
import type { Filter, KeyComponent } from '../../../resource/index.ts';
import { type Doc, fromItemText, isDoc, itemPath, MongoError } from '../bson/index.ts';
import type { Collection, DocumentKey } from '../catalog/collection.ts';
import { fieldPaths } from '../catalog/field-paths.ts';
import type { Index } from '../catalog/index-definition.ts';
import type { VectorField } from '../catalog/vector-definition.ts';
import { TEXT_SCORES } from '../expression/index.ts';
import { storedFilterOf } from '../match/index.ts';
import type { Operation } from '../operation.ts';
import type { Batches } from '../pipeline/index.ts';
import { filterFields } from '../query/covered-fields.ts';
import { noteUse } from '../query/index-usage.ts';
import { allOf, anyOf, conjunctsOf, lowerField } from '../query/planning/lowering.ts';
import { Query } from '../query/query.ts';
import { storedPathsOf, topFieldsOf } from '../query/row-matcher.ts';
import { type SearchStage, searchStageOf } from './search-stage.ts';

const READ_BATCH = 64;

/** `stage` is a `$vectorSearch` or `$search`. A missing collection has no results. */
export function planVectorSearch(
  operation: Operation,
  collection: Collection | undefined,
  stage: Doc,
): { readonly query: Query; readonly results: Batches } {
  const search = searchStageOf(stage);
  const context = { ...operation.contextFor(collection), collation: undefined };
  const query = new Query(operation, collection, { filter: search.filter, context });
  if (collection === undefined) return { query, results: query.batches() };
  const [index, { dimensions, distanceFunction }] = indexFor(collection, search);
  const { field, vector, count, beam, isExact, filter } = search;
  if (vector.length !== dimensions)
    throw new MongoError(
      'BadValue',
      `${field} is indexed with ${dimensions} dimensions, but the query's vector has ${vector.length}`,
    );
  if (distanceFunction === 'cosine' && vector.every((x) => x === 0))
    throw new MongoError('BadValue', 'Cosine similarity cannot be calculated against a zero vector');
  query.stats.vectorIndex = index.name;
  noteUse(query, index);
  const tested = topFieldsOf(filterFields(filter, []) ?? []);
  const nearest: NearestScan = {
    path: itemPath(field.split('.')),
    vector,
    count,
    beam,
    isExact,
    distanceFunction,
    where:
      filter.size === 0
        ? undefined
        : { api: 'mongo', filter: storedFilterOf(filter, [...tested]), paths: storedPathsOf(tested) },
  };
  return { query, results: nearestDocuments(query, collection, nearest, search.indexName !== undefined) };
}

function indexFor({ indexes }: Collection, { indexName, field }: SearchStage): [Index, VectorField] {
  for (const index of indexes) {
    const { form, vectors = [] } = index.vector ?? {};
    const isNamed = form === 'vectorSearch' ? index.name === indexName : indexName === undefined;
    const found = vectors.find((one) => one.field === field);
    if (isNamed && found !== undefined) return [index, found];
  }
  if (indexName === undefined)
    throw new MongoError('BadValue', `Similarity index was not found for a vector search of ${field}`);
  throw new MongoError('IndexNotFound', `No search index named ${indexName} has the vector ${field}`);
}

/** A superset of the filter's matches. The engine uses it as far as it has indexes. */
function lowered(filter: Doc): Filter {
  const terms = [...conjunctsOf(filter)].flatMap(([field, operators]): Filter[] => {
    if (field === '$or')
      return operators.map(([, branches]) => anyOf([branches].flat().filter(isDoc).map(lowered)));
    const paths = field.startsWith('$') || field === '_id' ? undefined : fieldPaths(field);
    const term = paths && lowerField(paths, operators, false);
    return term ? [term] : [];
  });
  return allOf(terms);
}

async function* nearestDocuments(
  query: Query,
  collection: Collection,
  nearest: NearestScan,
  isNormalized: boolean,
): Batches {
  const { operation, matcher, options } = query;
  let best: NearestRow[] = [];
  for await (const page of query.pages(-1, { nearest, filter: lowered(options.filter) })) {
    query.stats.examined += page.examinedCount;
    best = nearestRows([...best, ...page.rows.map((row) => JSON.parse(row.toString()))], nearest);
  }
  for (let first = 0; first < best.length; first += READ_BATCH) {
    const keys = best.slice(first, first + READ_BATCH).map(keyOf);
    const { rows, keyIndexes, charge } = await operation.reads.readMany({
      path: collection.path,
      intendedContainerRid: collection.record.rid,
      keys,
      ...operation.readContext,
    });
    operation.charge += charge;
    yield rows.flatMap((row, at) => {
      const place = keyIndexes[at] as number;
      const document = fromItemText(row.toString());
      // The document may have changed since the search.
      if (!matcher.test(document)) return [];
      operation.transaction?.noteRead({ collection, key: keys[place] as DocumentKey });
      operation.work.matchedBytes += row.length;
      const { score } = best[first + place] as NearestRow;
      TEXT_SCORES.set(document, isNormalized ? normalized(score, nearest) : score);
      return [document];
    });
  }
}

function keyOf({ id, partitionKey }: NearestRow): DocumentKey {
  const componentOf = (value: unknown) => (typeof value === 'object' && value !== null ? undefined : value);
  return { id, partitionKey: partitionKey.map(componentOf) as KeyComponent[] };
}

/** The scores that Atlas documents: from 0 to 1 for unit vectors, and higher for nearer ones. */
function normalized(score: number, { distanceFunction }: NearestScan): number {
  return distanceFunction === 'euclidean' ? 1 / (1 + score) : (1 + score) / 2;
}
