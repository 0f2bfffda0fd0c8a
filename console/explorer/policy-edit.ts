/**
 * Applies the text of the Policies editor to a container's definition. A replacement resets what its body
 * omits and ignores what it does not know, so this keeps the former and refuses the latter.
 */
import { type Item, isItem } from '../api/json.ts';

/** The members of an object, or of each object in a list. Null: there are none, or the server checks them. */
type Shape = { readonly [name: string]: Shape } | null;

const members = (...names: string[]) => Object.fromEntries(names.map((name) => [name, null]));

const INDEXING = {
  ...members('indexingMode', 'automatic', 'vectorIndexes', 'fullTextIndexes'),
  includedPaths: members('path', 'indexes'),
  excludedPaths: members('path'),
  compositeIndexes: members('path', 'order'),
  spatialIndexes: { ...members('path', 'types'), boundingBox: members('xmin', 'ymin', 'xmax', 'ymax') },
};

const DEFINITION = {
  ...members('id', 'partitionKey', 'defaultTtl', 'ttlPropertyPath', 'analyticalStorageTtl'),
  ...members('clientEncryptionPolicy', 'vectorEmbeddingPolicy', 'fullTextPolicy'),
  indexingPolicy: INDEXING,
  conflictResolutionPolicy: members(
    'mode',
    'conflictResolutionPath',
    'conflictResolutionProcedure',
    'loserRetentionSeconds',
  ),
  geospatialConfig: members('type'),
  uniqueKeyPolicy: { uniqueKeys: members('paths') },
  changeFeedPolicy: members('retentionDuration'),
  computedProperties: members('name', 'query'),
};

const isSame = (a: unknown, b: unknown) => JSON.stringify(a ?? null) === JSON.stringify(b ?? null);

/** The part of a definition that the editor shows. */
export function policiesOf({ id, partitionKey, ...rest }: Item): Item {
  return Object.fromEntries(Object.entries(rest).filter(([name]) => !name.startsWith('_')));
}

/** The paths of the members that `shape` lacks. */
function unknownIn(value: unknown, shape: Shape, prefix = ''): string[] {
  if (Array.isArray(value)) return value.flatMap((one) => unknownIn(one, shape, prefix));
  if (shape === null || !isItem(value)) return [];
  return Object.entries(value).flatMap(([name, member]) =>
    Object.hasOwn(shape, name) ? unknownIn(member, shape[name] ?? null, `${prefix}${name}.`) : prefix + name,
  );
}

interface Edit {
  definition: Item;
  /** The paths of the settings that get another value. */
  changed: string[];
  /** The paths of the settings that the text omits, which stay. */
  omitted: string[];
}

/**
 * Objects merge, a list replaces the old one, and null removes a setting. An indexing policy may stand alone.
 * @throws Error for a setting that the server would drop.
 */
export function editPolicies(base: Item, given: Item): Edit {
  const names = Object.keys(given);
  const isIndexing = names.length > 0 && names.every((name) => Object.hasOwn(INDEXING, name));
  const edited = isIndexing ? { indexingPolicy: given } : given;
  const stored = policiesOf(base);
  const tolerated = unknownIn(stored, DEFINITION);
  const unknown = unknownIn(policiesOf(edited), DEFINITION).filter((path) => !tolerated.includes(path));
  if (unknown.length > 0) throw new Error(`A container has no setting ${[...new Set(unknown)].join(', ')}.`);
  const [changed, omitted]: [string[], string[]] = [[], []];
  const merge = (old: Item, wanted: Item, prefix: string): Item => {
    omitted.push(...Object.keys(old).flatMap((name) => (Object.hasOwn(wanted, name) ? [] : prefix + name)));
    const entries = Object.entries(wanted).map(([name, value]) => {
      const before = old[name];
      if (isItem(before) && isItem(value)) return [name, merge(before, value, `${prefix}${name}.`)];
      if (!isSame(before, value)) changed.push(prefix + name);
      // The server would keep a fixed policy that the body lacks, but it refuses to make that null.
      return [name, value ?? (prefix === '' && isItem(before) ? null : undefined)];
    });
    return { ...old, ...Object.fromEntries(entries) };
  };
  const { id = base.id, partitionKey = base.partitionKey } = edited;
  const definition: Item = { ...merge(stored, policiesOf(edited), ''), id, partitionKey };
  const isOff = (one: Item) => Object(one.indexingPolicy).indexingMode === 'none';
  if (isOff(base) && isOff(definition) && changed.some((path) => path.startsWith('indexingPolicy.')))
    throw new Error('Indexing is off. To use this policy, also set "indexingMode" to "consistent".');
  return { definition, changed, omitted };
}
