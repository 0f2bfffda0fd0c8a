/** The options of `create` and `collMod`, normalized as `listCollections` shows them. */
import { type Doc, doc, isDoc, isNumeric, keyOf, MongoError, toNumber } from '../bson/index.ts';
import { Fields } from '../fields.ts';
import { compileFilter } from '../match/index.ts';
import type { Operation } from '../operation.ts';
import type { Collection } from './collection.ts';
import { changedTimeSeries, parseTimeSeries } from './time-series.ts';

const VALIDATION = ['validator', 'validationLevel', 'validationAction'];
const COMMON = [...VALIDATION, 'changeStreamPreAndPostImages'];
const VIEW = ['viewOn', 'pipeline'];
const STORAGE = ['storageEngine', 'indexOptionDefaults'];
/** How MongoDB lists a capped collection whose `max` sets no limit. */
const NO_MAX = 2 ** 31 - 1;

export const CREATE_OPTIONS = [
  ...[...COMMON, ...VIEW, ...STORAGE, 'capped', 'size', 'max', 'timeseries', 'clusteredIndex'],
  ...['expireAfterSeconds', 'collation', 'encryptedFields', 'autoIndexId'],
];
export const COLL_MOD_OPTIONS = [
  ...[...COMMON, ...VIEW, 'cappedSize', 'cappedMax', 'timeseries', 'expireAfterSeconds'],
];

const invalid = (message: string): MongoError => new MongoError('InvalidOptions', message);

function refuseAny(operation: Operation, options: readonly string[], reason: string): void {
  const given = options.find((option) => (operation.value(option) ?? false) !== false);
  if (given !== undefined) throw invalid(`${reason}: ${given}`);
}

function commonOptions(operation: Operation): Doc {
  const validator = operation.document('validator');
  compileFilter(validator ?? new Map(), { ...operation.contextFor(undefined), isValidator: true });
  operation.nested('changeStreamPreAndPostImages')?.flag('enabled');
  return doc({
    validator,
    validationLevel: operation.choice('validationLevel', ['off', 'strict', 'moderate']),
    validationAction: operation.choice('validationAction', ['error', 'warn']),
    collation: operation.document('collation'),
    changeStreamPreAndPostImages: operation.document('changeStreamPreAndPostImages'),
  });
}

function viewOnOf(operation: Operation): string | undefined {
  const viewOn = operation.string('viewOn');
  if (viewOn === '') throw new MongoError('BadValue', "'viewOn' cannot be empty");
  return viewOn;
}

function sizeOf(operation: Operation, field: string): number | undefined {
  const size = operation.count(field);
  if (size !== 0) return size;
  throw new MongoError(51024, `BSON field '${field}' value must be >= 1, actual value '0'`);
}

function maxOf(operation: Operation, field: string): number | undefined {
  const max = operation.value(field);
  if (isNumeric(max) && toNumber(max) < 1) return NO_MAX;
  const count = operation.count(field);
  if ((count ?? 0) > NO_MAX)
    throw new MongoError('BadValue', `max in a capped collection has to be < 2^31 or not set`);
  return count;
}

function cappedOptions(operation: Operation): Doc {
  const [size, max] = [sizeOf(operation, 'size'), maxOf(operation, 'max')];
  if (!operation.flag('capped')) {
    if ((size ?? max) === undefined) return new Map();
    throw invalid("the 'capped' field needs to be true when either the 'size' or 'max' fields are present");
  }
  if (size === undefined) throw invalid("the 'size' field is required when 'capped' is true");
  return doc({ capped: true, size, max });
}

function clusteredIndexOf(operation: Operation): Doc | undefined {
  if (operation.value('clusteredIndex') === false) return undefined;
  if (operation.value('clusteredIndex') === true)
    throw new MongoError(5979703, "The 'clusteredIndex' legacy format is only for internal collections");
  const index = operation.nested('clusteredIndex')?.allow(['v', 'key', 'name', 'unique']);
  if (index === undefined) return undefined;
  const key = index.document('key') ?? index.missing('key');
  if (keyOf(key) !== keyOf(doc({ _id: 1 })))
    throw new MongoError(
      'InvalidIndexSpecificationOption',
      'The clusteredIndex option is only supported for key: {_id: 1}',
    );
  if (!index.flag('unique'))
    throw new MongoError(5979700, 'The clusteredIndex option requires unique: true to be specified');
  if (operation.flag('capped')) throw new MongoError(6127800, 'A clustered collection cannot be capped');
  return doc({ v: 2, key, name: index.string('name') ?? '_id_', unique: true });
}

/**
 * These options tune MongoDB's WiredTiger and change no result. They are stored so that a dump includes them.
 */
function storageOptions(operation: Operation): Doc {
  const defaults = operation.nested('indexOptionDefaults')?.allow(['storageEngine']);
  for (const engines of [operation.document('storageEngine'), defaults?.document('storageEngine')]) {
    for (const [engine, settings] of engines ?? []) {
      if (!isDoc(settings))
        throw new MongoError('BadValue', `'storageEngine.${engine}' has to be an embedded document.`);
      if (engine !== 'wiredTiger' && engine !== 'inMemory')
        throw invalid(`${engine} is not a registered storage engine for this server`);
    }
  }
  return doc({ storageEngine: operation.document('storageEngine'), indexOptionDefaults: defaults?.body });
}

/** The options of a `create` command. The caller checks the pipeline of a view. */
export function createdOptions(operation: Operation): Doc {
  operation.refuse(['encryptedFields']);
  if (!operation.flag('autoIndexId', true)) throw new MongoError(50001, 'Every collection has an _id index');
  const common = commonOptions(operation);
  const viewOn = viewOnOf(operation);
  if (viewOn !== undefined) {
    const others = CREATE_OPTIONS.filter((option) => ![...VIEW, 'collation'].includes(option));
    refuseAny(operation, others, 'option not supported on a view');
    return doc({
      viewOn,
      pipeline: operation.documents('pipeline') ?? [],
      collation: common.get('collation'),
    });
  }
  if (operation.value('pipeline')) throw invalid("'pipeline' requires 'viewOn' to also be specified");
  const series = operation.nested('timeseries');
  if (series !== undefined)
    refuseAny(operation, ['capped', 'clusteredIndex', ...COMMON], "'timeseries' is not allowed with");
  const clusteredIndex = clusteredIndexOf(operation);
  const expireAfterSeconds = operation.count('expireAfterSeconds');
  if (expireAfterSeconds !== undefined && (series ?? clusteredIndex) === undefined)
    throw invalid("'expireAfterSeconds' is only supported on time-series and clustered collections");
  return new Map([
    ...cappedOptions(operation),
    ...storageOptions(operation),
    ...common,
    ...doc({ clusteredIndex, expireAfterSeconds, timeseries: series && parseTimeSeries(series) }),
  ]);
}

/** The options of a collection or view after a `collMod` command. */
export function changedOptions(operation: Operation, current: Collection): Doc {
  const { options, view, cap, timeSeries } = current;
  if (view !== undefined) {
    const others = COLL_MOD_OPTIONS.filter((option) => !VIEW.includes(option));
    refuseAny(operation, [...others, 'index'], 'option not supported on a view');
    const definition = doc({ viewOn: viewOnOf(operation), pipeline: operation.documents('pipeline') });
    return new Map([...options, ...definition]);
  }
  refuseAny(operation, VIEW, 'option only supported on a view');
  if (cap === undefined) refuseAny(operation, ['cappedSize', 'cappedMax'], 'Collection must be capped');
  if (timeSeries) refuseAny(operation, COMMON, 'option not supported on a time-series collection');
  else refuseAny(operation, ['timeseries'], 'option only supported on a time-series collection');
  if (!timeSeries && !options.has('clusteredIndex'))
    refuseAny(operation, ['expireAfterSeconds'], 'option only supported on collections clustered by _id');
  const isOff = operation.value('expireAfterSeconds') === 'off';
  const series = operation.nested('timeseries');
  const changed = new Map([
    ...options,
    ...commonOptions(operation),
    ...doc({
      size: sizeOf(operation, 'cappedSize'),
      max: maxOf(operation, 'cappedMax'),
      expireAfterSeconds: isOff ? undefined : operation.count('expireAfterSeconds'),
      timeseries:
        series && changedTimeSeries(new Fields('timeseries', options.get('timeseries') as Doc), series),
    }),
  ]);
  if (isOff) changed.delete('expireAfterSeconds');
  return changed;
}
