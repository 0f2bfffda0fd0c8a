import { ByteReader, ByteSlabs, ByteWriter } from '../../base/index.ts';
import type { Lsn } from '../../log/index.ts';
import { encodePutHead, type Incarnation, isSettled, type StoredPut } from '../../merge/index.ts';
import type { ItemKey } from '../codec/item-key.ts';
import { readPut } from '../codec/put-record.ts';
import type { HeldItem } from './item-cache.ts';

/** Larger writes would leave too much of a slab empty, and beside them a few objects hardly count. */
const PACKED_SHARE = 8;
const SLAB_BYTES_MAX = 64 << 10;
/** Under a steady load as many get free as are taken, those of a batch at a time. */
const FREE_SLABS_MAX = 64;

/** Memory that several items share; it is used again when the last of them is gone. */
interface Slab {
  readonly owner: PackedItems;
  readonly bytes: Buffer;
  used: number;
  live: number;
}

/** While V8 marks, each piece of memory of its own that is made may cost 5 to 10 ms: a scan makes few. */
const unpacked = new ByteSlabs();

/** The visible write, if it is the whole state of the item. */
export function settledPut({ state, visible }: HeldItem): StoredPut | undefined {
  return visible === state.siblings[0] && isSettled(state) ? visible : undefined;
}

/** The item whose whole state is one visible write. */
export function settledItem(key: ItemKey, visible: StoredPut, lsn: Lsn): HeldItem {
  return { key, state: { siblings: [visible], tombstones: [] }, visible, lsn };
}

/** A settled item in bytes. */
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

  /** As `writePut` writes it; a view of the slab. */
  get record(): Buffer {
    return this.#slab.bytes.subarray(this.#start, this.#end);
  }

  /** A copy: the slab will hold other items. */
  unpack(key: ItemKey): HeldItem {
    const record = unpacked.take(this.#end - this.#start);
    record.set(this.record);
    return this.#read(key, record);
  }

  /** No copy: its body holds until `release`. */
  view(key: ItemKey): HeldItem {
    return this.#read(key, this.record);
  }

  /** The item is kept no more. */
  release(): void {
    const slab = this.#slab;
    if (--slab.live === 0) slab.owner.emptied(slab);
  }

  #read(key: ItemKey, record: Buffer): HeldItem {
    return settledItem(key, readPut(new ByteReader(record), this.incarnation), this.lsn);
  }
}

/**
 * Where items stand that were written and may never be read. As objects each would be a dozen that the
 * collector looks at again and again for as long as they are kept; here two or three are left.
 */
export class PackedItems {
  readonly #slabBytes: number;
  readonly #writer = new ByteWriter();
  #slab: Slab | undefined;
  /** Empty ones: as garbage they would be as much as is written, and old enough to need major collections. */
  readonly #free: Slab[] = [];
  #slabs = 0;

  /** `bytesMax`: how much memory there is for them. */
  constructor(bytesMax: number) {
    this.#slabBytes = Math.min(SLAB_BYTES_MAX, Math.floor(bytesMax / 16));
  }

  /** Of all slabs in use, whatever still stands in them. */
  get bytes(): number {
    return this.#slabs * this.#slabBytes;
  }

  /** Undefined for an item that is more than one settled write, or large. */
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
    // One that is full and empty again will not be released any more.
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
