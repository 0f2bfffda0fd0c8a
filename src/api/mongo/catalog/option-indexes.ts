/** The indexes that a collection's options bring or rule out. */
import { type Doc, doc, isDoc, MongoError } from '../bson/index.ts';
import { Fields } from '../fields.ts';
import type { Collection, Schema } from './collection.ts';
import { cannotCreateIndex, ID_INDEX, type Index, parseIndex } from './index-definition.ts';
import { type TimeSeries, timeSeriesOf } from './time-series.ts';

/** Serves time ranges and expiry, as buckets do in MongoDB. Its key leaves `{time: 1}` to the user. */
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
  if (indexes.some(({ isUnique }) => isUnique))
    throw new MongoError('InvalidOptions', 'Unique indexes are not supported on time-series collections');
  if (series.timeField === '_id' || indexes.some(({ name }) => name === TIME_INDEX)) return schema;
  return { ...schema, indexes: [...indexes, ascending(TIME_INDEX, [series.timeField, '_id'])] };
}

/** The specifications that `listIndexes` shows. */
export function listedIndexes({ indexes, options, timeSeries }: Collection): Doc[] {
  const clustered = options.get('clusteredIndex');
  return indexes.flatMap(({ name, spec }) => {
    if (timeSeries !== undefined && (name === TIME_INDEX || name === ID_INDEX.name)) return [];
    if (name !== ID_INDEX.name || !isDoc(clustered)) return spec;
    const marks = doc({ expireAfterSeconds: options.get('expireAfterSeconds'), clustered: true });
    return new Map([...clustered, ...marks]);
  });
}
