/** Chooses the fields of a stored document that an update or delete decodes. */
import { LARGE_TEXT_BYTES } from '../../../base/index.ts';
import { type Doc, fromItemSteps, isDoc } from '../bson/index.ts';
import type { Collection } from '../catalog/collection.ts';
import type { Index } from '../catalog/index-definition.ts';
import type { Operation } from '../operation.ts';
import { filterFields } from '../query/covered-fields.ts';
import type { Query } from '../query/query.ts';
import { decoderOf, type RowDecoder, topFieldsOf } from '../query/row-matcher.ts';
import { decodeForUpdate, type Updater } from '../update/index.ts';

export type WriteDecoder = Pick<RowDecoder, 'decode' | 'isSlow' | 'steps'>;

/** Dotted paths; undefined for the whole document. */
type Paths = readonly string[] | undefined;

/** The keywords of a `$jsonSchema` that look at no field but those which they name. */
const NAMING_KEYWORDS = ['bsonType', 'type', 'title', 'description', 'required', 'properties'];

const checkedPaths = new WeakMap<Collection, Paths>();

/**
 * Undefined if the write needs the whole document. `returned` are the paths that the caller reads of the
 * document before or after an update.
 */
export function writeDecoderOf(
  { operation, collection, testedFields }: Query,
  updater: Updater | 'delete' | 'expire',
  returned: readonly string[] = [],
): WriteDecoder | undefined {
  if (collection === undefined || testedFields === undefined) return undefined;
  if (typeof updater === 'string') return decoderOf(testedFields);
  if (!checkedPaths.has(collection)) checkedPaths.set(collection, checkedPathsOf(collection));
  const checked = checkedPaths.get(collection);
  if (checked === undefined || updater.paths === undefined) return undefined;
  const fields = topFieldsOf([...testedFields, ...checked, ...updater.paths, ...returned]);
  return {
    decode: (item) => decodeForUpdate(item, fields, updater.kind !== 'operators' || mayBeReplayed(operation)),
    isSlow: (item) => item.length >= LARGE_TEXT_BYTES,
    steps: fromItemSteps,
  };
}

/** Whether other regions may have to replay the command's updates. */
export function mayBeReplayed({ services, transaction }: Operation): boolean {
  const { multipleWriteRegions, regions } = services.engine.account;
  // A region may join before a transaction commits.
  return multipleWriteRegions && (regions.length > 1 || transaction !== undefined);
}

/** What `putOf` reads of a document, and `asDuplicateKey`. */
function checkedPathsOf({ options, indexes, shardKey, timeSeries }: Collection): Paths {
  const validator = options.get('validator');
  const own = ['ttl', shardKey ?? '_id', timeSeries?.timeField ?? '_id'];
  const all = [own, isDoc(validator) ? validatedPathsOf(validator) : [], ...indexes.map(indexedPathsOf)];
  return all.includes(undefined) ? undefined : [...new Set(all.flatMap((paths) => paths ?? []))];
}

/** The engine makes the keys of an index from the item. So only an index that refuses documents counts. */
function indexedPathsOf(index: Index): Paths {
  const { isUnique, isPrepared, fields, geoFields, weights, vector, partialFilter, spec } = index;
  const paths = [
    ...(isUnique || isPrepared || geoFields.length > 0 ? [...fields, ...geoFields] : []),
    ...(weights === undefined ? [] : [...weights.keys(), String(spec.get('language_override'))]),
    ...(vector?.vectors.map(({ field }) => field) ?? []),
  ];
  if (paths.some((path) => path.startsWith('$**'))) return undefined;
  return paths.length > 0 && partialFilter !== undefined ? filterPathsOf(partialFilter, paths) : paths;
}

function validatedPathsOf(validator: Doc): Paths {
  const filter = new Map(validator);
  const schema = filter.get('$jsonSchema');
  if (!isDoc(schema)) return filterPathsOf(filter, []);
  if (!schema.keys().every((keyword) => NAMING_KEYWORDS.includes(keyword))) return undefined;
  filter.delete('$jsonSchema');
  const [required = [], properties] = [schema.get('required'), schema.get('properties')];
  const names = [...(required as string[]), ...(isDoc(properties) ? properties.keys() : [])];
  // A schema may mean a name with a dot as it stands.
  return names.some((name) => name.includes('.')) ? undefined : filterPathsOf(filter, names);
}

function filterPathsOf(filter: Doc, others: readonly string[]): Paths {
  const paths = filterFields(filter, others);
  return paths && [...paths];
}
