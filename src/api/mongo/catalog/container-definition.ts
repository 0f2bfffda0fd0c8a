/** Derives a container's indexing policy, unique keys and TTL from the collection's schema. */
import type { JsonObject } from '../../../base/index.ts';
import {
  ANY_ELEMENT,
  type ContainerModel,
  type FilterPath,
  type ModelUniqueKey,
} from '../../../resource/index.ts';
import { isDoc, isIndex, itemPath, show, unsupported } from '../bson/index.ts';
import { encodeSchema, type Schema } from './collection.ts';
import { fieldPaths } from './field-paths.ts';
import { cannotCreateIndex, type Index } from './index-definition.ts';
import { lowerPartialFilter } from './partial-filter.ts';

/** How far back a change stream can resume. */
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

/** The container as the engine's resource operations take it. */
export function containerBodyOf(id: string, { indexes, shardKey }: Schema): JsonObject {
  const pathsOf = (fields: string[]) => [...new Set(fields)].flatMap((field) => fieldPaths(field) ?? []);
  const texts = pathsOf(
    indexes.flatMap(({ weights }) => (weights?.has('$**') ? [] : [...(weights?.keys() ?? [])])),
  );
  const places = pathsOf(indexes.flatMap(({ geoFields }) => geoFields));
  // These find the values that the full-text and spatial indexes skip; see search-lowering.ts.
  const fallbacks = [
    ...texts.flatMap(({ inArrays }) => inArrays),
    ...places.map(({ direct }) => [...direct, 'type']),
  ];
  const included = new Set([
    ...indexes.flatMap(({ fields }) => fields.flatMap(valueRules)),
    ...fallbacks.map((path) => `${pathText(path)}/?`),
  ]);
  const fullTextPaths = texts.map(({ direct }) => ({ path: pathText(direct) }));
  const body: JsonObject = {
    id,
    indexingPolicy: {
      includedPaths: [...included].map((path) => ({ path })),
      excludedPaths: included.has('/*') ? [] : [{ path: '/*' }],
      spatialIndexes: places.map(({ direct }) => ({ path: `${pathText(direct)}/*` })),
      fullTextIndexes: fullTextPaths,
    },
    fullTextPolicy: { defaultLanguage: 'en-US', fullTextPaths },
    changeFeedPolicy: { retentionDuration: RETENTION_MINUTES },
  };
  if (shardKey !== undefined)
    body.partitionKey = { paths: [pathText(itemPath(shardKey.split('.')))], kind: 'Hash', version: 2 };
  const ttl = indexes.find(
    ({ key, expireAfterSeconds }) => key.has('_ts') && expireAfterSeconds !== undefined,
  );
  if (ttl !== undefined) body.defaultTtl = ttl.expireAfterSeconds || 1;
  return body;
}

export function containerModelOf(schema: Schema): ContainerModel {
  for (const { partialFilter } of schema.indexes) if (partialFilter) lowerPartialFilter(partialFilter);
  const uniqueKeys = schema.indexes
    .filter(({ isUnique }) => isUnique)
    .map((index) => uniqueKeyOf(index, schema));
  return { api: 'mongo', schema: encodeSchema(schema), uniqueKeys };
}

function uniqueKeyOf(
  { name, key, spec, fields, isSparse, partialFilter }: Index,
  { shardKey, options }: Schema,
): ModelUniqueKey {
  if (shardKey !== undefined && !fields.includes(shardKey))
    throw cannotCreateIndex(
      `cannot create unique index over ${show(key)} with shard key pattern { ${shardKey}: "hashed" }`,
    );
  const collation = spec.get('collation') ?? options.get('collation');
  if (isDoc(collation) && collation.get('locale') !== 'simple')
    throw unsupported('A unique index with a collation');
  const parts = fields.map((field) => field.split('.'));
  if (parts.flat().some(isIndex)) throw unsupported('A unique index on an array position');
  return {
    name,
    paths: parts.map(itemPath),
    isSparse,
    ...(partialFilter && { where: lowerPartialFilter(partialFilter) }),
  };
}
