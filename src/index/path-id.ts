import { murmur3x64Hash128 } from '../base/index.ts';

/** Stands in a path for every element of an array, whatever its index. */
export const ARRAY_ELEMENT: unique symbol = Symbol('[]');

/** A path suffix for the individual words of the text at the path. */
export const TEXT_WORDS: unique symbol = Symbol('words');

/** A path suffix for the number of words in the text at the path. */
export const TEXT_LENGTH: unique symbol = Symbol('length');

/** A path suffix for the words that occur more than once, with their counts (see text/word-counts.ts). */
export const TEXT_REPEATS: unique symbol = Symbol('repeats');

/** A path suffix for the grid cells of the geometry at the path. */
export const GEOMETRY_CELLS: unique symbol = Symbol('cells');

/** Follows the name of a sorted index, to form the path of its entries. */
export const SORT_KEYS: unique symbol = Symbol('sort keys');

/** A property name, any element of an array, or a suffix for terms derived from the value at a path. */
export type PathSegment =
  | PathStep
  | typeof TEXT_WORDS
  | typeof TEXT_LENGTH
  | typeof TEXT_REPEATS
  | typeof GEOMETRY_CELLS
  | typeof SORT_KEYS;

/** A step from an object or array to a value inside it. */
export type PathStep = string | typeof ARRAY_ELEMENT;

export const PATH_ID_BYTES = 8;

/** The id of the empty path, which is the item itself. */
export const ROOT_PATH_ID: Buffer = Buffer.alloc(PATH_ID_BYTES);

const KIND_NAME = 0x6e;
const KIND_ELEMENT = 0x65;
const KIND_WORDS = 0x77;
const KIND_LENGTH = 0x6c;
const KIND_REPEATS = 0x72;
const KIND_CELLS = 0x63;
const KIND_COMPOSITE = 0x6f;
const KIND_SORT_KEYS = 0x73;
const KIND_VECTORS = 0x76;

/** A node in a trie that caches path ids, since queries name the same few paths repeatedly. */
interface KnownPath {
  readonly id: Buffer;
  readonly below: Map<PathSegment, KnownPath>;
}

const KNOWN_MAX = 1_024;
const KNOWN_LENGTH_MAX = 64;
let known: KnownPath = { id: ROOT_PATH_ID, below: new Map() };
let knownCount = 0;

/** A path's id in index keys: an 8-byte hash. It is stored, so it must never change. */
export function pathId(segments: readonly PathSegment[]): Buffer {
  let path = known;
  for (const segment of segments) path = path.below.get(segment) ?? pathBelow(path, segment);
  return path.id;
}

function pathBelow({ id, below }: KnownPath, segment: PathSegment): KnownPath {
  const path: KnownPath = { id: childPathId(id, segment), below: new Map() };
  if (typeof segment === 'string' && segment.length > KNOWN_LENGTH_MAX) return path;
  if (++knownCount > KNOWN_MAX) {
    known = { id: ROOT_PATH_ID, below: new Map() };
    knownCount = 0;
  } else below.set(segment, path);
  return path;
}

function kindOf(segment: PathSegment): number {
  if (segment === ARRAY_ELEMENT) return KIND_ELEMENT;
  if (segment === TEXT_WORDS) return KIND_WORDS;
  if (segment === TEXT_LENGTH) return KIND_LENGTH;
  if (segment === TEXT_REPEATS) return KIND_REPEATS;
  if (segment === SORT_KEYS) return KIND_SORT_KEYS;
  return segment === GEOMETRY_CELLS ? KIND_CELLS : KIND_NAME;
}

/** Id of the path one segment longer. Ids are chained, so a walk down an item hashes only the new name. */
export function childPathId(parent: Buffer, segment: PathSegment): Buffer {
  return idBelow(parent, kindOf(segment), typeof segment === 'string' ? segment : '');
}

/** The path id of a composite index's entries. `text` lists its paths and directions. */
export function compositePathId(text: string): Buffer {
  return idBelow(ROOT_PATH_ID, KIND_COMPOSITE, text);
}

/** The id of a vector index's stored codes. `text` is that of its rule. */
export function vectorPathId(text: string): Buffer {
  return idBelow(ROOT_PATH_ID, KIND_VECTORS, text);
}

function idBelow(parent: Buffer, kind: number, name: string): Buffer {
  const text = Buffer.alloc(PATH_ID_BYTES + 1 + 2 * name.length);
  parent.copy(text);
  text[PATH_ID_BYTES] = kind;
  // UTF-16, since UTF-8 would give all lone surrogates the same bytes.
  text.write(name, PATH_ID_BYTES + 1, 'utf16le');
  const [high, low] = murmur3x64Hash128(text);
  // Not from Buffer's pool: a long-lived id would pin the pool's slab of short-lived neighbours.
  const id = Buffer.alloc(PATH_ID_BYTES);
  id.writeUInt32BE(high, 0);
  id.writeUInt32BE(low, 4);
  return id;
}

/** Begins the name of a value that an indexer derives from the item. No wildcard covers such a name. */
export const DERIVED_NAME = '\0derived ';
