/** The recent changes of a collection's definition. They are stored with it, for change streams. */
import { type Doc, doc, isIdentical } from '../bson/index.ts';
import { Fields } from '../fields.ts';
import type { Collection, Schema } from './collection.ts';
import type { DefinitionChange } from './definition-change.ts';
import { ID_INDEX, type Index } from './index-definition.ts';

const CHANGES_MAX = 128;
/** The options of an index that `collMod` changes. */
const INDEX_SETTINGS = ['hidden', 'expireAfterSeconds', 'unique', 'prepareUnique'];

type Untimed = Omit<DefinitionChange, 'timeMs'>;

/** Returns `history` with `changes` appended, and without the oldest entries if there are too many. */
export function extended(
  history: readonly DefinitionChange[],
  changes: readonly Untimed[],
  nowMs: number,
): DefinitionChange[] {
  const firstMs = Math.max(Math.floor(nowMs), (history.at(-1)?.timeMs ?? 0) + 1);
  return [...history, ...changes.map((change, at) => ({ ...change, timeMs: firstMs + at }))].slice(
    -CHANGES_MAX,
  );
}

/**
 * The collection's history without any rename that failed or is still pending. The catalog records a rename
 * before it performs it.
 */
export function historyOf({ history, name }: Collection): DefinitionChange[] {
  let later = name;
  const isMade = ({ from, to }: DefinitionChange): boolean => {
    if (from === undefined) return true;
    if (to !== later) return false;
    later = from;
    return true;
  };
  return history.toReversed().filter(isMade).reverse();
}

const ofIndexes = (type: string, indexes: readonly Index[]): Untimed[] =>
  indexes.length === 0 ? [] : [{ type, description: doc({ indexes: indexes.map(({ spec }) => spec) }) }];

/** The changes that a change stream reports after the `create` event of a new collection. */
export function changesOfCreation({ indexes, shardKey }: Schema): Untimed[] {
  const created = ofIndexes(
    'createIndexes',
    indexes.filter(({ name }) => name !== ID_INDEX.name),
  );
  if (shardKey === undefined) return created;
  return [
    ...created,
    { type: 'shardCollection', description: doc({ shardKey: doc().set(shardKey, 'hashed'), unique: false }) },
  ];
}

export function changesBetween(old: Collection, { indexes, options }: Schema): Untimed[] {
  const isSame = (a: Index, b: Index): boolean => a.name === b.name && isIdentical(a.key, b.key);
  const lacking = (some: readonly Index[], others: readonly Index[]) =>
    some.filter((a) => !others.some((b) => isSame(a, b)));
  const collectionOptions = new Map([...doc({ uuid: old.uuid }), ...old.options]);
  const changed = [...new Set([...options.keys(), ...old.options.keys()])]
    .filter((name) => !isIdentical(options.get(name), old.options.get(name)))
    .map((name) => [name, options.get(name) ?? (name === 'expireAfterSeconds' ? 'off' : doc())] as const);
  const modified: Untimed[] =
    changed.length === 0
      ? []
      : [{ type: 'modify', description: new Map(changed), before: doc({ collectionOptions }) }];
  for (const index of indexes) {
    const earlier = old.indexes.find((one) => isSame(one, index))?.spec ?? index.spec;
    const names = INDEX_SETTINGS.filter((name) => !isIdentical(earlier.get(name), index.spec.get(name)));
    if (names.length === 0) continue;
    const settingsIn = (spec: Doc) =>
      Object.fromEntries(names.map((name) => [name, spec.get(name) ?? false]));
    modified.push({
      type: 'modify',
      description: doc({ index: { name: index.name, ...settingsIn(index.spec) } }),
      before: doc({ collectionOptions, indexOptions: settingsIn(earlier) }),
    });
  }
  return [
    ...lacking(old.indexes, indexes).flatMap((index) => ofIndexes('dropIndexes', [index])),
    ...ofIndexes('createIndexes', lacking(indexes, old.indexes)),
    ...modified,
  ];
}

export function changeOfRename(
  { name, path }: Collection,
  to: string,
  dropped: Collection | undefined,
): Untimed {
  const description = doc({ to: { db: path.database, coll: to }, dropTarget: dropped?.uuid });
  return { type: 'rename', description, from: name, to, droppedRid: dropped?.record.rid };
}

/**
 * False if `changeStreamPreAndPostImages` was disabled at that time. Unlike in MongoDB, the default is on.
 */
export function recordsImages({ history, options }: Collection, atMs: number): boolean {
  const next = history.find(({ timeMs, before }) => before !== undefined && timeMs >= atMs);
  const then = (next?.before?.get('collectionOptions') as Doc | undefined) ?? options;
  return new Fields('options', then).nested('changeStreamPreAndPostImages')?.flag('enabled') !== false;
}

/** The description of a `create` event: the options before any `modify`. */
export function creationOf({ history, options, view }: Collection): Doc {
  const first = history.find(({ before }) => before)?.before?.get('collectionOptions') as Doc | undefined;
  const description = new Map(first ?? options);
  description.delete('uuid');
  return view || options.has('clusteredIndex') ? description : description.set('idIndex', ID_INDEX.spec);
}

/** A change of a view as its event shows it: with the whole new definition, and without the old one. */
export function asChangeOfView({ before, ...change }: DefinitionChange): DefinitionChange {
  const description = new Map([
    ...((before?.get('collectionOptions') as Doc | undefined) ?? []),
    ...change.description,
  ]);
  description.delete('uuid');
  return { ...change, description };
}
