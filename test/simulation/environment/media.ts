import {
  type BlobStore,
  createFileBlobStore,
  createMemoryLog,
  type Log,
  type MemoryLog,
  type MemoryMedium,
  openFileLog,
  type UnsyncedFate,
} from '../../../src/log/index.ts';
import type { SeededRandom } from './seeded-random.ts';
import { SimulatedDisk } from './simulated-disk.ts';
import type { SimulatedMachine } from './simulated-runtime.ts';
import { SimulatedStore } from './simulated-store.ts';

const FATES: readonly UnsyncedFate[] = ['lost', 'torn', 'kept'];
const SYNC_MS_MAX = 10;
/** Small, so that segments end, are trimmed and are found again. */
const SEGMENT_BYTES = 64 << 10;
/** Small, so that old entries are read from the disk. */
const TAIL_CACHE_BYTES = 16 << 10;

/** What a region's machine keeps when the power goes, or its process ends. */
interface Medium {
  /** What faults can strike at; undefined when there is none. */
  readonly disk: SimulatedDisk | undefined;
  mount(machine: SimulatedMachine): Promise<Log>;
  /** What became of the writes that were not synced, if there were any. */
  crash(): UnsyncedFate[];
  /** A copy of what is safe now. */
  copy(): Medium;
}

/** A log in memory, which loses, tears or keeps the last group as a whole. */
class LogMedium implements Medium {
  readonly disk = undefined;
  readonly #random: SeededRandom;
  #log: MemoryMedium | undefined;
  #mounted: MemoryLog | undefined;

  constructor(random: SeededRandom, log?: MemoryMedium) {
    this.#random = random;
    this.#log = log;
  }

  async mount(machine: SimulatedMachine): Promise<Log> {
    const syncMs = this.#random.between(0, SYNC_MS_MAX);
    const medium = this.#log === undefined ? {} : { medium: this.#log };
    const log = createMemoryLog({ runtime: machine, syncMs, ...medium });
    this.#mounted = log;
    this.#log = log.medium;
    return log;
  }

  crash(): UnsyncedFate[] {
    if (this.#mounted === undefined) return [];
    const fate = this.#random.pick(FATES);
    return this.#mounted.powerLoss(fate) ? [fate] : [];
  }

  copy(): LogMedium {
    return new LogMedium(this.#random.split('copy'), this.#log?.copy());
  }
}

/** The file log, over a disk that keeps what was synced and any part of the rest. */
class DiskMedium implements Medium {
  readonly disk: SimulatedDisk;

  constructor(disk: SimulatedDisk) {
    this.disk = disk;
  }

  static empty(random: SeededRandom): DiskMedium {
    const latency = { readMs: [0, 2], writeMs: [0, 2], syncMs: [0, SYNC_MS_MAX] } as const;
    return new DiskMedium(new SimulatedDisk({ random: () => random.next(), latency }));
  }

  async mount(machine: SimulatedMachine): Promise<Log> {
    const disk = this.disk.mount(machine);
    const log = await openFileLog({
      disk,
      directory: 'log',
      runtime: machine,
      segmentBytes: SEGMENT_BYTES,
      tailCacheBytes: TAIL_CACHE_BYTES,
      hasRoomForSpares: () => true,
    });
    return log;
  }

  crash(): UnsyncedFate[] {
    return this.disk.crash();
  }

  copy(): DiskMedium {
    return new DiskMedium(this.disk.copy());
  }
}

/** What outlives the processes of all regions, by region. */
export class Media {
  readonly #options: { readonly random: SeededRandom; readonly hasFileLogs: boolean };
  /** Apart from the log's disk, since logs in memory have none. */
  readonly #checkpointDisks = new Map<string, SimulatedDisk>();
  readonly #stores = new Map<string, SimulatedStore>();
  readonly #media = new Map<string, Medium>();
  /** How often crashes met writes that were not synced, by what became of those. */
  readonly counts = new Map<string, number>();

  constructor(options: { readonly random: SeededRandom; readonly hasFileLogs: boolean }) {
    this.#options = options;
  }

  of(region: string): Medium {
    let medium = this.#media.get(region);
    if (medium === undefined) {
      const chance = this.#options.random.split(region);
      medium = this.#options.hasFileLogs ? DiskMedium.empty(chance) : new LogMedium(chance);
      this.#media.set(region, medium);
    }
    return medium;
  }

  store(region: string): SimulatedStore {
    if (!this.#stores.has(region))
      this.#stores.set(region, new SimulatedStore(this.#options.random.split(`${region} store`)));
    return this.#stores.get(region);
  }

  loseStore(region: string): void {
    this.#stores.delete(region);
  }

  checkpointDisk(region: string): SimulatedDisk {
    const disk =
      this.#checkpointDisks.get(region) ??
      DiskMedium.empty(this.#options.random.split(`${region} checkpoints`)).disk;
    this.#checkpointDisks.set(region, disk);
    return disk;
  }

  blobs(region: string, machine: SimulatedMachine): BlobStore {
    return createFileBlobStore(this.checkpointDisk(region).mount(machine), 'checkpoints');
  }

  crash(region: string): void {
    this.#checkpointDisks.get(region)?.crash();
    const count = (name: string) => this.counts.set(name, (this.counts.get(name) ?? 0) + 1);
    for (const fate of this.of(region).crash())
      count(`unsynced writes ${fate}, ${this.#options.hasFileLogs ? 'file' : 'memory'} log`);
    for (const fate of this.store(region).disk.crash()) count(`unsynced writes ${fate}, store`);
    if (this.store(region).damage === 'found') count('stores found damaged');
  }

  /** Copies what is safe now; what it returns puts that in the place of what the region has. */
  copy(region: string): () => void {
    const copy = this.of(region).copy();
    const checkpoints = this.checkpointDisk(region).copy();
    return () => {
      this.loseStore(region);
      this.#media.set(region, copy);
      this.#checkpointDisks.set(region, checkpoints);
    };
  }

  /** From now on the region has an empty one. */
  lose(region: string): void {
    this.loseStore(region);
    this.#media.delete(region);
    this.#checkpointDisks.delete(region);
  }
}
