/**
 * Derives a container's indexing policy, unique keys and TTL from the collection's schema.
 *
 * A MongoDB collection is stored as a container of the engine, and its indexes become two things. The *body*
 * is an ordinary container definition, whose indexing policy fills the *inverted index* of paths and values.
 * The *model* adds *sorted indexes* in BSON order, and unique keys. A value whose BSON type JSON cannot
 * express has a companion property, its *annotation*.
 */
import type { JsonObject } from '../../../base/index.ts';
import {
  ANY_ELEMENT,
  type ContainerModel,
  type FilterPath,
  type ModelUniqueKey,
  type SortedIndexDefinition,
} from '../../../resource/index.ts';
import { isIdentical, itemPath, show } from '../bson/index.ts';
import { type Collection, encodeSchema, type Schema } from './collection.ts';
import { fieldPaths, languagePaths } from './field-paths.ts';
import { cannotCreateIndex, ID_INDEX, type Index } from './index-definition.ts';
import { checkPartialFilter, lowerPartialFilter } from './partial-filter.ts';
import { searchDefinitionsOf } from './search-definition.ts';
import {
  collationOf,
  isSorted,
  type SortedView,
  sortedDefinitionOf,
  sortedViewsOf,
} from './sorted-definition.ts';
import { vectorFieldsOf } from './vector-definition.ts';

/** How far back a change stream can resume, unless `--change-history` or a NoSQL client asks for more. */
const RETENTION_MINUTES = 60;

function pathText(path: FilterPath): string {
  const quoted = (name: string) => (/^\w+$/.test(name) ? name : `"${name.replace(/["\\]/g, '\\$&')}"`);
  return path.map((step) => `/${step === ANY_ELEMENT ? '[]' : quoted(step)}`).join('');
}

function valueRules(field: string): string[] {
  if (field === '$**') return ['/*'];
  const paths = fieldPaths(field.replace(/\.\$\*\*$/, ''));
  if (paths === undefined) return [];
  const ending = field.endsWith('$**') ? '/*' : '/?';
  return [
    ...[paths.direct, ...paths.inArrays].map((path) => pathText(path) + ending),
    ...[paths.annotation, ...paths.prefixes.slice(0, -1)].map((path) => `${pathText(path)}/?`),
  ];
}

/**
 * The paths of a sorted index's field that the inverted index must also cover. The NoSQL API's ORDER BY needs
 * the field's value. To read the field as a column, a grouping also needs its type annotation and its
 * ancestors; see covered-fields.ts.
 */
function keptRules(field: string, isColumn: boolean): string[] {
  const paths = fieldPaths(field);
  if (paths === undefined) return [];
  const kept = isColumn && field !== '_id' ? [paths.annotation, ...paths.prefixes] : [paths.direct];
  return kept.map((path) => `${pathText(path)}/?`);
}

/** The container as the engine's resource operations take it. `keptMinutes` is its present retention. */
export function containerBodyOf(id: string, schema: Schema, keptMinutes = 0): JsonObject {
  const { indexes, shardKey } = schema;
  const embeddings = vectorFieldsOf(indexes).map(({ field, ...kind }) => {
    return { path: pathText(itemPath(field.split('.'))), dataType: 'float32', ...kind };
  });
  const rulesOf = (index: Index) => {
    if (!isSorted(index)) return (index.vector?.filters ?? index.fields).flatMap(valueRules);
    const hasColumns = !index.partialFilter && !collationOf(index, schema);
    // The filter of a vector search reads the inverted index.
    const forFilters = embeddings.length > 0 ? index.fields.filter((field) => field !== '_id') : [];
    return [
      ...index.fields.flatMap((field) => keptRules(field, hasColumns)),
      ...forFilters.flatMap(valueRules),
    ];
  };
  const pathsOf = (fields: string[]) => [...new Set(fields)].flatMap((field) => fieldPaths(field) ?? []);
  const texts = pathsOf(
    indexes.flatMap(({ weights }) => (weights?.has('$**') ? [] : [...(weights?.keys() ?? [])])),
  );
  const override = String(indexes.find(({ weights }) => weights)?.spec.get('language_override'));
  const places = pathsOf(indexes.flatMap(({ geoFields }) => geoFields));
  // Index these paths too, so that a query can find the values that the full-text and spatial indexes skip;
  // see search-lowering.ts.
  const fallbacks = [
    ...texts.flatMap((paths) => languagePaths(paths, override)),
    ...texts.flatMap(({ inArrays }) => inArrays),
    ...places.map(({ direct }) => [...direct, 'type']),
  ];
  const included = new Set([...indexes.flatMap(rulesOf), ...fallbacks.map((path) => `${pathText(path)}/?`)]);
  const fullTextPaths = texts.map(({ direct }) => ({ path: pathText(direct) }));
  const body: JsonObject = {
    id,
    indexingPolicy: {
      includedPaths: [...included].map((path) => ({ path })),
      excludedPaths: included.has('/*') ? [] : [{ path: '/*' }],
      spatialIndexes: places.map(({ direct }) => ({ path: `${pathText(direct)}/*` })),
      fullTextIndexes: fullTextPaths,
      ...(embeddings.length > 0 && {
        vectorIndexes: embeddings.map(({ path }) => ({ path, type: 'diskANN' })),
      }),
    },
    fullTextPolicy: { defaultLanguage: 'en-US', fullTextPaths },
    changeFeedPolicy: { retentionDuration: Math.max(keptMinutes, RETENTION_MINUTES) },
  };
  if (embeddings.length > 0) body.vectorEmbeddingPolicy = { vectorEmbeddings: embeddings };
  if (shardKey !== undefined)
    body.partitionKey = { paths: [pathText(itemPath(shardKey.split('.')))], kind: 'Hash', version: 2 };
  const ttl = indexes.find(
    ({ key, expireAfterSeconds }) => key.has('_ts') && expireAfterSeconds !== undefined,
  );
  if (ttl !== undefined) body.defaultTtl = ttl.expireAfterSeconds || 1;
  return body;
}

export interface ModelOptions {
  /** The collection as it is; undefined for a new one. */
  readonly current?: Collection | undefined;
  /** Makes `_id` unique under the collation of a stored collection whose ids ignore it. */
  readonly collatesIds?: boolean | undefined;
}

export function containerModelOf(schema: Schema, options: ModelOptions, nowMs: number): ContainerModel {
  const { indexes } = schema;
  const { current, collatesIds } = options;
  const present = current && (current.record.definition.model?.uniqueKeys ?? []);
  for (const { partialFilter } of indexes) if (partialFilter) checkPartialFilter(partialFilter);
  const sortedOf = (index: Index) => sortedDefinitionOf(index, schema, usesMatcher(index, options));
  const uniqueKeys = indexes
    .filter(({ isUnique, isPrepared }) => isUnique || isPrepared)
    .map((index) => uniqueKeyOf(index, schema, sortedOf(index)));
  const hasIdKey = collatesIds || (present?.some(({ name }) => name === ID_INDEX.name) ?? true);
  if (hasIdKey && collationOf(ID_INDEX, schema))
    uniqueKeys.push({ name: ID_INDEX.name, paths: [['_id']], sorted: sortedOf(ID_INDEX) });
  const numberedFromMs = current?.record.definition.model?.numberedFromMs ?? current?.createdMs ?? nowMs;
  return {
    api: 'mongo',
    schema: encodeSchema(schema),
    // An existing unique key keeps its original collation table: under a new one, stored documents could be
    // duplicates.
    uniqueKeys: uniqueKeys.map((key) => present?.find((old) => isSameKey(old, key)) ?? key),
    sortedIndexes: [...indexes.filter(isSorted).map(sortedOf), ...indexes.flatMap(searchDefinitionsOf)],
    ...(schema.options.has('size') && { numberedFromMs }),
  };
}

/** An existing partial index keeps its kind of condition, so that no other change rebuilds it. */
function usesMatcher({ name, partialFilter }: Index, { current }: ModelOptions): boolean {
  if (partialFilter === undefined) return false;
  const isSame = ({ index }: SortedView) =>
    index.name === name && isIdentical(index.partialFilter, partialFilter);
  const existing = current && [...sortedViewsOf(current).values()].find(isSame);
  return existing === undefined || existing.sorted.definition.where?.kind === 'filter';
}

function isSameKey(a: ModelUniqueKey, b: ModelUniqueKey): boolean {
  const textOf = ({ sorted, ...key }: ModelUniqueKey) =>
    JSON.stringify([key, sorted?.collation?.name, sorted?.where?.kind === 'filter' && sorted.where]);
  return textOf(a) === textOf(b);
}

function uniqueKeyOf(index: Index, schema: Schema, sorted: SortedIndexDefinition): ModelUniqueKey {
  const { name, key, fields, isSparse, partialFilter } = index;
  const { shardKey } = schema;
  if (shardKey !== undefined && !fields.includes(shardKey))
    throw cannotCreateIndex(
      `cannot create unique index over ${show(key)} with shard key pattern { ${shardKey}: "hashed" }`,
    );
  const where = partialFilter && sorted.where?.kind !== 'filter' && lowerPartialFilter(partialFilter);
  return {
    name,
    paths: fields.map((field) => itemPath(field.split('.'))),
    isSparse,
    ...(where && { where }),
    ...(index.isPrepared && { isPrepared: true }),
    sorted,
  };
}
