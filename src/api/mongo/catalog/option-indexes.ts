/** The indexes that a collection's options imply or forbid. */
import { type Doc, doc, expandCollation, isDoc, type MaybeValue, MongoError } from '../bson/index.ts';
import { Fields } from '../fields.ts';
import type { Collection, Schema } from './collection.ts';
import {
  cannotCreateIndex,
  ID_INDEX,
  type Index,
  isSameIndex,
  isSearchIndex,
  parseIndex,
} from './index-definition.ts';
import { type TimeSeries, timeSeriesOf } from './time-series.ts';

/**
 * A hidden index of every time series. It serves time ranges and expiry, as buckets do in MongoDB. Its key
 * also has `_id`, so the user can still create `{time: 1}`.
 */
const TIME_INDEX = '_time_';

function seriesOf(options: Doc): TimeSeries | undefined {
  const stored = new Fields('options', options).nested('timeseries');
  return stored && timeSeriesOf(stored);
}

function ascending(name: string, fields: readonly string[]): Index {
  return parseIndex(doc({ key: new Map(fields.map((field) => [field, 1])), name }));
}

/** The indexes of a new collection. */
export function initialIndexes(options: Doc): Index[] {
  const { timeField, metaField } = seriesOf(options) ?? {};
  if (timeField === undefined || metaField === undefined) return [ID_INDEX];
  return [ID_INDEX, ascending(`${metaField}_1_${timeField}_1`, [metaField, timeField])];
}

/** Refuses indexes that the options rule out, and adds the one that a time series always has. */
export function completeSchema(schema: Schema): Schema {
  const { options, indexes } = schema;
  if (options.has('capped') && indexes.some(({ expireAfterSeconds }) => expireAfterSeconds !== undefined))
    throw cannotCreateIndex('Cannot create a TTL index on a capped collection');
  const series = seriesOf(options);
  if (series === undefined) return schema;
  if (indexes.some(({ isUnique, isPrepared }) => isUnique || isPrepared))
    throw new MongoError('InvalidOptions', 'Unique indexes are not supported on time-series collections');
  if (series.timeField === '_id' || indexes.some(({ name }) => name === TIME_INDEX)) return schema;
  return { ...schema, indexes: [...indexes, ascending(TIME_INDEX, [series.timeField, '_id'])] };
}

/** The options of a collection or an index, with every field of the effective collation spelled out. */
export function withFullCollation(options: Doc, inherited?: MaybeValue): Doc {
  const full = expandCollation(options.get('collation') ?? inherited);
  const shown = new Map(options);
  if (full !== undefined) return shown.set('collation', full);
  // Keep an explicit `simple` if the collection has a collation: an index restored from the listing would
  // otherwise inherit that collation.
  if (expandCollation(inherited) === undefined) shown.delete('collation');
  return shown;
}

/** An index's specification with its effective collation. A text, vector or `2d` index inherits none. */
export function listedSpec({ spec, key, weights, vector }: Index, options: Doc): Doc {
  const inherits = weights === undefined && vector === undefined && ![...key.values()].includes('2d');
  return withFullCollation(spec, inherits ? options.get('collation') : undefined);
}

/** Whether one of the indexes is `wanted`, however their collations are spelled. */
export function hasIndex(indexes: readonly Index[], wanted: Index, options: Doc): boolean {
  return indexes.some(
    (index) =>
      index.name === wanted.name && isSameIndex(listedSpec(index, options), listedSpec(wanted, options)),
  );
}

/** The specifications that `listIndexes` shows. */
export function listedIndexes({ indexes, options, timeSeries }: Collection): Doc[] {
  const clustered = options.get('clusteredIndex');
  return indexes.flatMap((index) => {
    const { name } = index;
    if (isSearchIndex(index)) return [];
    if (timeSeries !== undefined && (name === TIME_INDEX || name === ID_INDEX.name)) return [];
    if (name !== ID_INDEX.name || !isDoc(clustered)) return listedSpec(index, options);
    const marks = doc({ expireAfterSeconds: options.get('expireAfterSeconds'), clustered: true });
    return new Map([...clustered, ...marks]);
  });
}
