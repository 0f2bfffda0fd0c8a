/**
 * The frames that a source has yet to send to one puller. Entries gather in *sections*, one for each read of
 * a partition's log, until they fill a frame or are flushed. Messages and frames of entries are numbered
 * apart.
 */
import type { PartitionNumber } from '../../log/index.ts';
import { SendWindow } from '../transport/send-window.ts';
import { encodeEntries, encodeMessage, type Message } from '../transport/wire.ts';

export class SourceOutbox {
  readonly window = new SendWindow();
  #frames: Uint8Array[] = [];
  #sections: { partition: PartitionNumber; entries: Uint8Array[] }[] = [];
  #sectionBytes = 0;
  #controlFrames = 0;
  #entryFrames = 0;
  #entriesSent = 0;

  /** The bytes of entries that may still be added; negative if the window is overdrawn. */
  get room(): number {
    return this.window.room - this.#sectionBytes;
  }

  /** Nothing is gathered, and the puller holds all sent entries durably. */
  get isIdle(): boolean {
    return this.#sectionBytes === 0 && this.window.unreleasedBytes === 0;
  }

  get entryFrames(): number {
    return this.#entryFrames;
  }

  get entriesSent(): number {
    return this.#entriesSent;
  }

  takeFrames(): Uint8Array[] {
    const frames = this.#frames;
    if (frames.length > 0) this.#frames = [];
    return frames;
  }

  send(message: Message): void {
    this.#frames.push(encodeMessage(++this.#controlFrames, message));
  }

  /** Adds an entry to the next frame, and sends that frame once it is full. `isFirst` begins a section. */
  addEntry(partition: PartitionNumber, bytes: Uint8Array, isFirst: boolean, nowMs: number): void {
    const last = isFirst ? undefined : this.#sections.at(-1);
    if (last !== undefined) last.entries.push(bytes);
    else this.#sections.push({ partition, entries: [bytes] });
    this.#sectionBytes += bytes.length;
    if (this.#sectionBytes >= this.window.frameBytes) this.flush(nowMs);
  }

  /** Sends the gathered entries as one frame. */
  flush(nowMs: number): void {
    if (this.#sections.length === 0) return;
    for (const { entries } of this.#sections) this.#entriesSent += entries.length;
    this.#frames.push(encodeEntries(++this.#entryFrames, this.#sections));
    this.window.sendFrame(this.#sectionBytes, nowMs);
    this.#sections = [];
    this.#sectionBytes = 0;
  }
}
