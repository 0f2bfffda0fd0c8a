import { ByteReader, ByteSlabs, ByteWriter } from '../../base/index.ts';
import type { Lsn } from '../../log/index.ts';
import { encodePutHead, type Incarnation, isSettled, type StoredPut } from '../../merge/index.ts';
import type { HeldItem } from '../codec/held-item.ts';
import type { ItemKey } from '../codec/item-key.ts';
import { readPut } from '../codec/put-record.ts';

/** An item stays unpacked if fewer than this many fit a slab: it would waste slab space, and save little. */
const PACKED_SHARE = 8;
const SLAB_BYTES_MAX = 64 << 10;
/** Under steady load slabs are freed as fast as they are taken, but a whole flush batch at a time. */
const FREE_SLABS_MAX = 128;

/** Memory that several items share. It is reused once all of them are released. */
interface Slab {
  readonly owner: PackedItems;
  readonly bytes: Buffer;
  used: number;
  live: number;
}

/** While V8 is marking, each new buffer can cost 5 to 10 ms, so unpacked copies share slabs too. */
const unpacked = new ByteSlabs();

/** The visible write, if it is the whole state of the item. */
export function settledPut({ state, visible }: HeldItem): StoredPut | undefined {
  return visible === state.siblings[0] && isSettled(state) ? visible : undefined;
}

/** The item whose whole state is one visible write. */
export function settledItem(key: ItemKey, visible: StoredPut, lsn: Lsn): HeldItem {
  return { key, state: { siblings: [visible], tombstones: [] }, visible, lsn };
}

/** A settled item, encoded into a slab. */
export class PackedItem {
  readonly incarnation: Incarnation;
  readonly lsn: Lsn;
  readonly #slab: Slab;
  readonly #start: number;
  readonly #end: number;

  /** Takes the slab's next `length` bytes. */
  constructor(incarnation: Incarnation, lsn: Lsn, slab: Slab, length: number) {
    this.incarnation = incarnation;
    this.lsn = lsn;
    this.#slab = slab;
    this.#start = slab.used;
    this.#end = slab.used + length;
    slab.used = this.#end;
    slab.live++;
  }

  /** The item in the format of `writePut`, as a view of the slab. */
  get record(): Buffer {
    return this.#slab.bytes.subarray(this.#start, this.#end);
  }

  /** Decodes a copy, which stays valid after the slab is reused. */
  unpack(key: ItemKey): HeldItem {
    const record = unpacked.take(this.#end - this.#start);
    record.set(this.record);
    return this.#read(key, record);
  }

  /** Decodes without a copy. The body is valid only until `release`. */
  view(key: ItemKey): HeldItem {
    return this.#read(key, this.record);
  }

  /** Gives up the item's space in the slab. */
  release(): void {
    const slab = this.#slab;
    if (--slab.live === 0) slab.owner.emptied(slab);
  }

  #read(key: ItemKey, record: Buffer): HeldItem {
    return settledItem(key, readPut(new ByteReader(record), this.incarnation), this.lsn);
  }
}

/**
 * Slab storage for dirty items, which may never be read. Unpacked, each would be a dozen objects that V8's
 * garbage collector visits repeatedly; packed, it is two or three.
 */
export class PackedItems {
  readonly #slabBytes: number;
  readonly #writer = new ByteWriter();
  #slab: Slab | undefined;
  /** Empty slabs. Discarding them would make old-generation garbage at the rate of the writes. */
  readonly #free: Slab[] = [];
  #slabs = 0;

  /** `bytesMax` is the memory budget, which limits the size of a slab. */
  constructor(bytesMax: number) {
    this.#slabBytes = Math.min(SLAB_BYTES_MAX, Math.floor(bytesMax / 16));
  }

  /** The total size of the slabs in use, however full they are. */
  get bytes(): number {
    return this.#slabs * this.#slabBytes;
  }

  /** Undefined if the item is large or not settled. */
  pack(item: HeldItem): PackedItem | undefined {
    const visible = settledPut(item);
    const bytesMax = this.#slabBytes / PACKED_SHARE;
    if (visible === undefined || visible.body.length > bytesMax) return undefined;
    encodePutHead(this.#writer.clear(), visible);
    const head = this.#writer.take();
    const length = head.length + visible.body.length;
    if (length > bytesMax) return undefined;
    const slab = this.#slabFor(length);
    slab.bytes.set(head, slab.used);
    slab.bytes.set(visible.body, slab.used + head.length);
    return new PackedItem(visible.incarnation, item.lsn, slab, length);
  }

  #slabFor(bytes: number): Slab {
    const slab = this.#slab;
    if (slab !== undefined && slab.used + bytes <= this.#slabBytes) return slab;
    // The current slab is full and all its items are released, so no later `release` would free it.
    if (slab?.live === 0) this.#setFree(slab);
    this.#slab = this.#free.pop() ?? {
      owner: this,
      bytes: Buffer.allocUnsafeSlow(this.#slabBytes),
      used: 0,
      live: 0,
    };
    this.#slabs++;
    return this.#slab;
  }

  #setFree(slab: Slab): void {
    this.#slabs--;
    if (this.#free.length === FREE_SLABS_MAX) return;
    slab.used = 0;
    this.#free.push(slab);
  }

  /** @internal */
  emptied(slab: Slab): void {
    if (slab !== this.#slab) this.#setFree(slab);
  }
}
