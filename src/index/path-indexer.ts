/**
 * Computes an item's *index terms*, the keys under which the index lists it: for each indexed value, the
 * 8-byte id of its path and the encoded value. `{"a": [1]}` gives one term for the array at `/a`, and one for
 * 1 at `/a/[]`.
 *
 * This runs for every write, so it makes one pass over the item's JSON bytes, while it descends a tree that
 * has a node for each known path. Values are parsed only for indexes that derive their own terms from them. A
 * container's items mostly have the same members in the same order, so each name is first compared with the
 * one at that position last time.
 */
import {
  behindSpace,
  endOfScalar,
  endOfString,
  endOfValue,
  FieldExtractor,
  isJsonObject,
  isNestedAt,
  type Json,
  type JsonObject,
  spells,
  valueIn,
} from '../base/index.ts';
import { type CompositeIndex, compositeValue, PLACES_BYTES_MAX, placesOf } from './composite.ts';
import { IndexedMembers } from './indexed-members.ts';
import { NameTable, quotedName } from './name-table.ts';
import { ARRAY_ELEMENT, PATH_ID_BYTES, type PathSegment, SORT_KEYS } from './path-id.ts';
import type { PathRules } from './path-rules.ts';
import { type Coverage, type PathNode, PathTree, type WordIndex } from './path-tree.ts';
import { memberNamesOf, memberReader, type SortedIndex } from './sorted/sorted-index.ts';
import { cellsOf, EARTH_GRID } from './spatial/cells.ts';
import { EARTH } from './spatial/earth.ts';
import { PLANE } from './spatial/plane.ts';
import { parseShape, readShape } from './spatial/shape.ts';
import { TermList } from './term-list.ts';
import { countWords } from './text/text-analyzer.ts';
import { repeatedWords } from './text/word-counts.ts';
import { partTermsOf } from './text/word-parts.ts';
import {
  STRING_CUT,
  TAG_ARRAY,
  TAG_OBJECT,
  VALUE_BYTES_MAX,
  writeIndexText,
  writeIndexValue,
} from './value-encoding.ts';
import type { VectorRule } from './vector/vector-rule.ts';

const QUOTE = 0x22;
const COMMA = 0x2c;
const CLOSING_BRACKET = 0x5d;
const OPENING_BRACE = 0x7b;

/** Includes one byte for the count of a repeated word. */
const TERM_BYTES_MAX = PATH_ID_BYTES + VALUE_BYTES_MAX + 1;

/** Shared by all indexers, because it retains the memory that the largest item needed. */
const terms = new TermList();

/** The implementation of `Indexer`. */
export class PathIndexer {
  readonly rules: string;
  readonly vectors: readonly VectorRule[];
  readonly composites: readonly CompositeIndex[];
  readonly sorted: readonly SortedIndex[];
  readonly #readsAllMembers: boolean;
  readonly #readMembers: (text: Buffer) => JsonObject;
  /** The top-level properties that the sorted indexes read, and their values in the walk's item. */
  readonly #memberNames: NameTable<string> | undefined;
  #members: JsonObject = {};
  readonly #compositeFields: FieldExtractor | undefined;
  readonly #pathRules: PathRules;
  readonly #indexedMembers: IndexedMembers;
  #tree: PathTree;
  /** The number of objects entered so far, which gives each an id for `seenIn`. */
  #objects = 0;
  /** Whether the walk aborts at a possibly duplicate member name, and whether it has aborted. */
  #isWary = true;
  #hasGivenUp = false;

  constructor(parts: {
    readonly rules: PathRules;
    readonly text: string;
    readonly vectors: readonly VectorRule[];
    readonly composites: readonly CompositeIndex[];
    readonly sorted: readonly SortedIndex[];
  }) {
    this.rules = parts.text;
    this.vectors = parts.vectors;
    this.composites = parts.composites;
    this.sorted = parts.sorted;
    this.#readMembers = memberReader(parts.sorted);
    this.#readsAllMembers = parts.sorted.some((index) => index.readsAllMembers);
    const paths = parts.composites.flatMap((index) => index.parts.map(({ path }) => path));
    this.#compositeFields = paths.length > 0 ? new FieldExtractor(paths) : undefined;
    this.#pathRules = parts.rules;
    this.#tree = this.#newTree();
    const names = memberNamesOf(parts.sorted);
    this.#memberNames = names.size > 0 ? new NameTable(names) : undefined;
    const combined = [...names.keys(), ...paths.flatMap((path) => path.slice(0, 1))];
    this.#indexedMembers = new IndexedMembers(this.#tree.root, combined);
  }

  #newTree(): PathTree {
    const otherIds = [...this.composites, ...this.sorted].map(({ id }) => id);
    return new PathTree(this.#pathRules, otherIds);
  }

  coverage(segments: readonly PathSegment[]): Coverage {
    if (segments[1] === SORT_KEYS)
      return { indexed: this.sorted.some(({ name }) => name === segments[0]), explicit: false };
    return this.#tree.coverage(segments);
  }

  termsOf(text: Buffer): TermList {
    this.#walk(text, true);
    if (this.#hasGivenUp) {
      // Among duplicate names only the last one counts. Re-serializing the item removes the others.
      this.#walk(Buffer.from(JSON.stringify(JSON.parse(text.toString()))), false);
      this.#members = this.#readMembers(text);
    } else if (this.#readsAllMembers) this.#members = this.#readMembers(text);
    if (this.#compositeFields) addComposites(this.composites, this.#compositeFields.read(text));
    if (this.sorted.length > 0) addSorted(this.sorted, this.#members);
    if (this.#tree.hasTwins) dropRepeatedTerms();
    return terms;
  }

  touchedTerms(old: Buffer, now: Buffer): (text: Buffer) => TermList {
    const { children } = this.#tree.root;
    const changed =
      this.#tree.hasTwins || this.#readsAllMembers
        ? undefined
        : this.#indexedMembers.changedScalars(old, now);
    if (!changed?.every(({ name }) => children.has(name))) return (text) => this.termsOf(text);
    return (text) => {
      terms.clear();
      for (const { name, oldFrom, nowFrom } of changed)
        this.#enter(children.get(name) as PathNode, text, text === old ? oldFrom : nowFrom, false);
      return terms;
    };
  }

  #walk(text: Buffer, isWary: boolean): void {
    if (this.#tree.isFull) this.#tree = this.#newTree();
    this.#isWary = isWary;
    this.#hasGivenUp = false;
    if (this.#memberNames !== undefined) this.#members = {};
    terms.clear();
    const objectsBefore = this.#objects;
    this.#enterObject(this.#tree.root, text, behindSpace(text, 0), false);
    for (const { id, seenIn } of this.#tree.explicit) if (seenIn <= objectsBefore) addValue(id, undefined);
  }

  /** Like the next two methods, returns the offset after the value that begins at `from`. */
  #enter(node: PathNode, text: Buffer, from: number, isBelowArray: boolean): number {
    const isNested = isNestedAt(text, from);
    const isObject = text[from] === OPENING_BRACE;
    const to = isNested ? undefined : endOfScalar(text, from);
    if (node.isIndexed) {
      beginTerm(node.id);
      if (to !== undefined) writeIndexText(terms, text, from, to);
      else terms.bytes[terms.length++] = isObject ? TAG_OBJECT : TAG_ARRAY;
      // Only terms below an array can be duplicates.
      if (isBelowArray) terms.endOnce();
      else terms.end();
    }
    if (to !== undefined) {
      if (node.words !== undefined && text[from] === QUOTE)
        addWords(node.words, valueIn(text, from, to) as string);
      return to;
    }
    if (node.cells !== undefined) addCells(node.cells, valueIn(text, from, endOfValue(text, from)));
    if (!node.leadsOn) return endOfValue(text, from);
    return isObject ? this.#enterObject(node, text, from, isBelowArray) : this.#enterArray(node, text, from);
  }

  #enterObject(node: PathNode, text: Buffer, from: number, isBelowArray: boolean): number {
    const object = ++this.#objects;
    let previous: PathNode | undefined;
    let at = behindSpace(text, from + 1);
    const memberNames = node === this.#tree.root ? this.#memberNames : undefined;
    while (text[at] === QUOTE) {
      const nameTo = endOfString(text, at);
      let child = previous === undefined ? node.first : previous.next;
      if (node.fixed !== undefined) child = node.fixed.at(text, at, nameTo);
      else if (child?.quoted === undefined || !spells(text, at, child.quoted))
        child = this.#memberOf(node, previous, valueIn(text, at, nameTo) as string);
      const member = memberNames?.at(text, at, nameTo);
      // Skip the colon.
      const valueFrom = behindSpace(text, behindSpace(text, nameTo) + 1);
      if (child === undefined) at = endOfValue(text, valueFrom);
      else {
        // A full tree does not keep new nodes, so it cannot detect duplicate names.
        if (this.#isWary && (child.seenIn === object || this.#tree.isFull)) return this.#giveUp(text);
        child.seenIn = object;
        previous = child;
        at = this.#enter(child, text, valueFrom, isBelowArray);
      }
      if (member !== undefined && !this.#hasGivenUp) this.#members[member] = valueIn(text, valueFrom, at);
      at = behindSpace(text, at);
      if (text[at] === COMMA) at = behindSpace(text, at + 1);
    }
    return at + 1;
  }

  #enterArray(node: PathNode, text: Buffer, from: number): number {
    const child = node.element ?? this.#tree.learn(node, ARRAY_ELEMENT);
    if (child === undefined) return endOfValue(text, from);
    let at = behindSpace(text, from + 1);
    while (at < text.length && text[at] !== CLOSING_BRACKET) {
      at = behindSpace(text, this.#enter(child, text, at, true));
      if (text[at] === COMMA) at = behindSpace(text, at + 1);
    }
    return at + 1;
  }

  /** Aborts the walk. Returning the end of the text ends the loops at every level. */
  #giveUp(text: Buffer): number {
    this.#hasGivenUp = true;
    return text.length;
  }

  /**
   * A member's node; undefined if nothing there is indexed. A known one is predicted to follow `previous`.
   */
  #memberOf(node: PathNode, previous: PathNode | undefined, name: string): PathNode | undefined {
    const child = node.children.get(name);
    if (child === undefined) return this.#tree.learn(node, name);
    if (this.#tree.isFull) return child;
    child.quoted ??= quotedName(name);
    if (previous === undefined) node.first = child;
    else previous.next = child;
    return child;
  }
}

function dropRepeatedTerms(): void {
  const distinct = new Set(terms.texts());
  terms.clear();
  for (const term of distinct) terms.addText(term);
}

function beginTerm(id: Buffer): void {
  terms.reserve(TERM_BYTES_MAX);
  const { bytes, length } = terms;
  for (let i = 0; i < PATH_ID_BYTES; i++) bytes[length + i] = id[i] as number;
  terms.length = length + PATH_ID_BYTES;
}

/** `count`: a byte that follows the value. */
function addValue(id: Buffer, value: Json | undefined, count?: number): void {
  beginTerm(id);
  writeIndexValue(terms, value);
  const isCut = typeof value === 'string' && terms.bytes[terms.length - 1] === STRING_CUT;
  if (count !== undefined) terms.bytes[terms.length++] = count;
  // Different words may be equal once truncated.
  if (isCut) terms.endOnce();
  else terms.end();
}

function addWords({ id, analyzer, counts, keepsParts }: WordIndex, text: string): void {
  const words = analyzer.analyze(text);
  for (const word of new Set(words)) if (word !== undefined) addValue(id, word);
  if (keepsParts) for (const part of partTermsOf(analyzer, text)) addValue(id, part);
  if (counts === undefined) return;
  addValue(counts.lengthId, countWords(words));
  for (const [word, count] of repeatedWords(words)) addValue(counts.repeatsId, word, count);
}

/** Cells give only candidates, and queries validate each geometry, so a write need not. */
function addCells({ id, grid, checks }: NonNullable<PathNode['cells']>, value: Json): void {
  const surface = grid === EARTH_GRID ? EARTH : PLANE;
  const parsed = checks ? parseShape(value, surface) : readShape(value, surface);
  if (parsed.kind === 'shape') for (const cell of cellsOf(parsed.shape, grid)) addValue(id, cell);
}

function addComposites(composites: readonly CompositeIndex[], item: JsonObject): void {
  for (const composite of composites) {
    const values = composite.parts.map(({ path }) => valueAt(item, path));
    const value = compositeValue(placesOf(values), composite);
    terms.reserve(PATH_ID_BYTES + PLACES_BYTES_MAX);
    terms.length += composite.id.copy(terms.bytes, terms.length);
    terms.length += value.copy(terms.bytes, terms.length);
    terms.end();
  }
}

function addSorted(indexes: readonly SortedIndex[], item: JsonObject): void {
  for (const index of indexes) {
    for (const entry of index.entriesOf(item)) {
      beginTerm(index.id);
      terms.addText(entry);
    }
  }
}

function valueAt(item: JsonObject, path: readonly string[]): Json | undefined {
  let value: Json | undefined = item;
  for (const name of path) {
    if (!isJsonObject(value) || !Object.hasOwn(value, name)) return undefined;
    value = value[name];
  }
  return value;
}
