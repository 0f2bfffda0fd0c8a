/**
 * An index into an array names the element that the writer saw, and concurrent updates may have moved that
 * element by the time a region replays the instruction. So the writer records an *address*: its path, with an
 * *anchor* for each index in it. During replay, an `ElementTracker` turns the address into a path again.
 */
import { type ByteReader, type ByteWriter, fmix32 } from '../../base/index.ts';
import { decodePath, encodePath } from './path-edit.ts';

type Path = readonly string[];

/** An item as one update language has parsed it. Its arrays are JavaScript arrays. */
export interface ValueTree {
  readonly root: unknown;
  /** A member of an object or an element of an array; undefined if there is none. */
  child(value: unknown, name: string): unknown;
  /** The names of an object's members; none for any other value. */
  names(value: unknown): Iterable<string>;
  /** `hashOfValue` of the value as an item stores it. */
  hash(value: unknown): number;
}

/** What the writer saw at one index of a path. */
export interface Anchor {
  /** The place of the index in the path. */
  readonly depth: number;
  /** The length of the array. An index from this number on makes a new element. */
  readonly length: number;
  /** The index is a place to insert at, and the anchor describes the element before that place. */
  readonly isGap: boolean;
  readonly hash: number;
  /** The members that identify the element, if it has any, and the `hashOfKey` of their values. */
  readonly keyNames: readonly string[];
  readonly keyHash: number;
}

export interface Address {
  readonly path: Path;
  readonly anchors: readonly Anchor[];
}

/** Follows array elements through a replay. An interpreter announces each change before it makes it. */
export interface ElementTracker {
  /**
   * The address's path now. Undefined if its element is gone, which loses the instruction's change unless
   * that `isRemoval` too.
   */
  locate(tree: ValueTree, address: Address, isRemoval: boolean): Path | undefined;
  /** The path gets this value, or with undefined loses its member. `isGiven`: it is the operand itself. */
  assign(tree: ValueTree, path: Path, value: unknown, isGiven?: boolean): void;
  /** The array gets this many elements at its end. */
  append(tree: ValueTree, path: Path, count: number): void;
  /** `arrange` gets a token for each element, and returns the new order, with undefined for a new element. */
  rearrange(tree: ValueTree, path: Path, arrange: <T>(tokens: readonly T[]) => (T | undefined)[]): void;
}

const ID_NAMES = ['_id', 'id'];

export function isArrayIndex(name: string): boolean {
  return name.charCodeAt(0) <= 57 && /^(0|[1-9]\d*)$/.test(name);
}

/** The name of the element's id as a list, which is empty if it has none. */
export function idNamesOf(tree: ValueTree, element: unknown): string[] {
  const name = ID_NAMES.find((one) => tree.child(element, one) !== undefined);
  return name === undefined ? [] : [name];
}

export function hashOfKey(tree: ValueTree, element: unknown, names: readonly string[]): number {
  return names.reduce((hash, name) => fmix32(hash + tree.hash(tree.child(element, name))) >>> 0, 0);
}

interface AddressOptions {
  /** The path's last index is a place to insert at. */
  readonly isInsertion?: boolean;
  /** The members by which a filter chose the element at one depth. They stand in for an id if unique. */
  readonly chosenBy?: { readonly depth: number; readonly names: readonly string[] } | undefined;
}

export function addressOf(tree: ValueTree, path: Path, options: AddressOptions = {}): Address {
  const { isInsertion = false, chosenBy } = options;
  const anchors: Anchor[] = [];
  let value = tree.root;
  for (const [depth, name] of path.entries()) {
    const isGap = isInsertion && depth === path.length - 1;
    const index = Number(name) - Number(isGap);
    // The start and the end of an array need no anchor.
    if (Array.isArray(value) && isArrayIndex(name) && (!isGap || index in value)) {
      const element: unknown = value[index];
      let keyNames: readonly string[] = idNamesOf(tree, element);
      if (keyNames.length === 0 && chosenBy?.depth === depth && isUnique(tree, value, index, chosenBy.names))
        keyNames = chosenBy.names;
      const keyHash = hashOfKey(tree, element, keyNames);
      anchors.push({ depth, length: value.length, isGap, hash: tree.hash(element), keyNames, keyHash });
    }
    value = tree.child(value, name);
  }
  return { path, anchors };
}

function isUnique(tree: ValueTree, array: unknown[], index: number, names: readonly string[]): boolean {
  const own = hashOfKey(tree, array[index], names);
  return array.every((element, at) => at === index || hashOfKey(tree, element, names) !== own);
}

/** Whether the address leads to an element that its instruction makes. */
export function isBeyondEnd({ path, anchors }: Address): boolean {
  return anchors.some(({ depth, length, isGap }) => !isGap && Number(path[depth]) >= length);
}

/** Count, then for each address: path, count, and the fields of each anchor. */
export function encodeAddresses(writer: ByteWriter, addresses: readonly Address[]): void {
  writer.uint(addresses.length);
  for (const { path, anchors } of addresses) {
    encodePath(writer, path);
    writer.uint(anchors.length);
    for (const { depth, length, isGap, hash, keyHash, keyNames } of anchors)
      encodePath(writer.uint(depth).uint(length).u8(Number(isGap)).u32be(hash).u32be(keyHash), keyNames);
  }
}

export function decodeAddresses(reader: ByteReader): Address[] {
  const addresses: Address[] = [];
  for (let left = reader.uint(); left > 0; left--) {
    const anchors: Anchor[] = [];
    addresses.push({ path: decodePath(reader), anchors });
    for (let count = reader.uint(); count > 0; count--)
      anchors.push({
        depth: reader.uint(),
        length: reader.uint(),
        isGap: reader.u8() === 1,
        hash: reader.u32be(),
        keyHash: reader.u32be(),
        keyNames: decodePath(reader),
      });
  }
  return addresses;
}
