import type { Logger } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { Cancel, Disk, Runtime } from '../../runtime/index.ts';
import { AMPLE_BYTES, type DiskReserve, HEADROOM_BYTES } from './disk-reserve.ts';

/** The space that work which frees space must leave on a full disk, for the log entries of deletions. */
const MARGIN_BYTES = 1 << 20;
const POLL_MS = 250;
const AMPLE_POLL_MS = 2_000;

export interface DiskSpaceOptions {
  readonly runtime: Pick<Runtime, 'after'>;
  readonly disk: Pick<Disk, 'freeBytes'>;
  readonly directory: string;
  readonly reserve?: DiskReserve | undefined;
  readonly region: string;
  readonly logger: Pick<Logger, 'info' | 'warn'>;
}

/** Watches the free space of a region's disk, so that writes are refused before they can fail. */
export class DiskSpace {
  readonly #options: DiskSpaceOptions;
  #freeBytes = Number.POSITIVE_INFINITY;
  /** The free space, corrected for the reserve. */
  #roomBytes = Number.POSITIVE_INFINITY;
  /** The spending of the reserve since the last measurement. */
  #spending: Promise<void> | undefined;
  #onMeasured: (() => void)[] = [];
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
    const { runtime, disk, directory, region, logger, reserve } = this.#options;
    // Where the file system cannot tell, only a failed write shows that it is full.
    const measured = await disk.freeBytes?.(directory).catch(() => undefined);
    const freeBytes = measured ?? Number.POSITIVE_INFINITY;
    const roomBytes =
      reserve && freeBytes < 2 * HEADROOM_BYTES ? await reserve.roomBytes(freeBytes) : freeBytes;
    if (this.#state === 'stopped') return;
    this.#state = 'watching';
    this.#freeBytes = freeBytes;
    this.#roomBytes = roomBytes;
    this.#spending = undefined;
    if (roomBytes < HEADROOM_BYTES) this.#markFull();
    else if (this.#full !== undefined && this.#failures === 0) {
      logger.info(`region ${region}: the disk has room again; writes are accepted`, { region });
      this.#release();
    }
    this.#failures = 0;
    this.#wake();
    const isAmple = measured !== undefined && measured > AMPLE_BYTES && !this.isFull;
    this.#cancel = runtime.after(isAmple ? AMPLE_POLL_MS : POLL_MS, () => void this.watch());
  }

  #markFull(): void {
    this.#failures += 1;
    if (this.#full !== undefined || this.#state !== 'watching') return;
    const { region, logger } = this.#options;
    logger.warn(`region ${region}: the disk is full; writes are refused until there is room`, { region });
    let end: () => void = () => undefined;
    const ended = new Promise<void>((resolve) => {
      end = resolve;
    });
    this.#full = { ended, end };
  }

  get isFull(): boolean {
    return this.#full !== undefined;
  }

  /** Whether `bytes` more would leave the headroom untouched. */
  hasRoomFor(bytes: number): boolean {
    return !this.isFull && this.#roomBytes - bytes >= HEADROOM_BYTES;
  }

  /** Whether `bytes` more fit at all. Only work that frees space may use the headroom. */
  fits(bytes: number): boolean {
    return this.#freeBytes - bytes >= MARGIN_BYTES;
  }

  /** Makes room for a deletion, if the disk is full. */
  async spendReserve(): Promise<void> {
    this.#spending ??= this.#options.reserve?.spend('deletion');
    await this.#spending;
  }

  /** After a write has run out of space: resolves when `bytes` fit, or at `stop`. Undefined once stopped. */
  awaitRetry(bytes = 0): Promise<void> | undefined {
    this.#markFull();
    return this.isFull ? this.#awaitFit(bytes) : undefined;
  }

  async #awaitFit(bytes: number): Promise<void> {
    do await new Promise<void>((resolve) => this.#onMeasured.push(resolve));
    while (this.isFull && !this.fits(bytes));
  }

  #wake(): void {
    for (const resolve of this.#onMeasured.splice(0)) resolve();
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
      `The disk of the region '${this.#options.region}' is full. The region serves reads and deletions, ` +
        'and accepts other writes again when there is room.',
    );
  }

  stop(): void {
    this.#state = 'stopped';
    this.#cancel?.();
    this.#release();
    this.#wake();
  }

  #release(): void {
    this.#full?.end();
    this.#full = undefined;
  }
}
