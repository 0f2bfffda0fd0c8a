/**
 * The values by which the statements of a write window search. A statement's *sought key* is the values that
 * its filter demands by equality, such as a product's number. Only a document with that key can match.
 */
import { hashText } from '../../../base/index.ts';
import { type Doc, doc, isDoc, isNullish, keyOf, type MaybeValue, Regex, type Value } from '../bson/index.ts';
import { type Collection, type DocumentKey, UNSHARDED } from '../catalog/collection.ts';
import type { Context } from '../expression/index.ts';
import { compileFilter, isOperatorDoc, type Matcher } from '../match/index.ts';
import type { Query } from '../query/query.ts';
import type { RacedKey } from '../session/key-turns.ts';
import { equalitiesOf } from '../update/index.ts';

/** What the statements with one sought key know of it. */
export interface SoughtKey {
  readonly kind: KeyKind;
  readonly values: readonly Value[];
  /** All documents that have the key, if a search has listed them. */
  holders: DocumentKey[] | undefined;
  /** The index of the upsert that inserts the only holder; -1 if that is stored already. */
  insertedAt: number;
  /** The index of the first statement that has written another document with the key than its holder. */
  changedAt: number;
  matcher?: Matcher;
}

/** Only such a value equals exactly those with the same `keyOf`, or an array that has one. */
const isComparable = (value: Value): boolean =>
  !isNullish(value) && !Array.isArray(value) && !(value instanceof Regex) && !isOperatorDoc(value);

/** The sought keys that have the same paths and collation. */
export class KeyKind {
  readonly paths: readonly (readonly string[])[];
  /** The paths, dotted. */
  readonly fields: readonly string[];
  /** Whether the keys are only assumed to have no holders. */
  isGuessed = false;
  readonly keys = new Map<string, SoughtKey>();
  /** Those of the statements, in their order. */
  readonly queries: Query[] = [];
  readonly #context: Context;

  constructor(paths: readonly (readonly string[])[], context: Context) {
    this.paths = paths;
    this.fields = paths.map((parts) => parts.join('.'));
    this.#context = context;
  }

  /** Matches every document with one of the keys. With several paths, also other combinations of values. */
  get filter(): Doc {
    const valuesAt = (at: number) => new Set(this.keys.values().map(({ values }) => values[at] as Value));
    return new Map(this.fields.map((field, at) => [field, doc({ $in: [...valuesAt(at)] })]));
  }

  /** Whether a unique index refuses a second document with any of the keys. */
  isGuardedIn({ indexes, shardKey, collation }: Collection): boolean {
    const { fields } = this;
    if ((collation ?? this.#context.collation) !== undefined) return false;
    if (shardKey !== undefined && !fields.includes(shardKey)) return false;
    return indexes.some(
      (index) =>
        index.isUnique && !index.partialFilter && index.fields.every((field) => fields.includes(field)),
    );
  }

  add(query: Query, values: readonly Value[]): SoughtKey {
    const name = this.#nameOf(values);
    let key = this.keys.get(name);
    if (key === undefined) {
      key = { kind: this, values, holders: undefined, insertedAt: -1, changedAt: Infinity };
      this.keys.set(name, key);
    }
    this.queries.push(query);
    return key;
  }

  /** The keys that a document has. Only through arrays can it have several. */
  keysOf(document: Doc): SoughtKey[] {
    const values = this.paths.map((parts) => valueBeforeArrays(document, parts));
    if (values.some(Array.isArray))
      return [...this.keys.values().filter((key) => this.#matcherOf(key).test(document))];
    const key = values.includes(undefined) ? undefined : this.keys.get(this.#nameOf(values as Value[]));
    return key === undefined ? [] : [key];
  }

  #nameOf(values: readonly Value[]): string {
    return values.map((value) => keyOf(value, this.#context.collation)).join();
  }

  #matcherOf(key: SoughtKey): Matcher {
    key.matcher ??= compileFilter(
      new Map(this.fields.map((field, at) => [field, doc({ $eq: key.values[at] })])),
      this.#context,
    );
    return key.matcher;
  }
}

/** The value at a path, or the first array on it. */
function valueBeforeArrays(document: Doc, parts: readonly string[]): MaybeValue {
  let value: MaybeValue = document;
  for (const part of parts) if (!Array.isArray(value)) value = isDoc(value) ? value.get(part) : undefined;
  return value;
}

/**
 * Adds the key of a query to its kind. Undefined if the filter has no equality.
 * @throws MongoError for a filter with `$expr`.
 */
export function soughtKeyOf(query: Query, kinds: Map<string, KeyKind>): SoughtKey | undefined {
  const { filter, context } = query.options;
  const equalities = new Map<string, { parts: string[]; value: Value }>();
  for (const one of equalitiesOf(filter))
    if (isComparable(one.value)) equalities.set(JSON.stringify(one.parts), one);
  if (equalities.size === 0) return undefined;
  const name = `${[...equalities.keys()]} ${context.collation?.name ?? ''}`;
  const kind = kinds.get(name) ?? new KeyKind([...equalities.values().map(({ parts }) => parts)], context);
  kinds.set(name, kind);
  return kind.add(query, [...equalities.values().map(({ value }) => value)]);
}

/** The turn that an upsert needs to insert its sought key. Undefined if a unique index guards that. */
export function racedKeyOf(
  collection: Collection,
  { options, plan }: Query,
  { kind, values }: SoughtKey,
): RacedKey | undefined {
  if (kind.isGuardedIn(collection)) return undefined;
  const parts = kind.fields.map((field, at) => `${field} ${keyOf(values[at], options.context.collation)}`);
  return {
    hash: hashText(`${collection.record.rid} ${parts.sort()}`),
    partitionKey: plan?.partitionKey ?? UNSHARDED,
  };
}
