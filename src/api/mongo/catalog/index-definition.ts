/** Index specifications, as `createIndexes` takes them and `listIndexes` shows them. */
import {
  type Doc,
  doc,
  isDoc,
  isNumeric,
  isTruthy,
  keyOf,
  type MaybeValue,
  MongoError,
  parseCollation,
  show,
  toNumber,
  type Value,
} from '../bson/index.ts';
import { Fields } from '../fields.ts';
import { isTextLanguage } from '../match/index.ts';
import {
  isVectorType,
  VECTOR_OPTIONS,
  type VectorDefinition,
  vectorDefinitionOf,
} from './vector-definition.ts';

const INDEXES_MAX = 64;
const FIELDS_MAX = 32;
/** Of these, only the bounds change results. */
const GEO_OPTIONS = ['min', 'max', 'bits', 'bucketSize', 'coarsestIndexedLevel', 'finestIndexedLevel'];
/** MongoDB accepts these obsolete options, and does not store them. */
const OBSOLETE = ['ns', 'dropDups'];
/** `listIndexes` shows these even if they are false. */
const SHOWN_FALSE = ['background', 'sparse'];
const NOT_FOR_ID = ['background', 'unique', 'sparse', 'partialFilterExpression', 'expireAfterSeconds'];
const OPTIONS = [
  ...GEO_OPTIONS,
  ...OBSOLETE,
  ...VECTOR_OPTIONS,
  ...['key', 'name', 'v', 'background', 'unique', 'sparse', 'hidden', 'partialFilterExpression'],
  'prepareUnique',
  ...['expireAfterSeconds', 'collation', 'weights', 'default_language', 'language_override'],
  ...['textIndexVersion', '2dsphereIndexVersion', 'wildcardProjection'],
];
/** Two specifications that agree in these options describe the same index. */
const IDENTITY = [
  'key',
  'partialFilterExpression',
  'collation',
  'unique',
  'sparse',
  'wildcardProjection',
  'definition',
];
const SETTINGS = [
  ...['cosmosSearchOptions', 'name', 'expireAfterSeconds', 'min', 'max', 'bits'],
  ...['weights', 'default_language', 'language_override'],
];

export interface Index {
  readonly name: string;
  readonly key: Doc;
  readonly spec: Doc;
  /** Dotted paths that are indexed by value. A wildcard path ends in `$**`. */
  readonly fields: readonly string[];
  readonly geoFields: readonly string[];
  /** The fields of a text index. */
  readonly weights: Map<string, number> | undefined;
  readonly vector: VectorDefinition | undefined;
  /** Also set by `prepareUnique`. */
  readonly isUnique: boolean;
  /** Set by `prepareUnique`: the index refuses new duplicates, and may still have old ones. */
  readonly isPrepared: boolean;
  readonly isSparse: boolean;
  readonly isHidden: boolean;
  readonly partialFilter: Doc | undefined;
  readonly expireAfterSeconds: number | undefined;
}

export const ID_INDEX = parseIndex(doc({ key: { _id: 1 }, name: '_id_' }));

export function cannotCreateIndex(reason: string): MongoError {
  return new MongoError('CannotCreateIndex', reason);
}

/** Validates and normalizes a specification. */
export function parseIndex(given: Doc): Index {
  const options = new Fields('createIndexes', given).refuse(['storageEngine', 'clustered']);
  const spec = doc({ v: 2, key: null, name: null });
  for (const [option, value] of given) {
    if (!OPTIONS.includes(option))
      throw new MongoError(
        'InvalidIndexSpecificationOption',
        `The field '${option}' is not valid for an index specification`,
      );
    const isUnset = value === null || (value === false && !SHOWN_FALSE.includes(option));
    if (!isUnset && !OBSOLETE.includes(option)) spec.set(option, value);
  }
  const pattern = options.document('key') ?? options.missing('key');
  if (pattern.size === 0 || pattern.size > FIELDS_MAX)
    throw new MongoError(
      pattern.size === 0 ? 'CannotCreateIndex' : 13103,
      `An index has 1 to ${FIELDS_MAX} fields`,
    );
  if (!isNumeric(options.value('expireAfterSeconds') ?? 0))
    throw cannotCreateIndex("The option 'expireAfterSeconds' must be numeric");
  const fieldsOf = (kind: string) =>
    [...pattern].filter((entry) => kindOf(...entry) === kind).map(([field]) => field);
  const weights = fieldsOf('text').length > 0 ? normalizeText(options, pattern, spec) : undefined;
  const index: Index = {
    name: options.string('name') ?? options.missing('name'),
    key: spec.get('key') as Doc,
    spec,
    fields: fieldsOf('value'),
    geoFields: fieldsOf('geo'),
    weights,
    vector: vectorDefinitionOf(spec),
    isUnique: options.flag('unique'),
    isPrepared: options.flag('prepareUnique') && !options.flag('unique'),
    isSparse: options.flag('sparse'),
    isHidden: options.flag('hidden'),
    partialFilter: options.document('partialFilterExpression'),
    expireAfterSeconds: options.count('expireAfterSeconds'),
  };
  // MongoDB lists whole seconds as an int, whatever type of number it was given.
  if (index.expireAfterSeconds !== undefined) spec.set('expireAfterSeconds', index.expireAfterSeconds);
  if ([...pattern.values()].includes('2dsphere')) spec.set('2dsphereIndexVersion', 3);
  parseCollation(options.document('collation'));
  if ([...pattern.values()].includes('2d')) checkGrid(options);
  else for (const option of ['min', 'max', 'bits']) spec.delete(option);
  checkCombination(index);
  checkWildcardProjection(options.document('wildcardProjection'), pattern);
  return index;
}

/** The specification without the options that `parseIndex` does not know. */
export function withKnownOptions(given: Doc): Doc {
  return new Map(
    [...given].filter(([option]) => [...OPTIONS, 'storageEngine', 'clustered'].includes(option)),
  );
}

/** Whether only the commands for Atlas's search indexes show and change it. */
export const isSearchIndex = ({ vector }: Index): boolean => vector?.form === 'vectorSearch';

export const isOnId = ({ key }: Index): boolean => keyOf(key) === keyOf(ID_INDEX.key);

/** Every collection has the `_id` index already, so a request for it may not ask for another kind. */
export function checkIdIndex(given: Doc): void {
  const option = isTruthy(given.get('hidden')) ? 'hidden' : NOT_FOR_ID.find((one) => given.has(one));
  if (option !== undefined)
    throw new MongoError(
      'InvalidIndexSpecificationOption',
      `The field '${option}' is not valid for an _id index specification. Specification: ${show(given)}`,
    );
}

/** What MongoDB refuses of a new index. `parseIndex` accepts it, because a stored definition may have it. */
export function checkNewIndex({ key, spec, weights }: Index): void {
  if (key.size === 1 && toNumber(key.get('_id')) < 0)
    throw new MongoError(
      'BadValue',
      `The field 'key' for an _id index must be {_id: 1}, but got ${show(key)}`,
    );
  if (weights !== undefined && parseCollation(spec.get('collation')) !== undefined)
    throw cannotCreateIndex("Index type 'text' does not support collation");
}

/** The interval of a `2d` index's coordinates. */
export function boundsOf(spec: Doc): { readonly min: number; readonly max: number } {
  const [min, max] = [spec.get('min'), spec.get('max')];
  return { min: isNumeric(min) ? toNumber(min) : -180, max: isNumeric(max) ? toNumber(max) : 180 };
}

function checkGrid(options: Fields): void {
  for (const option of ['min', 'max', 'bits'])
    if (!isNumeric(options.value(option) ?? 0)) options.wrongType(option, 'double');
  const bits = toNumber(options.value('bits') ?? 26);
  if (!(bits >= 1 && bits <= 32))
    throw new MongoError(
      'InvalidOptions',
      `bits for hash must be > 0 and <= 32, but ${bits} bits were specified`,
    );
  const { min, max } = boundsOf(options.body);
  if (!(min < max && Number.isFinite(max - min)))
    throw new MongoError(
      'InvalidOptions',
      `region for hash must be valid and have positive area, but [${min}, ${max}] was specified`,
    );
}

function kindOf(field: string, type: Value): string {
  if (!/^(?:[^.$][^.]*\.)*(?:[^.$][^.]*|\$\*\*|\$id|\$ref)$/.test(field))
    throw cannotCreateIndex(`Index key contains an illegal field name: '${field}'`);
  if (type === 'text' || field === '_ftsx') return 'text';
  if (isVectorType(type)) return 'vector';
  if (type === '2dsphere' || type === '2d') return 'geo';
  if (type === 'hashed' || (isNumeric(type) && Math.abs(toNumber(type)) > 0)) return 'value';
  throw cannotCreateIndex(`The index type ${show(type)} is not supported`);
}

/** Rewrites `spec` into MongoDB's stored form, in which `weights` names the text fields. */
function normalizeText(options: Fields, pattern: Doc, spec: Doc): Map<string, number> {
  const key: Doc = new Map();
  const weights = new Map<string, number>();
  for (const [field, type] of pattern) {
    if (type === 'text') key.set('_fts', 'text').set('_ftsx', 1);
    else key.set(field, type);
    if (type === 'text' && field !== '_fts') weights.set(field, 1);
  }
  const given = options.nested('weights');
  for (const field of given?.body.keys() ?? []) weights.set(field, given?.count(field) ?? 1);
  const language = options.string('default_language') ?? 'english';
  if (!isTextLanguage(language)) throw cannotCreateIndex(`default_language is not valid: ${show(language)}`);
  const override = options.string('language_override') ?? 'language';
  if (/^$|^\$|\./.test(override)) throw cannotCreateIndex('language_override is not valid');
  spec.set('key', key).set('weights', new Map([...weights].sort()));
  spec.set('default_language', language).set('language_override', override).set('textIndexVersion', 3);
  return weights;
}

function checkCombination({
  name,
  key,
  fields,
  isUnique,
  isPrepared,
  isSparse,
  partialFilter,
  expireAfterSeconds,
}: Index): void {
  const isPlain = fields.length === key.size && !fields.some((field) => field.endsWith('$**'));
  if (name === '' || name === '*') throw cannotCreateIndex(`The index name '${name}' is not valid`);
  if ((isUnique || isPrepared) && !isPlain)
    throw cannotCreateIndex('Wildcard, text and 2dsphere indexes cannot be unique');
  if (isSparse && partialFilter)
    throw cannotCreateIndex('cannot mix "partialFilterExpression" and "sparse" options');
  if (expireAfterSeconds !== undefined && (!isPlain || key.size > 1 || key.has('_id')))
    throw cannotCreateIndex('TTL indexes are single-field indexes on a field other than _id');
}

/** The flags of a projection by dotted path: `{a: {b: 1}}` is `{'a.b': 1}`. */
function flagsOf(projection: Doc, prefix = ''): [string, Value][] {
  return [...projection].flatMap(([name, flag]): [string, Value][] =>
    isDoc(flag) && flag.size > 0 ? flagsOf(flag, `${prefix}${name}.`) : [[prefix + name, flag]],
  );
}

function checkWildcardProjection(given: Doc | undefined, pattern: Doc): void {
  if (given === undefined) return;
  const projection = new Map(flagsOf(given));
  const isFlag = (value: Value) => typeof value === 'boolean' || isNumeric(value);
  const modes = new Set(
    [...projection].filter(([field]) => field !== '_id').map(([, flag]) => isTruthy(flag)),
  );
  if (
    !pattern.has('$**') ||
    projection.size === 0 ||
    modes.size > 1 ||
    ![...projection.values()].every(isFlag)
  )
    throw new MongoError(
      'BadValue',
      'wildcardProjection needs the key $**, and either includes or excludes paths',
    );
}

function isProjected(projection: MaybeValue, field: string): boolean {
  if (!isDoc(projection)) return true;
  const flags = flagsOf(projection);
  const own = flags.find(([path]) => `${field}.`.startsWith(`${path}.`));
  return own ? isTruthy(own[1]) : flags.some(([path, flag]) => path !== '_id' && !isTruthy(flag));
}

function agree(a: Doc, b: Doc, options: readonly string[]): boolean {
  const keyIn = (spec: Doc, option: string) => keyOf(spec.get(option) ?? false);
  return options.every((option) => keyIn(a, option) === keyIn(b, option));
}

export const isSameIndex = (a: Doc, b: Doc): boolean => agree(a, b, [...IDENTITY, ...SETTINGS]);

/** Returns `indexes` with `added` appended, or the same array if it already has that index. */
export function withIndex(indexes: readonly Index[], added: Index): readonly Index[] {
  if (isOnId(added)) return indexes;
  for (const index of indexes) {
    const isSame = agree(index.spec, added.spec, IDENTITY);
    if (isSame && agree(index.spec, added.spec, SETTINGS)) return indexes;
    if (isSame || (index.weights && added.weights))
      throw new MongoError(
        'IndexOptionsConflict',
        `Index already exists with a different name or options: ${index.name}`,
      );
    if (index.name === added.name)
      throw new MongoError(
        'IndexKeySpecsConflict',
        `An existing index has the same name as the requested index: ${show(index.spec)}`,
      );
  }
  if (indexes.length >= INDEXES_MAX)
    throw cannotCreateIndex(`A collection has at most ${INDEXES_MAX} indexes`);
  return [...indexes, added];
}

/** Finds an index by its name or key pattern. */
export function findIndex(indexes: readonly Index[], nameOrKey: Value): Index | undefined {
  return indexes.find(({ name, key }) =>
    isDoc(nameOrKey) ? keyOf(key) === keyOf(nameOrKey) : name === nameOrKey,
  );
}

/** Whether the index holds the values of a dotted path. */
export function covers({ fields, spec }: Index, field: string): boolean {
  if (!fields.includes(field) && !isProjected(spec.get('wildcardProjection'), field)) return false;
  return fields.some(
    (own) => own === field || (own.endsWith('$**') && `${field}.`.startsWith(own.slice(0, -3))),
  );
}
