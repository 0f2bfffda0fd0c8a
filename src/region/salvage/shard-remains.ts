/** What is left in the folder of one shard that is not running: its log, its checkpoints and its store. */
import type { PartitionRecord } from '../../account/index.ts';
import { VersionVector } from '../../causality/index.ts';
import {
  createFileBlobStore,
  LogDamagedError,
  LogSurvey,
  type Lsn,
  type PartitionNumber,
  readEntries,
} from '../../log/index.ts';
import {
  type Checkpoint,
  CheckpointCatalog,
  holds,
  looseLsn,
  parseCheckpointName,
  STORE_FORMAT,
  storedLsn,
  storedPartitions,
  writeCheckpoint,
} from '../../partition/index.ts';
import { type Disk, type Runtime, setAsideName } from '../../runtime/index.ts';
import {
  DamagedRangeError,
  isShortage,
  LooseRuns,
  openStore,
  type Store,
  StoreFailedError,
} from '../../store/index.ts';
import { PIECE_BYTES } from '../storage/copy-blob.ts';
import { checkpointFolder } from '../storage/data-directory.ts';

const STORE_CACHE_BYTES = 16 << 20;

export interface ShardFolder {
  readonly runtime: Runtime;
  readonly disk: Disk;
  readonly paths: { readonly root: string; readonly log: string; readonly store: string };
  /** Is told of damaged files other than the log. */
  readonly warn: (line: string) => void;
}

/** A partition with the logs that it reads. */
export type Lineage = Pick<PartitionRecord, 'number' | 'ancestors' | 'range'>;

export const logsOf = ({ ancestors = [], number }: Lineage): PartitionNumber[] => [...ancestors, number];

export class ShardRemains {
  readonly folder: ShardFolder;
  readonly log: LogSurvey;
  readonly catalog: CheckpointCatalog;
  #store: Store | undefined;
  #loose: Promise<LooseRuns[]> | undefined;

  private constructor(folder: ShardFolder, log: LogSurvey, catalog: CheckpointCatalog) {
    this.folder = folder;
    this.log = log;
    this.catalog = catalog;
  }

  static async open(folder: ShardFolder): Promise<ShardRemains> {
    const { runtime, disk, paths, warn } = folder;
    const blobs = createFileBlobStore(disk, checkpointFolder(paths.root));
    const onDamage = ({ message }: Error) => warn(`the checkpoint ${message}`);
    const catalog = new CheckpointCatalog(blobs, onDamage, runtime.compression);
    await catalog.load();
    return new ShardRemains(folder, await LogSurvey.of(disk, paths.log), catalog);
  }

  /** The result of `use`; undefined if the store is missing, or `use` meets damage in it. */
  async withStore<T>(use: (store: Store) => Promise<T>): Promise<T | undefined> {
    const { runtime, disk, paths, warn } = this.folder;
    if (this.#store === undefined && (await disk.list(paths.store)).length === 0) return undefined;
    try {
      const settings = { formatVersion: STORE_FORMAT, cacheBytes: STORE_CACHE_BYTES };
      this.#store ??= await openStore({ runtime, disk, directory: paths.store, warn, ...settings });
      return await use(this.#store);
    } catch (error) {
      const isDamage = error instanceof StoreFailedError || error instanceof DamagedRangeError;
      if (!isDamage || isShortage(error)) throw error;
      warn(error.message);
      if (error instanceof StoreFailedError) await this.close();
      return undefined;
    }
  }

  /** The numbers of all partitions that have left anything here. */
  async partitions(): Promise<Set<PartitionNumber>> {
    const stored = (await this.withStore(storedPartitions)) ?? [];
    return new Set([...this.log.partitions(), ...this.catalog.partitions(), ...stored]);
  }

  /** Undefined if the store cannot tell. */
  storedLsn(number: PartitionNumber): Promise<Lsn | undefined> {
    return this.withStore(async (store) => storedLsn(store, number));
  }

  /** Each group of run files, with the partition's last entry in it, or 0. It reads them all. */
  async looseRuns(number: PartitionNumber): Promise<{ readonly runs: LooseRuns; readonly lsn: Lsn }[]> {
    this.#loose ??= LooseRuns.in(this.folder.disk, this.folder.paths.store);
    const found = [];
    for (const runs of await this.#loose) found.push({ runs, lsn: await looseLsn(runs, number) });
    return found;
  }

  /** The files of a partition's and its ancestors' checkpoints, also those that are damaged or set aside. */
  async checkpointFiles(lineage: Lineage): Promise<{ readonly name: string; readonly lsn: Lsn }[]> {
    return (await this.catalog.blobs.list()).flatMap((name) => {
      const parts = parseCheckpointName(setAsideName(name)?.original ?? name);
      const isOwn = parts?.stage === 'checkpoint' && logsOf(lineage).includes(parts.partition);
      return isOwn ? { name, lsn: parts.lsn } : [];
    });
  }

  /** The first and the last LSN of a partition's log, counted with the logs of its ancestors. */
  extent(lineage: Lineage): { readonly head: Lsn; readonly tail: Lsn } {
    let [head, tail] = [1, 0];
    for (const number of logsOf(lineage)) {
      if (this.log.head(number) > 1) head = tail + this.log.head(number);
      tail += this.log.tail(number);
    }
    return { head, tail };
  }

  /** The entries from `first` to the tail, in batches. A lost entry is a batch without entries. */
  async *entries(
    lineage: Pick<Lineage, 'number' | 'ancestors'>,
    first: Lsn,
  ): AsyncGenerator<{ readonly lsn: Lsn; readonly entries: Uint8Array[] }> {
    let before = 0;
    for (const number of [...(lineage.ancestors ?? []), lineage.number]) {
      for (let own = Math.max(1, first - before); own <= this.log.tail(number);) {
        // A batch also fails if one of its entries shares chunks with a lost one.
        const entries = (await this.#read(number, own, PIECE_BYTES)) ?? (await this.#read(number, own, 1));
        yield { lsn: before + own, entries: entries ?? [] };
        own += entries?.length ?? 1;
      }
      before += this.log.tail(number);
    }
  }

  async #read(number: PartitionNumber, lsn: Lsn, bytesMax: number): Promise<Uint8Array[] | undefined> {
    try {
      return await readEntries(this.log, number, lsn, bytesMax);
    } catch (error) {
      if (!(error instanceof LogDamagedError)) throw error;
      return undefined;
    }
  }

  /** The checkpoints of a partition and its ancestors from `lsn` on, oldest first. Some may be damaged. */
  checkpoints(lineage: Lineage, lsn: Lsn): Checkpoint[] {
    const all = logsOf(lineage).flatMap((number) => this.catalog.of(number));
    return all.filter(({ position }) => position.lsn >= lsn);
  }

  async firstIntact(checkpoints: readonly Checkpoint[]): Promise<Checkpoint | undefined> {
    for (const checkpoint of checkpoints) if (await this.catalog.verify(checkpoint)) return checkpoint;
    return undefined;
  }

  /** Writes a checkpoint of what the store has, and verifies it. Undefined if the store is damaged. */
  async checkpointStore(lineage: Lineage): Promise<Checkpoint | undefined> {
    const { number, range } = lineage;
    const { catalog } = this;
    const known = catalog.of(number);
    await this.withStore((store) =>
      writeCheckpoint({
        runtime: this.folder.runtime,
        store,
        catalog,
        partition: { number, holds: (key) => holds(range, key), demandOpen: () => undefined },
        log: undefined,
        stable: new VersionVector(),
        turn: async () => undefined,
      }),
    );
    return this.firstIntact(catalog.of(number).filter((checkpoint) => !known.includes(checkpoint)));
  }

  async close(): Promise<void> {
    const store = this.#store;
    this.#store = undefined;
    await store?.close();
  }
}
