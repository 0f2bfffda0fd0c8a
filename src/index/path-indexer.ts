/**
 * Computes an item's *index terms*, the keys under which the index lists it: for each indexed value, the
 * 8-byte id of its path and the encoded value. `{"a": [1]}` gives one term for the array at `/a`, and one for
 * 1 at `/a/[]`.
 *
 * This runs for every write, so it makes one pass over the item's JSON bytes, while it descends a tree that
 * has a node for each known path. Values are parsed only for indexes that derive their own terms from them. A
 * container's items mostly have the same members in the same order, so each name is first compared with the
 * one at that position last time.
 *
 * A large item is walked in steps, by an indexer of its own. That walk skips texts, geometries and the rest
 * of a long array, and queues them for later steps.
 */
import {
  behindSpace,
  endOfScalar,
  endOfString,
  endOfValue,
  FieldExtractor,
  finish,
  forEachSteps,
  isJsonObject,
  isNestedAt,
  type Json,
  type JsonObject,
  type Steps,
  skimAhead,
  spells,
  valueIn,
} from '../base/index.ts';
import { systemTailOf, TAIL_TS_OFFSET } from '../resource/index.ts';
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
import { parseShapeSteps, readShapeSteps } from './spatial/shape.ts';
import { TERM_WORK, TermList } from './term-list.ts';
import { countWords } from './text/text-analyzer.ts';
import { COUNT_MAX } from './text/word-counts.ts';
import { partTermSteps } from './text/word-parts.ts';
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
const sharedTerms = new TermList();

/** The bytes of array elements that one step walks. */
const STEP_BYTES = 4_096;
/** An offset beyond every item, which V8 still keeps as a small integer. */
const NEVER = 2 ** 30 - 1;

interface IndexerParts {
  readonly rules: PathRules;
  readonly text: string;
  readonly vectors: readonly VectorRule[];
  readonly composites: readonly CompositeIndex[];
  readonly sorted: readonly SortedIndex[];
}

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
  readonly #parts: IndexerParts;
  readonly #indexedMembers: IndexedMembers;
  #tree: PathTree;
  /** The number of objects entered so far, which gives each an id for `seenIn`. */
  #objects = 0;
  /** Whether the walk aborts at a possibly duplicate member name, and whether it has aborted. */
  #isWary = true;
  #hasGivenUp = false;
  readonly #terms: TermList;
  /** In a walk in steps: the queued work, and the offset beyond which this step queues array elements. */
  #queue: Steps<void>[] | undefined;
  #stepEnd = NEVER;

  constructor(parts: IndexerParts, terms = sharedTerms) {
    this.#parts = parts;
    this.#terms = terms;
    this.rules = parts.text;
    this.vectors = parts.vectors;
    this.composites = parts.composites;
    this.sorted = parts.sorted;
    this.#readMembers = memberReader(parts.sorted);
    this.#readsAllMembers = parts.sorted.some((index) => index.readsAllMembers);
    const paths = parts.composites.flatMap((index) => index.parts.map(({ path }) => path));
    this.#compositeFields = paths.length > 0 ? new FieldExtractor(paths) : undefined;
    this.#tree = this.#newTree();
    const names = memberNamesOf(parts.sorted);
    this.#memberNames = names.size > 0 ? new NameTable(names) : undefined;
    const combined = [...names.keys(), ...paths.flatMap((path) => path.slice(0, 1))];
    this.#indexedMembers = new IndexedMembers(this.#tree.root, combined);
  }

  #newTree(): PathTree {
    const otherIds = [...this.composites, ...this.sorted].map(({ id }) => id);
    return new PathTree(this.#parts.rules, otherIds);
  }

  coverage(segments: readonly PathSegment[]): Coverage {
    if (segments[1] === SORT_KEYS)
      return { indexed: this.sorted.some(({ name }) => name === segments[0]), explicit: false };
    return this.#tree.coverage(segments);
  }

  termsOf(text: Buffer): TermList {
    const terms = this.#terms;
    let objectsBefore = this.#walk(text, true);
    if (this.#hasGivenUp) objectsBefore = this.#walk(withoutDuplicateNames(text), false);
    this.#endWalk(text, objectsBefore);
    for (const index of this.sorted)
      for (const entry of index.entriesOf(this.#members)) addEntry(terms, index, entry);
    if (this.#tree.hasTwins) dropRepeatedTerms(terms);
    return terms;
  }

  termSteps(text: Buffer): Steps<TermList> {
    return new PathIndexer(this.#parts, new TermList()).#termSteps(text);
  }

  *#termSteps(text: Buffer): Steps<TermList> {
    const terms = this.#terms;
    yield* skimAhead(text);
    let objectsBefore = yield* this.#inSteps(() => this.#walk(text, true));
    if (this.#hasGivenUp)
      objectsBefore = yield* this.#inSteps(() => this.#walk(withoutDuplicateNames(text), false));
    this.#endWalk(text, objectsBefore);
    for (const index of this.sorted) {
      yield;
      const entries = yield* index.entrySteps(this.#members);
      yield* forEachSteps(entries, TERM_WORK, (entry) => addEntry(terms, index, entry));
    }
    if (this.#tree.hasTwins) dropRepeatedTerms(terms);
    return terms;
  }

  /** Runs `walk`, and then the work that it has queued. */
  *#inSteps<T>(walk: () => T): Steps<T> {
    this.#queue = [];
    this.#stepEnd = STEP_BYTES;
    const result = walk();
    for (const steps of this.#queue) {
      if (this.#hasGivenUp) break;
      yield;
      yield* steps;
    }
    return result;
  }

  #runOrQueue(steps: Steps<void>): void {
    if (this.#queue === undefined) finish(steps);
    else this.#queue.push(steps);
  }

  touchedTerms(old: Buffer, now: Buffer): (text: Buffer) => TermList {
    const walk = this.#walkOfChanges(old, now);
    return (text) => walk?.(this, text) ?? this.termsOf(text);
  }

  touchedTermSteps(old: Buffer, now: Buffer): (text: Buffer) => Steps<TermList> {
    const walk = this.#walkOfChanges(old, now);
    return (text) => {
      const own = new PathIndexer(this.#parts, new TermList());
      return walk === undefined ? own.#termSteps(text) : own.#inSteps(() => walk(own, text));
    };
  }

  /** A walk through the top-level scalars that differ. Undefined if other terms may differ too. */
  #walkOfChanges(old: Buffer, now: Buffer): ((walker: PathIndexer, text: Buffer) => TermList) | undefined {
    const { children } = this.#tree.root;
    const changed =
      this.#tree.hasTwins || this.#readsAllMembers
        ? undefined
        : this.#indexedMembers.changedScalars(old, now);
    if (changed === undefined) return undefined;
    // A large item's names are unknown here if only walks in steps have met them.
    for (const { name } of changed) if (!children.has(name)) this.#tree.learn(this.#tree.root, name);
    if (this.#tree.hasTwins || !changed.every(({ name }) => children.has(name))) return undefined;
    return (walker, text) => {
      walker.#terms.clear();
      for (const { name, oldFrom, nowFrom } of changed)
        walker.#enter(children.get(name) as PathNode, text, text === old ? oldFrom : nowFrom, false);
      return walker.#terms;
    };
  }

  /** Returns the number of objects that earlier walks have entered. */
  #walk(text: Buffer, isWary: boolean): number {
    if (this.#tree.isFull) this.#tree = this.#newTree();
    this.#isWary = isWary;
    this.#hasGivenUp = false;
    if (this.#memberNames !== undefined) this.#members = {};
    this.#terms.clear();
    const objectsBefore = this.#objects;
    this.#enterObject(this.#tree.root, text, behindSpace(text, 0), false);
    return objectsBefore;
  }

  /** Adds the terms of missing paths and of composite indexes, and completes `#members`. */
  #endWalk(text: Buffer, objectsBefore: number): void {
    const terms = this.#terms;
    for (const { id, seenIn } of this.#tree.explicit)
      if (seenIn <= objectsBefore) addValue(terms, id, undefined);
    if (!this.#isWary || this.#readsAllMembers) this.#members = this.#readMembers(text);
    if (this.#compositeFields) addComposites(terms, this.composites, this.#compositeFields.read(text));
  }

  /** Like the next two methods, returns the offset after the value that begins at `from`. */
  #enter(node: PathNode, text: Buffer, from: number, isBelowArray: boolean): number {
    const terms = this.#terms;
    const isNested = isNestedAt(text, from);
    const isObject = text[from] === OPENING_BRACE;
    const to = isNested ? undefined : endOfScalar(text, from);
    if (node.isIndexed) {
      beginTerm(terms, node.id);
      if (to !== undefined) writeIndexText(terms, text, from, to);
      else terms.bytes[terms.length++] = isObject ? TAG_OBJECT : TAG_ARRAY;
      // Only terms below an array can be duplicates.
      if (isBelowArray) terms.endOnce();
      else terms.end();
    }
    if (to !== undefined) {
      if (node.words !== undefined && text[from] === QUOTE)
        this.#runOrQueue(wordSteps(terms, node.words, valueIn(text, from, to) as string));
      return to;
    }
    if (node.cells !== undefined)
      this.#runOrQueue(cellSteps(terms, node.cells, valueIn(text, from, endOfValue(text, from))));
    if (!node.leadsOn) return endOfValue(text, from);
    return isObject ? this.#enterObject(node, text, from, isBelowArray) : this.#enterArray(node, text, from);
  }

  #enterObject(node: PathNode, text: Buffer, from: number, isBelowArray: boolean): number {
    const object = ++this.#objects;
    let previous: PathNode | undefined;
    let at = behindSpace(text, from + 1);
    const memberNames = node === this.#tree.root ? this.#memberNames : undefined;
    // The system properties are most of a small item.
    const tail = node === this.#tree.root && this.#indexedMembers.skipsTail ? systemTailOf(text) : -1;
    while (text[at] === QUOTE) {
      if (at === tail) at += TAIL_TS_OFFSET;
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
      at = behindComma(text, at);
    }
    return at + 1;
  }

  #enterArray(node: PathNode, text: Buffer, from: number): number {
    const child = node.element ?? this.#tree.learn(node, ARRAY_ELEMENT);
    if (child === undefined) return endOfValue(text, from);
    const at = this.#enterElements(child, text, behindSpace(text, from + 1));
    if (!isElementAt(text, at)) return at + 1;
    this.#runOrQueue(this.#elementSteps(child, text, at));
    return endOfValue(text, from);
  }

  /** Returns the offset of the closing bracket, or of the first element beyond this step. */
  #enterElements(node: PathNode, text: Buffer, from: number): number {
    let at = from;
    while (at < this.#stepEnd && isElementAt(text, at))
      at = behindComma(text, this.#enter(node, text, at, true));
    return at;
  }

  *#elementSteps(node: PathNode, text: Buffer, from: number): Steps<void> {
    for (let at = from; isElementAt(text, at); yield) {
      this.#stepEnd = at + STEP_BYTES;
      at = this.#enterElements(node, text, at);
    }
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

function isElementAt(text: Buffer, at: number): boolean {
  return at < text.length && text[at] !== CLOSING_BRACKET;
}

function behindComma(text: Buffer, from: number): number {
  const at = behindSpace(text, from);
  return text[at] === COMMA ? behindSpace(text, at + 1) : at;
}

/** Among duplicate names only the last one counts. */
function withoutDuplicateNames(text: Buffer): Buffer {
  return Buffer.from(JSON.stringify(JSON.parse(text.toString())));
}

function dropRepeatedTerms(terms: TermList): void {
  const distinct = new Set(terms.texts());
  terms.clear();
  for (const term of distinct) terms.addText(term);
}

function beginTerm(terms: TermList, id: Buffer): void {
  terms.reserve(TERM_BYTES_MAX);
  const { bytes, length } = terms;
  for (let i = 0; i < PATH_ID_BYTES; i++) bytes[length + i] = id[i] as number;
  terms.length = length + PATH_ID_BYTES;
}

/** `count`: a byte that follows the value. */
function addValue(terms: TermList, id: Buffer, value: Json | undefined, count?: number): void {
  beginTerm(terms, id);
  writeIndexValue(terms, value);
  const isCut = typeof value === 'string' && terms.bytes[terms.length - 1] === STRING_CUT;
  if (count !== undefined) terms.bytes[terms.length++] = count;
  // Different words may be equal once truncated.
  if (isCut) terms.endOnce();
  else terms.end();
}

function* wordSteps(
  terms: TermList,
  { id, analyzer, counts, keepsParts }: WordIndex,
  text: string,
): Steps<void> {
  const words = yield* analyzer.analyzeSteps(text);
  const seen = new Map<string, number>();
  yield* forEachSteps(words, TERM_WORK, (word) => {
    if (word === undefined) return;
    const count = seen.get(word) ?? 0;
    seen.set(word, count + 1);
    if (count === 0) addValue(terms, id, word);
  });
  if (keepsParts) for (const part of yield* partTermSteps(analyzer, text)) addValue(terms, id, part);
  if (counts === undefined) return;
  addValue(terms, counts.lengthId, countWords(words));
  yield* forEachSteps(seen, TERM_WORK, ([word, count]) => {
    if (count > 1) addValue(terms, counts.repeatsId, word, Math.min(count, COUNT_MAX));
  });
}

/** Cells give only candidates, and queries validate each geometry, so a write need not. */
function* cellSteps(
  terms: TermList,
  { id, grid, checks }: NonNullable<PathNode['cells']>,
  value: Json,
): Steps<void> {
  const surface = grid === EARTH_GRID ? EARTH : PLANE;
  const parsed = yield* (checks ? parseShapeSteps : readShapeSteps)(value, surface);
  if (parsed.kind === 'shape') for (const cell of cellsOf(parsed.shape, grid)) addValue(terms, id, cell);
}

function addComposites(terms: TermList, composites: readonly CompositeIndex[], item: JsonObject): void {
  for (const composite of composites) {
    const values = composite.parts.map(({ path }) => valueAt(item, path));
    const value = compositeValue(placesOf(values), composite);
    terms.reserve(PATH_ID_BYTES + PLACES_BYTES_MAX);
    terms.length += composite.id.copy(terms.bytes, terms.length);
    terms.length += value.copy(terms.bytes, terms.length);
    terms.end();
  }
}

function addEntry(terms: TermList, { id }: SortedIndex, entry: string): void {
  beginTerm(terms, id);
  terms.addText(entry);
}

function valueAt(item: JsonObject, path: readonly string[]): Json | undefined {
  let value: Json | undefined = item;
  for (const name of path) {
    if (!isJsonObject(value) || !Object.hasOwn(value, name)) return undefined;
    value = value[name];
  }
  return value;
}
