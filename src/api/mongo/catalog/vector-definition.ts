/**
 * The two forms of a vector index. Azure's is an ordinary index whose key has the type `cosmosSearch`.
 * Atlas's has commands of its own, and is stored as an index whose key has the type `vectorSearch`.
 */
import { DIMENSIONS_MAX } from '../../../index/index.ts';
import type { VectorDistanceFunction } from '../../../resource/index.ts';
import { type Doc, doc, MongoError, unsupported } from '../bson/index.ts';
import { Fields } from '../fields.ts';
import { fieldPaths } from './field-paths.ts';

export const VECTOR_OPTIONS = ['cosmosSearchOptions', 'definition', 'latestVersion'];

export interface VectorField {
  /** A dotted path. */
  readonly field: string;
  readonly dimensions: number;
  readonly distanceFunction: VectorDistanceFunction;
}

export interface VectorDefinition {
  readonly form: 'cosmosSearch' | 'vectorSearch';
  readonly vectors: readonly VectorField[];
  /** The dotted paths that Atlas's form declares for filters. */
  readonly filters: readonly string[];
}

type Functions = Readonly<Record<string, VectorDistanceFunction>>;

const COSMOS_FUNCTIONS: Functions = { COS: 'cosine', IP: 'dotproduct', L2: 'euclidean' };
const ATLAS_FUNCTIONS: Functions = { cosine: 'cosine', dotProduct: 'dotproduct', euclidean: 'euclidean' };
/** These tune a kind of index. Every kind is the same graph here, so they are only checked. */
const TUNING: Readonly<Record<string, readonly string[]>> = {
  'vector-ivf': ['numLists'],
  'vector-hnsw': ['m', 'efConstruction'],
  'vector-diskann': ['maxDegree', 'lBuild', 'pqCompressedDims', 'pqSampleSize'],
};

const refusal = (reason: string): MongoError => new MongoError('CannotCreateIndex', reason);

export const isVectorType = (type: unknown): boolean => type === 'cosmosSearch' || type === 'vectorSearch';

/** Undefined for the specification of any other kind of index. */
export function vectorDefinitionOf(spec: Doc): VectorDefinition | undefined {
  const options = new Fields('createIndexes', spec);
  const key = options.document('key') ?? doc();
  const form = [...key.values()].find(isVectorType);
  if (form === undefined) {
    const option = VECTOR_OPTIONS.find((one) => spec.has(one));
    if (option !== undefined) throw refusal(`The option ${option} needs a key of the type cosmosSearch`);
    return undefined;
  }
  const own = form === 'cosmosSearch' ? 'cosmosSearchOptions' : 'definition';
  const known = [
    'v',
    'key',
    'name',
    'background',
    own,
    ...(form === 'vectorSearch' ? ['latestVersion'] : []),
  ];
  const other = [...spec.keys()].find((name) => !known.includes(name));
  if (other !== undefined) throw refusal(`A vector index cannot have the option ${other}`);
  if (form === 'vectorSearch') return atlasDefinitionOf(options.document(own) ?? options.missing(own));
  const [field = ''] = key.keys();
  if (key.size > 1) throw refusal('A cosmosSearch index has one field');
  return {
    form: 'cosmosSearch',
    vectors: [cosmosVectorOf(field, options.nested(own) ?? options.missing(own))],
    filters: [],
  };
}

function cosmosVectorOf(field: string, options: Fields): VectorField {
  const tuning = TUNING[options.choice('kind', Object.keys(TUNING)) ?? options.missing('kind')] ?? [];
  options.allow(['kind', 'similarity', 'dimensions', 'compression', ...tuning]);
  for (const name of tuning) options.count(name);
  options.choice('compression', ['none', 'half', 'pq']);
  return vectorFieldOf(field, options, 'dimensions', COSMOS_FUNCTIONS);
}

/**
 * Whether it defines an index of Atlas's text search, which is stored and indexes nothing. Django adds such
 * indexes in migrations on every server that lists search indexes, so a refusal would stop the migration.
 */
export const isTextDefinition = (definition: Doc): boolean => definition.has('mappings');

export function atlasDefinitionOf(given: Doc): VectorDefinition {
  if (isTextDefinition(given)) return { form: 'vectorSearch', vectors: [], filters: [] };
  const definition = new Fields('definition', given).allow(['fields']);
  const vectors: VectorField[] = [];
  const filters: string[] = [];
  for (const entry of definition.documents('fields') ?? definition.missing('fields')) {
    const options = new Fields('definition.fields', entry);
    const field = options.string('path') ?? options.missing('path');
    const type = options.string('type') ?? options.missing('type');
    if (type === 'vector') vectors.push(atlasVectorOf(field, options));
    else if (type === 'filter' && options.allow(['type', 'path'])) filters.push(checkedPath(field));
    else throw unsupported(`A search index's field of the type '${type}'`);
  }
  if (vectors.length + filters.length === 0) throw refusal('A vector search index needs a field');
  if (new Set(vectors.map(({ field }) => field)).size < vectors.length)
    throw refusal('A vector search index has each vector path once');
  return { form: 'vectorSearch', vectors, filters };
}

function atlasVectorOf(field: string, options: Fields): VectorField {
  options.allow([
    ...['type', 'path', 'numDimensions', 'similarity'],
    ...['quantization', 'indexingMethod', 'hnswOptions'],
  ]);
  options.choice('quantization', ['none', 'scalar', 'binary']);
  options.choice('indexingMethod', ['hnsw', 'flat']);
  const graph = options.nested('hnswOptions')?.allow(['maxEdges', 'numEdgeCandidates']);
  for (const name of graph?.body.keys() ?? []) graph?.count(name);
  return vectorFieldOf(field, options, 'numDimensions', ATLAS_FUNCTIONS);
}

function vectorFieldOf(field: string, options: Fields, countName: string, functions: Functions): VectorField {
  const dimensions = options.count(countName) ?? options.missing(countName);
  if (dimensions < 1 || dimensions > DIMENSIONS_MAX)
    throw refusal(`${countName} must be from 1 to ${DIMENSIONS_MAX}`);
  const similarity = options.choice('similarity', Object.keys(functions)) ?? options.missing('similarity');
  const distanceFunction = functions[similarity] as VectorDistanceFunction;
  return { field: checkedPath(field), dimensions, distanceFunction };
}

function checkedPath(field: string): string {
  if (fieldPaths(field) !== undefined && !/(^|\.)\$/.test(field)) return field;
  throw refusal(`A vector index takes paths of at most five field names, and not '${field}'`);
}

/** The vectors that a collection indexes, each path once. */
export function vectorFieldsOf(
  indexes: readonly { readonly vector: VectorDefinition | undefined }[],
): VectorField[] {
  const fields = new Map<string, VectorField>();
  for (const one of indexes.flatMap(({ vector }) => vector?.vectors ?? [])) {
    const { dimensions, distanceFunction } = fields.get(one.field) ?? one;
    if (dimensions !== one.dimensions || distanceFunction !== one.distanceFunction)
      throw new MongoError(
        'IndexOptionsConflict',
        `${one.field} already has a vector index with other dimensions or another similarity`,
      );
    fields.set(one.field, one);
  }
  return [...fields.values()];
}
