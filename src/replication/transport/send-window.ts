import { memoryCap } from '../../base/index.ts';
import { ProtocolError } from './frame-sequence.ts';

const LIMIT_BYTES_INITIAL = 16 * 1024;
export const WINDOW_BYTES_MIN = 2 * 1024;
export const WINDOW_BYTES_MAX = 4 * 1024 * 1024;
const FRAME_BYTES_MAX = 256 * 1024;

/**
 * Flow control from a source to one puller: it limits the bytes that were sent and that the puller has not
 * released yet. That bounds the memory on both sides and in the network.
 *
 * The limit adapts to the puller's pace, so that little is queued for a slow link or region, and new messages
 * still get through quickly. It grows by the bytes that are released promptly, and halves when a release
 * takes a second longer than twice the fastest one. A slow link releases frames one by one. A busy puller
 * releases them together, and catches up only with larger batches, so it may take longer and still be prompt.
 * A release that is slow even at the smallest limit was not delayed by a queue, but by a busy process or a
 * longer route. Its delay then counts as the fastest, so that the limit can grow again.
 */
export class SendWindow {
  #limit = LIMIT_BYTES_INITIAL;
  #sent = 0;
  #released = 0;
  #marks: { readonly upto: number; readonly atMs: number }[] = [];
  #delayMsMin = Number.POSITIVE_INFINITY;
  /** The bytes sent when the limit was last halved. Frames that were in flight then do not halve it again. */
  #halvedAt = 0;

  get unreleasedBytes(): number {
    return this.#sent - this.#released;
  }

  /** The bytes that may be sent now; negative if the limit has shrunk below what is in flight. */
  get room(): number {
    return this.#limit - this.unreleasedBytes;
  }

  /**
   * The target size of a frame: a fraction of the limit, so that several are in flight to measure the pace.
   */
  get frameBytes(): number {
    return Math.min(FRAME_BYTES_MAX, Math.max(512, this.#limit >> 2));
  }

  sendFrame(bytes: number, nowMs: number): void {
    this.#sent += bytes;
    this.#marks.push({ upto: this.#sent, atMs: nowMs });
  }

  /**
   * `total` is the bytes that the puller has released since the session began.
   * @throws ProtocolError if that is more than was sent.
   */
  release(total: number, nowMs: number): void {
    if (total > this.#sent) throw new ProtocolError('more was released than was sent');
    if (total <= this.#released) return;
    const bytes = total - this.#released;
    const isTogether = 2 * bytes >= this.unreleasedBytes;
    this.#released = total;
    let done = 0;
    let delayMs: number | undefined;
    for (const mark of this.#marks) {
      if (mark.upto > total) break;
      delayMs = nowMs - mark.atMs;
      done++;
    }
    if (delayMs === undefined) return;
    this.#marks.splice(0, done);
    this.#adapt(delayMs, bytes, isTogether);
  }

  /** Makes room beyond the bytes in flight, for entries that the puller needs before it can release those. */
  expand(): void {
    const wanted = this.unreleasedBytes + LIMIT_BYTES_INITIAL * 4;
    this.#limit = Math.max(this.#limit, Math.min(wanted, 2 * WINDOW_BYTES_MAX));
  }

  #adapt(delayMs: number, bytes: number, isTogether: boolean): void {
    this.#delayMsMin = Math.min(this.#delayMsMin, delayMs);
    if (delayMs <= 2 * this.#delayMsMin + (isTogether ? 750 : 100)) {
      const grown = Math.min(WINDOW_BYTES_MAX, memoryCap('sendWindow'), this.#limit + bytes);
      this.#limit = Math.max(this.#limit, grown);
    } else if (delayMs > 2 * this.#delayMsMin + 1_000 && this.#released > this.#halvedAt) {
      if (this.#limit === WINDOW_BYTES_MIN) this.#delayMsMin = delayMs;
      this.#limit = Math.max(WINDOW_BYTES_MIN, this.#limit >> 1);
      this.#halvedAt = this.#sent;
    }
  }
}
