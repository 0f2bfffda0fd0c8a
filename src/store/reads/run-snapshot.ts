/** Snapshots and their cursors. A snapshot is a pinned list of runs, until it is closed or meets damage. */
import { assert } from '../../base/index.ts';
import type { Disk } from '../../runtime/index.ts';
import { copyOf, keyOf } from '../files/record.ts';
import { describeRuns, type RunsDescription } from '../run-descriptions.ts';
import type { RunSet, Version } from '../run-set.ts';
import { type KeyRange, totalBytes, within } from '../runs.ts';
import { type ScanRange, type StoreCursor, StoreDamagedError, type StoreSnapshot } from '../store.ts';
import type { StoreLife } from '../store-life.ts';
import { lookUp, lookUpMany, nextTurn } from './lookup.ts';
import { MergingReader } from './merging-reader.ts';

type Pair = [key: Buffer, value: Buffer];

interface Loan {
  readonly description: RunsDescription;
  readonly disk: Disk;
  /** About how much of the files lies in the range. */
  readonly bytes: number;
}

/** A cursor yields to the event loop after this many keys, deleted ones included. */
const KEYS_PER_TURN = 512;

export class RunSnapshot implements StoreSnapshot {
  readonly #set: RunSet;
  readonly #life: StoreLife;
  readonly #version: Version;
  /** The snapshot itself until it is closed, and its reads in flight. */
  #users = 1;
  #cursors = 0;
  #isClosed = false;
  /** The error of its first failed read. Every later read gets it too. */
  #failure: Error | undefined;

  constructor(set: RunSet, life: StoreLife) {
    this.#set = set;
    this.#life = life;
    this.#version = set.pin();
    life.enter();
  }

  get(key: Uint8Array): Buffer | undefined {
    this.#check();
    try {
      return lookUp(this.#version.runs, key);
    } catch (error) {
      throw this.#fail(error);
    }
  }

  getMany(keys: readonly Uint8Array[]): Promise<(Buffer | undefined)[]> {
    return this.#read(() => lookUpMany(this.#set.folder, this.#version.runs, keys));
  }

  scan(range: ScanRange): StoreCursor {
    this.#check();
    this.#cursors += 1;
    const reader = new MergingReader(this.#version.runs, range);
    let reading: Promise<Pair[]> | undefined;
    let isClosed = false;
    return {
      next: async (count) => {
        assert(!isClosed, 'a closed cursor is not read');
        assert(reading === undefined, 'a cursor takes one call at a time');
        reading = this.#read(() => this.#nextPairs(reader, count));
        try {
          return await reading;
        } finally {
          reading = undefined;
        }
      },
      close: async () => {
        if (isClosed) return;
        isClosed = true;
        await reading?.catch(() => undefined);
        reader.close();
        this.#cursors -= 1;
      },
    };
  }

  /** Runs work that reads a range from the files by itself. Only damage counts as a failure of the store. */
  async lend<T>(range: KeyRange, work: (loan: Loan) => Promise<T>): Promise<T> {
    this.#check();
    const { folder } = this.#set;
    this.#users += 1;
    try {
      const { runs } = this.#version;
      const bytes = totalBytes(runs.flatMap(({ extents }) => within(extents, range)));
      const result = await work({ description: describeRuns(folder, runs, range), disk: folder.disk, bytes });
      // A failed store pins no file.
      this.#life.checkFailure();
      return result;
    } catch (error) {
      throw error instanceof StoreDamagedError ? this.#fail(error) : error;
    } finally {
      this.#leave();
    }
  }

  async close(): Promise<void> {
    if (this.#isClosed) return;
    const hasFailed = this.#failure !== undefined || this.#life.hasFailed;
    assert(this.#cursors === 0 || hasFailed, 'cursors are closed before their snapshot');
    this.#isClosed = true;
    if (this.#failure === undefined) this.#leave();
  }

  /** Lets go of the runs, so that a caller which does not close the snapshot after an error pins nothing. */
  #fail(error: unknown): Error {
    const failure = this.#set.failRead(error);
    if (this.#failure === undefined && !this.#isClosed) this.#leave();
    this.#failure ??= failure;
    return failure;
  }

  /** Yields at least once, so that a caller's loop cannot hold the event loop. */
  async #nextPairs(reader: MergingReader, count: number): Promise<Pair[]> {
    const pairs: Pair[] = [];
    for (let keysLeft = 0; pairs.length < count; keysLeft = copySome(reader, pairs, count, keysLeft)) {
      if (keysLeft === 0) await nextTurn(this.#set.folder.runtime);
      keysLeft ||= KEYS_PER_TURN;
      if ((reader.current ?? (await reader.read())) === undefined) break;
    }
    return pairs;
  }

  async #read<T>(work: () => Promise<T>): Promise<T> {
    this.#check();
    this.#users += 1;
    try {
      return await work();
    } catch (error) {
      throw this.#fail(error);
    } finally {
      this.#leave();
    }
  }

  #leave(): void {
    if (--this.#users > 0) return;
    // A failed store may be closed by now, and a rebuilt one may have files of the same names.
    if (!this.#life.hasFailed) this.#set.unpin(this.#version);
    this.#life.leave();
  }

  #check(): void {
    this.#life.checkFailure();
    if (this.#failure !== undefined) throw this.#failure;
    assert(!this.#isClosed, 'a closed snapshot is not read');
  }
}

/** Passes up to `keysMax` keys that are in memory, and returns how many of those are left. */
function copySome(reader: MergingReader, pairs: Pair[], count: number, keysMax: number): number {
  let keysLeft = keysMax;
  for (let record = reader.current; record && keysLeft > 0 && pairs.length < count; record = reader.current) {
    if (!record.isTombstone) pairs.push([keyOf(record), copyOf(record.bytes, record.valueAt, record.end)]);
    reader.advance();
    keysLeft -= 1;
  }
  return keysLeft;
}
