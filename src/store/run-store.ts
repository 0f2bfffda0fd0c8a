/**
 * The store: each batch becomes one sorted run, and compactions keep the runs few. It needs no write-ahead
 * log and no memtable, because the region's log and its dirty items are those.
 */
import { assert, SerialQueue } from '../base/index.ts';
import { CooperativeScheduler, fileFolder, releaseSetAside } from '../runtime/index.ts';
import { BatchRecords } from './batch-records.ts';
import { Compactor } from './compaction/compactor.ts';
import { CompactionPolicy } from './compaction/policy.ts';
import type { RunFolder } from './files/run-folder.ts';
import { RunWriter } from './files/run-writer.ts';
import type { Manifest } from './manifest.ts';
import { lookUp } from './reads/lookup.ts';
import { RunSnapshot } from './reads/run-snapshot.ts';
import { RunSet } from './run-set.ts';
import { ALL_KEYS, type KeyRange, overlaps, replaced, select, totalBytes, within } from './runs.ts';
import { scanBatches } from './scan-batches.ts';
import { scrub } from './scrub.ts';
import {
  DamagedRangeError,
  type Store,
  type StoreBatch,
  StoreFailedError,
  type StoreFiles,
  type StoreSnapshot,
  type StoreWrite,
} from './store.ts';
import { StoreLife } from './store-life.ts';

const UNIT_BYTES = 1 << 20;
/** `clear` writes tombstones for less than this share of a unit, since many small cuts bloat the manifest. */
const CUT_SHARE_MIN = 1 / 16;

export interface RunStoreOptions {
  /** The scale of files and compactions. Default 1 MiB; the simulator compacts at a few kilobytes. */
  readonly unitBytes?: number | undefined;
  readonly onClosed?: () => Promise<void>;
}

export class RunStore implements Store {
  readonly files: StoreFiles;
  readonly #options: RunStoreOptions;
  readonly #unitBytes: number;
  readonly #life = new StoreLife();
  readonly #set: RunSet;
  readonly #compactor: Compactor;
  readonly #scheduler: CooperativeScheduler;
  /** Keeps batches and range deletions in the order of their calls. */
  readonly #writes = new SerialQueue();
  /** The size of the records that the tombstones of `clear` hide. */
  #hiddenBytes = 0;
  #closing: Promise<void> | undefined;

  /** Takes over `folder`, and closes it. */
  constructor(folder: RunFolder, manifest: Manifest, options: RunStoreOptions = {}) {
    const life = this.#life;
    this.#options = options;
    this.#unitBytes = options.unitBytes ?? UNIT_BYTES;
    this.#set = new RunSet(folder, life, manifest);
    this.#compactor = new Compactor(this.#set, life, new CompactionPolicy(this.#unitBytes));
    this.#scheduler = new CooperativeScheduler(folder.runtime);
    this.files = {
      damage: () => this.#set.damage.within(this.#set.runs),
      onDamage: (listener) => this.#set.damage.onGrown(listener),
      releaseSetAside: () =>
        this.#set.removed().then(() => releaseSetAside(fileFolder(folder.disk, folder.directory))),
      lackingBytes: () => life.lackingBytes,
      sizeOf: (from, to) => this.#sizeOf({ from, to }),
      compact: (from, to) => this.#compactor.request({ from, to }),
      settled: () => this.#compactor.settled().then(() => this.#set.removed()),
      scrub: (pace) => scrub(this.#set, pace),
    };
    this.#compactor.noteChange();
  }

  get(key: Uint8Array): Buffer | undefined {
    this.#life.check();
    try {
      return lookUp(this.#set.runs, key);
    } catch (error) {
      throw this.#set.failRead(error);
    }
  }

  async getMany(keys: readonly Uint8Array[]): Promise<(Buffer | undefined)[]> {
    const snapshot = this.snapshot();
    return snapshot.getMany(keys).finally(() => snapshot.close());
  }

  snapshot(): StoreSnapshot {
    this.#life.check();
    return new RunSnapshot(this.#set, this.#life);
  }

  async write(writes: readonly StoreWrite[]): Promise<void> {
    const batch = this.batch();
    for (const { key, value } of writes) batch.set(key, value);
    await batch.commit();
  }

  batch(): StoreBatch {
    this.#life.check();
    const records = new BatchRecords();
    let isEnded = false;
    const end = (): void => {
      assert(!isEnded, 'a batch ends once');
      isEnded = true;
    };
    return {
      set: (key, value) => {
        assert(!isEnded, 'a finished batch accepts no writes');
        records.set(key, value);
      },
      retract: (from, to) => records.retract({ from, to }),
      commit: async () => {
        end();
        this.#life.check();
        await this.#writes.take(() => this.#commit(records));
      },
      abandon: async () => {
        end();
        records.discard();
      },
    };
  }

  async clear(from: Uint8Array, to: Uint8Array): Promise<void> {
    this.#life.check();
    const range = { from: Buffer.from(from), to: Buffer.from(to) };
    await this.#writes.take(async () => {
      const isDamaged = this.files.damage().some((damage) => overlaps(damage, range));
      if (isDamaged || this.#sizeOf(range) >= CUT_SHARE_MIN * this.#unitBytes) return this.#cut(range);
      await this.#writeTombstones(range).catch((error: unknown) => {
        if (!(error instanceof DamagedRangeError)) throw error;
        return this.#cut(range);
      });
    });
  }

  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    await this.#life.end();
    await this.#writes.take(() => this.#compactor.stop());
    await this.#set.removed();
    this.#set.folder.close();
    await this.#options.onClosed?.();
  }

  async #commit(records: BatchRecords): Promise<void> {
    if (records.bytes === 0) return;
    try {
      const isAdmitted = await this.#compactor.admitsRun();
      await this.#set.addBatch(records.bytes, async (name) => {
        if (!isAdmitted)
          throw Object.assign(new StoreFailedError('no compaction has room'), { code: 'ENOSPC' });
        return records.writeTo(new RunWriter(this.#set.folder, name), this.#scheduler.begin(0));
      });
      this.#compactor.noteChange(records.bytes);
    } finally {
      records.discard();
    }
  }

  async #cut(range: KeyRange): Promise<void> {
    await this.#set.edit((runs) => {
      this.#compactor.noteDeletion(range);
      return replaced(runs, select(runs, range), []);
    });
    this.#compactor.noteChange();
  }

  async #writeTombstones(range: KeyRange): Promise<void> {
    const records = new BatchRecords();
    const snapshot = new RunSnapshot(this.#set, this.#life);
    try {
      for await (const pairs of scanBatches(snapshot, range)) {
        for (const [key, value] of pairs) {
          records.set(key, undefined);
          this.#hiddenBytes += key.length + value.length;
        }
      }
    } finally {
      await snapshot.close();
    }
    await this.#commit(records);
    if (this.#hiddenBytes < this.#unitBytes + totalBytes(this.#set.runs) / 8) return;
    this.#hiddenBytes = 0;
    this.#compactor.request(ALL_KEYS);
  }

  #sizeOf(range: KeyRange): number {
    this.#life.checkFailure();
    try {
      return totalBytes(this.#set.runs.flatMap(({ extents }) => within(extents, range)));
    } catch (error) {
      throw this.#life.fail(error);
    }
  }
}
