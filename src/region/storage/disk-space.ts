import type { Logger } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { Cancel, Disk, Runtime } from '../../runtime/index.ts';

/** Left for what was accepted before the disk filled up: log segments, flushes and compactions. */
const RESERVE_BYTES = 64 << 20;
const POLL_MS = 250;

export interface DiskSpaceOptions {
  readonly runtime: Pick<Runtime, 'after'>;
  readonly disk: Pick<Disk, 'freeBytes'>;
  readonly directory: string;
  readonly region: string;
  readonly logger: Pick<Logger, 'info' | 'warn'>;
}

/** Watches the free space of a region's disk, so that writes are refused before they can fail. */
export class DiskSpace {
  readonly #options: DiskSpaceOptions;
  #freeBytes = Number.POSITIVE_INFINITY;
  #full: { readonly ended: Promise<void>; readonly end: () => void } | undefined;
  /** Counts failed writes, to tell whether there was one since the last measurement. */
  #failures = 0;
  #cancel: Cancel | undefined;
  #state: 'new' | 'watching' | 'stopped' = 'new';

  constructor(options: DiskSpaceOptions) {
    this.#options = options;
  }

  /** Measures now, and then regularly until `stop`. */
  async watch(): Promise<void> {
    const { runtime, disk, directory, region, logger } = this.#options;
    // Where the file system cannot tell, only a failed write shows that it is full.
    const measured = await disk.freeBytes?.(directory).catch(() => undefined);
    if (this.#state === 'stopped') return;
    this.#state = 'watching';
    this.#freeBytes = measured ?? Number.POSITIVE_INFINITY;
    if (this.#freeBytes < RESERVE_BYTES) void this.markFull();
    else if (this.#full !== undefined && this.#failures === 0) {
      logger.info(`region ${region}: the disk has room again; writes are accepted`, { region });
      this.#release();
    }
    this.#failures = 0;
    this.#cancel = runtime.after(POLL_MS, () => void this.watch());
  }

  /** A write failed for lack of space. Returns what `awaitRoom` does. */
  markFull(): Promise<void> | undefined {
    this.#failures += 1;
    if (this.#full !== undefined || this.#state !== 'watching') return this.awaitRoom();
    const { region, logger } = this.#options;
    logger.warn(`region ${region}: the disk is full; writes are refused until there is room`, { region });
    let end: () => void = () => undefined;
    const ended = new Promise<void>((resolve) => {
      end = resolve;
    });
    this.#full = { ended, end };
    return ended;
  }

  get isFull(): boolean {
    return this.#full !== undefined;
  }

  /** Whether `bytes` more would leave the reserve untouched. */
  hasRoomFor(bytes: number): boolean {
    return !this.isFull && this.#freeBytes - bytes >= RESERVE_BYTES;
  }

  /** Resolves when there is room, or at `stop`; undefined when there is room now. */
  awaitRoom(): Promise<void> | undefined {
    return this.#full?.ended;
  }

  /** @throws DatabaseError `ServiceUnavailable` while the disk is full. */
  demandRoom(): void {
    if (this.#full === undefined) return;
    throw new DatabaseError(
      'ServiceUnavailable',
      `The disk of the region '${this.#options.region}' is full. The region serves reads, and accepts ` +
        `writes again when ${RESERVE_BYTES >> 20} MiB are free.`,
    );
  }

  stop(): void {
    this.#state = 'stopped';
    this.#cancel?.();
    this.#release();
  }

  #release(): void {
    this.#full?.end();
    this.#full = undefined;
  }
}
