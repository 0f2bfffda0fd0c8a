/**
 * A block holds a few kilobytes of postings, sorted by term and prefix-compressed, as one value of the store.
 *
 *   entry    varint bytes shared with the term before, varint further bytes, those bytes,
 *            varint (count of numbers * 2, plus 1 when some are removals),
 *            with more than one number: varint bytes of the list; then the list (signed-numbers.ts)
 *   ...      every 16th entry shares nothing, so that reading can begin there
 *   ends     16 bits each: where those entries begin
 *   count    16 bits: how many of those there are
 *
 * Terms are strings of one character for each byte, path id then value: they compare as the bytes do, and
 * cost a fraction of what a buffer does.
 */
import { assert } from '../../base/index.ts';
import {
  type ByteCursor,
  hasRemovals,
  NUMBER_BYTES_MAX,
  readNumbers,
  readVarint,
  reserve,
  type ScratchBuffer,
  type SignedNumber,
  writeNumbers,
  writeVarint,
} from './signed-numbers.ts';

/** A path id and an encoded value, a character for each byte. */
export type TermText = string;

/** No term is longer. */
export const TERM_LENGTH_MAX = 1_024;

/** A view of a term's bytes in some buffer. */
export interface TermBytes {
  readonly view: DataView;
  from: number;
  length: number;
}

/** Allocates a reusable buffer for one term at a time. */
export function termRoom(): TermBytes {
  const bytes = Buffer.allocUnsafe(TERM_LENGTH_MAX);
  return { view: new DataView(bytes.buffer, bytes.byteOffset, bytes.length), from: 0, length: 0 };
}

/** The bytes of a term that is given as text. */
export function termBytes(term: TermText): TermBytes {
  const { buffer, byteOffset, length } = Buffer.from(term, 'latin1');
  return { view: new DataView(buffer, byteOffset, length), from: 0, length };
}

/** The terms from `from` up to, but excluding, `to`. */
export interface TermRange {
  readonly from: TermText;
  readonly to: TermText;
}

/** Copies a term into `room`, which comes from `termRoom` and already holds its first `shared` bytes. */
export function copyTerm({ view, from, length }: TermBytes, room: TermBytes, shared = 0): void {
  let at = shared;
  for (; at + 4 <= length; at += 4) room.view.setInt32(at, view.getInt32(from + at, true), true);
  for (; at < length; at++) room.view.setUint8(at, view.getUint8(from + at));
  room.length = length;
}

/** Negative, zero or positive as `a` sorts before, with or after `b`. */
export function compareTerms(a: TermBytes, b: TermBytes): number {
  const { view: left, from: leftFrom } = a;
  const { view: right, from: rightFrom } = b;
  const least = Math.min(a.length, b.length);
  let at = 0;
  for (; at + 4 <= least; at += 4) {
    const x = left.getInt32(leftFrom + at);
    const y = right.getInt32(rightFrom + at);
    if (x !== y) return x >>> 0 < y >>> 0 ? -1 : 1;
  }
  for (; at < least; at++) {
    const difference = left.getUint8(leftFrom + at) - right.getUint8(rightFrom + at);
    if (difference !== 0) return difference;
  }
  return a.length - b.length;
}

/** Neighbours in sort order mostly differ near their end, so that is compared first. */
export function isSameTerm(a: TermBytes, b: TermBytes): boolean {
  const tail = a.length - 4;
  if (a.length !== b.length) return false;
  if (tail >= 0 && a.view.getInt32(a.from + tail) !== b.view.getInt32(b.from + tail)) return false;
  return compareTerms(a, b) === 0;
}

export function termText({ view, from, length }: TermBytes): TermText {
  return Buffer.from(view.buffer, view.byteOffset + from, length).toString('latin1');
}

/** The entries between two restart points, at which a term is stored whole and reading can begin. */
const GROUP_ENTRIES = 16;
/** Room for an entry's four varints: two for the term's lengths, and two before the list. */
const ENTRY_HEAD_BYTES_MAX = 20;

export class BlockBuilder {
  /** The buffers start small, because the run of a quiet partition has only a few postings. */
  readonly #room: ScratchBuffer = { bytes: Buffer.allocUnsafe(1_024), length: 0 };
  readonly #list: ScratchBuffer = { bytes: Buffer.allocUnsafe(256), length: 0 };
  #groups: number[] = [];
  #entries = 0;
  readonly #lastTerm = termRoom();

  get bytes(): number {
    return this.#room.length;
  }

  get isEmpty(): boolean {
    return this.#entries === 0;
  }

  /** Whether this is the term of its last entry. */
  endsWith(term: TermBytes): boolean {
    return !this.isEmpty && isSameTerm(this.#lastTerm, term);
  }

  /** Terms must be strictly ascending, and `list[from..to)` must not be empty. */
  add(term: TermBytes, list: readonly SignedNumber[], from: number, to: number): void {
    const room = this.#room;
    const withRemovals = hasRemovals(list, from, to);
    this.#addTerm(term);
    const count = to - from;
    writeVarint(room, count * 2 + (withRemovals ? 1 : 0));
    if (count === 1) {
      writeNumbers(room, list, { from, to, withRemovals });
      return;
    }
    const part = this.#list;
    part.length = 0;
    writeNumbers(part, list, { from, to, withRemovals });
    reserve(room, part.length + NUMBER_BYTES_MAX);
    writeVarint(room, part.length);
    append(room, part);
  }

  #addTerm(term: TermBytes): void {
    const room = this.#room;
    const last = this.#lastTerm;
    const { view, from, length } = term;
    reserve(room, ENTRY_HEAD_BYTES_MAX + length + NUMBER_BYTES_MAX);
    let shared = 0;
    if (this.#entries++ % GROUP_ENTRIES === 0) {
      assert(room.length < 0x1_0000, 'a block is smaller than 64 KB');
      this.#groups.push(room.length);
    } else {
      shared = sharedLength(last, term);
    }
    writeVarint(room, shared);
    writeVarint(room, length - shared);
    const { bytes } = room;
    let at = room.length;
    for (let i = shared; i < length; i++) bytes[at++] = view.getUint8(from + i);
    room.length = at;
    copyTerm(term, last, shared);
  }

  /** Returns the block in a new buffer, and resets the builder. */
  finish(): Buffer {
    const room = this.#room;
    const groups = this.#groups;
    const block = Buffer.allocUnsafe(room.length + 2 * groups.length + 2);
    room.bytes.copy(block, 0, 0, room.length);
    let at = room.length;
    for (const group of groups) at = block.writeUInt16LE(group, at);
    block.writeUInt16LE(groups.length, at);
    room.length = 0;
    this.#groups = [];
    this.#entries = 0;
    return block;
  }
}

/** Most lists have a few bytes, for which a loop is faster than a native copy. */
function append(room: ScratchBuffer, { bytes, length }: ScratchBuffer): void {
  const target = room.bytes;
  const start = room.length;
  for (let i = 0; i < length; i++) target[start + i] = bytes[i] as number;
  room.length = start + length;
}

function sharedLength(a: TermBytes, b: TermBytes): number {
  const least = Math.min(a.length, b.length);
  let shared = 0;
  while (
    shared + 4 <= least &&
    a.view.getInt32(a.from + shared, true) === b.view.getInt32(b.from + shared, true)
  )
    shared += 4;
  while (shared < least && a.view.getUint8(a.from + shared) === b.view.getUint8(b.from + shared)) shared++;
  return shared;
}

/** Reads a block's entries in order. Each one overwrites the previous one's buffers. */
export class EntryReader {
  readonly term = termRoom();
  /** Only the first `count` belong to the current entry. */
  readonly numbers: SignedNumber[] = [];
  count = 0;
  hasRemovals = false;
  #place: ByteCursor = { bytes: scratch, at: 0 };
  #end = 0;

  /** Positions the reader before the first entry. With a `range`, it reads only the entries in that range. */
  open(block: Buffer, range?: TermRange): void {
    this.#end = range === undefined ? entriesEnd(block) : seek(block, range.to);
    this.#place = { bytes: block, at: range === undefined ? 0 : seek(block, range.from) };
    // The first entry may share a prefix with the skipped one. A bound between the two has that prefix too.
    const prefix = range?.from.slice(0, TERM_LENGTH_MAX) ?? '';
    for (let i = 0; i < prefix.length; i++) this.term.view.setUint8(i, prefix.charCodeAt(i));
  }

  /** Whether the entry is the last of its block. Only such a term can continue in the next block. */
  get isLast(): boolean {
    return this.#place.at >= this.#end;
  }

  /** Advances to the next entry; false after the last. */
  next(): boolean {
    const place = this.#place;
    if (place.at >= this.#end) return false;
    const { term } = this;
    const shared = readVarint(place) | 0;
    const length = (shared + readVarint(place)) | 0;
    const { view } = term;
    const { bytes } = place;
    let { at } = place;
    for (let i = shared; i < length; i++) view.setUint8(i, bytes[at++] as number);
    place.at = at;
    term.length = length;
    const head = readVarint(place);
    this.count = head >> 1;
    this.hasRemovals = (head & 1) === 1;
    if (this.count > 1) readVarint(place);
    readNumbers(place, this.count, this.hasRemovals, this.numbers);
    return true;
  }
}

/** Where the entries of a block end and the list of its groups begins. */
function entriesEnd(block: Buffer): number {
  return block.length - 2 - 2 * groupCountOf(block);
}

function groupCountOf(block: Buffer): number {
  return uint16At(block, block.length - 2);
}

function uint16At(block: Buffer, at: number): number {
  return (block[at] as number) | ((block[at + 1] as number) << 8);
}

/** Where a group begins; for the group after the last, where the entries end. */
function groupStart(block: Buffer, group: number): number {
  const end = entriesEnd(block);
  return group < groupCountOf(block) ? uint16At(block, end + 2 * group) : end;
}

/** The buffer in which a prefix-compressed term is rebuilt. */
const scratch = Buffer.alloc(TERM_LENGTH_MAX);

/** Reads the term of an entry into `scratch`, which holds the term before it. Returns its length. */
function readTerm(place: ByteCursor): number {
  const shared = readVarint(place);
  const length = readVarint(place);
  const { bytes, at } = place;
  for (let i = 0; i < length; i++) scratch[shared + i] = bytes[at + i] as number;
  place.at = at + length;
  return shared + length;
}

/** Whether the term in `bytes[at..at + length)` sorts before `bound`. */
function isBelow(bytes: Buffer, at: number, length: number, bound: TermText): boolean {
  const least = Math.min(length, bound.length);
  for (let i = 0; i < least; i++) {
    const difference = (bytes[at + i] as number) - bound.charCodeAt(i);
    if (difference !== 0) return difference < 0;
  }
  return length < bound.length;
}

/** The last group whose first term is below `term`; 0 when there is none. */
function groupBefore(block: Buffer, term: TermText): number {
  let low = 0;
  let high = groupCountOf(block);
  while (low < high) {
    const middle = (low + high) >>> 1;
    const place = { bytes: block, at: groupStart(block, middle) + 1 };
    const length = readVarint(place);
    if (isBelow(block, place.at, length, term)) low = middle + 1;
    else high = middle;
  }
  return Math.max(0, low - 1);
}

/** The offset of the first entry whose term is not below `term`. */
function seek(block: Buffer, term: TermText): number {
  const end = entriesEnd(block);
  const place = { bytes: block, at: groupStart(block, groupBefore(block, term)) };
  while (place.at < end) {
    const { at } = place;
    if (!isBelow(scratch, 0, readTerm(place), term)) return at;
    skipList(place);
  }
  return end;
}

/** One restart group of a block: its entries' terms, and the offsets of their lists. */
export interface EntryGroup {
  readonly terms: readonly TermText[];
  readonly listPlaces: readonly number[];
  /** Whether further entries of the group were left unread. */
  readonly isPartial: boolean;
}

/** Random access to the entries of a block. */
export class PostingBlock {
  readonly groupCount: number;
  readonly #bytes: Buffer;

  constructor(bytes: Buffer) {
    this.#bytes = bytes;
    this.groupCount = groupCountOf(bytes);
    assert(this.groupCount > 0 && entriesEnd(bytes) > 0, 'a block has entries');
  }

  /** The last group whose first term is below `term`; 0 when there is none. */
  groupBefore(term: TermText): number {
    return groupBefore(this.#bytes, term);
  }

  /**
   * Decodes a group. A term below the range reads as '', and one above it as `to`. With `stopsEarly`,
   * decoding ends after the first term that is not below the range.
   */
  readGroup(group: number, { from, to }: TermRange, stopsEarly = false): EntryGroup {
    const bytes = this.#bytes;
    const end = groupStart(bytes, group + 1);
    const place: ByteCursor = { bytes, at: groupStart(bytes, group) };
    const terms: TermText[] = [];
    const listPlaces: number[] = [];
    let term: TermText | undefined;
    while (place.at < end && (stopsEarly ? term === undefined : term !== to)) {
      const length = readTerm(place);
      if (term !== undefined || !isBelow(scratch, 0, length, from))
        term = isBelow(scratch, 0, length, to) ? scratch.toString('latin1', 0, length) : to;
      terms.push(term ?? '');
      listPlaces.push(place.at);
      skipList(place);
    }
    return { terms, listPlaces, isPartial: stopsEarly && place.at < end };
  }

  /** The net number of postings with terms in [from, to): additions minus removals. */
  sumBetween(from: TermText, to: TermText): number {
    const bytes = this.#bytes;
    const end = seek(bytes, to);
    let sum = 0;
    for (const place = { bytes, at: seek(bytes, from) }; place.at < end; skipList(place)) {
      readTerm(place);
      sum += this.#sumOfList(place.at);
    }
    return sum;
  }

  #sumOfList(at: number): number {
    const head = readVarint({ bytes: this.#bytes, at });
    if (head % 2 === 0) return head / 2;
    let sum = 0;
    for (const signed of this.readList(at)) sum += signed < 0 ? -1 : 1;
    return sum;
  }

  /** Decodes the list at an offset that `readGroup` returned. */
  readList(at: number): SignedNumber[] {
    const place: ByteCursor = { bytes: this.#bytes, at };
    const head = readVarint(place);
    const count = Math.floor(head / 2);
    if (count > 1) readVarint(place);
    return readNumbers(place, count, head % 2 === 1);
  }
}

function skipList(place: ByteCursor): void {
  const head = readVarint(place);
  if (head >= 4) {
    const length = readVarint(place);
    place.at += length;
  } else {
    readVarint(place);
    readVarint(place);
  }
}
