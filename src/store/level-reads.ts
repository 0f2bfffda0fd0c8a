/**
 * Lookups, snapshots and cursors of the store on disk. Each read passes the ReadVerifier.
 *
 * LevelDB (the *engine*) does not verify the checksums of the blocks that it reads, so the verifier does that
 * for the keys of each read. Every value also has a checksum of its own, which `fromStored` checks and
 * removes. Any error fails the whole store (`life.fail`), which is then reopened or rebuilt from the log.
 */
import type { ClassicLevel } from 'classic-level';
import { assert, compareBytes } from '../base/index.ts';
import type { EngineSnapshot, EngineSnapshots } from './engine-snapshots.ts';
import { asDamage } from './level-errors.ts';
import type { KeySpan, ReadVerifier } from './read-verifier.ts';
import type { ScanRange, StoreCursor, StoreSnapshot } from './store.ts';
import type { StoreLife } from './store-life.ts';
import { fromStored } from './stored-value.ts';
import { RESERVED } from './write-marks.ts';

/**
 * The bytes that one call into the engine may gather for a cursor. The default fits only a few items, whereas
 * a call that returns thousands allocates all their buffers in one turn of the event loop.
 */
const CURSOR_BYTES = 128 << 10;
export const ENCODINGS = { keyEncoding: 'buffer', valueEncoding: 'buffer' } as const;

export type Level = ClassicLevel<Uint8Array, Uint8Array>;
type SnapshotOptions = typeof ENCODINGS & { readonly snapshot: ReturnType<Level['snapshot']> };

export interface LevelParts {
  readonly level: Level;
  readonly life: StoreLife;
  readonly verifier: ReadVerifier;
  /** The open snapshots. */
  readonly snapshots: Set<StoreSnapshot>;
  readonly engineSnapshots: EngineSnapshots;
}

export function readOne(
  { level, life, verifier }: LevelParts,
  key: Uint8Array,
  options?: SnapshotOptions,
): Buffer | undefined {
  try {
    const read = () => (options === undefined ? level.getSync(key) : level.getSync(key, options));
    return fromStoredIfAny(key, verifier.get(key, read));
  } catch (error) {
    throw life.fail(asDamage(error));
  }
}

async function readMany(
  { level, life, verifier }: LevelParts,
  keys: readonly Uint8Array[],
  options: SnapshotOptions,
): Promise<(Buffer | undefined)[]> {
  try {
    // The engine does not change the list.
    const stored = await verifier.getMany(keys, () => level.getMany(keys as Uint8Array[], options));
    return keys.map((key, index) => fromStoredIfAny(key, stored[index]));
  } catch (error) {
    throw life.fail(asDamage(error));
  }
}

function fromStoredIfAny(key: Uint8Array, stored: Uint8Array | undefined): Buffer | undefined {
  return stored === undefined ? undefined : fromStored(key, stored as Buffer);
}

export class LevelSnapshot implements StoreSnapshot {
  readonly #parts: LevelParts;
  /** One object for all reads: the engine clones options that lack the encodings. */
  readonly #options: SnapshotOptions;
  readonly #taken: EngineSnapshot;
  readonly #cursors = new Set<StoreCursor>();
  readonly #lookups = new Set<Promise<unknown>>();
  #isClosed = false;

  constructor(parts: LevelParts) {
    this.#parts = parts;
    this.#taken = parts.engineSnapshots.take();
    this.#options = { keyEncoding: 'buffer', valueEncoding: 'buffer', snapshot: this.#taken.snapshot };
    parts.life.enter();
    parts.snapshots.add(this);
  }

  get(key: Uint8Array): Buffer | undefined {
    this.#check();
    return readOne(this.#parts, key, this.#options);
  }

  async getMany(keys: readonly Uint8Array[]): Promise<(Buffer | undefined)[]> {
    this.#check();
    const lookup = readMany(this.#parts, keys, this.#options);
    this.#lookups.add(lookup);
    return lookup.finally(() => this.#lookups.delete(lookup));
  }

  scan(range: ScanRange): StoreCursor {
    this.#check();
    const high = compareBytes(range.to, RESERVED) < 0 ? range.to : RESERVED;
    const span = { low: range.from, high, reverse: range.reverse === true };
    const cursor: StoreCursor = new LevelCursor(this.#parts, this.#options, span, () =>
      this.#cursors.delete(cursor),
    );
    this.#cursors.add(cursor);
    return cursor;
  }

  async close(): Promise<void> {
    if (this.#isClosed) return;
    assert(
      this.#cursors.size === 0 || this.#parts.life.hasFailed,
      'cursors are closed before their snapshot',
    );
    this.#isClosed = true;
    for (const cursor of this.#cursors) await cursor.close();
    if (this.#lookups.size > 0) await Promise.allSettled(this.#lookups);
    await this.#parts.engineSnapshots.release(this.#taken);
    this.#parts.snapshots.delete(this);
    this.#parts.life.leave();
  }

  #check(): void {
    this.#parts.life.checkFailure();
    assert(!this.#isClosed, 'a closed snapshot is not read');
  }
}

class LevelCursor implements StoreCursor {
  readonly #parts: LevelParts;
  readonly #options: SnapshotOptions;
  readonly #onClose: () => void;
  /** Created after the first verification, because creating it opens tables. */
  #iterator: ReturnType<Level['iterator']> | undefined;
  /** What remains of the range; undefined at its end. */
  #rest: KeySpan | undefined;
  #reading: Promise<unknown> | undefined;
  #isClosed = false;

  constructor(parts: LevelParts, options: SnapshotOptions, span: KeySpan, onClose: () => void) {
    this.#parts = parts;
    this.#options = options;
    this.#rest = span;
    this.#onClose = onClose;
  }

  async next(count: number): Promise<[key: Buffer, value: Buffer][]> {
    this.#parts.life.checkFailure();
    assert(!this.#isClosed, 'a closed cursor is not read');
    assert(this.#reading === undefined, 'a cursor takes one call at a time');
    const reading = this.#read(count);
    this.#reading = reading;
    try {
      return await reading;
    } catch (error) {
      throw this.#parts.life.fail(asDamage(error));
    } finally {
      this.#reading = undefined;
    }
  }

  /** A call of the iterator stops at its count, after CURSOR_BYTES, or at the end of the range. */
  async #read(count: number): Promise<[Buffer, Buffer][]> {
    const { level, verifier } = this.#parts;
    const pairs: [Buffer, Buffer][] = [];
    while (this.#rest !== undefined && pairs.length < count) {
      const { low, high, reverse } = this.#rest;
      const records = count - pairs.length;
      await verifier.verifySpan(this.#rest, { records, bytes: CURSOR_BYTES });
      this.#iterator ??= level.iterator({
        ...this.#options,
        gte: low,
        lt: high,
        reverse,
        fillCache: true,
        highWaterMarkBytes: CURSOR_BYTES,
      });
      const more = (await this.#iterator.nextv(records)) as [Buffer, Buffer][];
      let bytes = 0;
      for (const pair of more) {
        bytes += pair[0].length + pair[1].length;
        pair[1] = fromStored(pair[0], pair[1]);
        pairs.push(pair);
      }
      const last = more.length < records && bytes < CURSOR_BYTES ? undefined : more.at(-1)?.[0];
      const below = last && { low, high: last, reverse };
      const above = last && { low: last, high, reverse };
      // Deleted records can take the iterator beyond what was verified ahead.
      await verifier.verifySpan((reverse ? above : below) ?? this.#rest);
      this.#rest = reverse ? below : above;
    }
    return pairs;
  }

  async close(): Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = true;
    try {
      await this.#reading?.catch(() => undefined);
      await this.#iterator?.close();
    } finally {
      this.#onClose();
    }
  }
}
