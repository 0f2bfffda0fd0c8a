/**
 * Decides whether the inverted index can serve a sort. It orders JSON values, which agrees with BSON order
 * only if a field holds nothing but missing values, nulls, numbers, and one of strings, dates or ObjectIds.
 */
import type { Filter } from '../../../resource/index.ts';
import type { FieldPaths } from '../catalog/field-paths.ts';
import { allOf, anyOf } from './planning/lowering.ts';
import type { Query } from './query.ts';

/**
 * Caches the last result for each collection. The key includes the session token, so any write invalidates
 * it.
 */
const verdicts = new WeakMap<object, { readonly key: string; readonly isUniform: boolean }>();

/** Whether the field has a complete index, whose order is BSON order for the values that it holds now. */
export async function hasBsonOrder(query: Query, paths: FieldPaths): Promise<boolean> {
  const { collection, plan } = query;
  const probe = { filter: undefined, order: [{ path: paths.direct }] };
  const { value: page } = await query.pages(1, probe)[Symbol.asyncIterator]().next();
  if (collection === undefined || !page.isOrdered) return false;
  // Bypass the cache: a snapshot's data may be older than its session token.
  if (query.operation.snapshot !== undefined) return hasUniformTypes(query, paths);
  const key = JSON.stringify([paths.direct, plan?.partitionKey, page.sessionToken]);
  const known = verdicts.get(collection);
  const isUniform = known?.key === key ? known.isUniform : await hasUniformTypes(query, paths);
  verdicts.set(collection, { key, isUniform });
  return isUniform;
}

/**
 * Whether the field holds only such types. It probes points and ranges that are usually empty, which needs no
 * scan.
 */
async function hasUniformTypes(query: Query, { direct, annotation, prefixes }: FieldPaths): Promise<boolean> {
  const exists = async (filter: Filter) => {
    for await (const { count } of query.pages(1, { filter })) if (count > 0) return true;
    return false;
  };
  const isMisplaced = anyOf([
    ...prefixes.map((path): Filter => ({ kind: 'type', path, type: 'array' })),
    { kind: 'type', path: direct, type: 'object' },
    { kind: 'type', path: direct, type: 'boolean' },
    ...['binary:', 'bson:', 'date:'].map((prefix): Filter => ({ kind: 'prefix', path: annotation, prefix })),
  ]);
  if (await exists(isMisplaced)) return false;
  const hasDates = await exists({ kind: 'equals', path: annotation, value: 'date' });
  const hasObjectIds = await exists({ kind: 'equals', path: annotation, value: 'oid' });
  if (hasDates === hasObjectIds) return !hasDates;
  const isPlain: Filter = { kind: 'missing', path: annotation };
  return !(
    (await exists(isPlain)) &&
    (await exists(allOf([isPlain, { kind: 'type', path: direct, type: 'string' }])))
  );
}
