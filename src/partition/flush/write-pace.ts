import { admissionMs } from '../../runtime/index.ts';

/** Writers never wait while less than this share of the limit is dirty. */
const FREE_SHARE = 1 / 4;
/** The time of a smaller batch is mostly that of its syncs. */
const MEASURED_BYTES_MIN = 512 << 10;
/** Too high a guess only keeps batches small, and too low a one ends in a stall. So it falls slowly. */
const MS_PER_BYTE = { first: 500 / 2 ** 20, decay: 0.75 };

/**
 * Admits writers during a batch at about the speed of the flusher. Of the room that is left when the batch
 * begins, half is admitted by the time at which it should end. Under a load that outruns the flusher, each
 * batch therefore has a third of the limit, and no writer waits for its end.
 */
export class WritePace {
  #msPerByte = MS_PER_BYTE.first;
  #batch: { readonly beganMs: number; readonly bytes: number } | undefined;

  begin(nowMs: number, dirtyBytes: number): void {
    this.#batch = { beganMs: nowMs, bytes: dirtyBytes };
  }

  end(nowMs: number, flushedBytes: number): void {
    const tookMs = nowMs - (this.#batch?.beganMs ?? nowMs);
    if (flushedBytes >= MEASURED_BYTES_MIN)
      this.#msPerByte = Math.max(tookMs / flushedBytes, MS_PER_BYTE.decay * this.#msPerByte);
    this.#batch = undefined;
  }

  /** How long the next writer has to wait. Infinite beyond the limit. */
  delayMs(now: () => number, dirtyBytes: number, bytesMax: number): number {
    if (dirtyBytes > bytesMax) return Number.POSITIVE_INFINITY;
    const batch = this.#batch;
    const freeBytes = Math.max(FREE_SHARE * bytesMax, batch?.bytes ?? bytesMax);
    if (batch === undefined || dirtyBytes <= freeBytes) return 0;
    const share = (dirtyBytes - freeBytes) / (bytesMax - freeBytes);
    return batch.beganMs + admissionMs(share, this.#msPerByte * batch.bytes) - now();
  }
}
