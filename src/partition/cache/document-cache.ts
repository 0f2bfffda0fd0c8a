import { assert, ByteSlabs, fmix32, type TextSpan, unsharedBytes } from '../../base/index.ts';
import type { Incarnation } from '../../merge/index.ts';
import { StoredDocument } from '../codec/stored-document.ts';
import { HintTable, neighbourOf } from './hint-table.ts';

/** The largest slab, and also the distance between the addresses of two slabs. */
const SLAB_BYTES_MAX = 256 << 10;
const SLABS_MIN = 8;
/** A record larger than this share of a slab gets a slab of its own. */
const LARGE_SHARE = 1 / 8;
const ADDRESSES_SHARE = 1 / 32;
/** A full cache admits one miss in this many: a scan then evicts little, and a hot item soon gets in. */
const MISSES_PER_ADMISSION = 16;
const FREE_SLABS_MAX = 8;
/** A record takes a multiple of this, so that the next version of its item usually fits its hole. */
const ROOM_STEP_BYTES = 64;
/**
 * The step between a region's consecutive item numbers, and how many of them hash to neighbouring buckets.
 */
const NUMBER_STEP = 1_024;
const RUN_LENGTH = 64;

/** Offsets in the header that precedes each record: three f64, three u32 and a flag. */
const FIELD = { number: 0, since: 8, lsn: 16, owner: 24, textStart: 28, end: 32, isUnindexed: 36 } as const;
const HEADER_BYTES = 37;

interface Slab {
  readonly id: number;
  readonly bytes: Buffer;
  /** A view of the record headers. They are inside `bytes`, unless the slab is one large record. */
  readonly view: DataView;
  readonly isLarge: boolean;
  used: number;
  /** Counts of live entries, by owner. */
  readonly live: Map<number, number>;
  /** A reader may still have a view of it, so its memory must not be reused. */
  isLent: boolean;
  /** The offsets of deleted records, by the room that they took. A lent slab has none. */
  readonly holes: Map<number, number[]>;
}

interface Place {
  readonly slab: Slab;
  readonly at: number;
}

/**
 * Document records by owner (a partition) and item number. They are appended to slabs outside the JavaScript
 * heap, so the garbage collector sees no object per item. The oldest slab is evicted first.
 *
 * A new record fills the hole of a deleted one if it can. Otherwise updates would keep allocating slabs, and
 * V8 answers new buffers with major collections.
 */
export class DocumentCache {
  readonly #bytesMax: number;
  readonly #slabBytes: number;
  readonly #addresses: HintTable;
  readonly #slabs = new Map<number, Slab>();
  /** Evicted slabs are reused, because allocating buffers triggers major collections (decision 007). */
  readonly #free: Buffer[] = [];
  /** By the room of a hole: the slabs that have one. */
  readonly #withHoles = new Map<number, Set<Slab>>();
  readonly #copies = new ByteSlabs();
  #filling: Slab | undefined;
  /** A scan finds many records in one slab. */
  #lastFound: Slab | undefined;
  #oldestId = 1;
  #nextId = 1;
  #bytes = 0;
  #misses = 0;

  constructor(bytesMax: number) {
    this.#addresses = new HintTable(bytesMax * ADDRESSES_SHARE);
    this.#bytesMax = bytesMax * (1 - ADDRESSES_SHARE);
    this.#slabBytes = Math.min(SLAB_BYTES_MAX, Math.floor(this.#bytesMax / SLABS_MIN));
  }

  get bytes(): number {
    return this.#bytes;
  }

  /**
   * The document, unless it was cached with a `since` after `asOf`. A view saves a copy, but keeps its whole
   * slab in memory for as long as the caller keeps it, and no hole of that slab is filled again.
   */
  get(owner: number, number: Incarnation, asOf: number, as: 'view' | 'copy'): StoredDocument | undefined {
    const found = this.#find(owner, number);
    if (found === undefined) return undefined;
    const { slab, at } = found;
    const { view, bytes, isLarge } = slab;
    if (view.getFloat64(at + FIELD.since) > asOf) return undefined;
    const start = isLarge ? 0 : at + HEADER_BYTES;
    const end = view.getUint32(at + FIELD.end);
    const lsn = view.getFloat64(at + FIELD.lsn);
    if (as === 'copy' && !isLarge) {
      const copy = this.#copies.take(end - start);
      bytes.copy(copy, 0, start, end);
      return StoredDocument.of(number, copy, lsn);
    }
    if (!slab.isLent) this.#forgetHoles(slab);
    slab.isLent = true;
    const textStart = view.getUint32(at + FIELD.textStart);
    const isUnindexed = view.getUint8(at + FIELD.isUnindexed) === 1;
    return new StoredDocument(number, { bytes, start, textStart, end, isUnindexed }, lsn);
  }

  /** Whether `get` would find the document. */
  has(owner: number, number: Incarnation, asOf: number): boolean {
    const found = this.#find(owner, number);
    return found !== undefined && found.slab.view.getFloat64(found.at + FIELD.since) <= asOf;
  }

  /** Points `span` at the text of the document, until the cache next changes. False if `get` finds none. */
  locate(owner: number, number: Incarnation, asOf: number, span: TextSpan): boolean {
    const found = this.#find(owner, number);
    if (found === undefined) return false;
    const { slab, at } = found;
    const { view } = slab;
    span.bytes = slab.bytes;
    span.from = view.getUint32(at + FIELD.textStart);
    span.to = view.getUint32(at + FIELD.end);
    return view.getFloat64(at + FIELD.since) <= asOf;
  }

  /** Counts a miss, and says whether a document of `length` bytes is to be cached. */
  admits(length: number): boolean {
    if (this.#bytes + this.#slabBytes + length <= this.#bytesMax) return true;
    // The count is hashed, or a loop over the same items would always admit the same ones.
    return fmix32(++this.#misses) % MISSES_PER_ADMISSION === 0;
  }

  /** Whether `set` keeps a record of `length` bytes. */
  fits(length: number): boolean {
    return HEADER_BYTES + length <= this.#bytesMax / SLABS_MIN;
  }

  /** Whether `set` is sure to copy a record of this size. */
  copies({ length }: Uint8Array): boolean {
    return HEADER_BYTES + length <= this.#slabBytes * LARGE_SHARE;
  }

  /**
   * Copies a small document into a slab. A large record may be kept without a copy, so it must never change.
   */
  set(owner: number, { number, record, text, lsn, layout }: StoredDocument, since: number): void {
    this.delete(owner, number);
    if (!this.fits(record.length)) return;
    const length = HEADER_BYTES + record.length;
    const { slab, at } = this.copies(record) ? this.#placeFor(roomOf(length)) : this.#slabOf(record);
    const { view } = slab;
    const end = slab.isLarge ? record.length : at + length;
    view.setFloat64(at + FIELD.number, number);
    view.setFloat64(at + FIELD.since, since);
    view.setFloat64(at + FIELD.lsn, lsn);
    view.setUint32(at + FIELD.owner, owner);
    view.setUint32(at + FIELD.textStart, end - text.length);
    view.setUint32(at + FIELD.end, end);
    view.setUint8(at + FIELD.isUnindexed, layout.isUnindexed ? 1 : 0);
    if (!slab.isLarge) slab.bytes.set(record, at + HEADER_BYTES);
    slab.live.set(owner, (slab.live.get(owner) ?? 0) + 1);
    this.#addresses.set(hashOf(owner, number), slab.id * SLAB_BYTES_MAX + at);
  }

  delete(owner: number, number: Incarnation): void {
    const found = this.#find(owner, number);
    if (found === undefined) return;
    const { slab } = found;
    this.#addresses.delete(hashOf(owner, number));
    if (!slab.isLent && !slab.isLarge) this.#noteHole(found);
    const live = (slab.live.get(owner) ?? 0) - 1;
    if (live > 0) slab.live.set(owner, live);
    else this.#leave(slab, owner);
  }

  /** Frees the slabs that only `owner` uses. The owner must not be used again. */
  retire(owner: number): void {
    for (const slab of this.#slabs.values()) this.#leave(slab, owner);
  }

  #find(owner: number, number: Incarnation): Place | undefined {
    const address = this.#addresses.get(hashOf(owner, number));
    if (address === undefined) return undefined;
    const id = Math.floor(address / SLAB_BYTES_MAX);
    const slab = this.#lastFound?.id === id ? this.#lastFound : this.#slabs.get(id);
    if (slab === undefined) return undefined;
    this.#lastFound = slab;
    // As a double, the offset would deprecate the hidden class of every document's layout, and V8 would then
    // migrate each new layout at run time.
    const at = (address - slab.id * SLAB_BYTES_MAX) | 0;
    const { view } = slab;
    const isSame =
      view.getFloat64(at + FIELD.number) === number && view.getUint32(at + FIELD.owner) === owner;
    return isSame ? { slab, at } : undefined;
  }

  #leave(slab: Slab, owner: number): void {
    slab.live.delete(owner);
    if (slab.live.size === 0) this.#evict(slab);
  }

  #noteHole({ slab, at }: Place): void {
    const room = roomOf(slab.view.getUint32(at + FIELD.end) - at);
    const offsets = slab.holes.get(room);
    if (offsets !== undefined) offsets.push(at);
    else {
      slab.holes.set(room, [at]);
      this.#withHoles.set(room, (this.#withHoles.get(room) ?? new Set<Slab>()).add(slab));
    }
  }

  #forgetHoles(slab: Slab): void {
    for (const room of slab.holes.keys()) this.#withHoles.get(room)?.delete(slab);
    slab.holes.clear();
  }

  /** Holes fill in the order in which they came, so items that are updated in order stay neighbours. */
  #placeFor(room: number): Place {
    const slabs = this.#withHoles.get(room);
    for (const slab of slabs ?? []) {
      const offsets = slab.holes.get(room) ?? [];
      const at = offsets.shift();
      assert(at !== undefined && !slab.isLent, 'a listed slab has a hole that no reader can see');
      if (offsets.length === 0) {
        slab.holes.delete(room);
        slabs?.delete(slab);
      }
      return { slab, at };
    }
    const slab = this.#slabFor(room);
    slab.used += room;
    return { slab, at: slab.used - room };
  }

  #slabFor(length: number): Slab {
    if (this.#filling !== undefined && this.#filling.used + length <= this.#slabBytes) return this.#filling;
    this.#makeRoom(this.#slabBytes);
    const bytes = this.#free.pop() ?? Buffer.allocUnsafeSlow(this.#slabBytes);
    this.#filling = this.#add(bytes, new DataView(bytes.buffer), false);
    return this.#filling;
  }

  #slabOf(record: Buffer): Place {
    this.#makeRoom(record.length);
    const slab = this.#add(unsharedBytes(record), new DataView(new ArrayBuffer(HEADER_BYTES)), true);
    return { slab, at: 0 };
  }

  #makeRoom(length: number): void {
    while (this.#bytes + length > this.#bytesMax) {
      const oldest = this.#slabs.get(this.#oldestId++);
      if (oldest !== undefined) this.#evict(oldest);
    }
  }

  #add(bytes: Buffer, view: DataView, isLarge: boolean): Slab {
    const slab: Slab = {
      id: this.#nextId++,
      bytes,
      view,
      isLarge,
      used: 0,
      live: new Map(),
      isLent: false,
      holes: new Map(),
    };
    this.#slabs.set(slab.id, slab);
    this.#bytes += bytes.length;
    return slab;
  }

  #evict(slab: Slab): void {
    const { id, bytes, isLarge, isLent } = slab;
    this.#slabs.delete(id);
    this.#forgetHoles(slab);
    this.#bytes -= bytes.length;
    if (slab === this.#filling) this.#filling = undefined;
    if (slab === this.#lastFound) this.#lastFound = undefined;
    if (!isLent && !isLarge && this.#free.length < FREE_SLABS_MAX) this.#free.push(bytes);
  }
}

function roomOf(length: number): number {
  return (length + ROOM_STEP_BYTES - 1) & -ROOM_STEP_BYTES;
}

/** A region's consecutive items get neighbouring buckets, so the processor can prefetch them for a scan. */
function hashOf(owner: number, number: Incarnation): number {
  const place = (number / NUMBER_STEP) & (RUN_LENGTH - 1);
  const first = number - place * NUMBER_STEP;
  return neighbourOf(fmix32(first ^ fmix32(fmix32(owner) ^ (first / 2 ** 32))), place);
}
