/**
 * A new segment is filled with zeros, so a log would write each byte twice. A busy log therefore keeps the
 * files of discarded segments as *spares*, and overwrites them. The old contents do no harm: the new header
 * has a new mark and checksum seed, under which no old group, frame or footer is valid (frame.ts).
 */
import type { Cancel, Disk, Runtime } from '../runtime/index.ts';
import { UNFINISHED } from './segment-header.ts';

const SPARES_MAX = 16;
/** A log that takes longer than this to fill a segment is not busy, and deletes its spares. */
export const BUSY_MS = 10_000;

/** The spare files of one log. They have the names of unfinished segments, which the next start deletes. */
export class SpareSegments {
  readonly #disk: Disk;
  readonly #runtime: Pick<Runtime, 'after'>;
  readonly #hasRoom: (() => boolean) | undefined;
  readonly #paths: string[] = [];
  /** Undefined unless the log is busy. */
  #cancelExpiry: Cancel | undefined;

  constructor(disk: Disk, runtime: Pick<Runtime, 'after'>, hasRoom: (() => boolean) | undefined) {
    this.#disk = disk;
    this.#runtime = runtime;
    this.#hasRoom = hasRoom;
  }

  /** Call when the log has filled a segment. */
  noteFilled(): void {
    this.#cancelExpiry?.();
    if (this.#hasRoom?.()) this.#cancelExpiry = this.#runtime.after(BUSY_MS, () => void this.clear());
    else void this.clear();
  }

  /** Keeps or deletes the file of a segment whose discard is durable. */
  async retire(path: string): Promise<void> {
    if (!this.#wantsMore()) return this.#disk.remove(path);
    await this.#disk.rename(path, path + UNFINISHED);
    if (this.#wantsMore()) this.#paths.push(path + UNFINISHED);
    else await this.#disk.remove(path + UNFINISHED);
  }

  #wantsMore(): boolean {
    return this.#cancelExpiry !== undefined && this.#paths.length < SPARES_MAX && this.#hasRoom?.() === true;
  }

  /** Renames the newest spare, which is likeliest to be cached, to `path`. False if there is none. */
  async moveTo(path: string): Promise<boolean> {
    const spare = this.#paths.pop();
    if (spare !== undefined) await this.#disk.rename(spare, path);
    return spare !== undefined;
  }

  /** Deletes the spares, and keeps none until the log fills another segment. Never rejects. */
  async clear(): Promise<void> {
    this.#cancelExpiry?.();
    this.#cancelExpiry = undefined;
    for (const path of this.#paths.splice(0)) await this.#disk.remove(path).catch(() => undefined);
  }
}
