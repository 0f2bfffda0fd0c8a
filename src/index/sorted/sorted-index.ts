/**
 * An index in BSON order over one or more paths. An entry is a section byte, then the sort key of each part
 * followed by a zero byte. A descending part has all its bits flipped.
 */
import { createHash } from 'node:crypto';
import { finish, forEachSteps, type JsonObject, MemberCursor, type Steps } from '../../base/index.ts';
import {
  ANNOTATION,
  type KeyCondition,
  type KeyInterval,
  type SortedIndexDefinition,
  SYSTEM_PROPERTIES,
  systemTailOf,
} from '../../resource/index.ts';
import { NameTable } from '../name-table.ts';
import { pathId, SORT_KEYS } from '../path-id.ts';
import { TERM_WORK } from '../term-list.ts';
import { type CollationKeys, collationKeys } from './collation-keys.ts';
import { EqualityKeys } from './equality-keys.ts';
import { filterLanguageOf, type ItemKeys, type ItemTest, keyDerivationOf } from './item-filters.ts';
import { holdsKey, type KeyIntervals, textAfter } from './key-intervals.ts';
import { keyTuplesOf } from './key-tuples.ts';
import { type Annotated, flipped, KEY_TAGS, SortKeyEncoder, TRAITS } from './sort-key.ts';

/** The first byte of an entry. */
export const SECTIONS = {
  /** A part's number and traits follow. */
  traits: '\0',
  /** The keys of the items that have one of the `IRREGULAR` traits. */
  irregular: '\x01',
  regular: '\x02',
} as const;

/** An item with one of these traits is out of order, so it is kept apart from the others. */
export const IRREGULAR = TRAITS.unordered | TRAITS.unknown;

/** The path of a part whose values are derived. No field of a document has this name. */
export const DERIVED_MEMBER = '~derived~';

/** The parts share this many bytes of an entry. */
const KEY_BYTES_MAX = 960;
const PART_BYTES_MAX = 480;
const COMPILED_MAX = 4_096;

export class SortedIndex {
  readonly definition: SortedIndexDefinition;
  /** The definition as JSON. */
  readonly text: string;
  /** A hash of the definition, so a changed index is a new index. */
  readonly name: string;
  readonly id: Buffer;
  /** A key of this length is cut, and stands for all that start with it. */
  readonly partBytesMax: number;
  readonly collation: CollationKeys | undefined;
  readonly #equality: EqualityKeys | undefined;
  readonly #paths: readonly (readonly string[])[];
  /** For each part that is a top-level property: its name and that of its annotation. */
  readonly #topNames: readonly (readonly [string, string] | undefined)[];
  #filter: ItemTest | undefined;
  #derive: ItemKeys | undefined;

  constructor(text: string) {
    this.text = text;
    this.definition = JSON.parse(text) as SortedIndexDefinition;
    const { parts, collation } = this.definition;
    this.name = createHash('sha256').update(text).digest('base64url').slice(0, 16);
    this.id = pathId([this.name, SORT_KEYS]);
    this.partBytesMax = Math.min(PART_BYTES_MAX, Math.floor(KEY_BYTES_MAX / parts.length));
    this.collation = collation && collationKeys(collation);
    this.#equality =
      this.collation && collation?.equals && new EqualityKeys(this.collation, collation.equals);
    this.#paths = parts.map(({ path }) => path);
    this.#topNames = this.#paths.map(([name = '', next]) =>
      next === undefined ? [name, name + ANNOTATION] : undefined,
    );
  }

  get readsAllMembers(): boolean {
    const { derived } = this.definition;
    return derived !== undefined && derived.members === undefined;
  }

  /** The top-level properties that decide an item's entries, unless `readsAllMembers`. */
  get members(): string[] {
    const namesIn = (where: KeyCondition): readonly string[] => {
      if ('terms' in where) return where.terms.flatMap(namesIn);
      return where.kind === 'filter' ? where.members : where.path.slice(0, 1);
    };
    const { where, derived } = this.definition;
    const names = [...this.#paths.map(([name]) => name as string), ...(where ? namesIn(where) : [])];
    return [...names, ...(derived?.members ?? [])].flatMap((name) => [
      name,
      name + ANNOTATION,
      ...(name === '_id' ? ['id'] : []),
    ]);
  }

  /** The item's entries, each once; none if the index leaves the item out. */
  entriesOf(item: JsonObject): string[] {
    return this.definition.derived === undefined
      ? this.#entriesOfValues(item)
      : finish(this.entrySteps(item));
  }

  /** Like `entriesOf`, but derives keys in steps. */
  *entrySteps(item: JsonObject): Steps<string[]> {
    const { derived, parts } = this.definition;
    if (derived === undefined) return this.#entriesOfValues(item);
    this.#derive ??= keyDerivationOf(derived.api)(derived.rule);
    const values = yield* this.#derive(item);
    if (values.length === 0) return [];
    if (parts.length > 1) return this.#entriesOfValues({ ...item, [DERIVED_MEMBER]: values });
    const encoder = new SortKeyEncoder();
    const entries = new Set<string>();
    yield* forEachSteps(values, TERM_WORK, (value) =>
      entries.add(SECTIONS.regular + this.stored(encoder.keyOf({ value }), 0)),
    );
    if (entries.size > 1) entries.add(SECTIONS.traits + String.fromCharCode(0, TRAITS.array));
    return [...entries];
  }

  #entriesOfValues(item: JsonObject): string[] {
    const { isSparse, where } = this.definition;
    if (where !== undefined && !this.#satisfies(item, where)) return [];
    const plain = this.#plainEntry(item);
    if (plain !== undefined) return [plain];
    const { tuples, traits } = keyTuplesOf(item, this.#paths);
    if (isSparse && tuples.every((tuple) => tuple.every(({ value }) => value === undefined))) return [];
    const keys = tuples.map((tuple) => {
      let entry = '';
      for (const [part, node] of tuple.entries()) {
        const encoder = new SortKeyEncoder(this.collation);
        const key = encoder.keyOf(node);
        const cut = key.length >= this.partBytesMax ? TRAITS.cut : 0;
        traits[part] = (traits[part] as number) | encoder.traits | cut;
        entry += this.stored(key, part);
      }
      return entry;
    });
    const section = traits.some((bits) => bits & IRREGULAR) ? SECTIONS.irregular : SECTIONS.regular;
    const entries = (keys.length === 1 ? keys : [...new Set(keys)]).map((key) => section + key);
    for (const [part, bits] of traits.entries())
      if (bits !== 0) entries.push(SECTIONS.traits + String.fromCharCode(part, bits));
    return entries;
  }

  /** The only entry of an item whose parts are all top-level scalars without a trait, as most are. */
  #plainEntry(item: JsonObject): string | undefined {
    const encoder = new SortKeyEncoder(this.collation);
    let entry: string = SECTIONS.regular;
    for (let part = 0; part < this.#paths.length; part++) {
      const name = this.#topNames[part];
      const value = name === undefined ? undefined : item[name[0]];
      if (name === undefined || (typeof value !== 'string' && typeof value !== 'number')) return undefined;
      const key = encoder.keyOf({ value, annotation: item[name[1]] });
      if (encoder.traits !== 0 || key.length >= this.partBytesMax) return undefined;
      entry += this.stored(key, part);
    }
    return entry;
  }

  /** The item's whole keys, with their values: two items violate a unique index exactly if they share one. */
  uniqueKeysOf(item: JsonObject): Map<string, readonly Annotated[]> {
    const { isSparse, where } = this.definition;
    if (where !== undefined && !this.#satisfies(item, where)) return new Map();
    const encoder = new SortKeyEncoder(this.#equality ?? this.collation);
    const keys = new Map<string, readonly Annotated[]>();
    for (const tuple of keyTuplesOf(item, this.#paths, true).tuples) {
      if (isSparse && tuple.every(({ value }) => value === undefined)) continue;
      let key = encoder.keyOf(tuple[0] as Annotated);
      for (let part = 1; part < tuple.length; part++) key += `\0${encoder.keyOf(tuple[part] as Annotated)}`;
      keys.set(key, tuple);
    }
    return keys;
  }

  #satisfies(item: JsonObject, where: KeyCondition): boolean {
    if ('terms' in where)
      return where.terms[where.kind === 'and' ? 'every' : 'some']((term) => this.#satisfies(item, term));
    if (where.kind === 'filter') {
      this.#filter ??= filterLanguageOf(where.api)(where.filter, this.collation && this.#compare);
      return this.#filter(item);
    }
    const { tuples, traits } = keyTuplesOf(item, [where.path]);
    if (where.kind === 'defined') return tuples.some(([node]) => node?.value !== undefined);
    const encoder = new SortKeyEncoder(this.collation);
    const keys = tuples.flat().map((node) => encoder.keyOf(node));
    if ((traits[0] as number) & TRAITS.array) keys.push(KEY_TAGS.array);
    return keys.some((key) => holdsKey(where.intervals, key));
  }

  /** Orders strings by the stored table, so that the answer does not depend on this process's ICU. */
  readonly #compare = (a: string, b: string): number => {
    const encoder = new SortKeyEncoder(this.collation);
    const [left, right] = [encoder.keyOf({ value: a }), encoder.keyOf({ value: b })];
    return left < right ? -1 : Number(left > right);
  };

  /** A sort key as an entry holds it. */
  stored(key: string, part: number): string {
    const framed = `${key.slice(0, this.partBytesMax)}\0`;
    return this.definition.parts[part]?.isDescending ? flipped(framed) : framed;
  }

  /** The inverse of `stored`. */
  keyIn(stored: string, part: number): string {
    return (this.definition.parts[part]?.isDescending ? flipped(stored) : stored).slice(0, -1);
  }

  /** The stored parts of an entry. */
  split(entry: string): string[] {
    let at = 1;
    return this.definition.parts.map(({ isDescending }) => {
      const from = at;
      at = entry.indexOf(isDescending ? '\xff' : '\0', from) + 1;
      return entry.slice(from, at);
    });
  }

  /** Intervals of cut sort keys, as intervals of stored parts. */
  storedIntervals(intervals: KeyIntervals, part: number): KeyInterval[] {
    if (!this.definition.parts[part]?.isDescending) {
      const edge = (bound: string) => (bound.endsWith('\0') ? `${bound.slice(0, -1)}\x01` : bound);
      return intervals.map(([from, to]) => [edge(from), edge(to)]);
    }
    const edge = (bound: string) => (bound.endsWith('\0') ? flipped(bound) : textAfter(flipped(bound)));
    return intervals.map(([from, to]): KeyInterval => [edge(to), edge(from)]).reverse();
  }
}

const byText = new Map<string, SortedIndex>();

/** The index of a definition, or of its `text`. Equal definitions share one. */
export function sortedIndex(definition: SortedIndexDefinition | string): SortedIndex {
  const text = typeof definition === 'string' ? definition : JSON.stringify(definition);
  if (byText.size >= COMPILED_MAX) byText.clear();
  const index = byText.get(text) ?? new SortedIndex(text);
  byText.set(text, index);
  return index;
}

/** The top-level properties that the indexes read. */
export function memberNamesOf(indexes: readonly SortedIndex[]): ReadonlyMap<string, string> {
  return new Map(indexes.flatMap((index) => index.members).map((name) => [name, name]));
}

/** Parses only those top-level properties of an item that the indexes read. */
export function memberReader(indexes: readonly SortedIndex[]): (text: Buffer) => JsonObject {
  if (indexes.some((index) => index.readsAllMembers)) return (text) => JSON.parse(text.toString());
  const names = memberNamesOf(indexes);
  const table = new NameTable(names);
  const readsSystem = SYSTEM_PROPERTIES.some((name) => names.has(name));
  return (text) => {
    const item: JsonObject = {};
    const tail = readsSystem ? -1 : systemTailOf(text);
    const member = new MemberCursor(text);
    while (member.next() && member.from !== tail) {
      const name = table.at(text, member.from, member.nameTo);
      if (name !== undefined) item[name] = member.value();
    }
    return item;
  };
}
