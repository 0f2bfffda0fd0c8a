import { createCipheriv } from 'node:crypto';
import type { Cancel, Disk, DiskFile, Runtime } from '../../runtime/index.ts';
import { storeBytes } from '../../store/index.ts';

const MIB = 1 << 20;
/**
 * With less room, a disk counts as full. The rest is for work already accepted: log segments, flushes,
 * compactions.
 */
export const HEADROOM_BYTES = 64 * MIB;
/** For the small files that every start writes. */
const START_BYTES = MIB;
/** For the logs. The size of the stores comes on top, since a compaction writes before it deletes. */
const WORK_BYTES_MIN = 4 * MIB;
const WORK_BYTES_MAX = HEADROOM_BYTES;
const KEEP_MS = 1000;
/** With this much room a disk is unlikely to fill within seconds, so it is measured less often. */
export const AMPLE_BYTES = 4096 * MIB;
const AMPLE_KEEP_MS = 10_000;

type Part = 'start' | 'work';

/**
 * Two files that reserve space for when something else has filled the disk. To *spend* a file is to truncate
 * it. A start can spend both, a deletion only `work`. Any process of the server can spend them; one process
 * creates them.
 */
export class DiskReserve {
  readonly #disk: Disk;
  readonly #data: string;
  /** The free space when the stores were last measured. */
  #measuredAtBytes = Number.NEGATIVE_INFINITY;

  /** `data`: the folder of a server or cluster node. */
  constructor(disk: Disk, data: string) {
    this.#disk = disk;
    this.#data = data;
  }

  /**
   * The room for writes, given the free space. Half of the reserve counts as headroom. A spent reserve counts
   * against it, or new writes would take the space that it has freed.
   */
  async roomBytes(freeBytes: number): Promise<number> {
    const held = await this.#with('work', (file) => file.size());
    return freeBytes + (held === 0 ? -WORK_BYTES_MAX : (held ?? 0)) / 2;
  }

  /** Frees each part that is larger than the free space, on a full disk. */
  async spend(purpose: 'start' | 'deletion'): Promise<void> {
    for (const part of purpose === 'start' ? (['work', 'start'] as const) : (['work'] as const)) {
      const freeBytes = await this.#freeBytes();
      if (freeBytes >= HEADROOM_BYTES || (await this.roomBytes(freeBytes)) >= HEADROOM_BYTES) return;
      await this.#with(part, async (file) => {
        if (freeBytes < (await file.size())) await file.truncate(0);
      });
    }
  }

  /**
   * Creates the reserve in the background, and recreates it when there is room. Returns a function that stops
   * that.
   */
  keep(runtime: Pick<Runtime, 'after'>): () => Promise<void> {
    let cancel: Cancel | undefined;
    let running: Promise<void>;
    const run = (step: () => Promise<void>) => {
      running = step()
        // The disk may have filled up meanwhile. The next round tries again.
        .catch(() => undefined)
        .then(() => {
          const pauseMs = this.#measuredAtBytes > AMPLE_BYTES ? AMPLE_KEEP_MS : KEEP_MS;
          cancel = runtime.after(pauseMs, () => run(() => this.adjust()));
        });
    };
    // Begin with the small file only, so that a short-lived server never writes the large one.
    run(async () => this.#keepStart(await this.#freeBytes()));
    return () => running.then(() => cancel?.());
  }

  /** Brings the reserve to the size that the stores call for, as far as there is room. */
  async adjust(): Promise<void> {
    const freeBytes = await this.#freeBytes();
    if (!Number.isFinite(freeBytes) || Math.abs(freeBytes - this.#measuredAtBytes) < MIB / 4) return;
    await this.#keepStart(freeBytes);
    const stored = await storeBytes(this.#data, WORK_BYTES_MAX - WORK_BYTES_MIN);
    const wanted = WORK_BYTES_MIN + MIB * Math.floor(stored / MIB);
    const held = (await this.#with('work', (file) => file.size())) ?? 0;
    const leftBytes = freeBytes + held - wanted;
    // Deletions may need a spent reserve for as long as the disk is full.
    const fits = held === 0 ? leftBytes + wanted / 2 >= HEADROOM_BYTES : leftBytes >= HEADROOM_BYTES / 2;
    // A store's size swings with every compaction, which the reserve should not follow.
    if (wanted > held ? fits : wanted < held / 2) await this.#resize('work', wanted);
    this.#measuredAtBytes = freeBytes;
  }

  async #keepStart(freeBytes: number): Promise<void> {
    const held = (await this.#with('start', (file) => file.size())) ?? 0;
    if (held < START_BYTES && freeBytes >= 2 * START_BYTES) await this.#resize('start', START_BYTES);
  }

  async #resize(part: Part, bytes: number): Promise<void> {
    const path = this.#pathOf(part);
    const file = await this.#disk.open(path, 'write').catch(() => this.#disk.open(path, 'create'));
    try {
      const size = await file.size();
      if (size >= bytes) return await file.truncate(bytes);
      // A file system that compresses would allocate nothing for zeros.
      const noise = createCipheriv('aes-128-ctr', Buffer.alloc(16), Buffer.alloc(16)).update(
        Buffer.alloc(MIB),
      );
      for (let at = size - (size % MIB); at < bytes; at += MIB) await file.write(at, [noise]);
    } finally {
      await file.close();
    }
  }

  /** Undefined if the file is missing or unusable: a server runs without a reserve too. */
  async #with<T>(part: Part, use: (file: DiskFile) => Promise<T>): Promise<T | undefined> {
    try {
      const file = await this.#disk.open(this.#pathOf(part), 'write');
      return await use(file).finally(() => file.close());
    } catch {
      return undefined;
    }
  }

  #pathOf(part: Part): string {
    return `${this.#data}/${part}.reserve`;
  }

  async #freeBytes(): Promise<number> {
    return (await this.#disk.freeBytes?.(this.#data).catch(() => undefined)) ?? Number.POSITIVE_INFINITY;
  }
}
