/**
 * Streams this region's log to one other region (the *puller*). `SourceSession` decides what to send and does
 * no I/O; this file gives it the channel's frames, reads the log for it, and sends what it produces. Under
 * load, it waits a few milliseconds between frames so that entries share one.
 *
 * A puller may also open a channel to copy a checkpoint. That is a *transfer*, and has no session.
 */
import type { Origin } from '../../causality/index.ts';
import { LogDamagedError, ObjectOutageError, type PartitionNumber } from '../../log/index.ts';
import { type Channel, CooperativeScheduler, type Runtime } from '../../runtime/index.ts';
import { ProtocolError } from '../transport/frame-sequence.ts';
import { answerTransfer, isTransferFrame, type TransferHandler } from '../transport/transfer.ts';
import type { PositionRow } from '../transport/wire.ts';
import { SourceSession, type SourceSessionOptions } from './source-session.ts';

/** Bytes read from logs between two chances to yield. The entries of a few writes never wait for a slice. */
const TURN_BYTES = 32 * 1024;
/**
 * Entries that arrive within this time after a frame are batched into the next one. A lone write is sent at
 * once; under load, one frame and one sync of the puller's log serve many writes.
 */
const GATHER_MS = 5;
/**
 * The same interval for entries that a client waits for, as at Strong or after a decided write. A lone one
 * does not wait at all if the puller has confirmed every earlier frame, as in Nagle's algorithm.
 */
const AWAITED_GATHER_MS = 2;
/** A batch of this many entries is sent without waiting for more. */
const GATHERED_ENTRIES = 64;
const TRANSFER_IDLE_MS = 600_000;
const OUTAGE_RETRY_MS = 1_000;

export interface FeedOptions extends SourceSessionOptions {
  readonly runtime: Runtime;
  readonly channel: Channel;
  /** Called when the puller has identified itself. */
  readonly onMet: (feed: Feed) => void;
  readonly onRows: (origin: Origin, rows: readonly PositionRow[]) => void;
  /** Serves a channel that carries a transfer in place of a session. */
  readonly onTransfer?: TransferHandler | undefined;
  readonly onEnd: (feed: Feed) => void;
  /** Called when this region's log cannot be read. */
  readonly onFailure: (error: unknown) => void;
}

export class Feed {
  readonly #options: FeedOptions;
  readonly #session: SourceSession;
  readonly #scheduler: CooperativeScheduler;
  #isPumping = false;
  #isCommitMessageDue = false;
  #isExpedited = false;
  /** The timer that ends the present wait for more entries. */
  #gathering: { readonly endMs: number; readonly cancel: () => void } | undefined;
  #isClosed = false;
  #isTransfer = false;
  #sentAtMs = Number.NEGATIVE_INFINITY;
  #heardAtMs: number;

  constructor(options: FeedOptions) {
    this.#options = options;
    this.#session = new SourceSession(options);
    this.#scheduler = new CooperativeScheduler(options.runtime);
    this.#heardAtMs = options.runtime.monotonicMs();
    options.channel.onClose(() => this.end());
    options.channel.onFrame((frame) => this.#handle(frame));
  }

  get session(): SourceSession {
    return this.#session;
  }

  /** When the puller was last heard, on the monotonic clock. */
  get heardAtMs(): number {
    return this.#heardAtMs;
  }

  #handle(frame: Buffer): void {
    if (this.#isClosed) return;
    this.#heardAtMs = this.#options.runtime.monotonicMs();
    const { onTransfer, channel } = this.#options;
    if (onTransfer !== undefined && isTransferFrame(frame)) {
      this.#isTransfer = true;
      answerTransfer(frame, onTransfer, this.#scheduler.begin(0)).then(
        (response) => channel.send(response),
        () => this.end(),
      );
      return;
    }
    this.#guard(() => {
      const wasMet = this.#session.peer !== undefined;
      const rows = this.#session.handle(frame, this.#heardAtMs);
      const { peer } = this.#session;
      if (peer === undefined) return;
      if (!wasMet) this.#options.onMet(this);
      if (rows.length > 0) this.#options.onRows(peer.origin, rows);
    });
    this.pump();
  }

  markDurable(numbers: readonly PartitionNumber[]): void {
    for (const number of numbers) this.#session.markDurable(number);
    this.pump();
  }

  /** A client waits until the puller has the entries that are durable now. */
  expedite(): void {
    if (this.#session.nextRead() === undefined) return;
    this.#isExpedited = true;
    this.pump();
  }

  markOpened(number: PartitionNumber): void {
    this.#guard(() => this.#session.markOpened(number));
    this.pump();
  }

  /** Schedules a message with the new commit point, batched with the other commits of this moment. */
  markCommitted(number: PartitionNumber): void {
    this.#session.noteCommitted(number);
    if (this.#isCommitMessageDue) return;
    this.#isCommitMessageDue = true;
    this.#options.runtime.soon(() => {
      this.#isCommitMessageDue = false;
      if (!this.#isClosed && this.#session.peer !== undefined)
        this.#guard(() => this.#session.sendCommitted());
    });
  }

  tick(): void {
    const nowMs = this.#options.runtime.monotonicMs();
    if (!this.#isTransfer) this.#guard(() => this.#session.tick(nowMs));
    else if (nowMs - this.#heardAtMs > TRANSFER_IDLE_MS) this.end();
  }

  /** Runs `work` and sends the resulting frames. A protocol error ends this feed. */
  #guard(work: () => void): void {
    try {
      work();
      this.#send();
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error;
      this.#send();
      this.end();
    }
  }

  #send(): void {
    for (const frame of this.#session.outbox.takeFrames()) this.#options.channel.send(frame);
  }

  /** Reads and sends for as long as there is something to read and room to send it. */
  pump(): void {
    if (this.#isPumping || this.#isClosed || this.#session.nextRead() === undefined) return;
    if (this.#hasToGather()) return;
    this.#isPumping = true;
    this.#pumpAll()
      .catch((error: unknown) => {
        this.end();
        this.#options.onFailure(error);
      })
      .finally(() => {
        this.#isPumping = false;
        // More entries may have become readable since the loop's last check.
        this.pump();
      });
  }

  /** Whether to wait for more entries before sending. If so, it schedules a later `pump`. */
  #hasToGather(): boolean {
    const { runtime } = this.#options;
    const isAwaited = this.#isExpedited || this.#session.isAwaited;
    const { readableEntries, outbox } = this.#session;
    if (isAwaited && readableEntries === 1 && outbox.isIdle) return false;
    const endMs = this.#sentAtMs + (isAwaited ? AWAITED_GATHER_MS : GATHER_MS);
    const waitMs = endMs - runtime.monotonicMs();
    if (waitMs <= 0 || readableEntries >= GATHERED_ENTRIES) return false;
    if (this.#gathering !== undefined && this.#gathering.endMs <= endMs) return true;
    this.#gathering?.cancel();
    const cancel = runtime.after(waitMs, () => {
      this.#gathering = undefined;
      this.pump();
    });
    this.#gathering = { endMs, cancel };
    return true;
  }

  async #pumpAll(): Promise<void> {
    const { runtime } = this.#options;
    const turn = this.#scheduler.begin();
    let turnBytes = 0;
    for (let read = this.#session.nextRead(); read !== undefined; read = this.#session.nextRead()) {
      let entries: Uint8Array[];
      try {
        entries = await read.partition.read(read.fromLsn, read.bytesMax);
      } catch (error) {
        if (this.#isClosed) return;
        this.#failRead(read, error);
        continue;
      }
      for (const entry of entries) turnBytes += entry.length;
      if (turnBytes >= TURN_BYTES) {
        turnBytes = 0;
        await turn();
      }
      if (this.#isClosed) return;
      this.#session.completeRead(read, entries, runtime.monotonicMs());
      this.#send();
    }
    // Flush however the loop ended: the remaining entries may have been dropped with their partition.
    this.#isExpedited = false;
    this.#sentAtMs = runtime.monotonicMs();
    this.#session.outbox.flush(this.#sentAtMs);
    this.#send();
  }

  #failRead(read: Parameters<SourceSession['failRead']>[0], error: unknown): void {
    const isDropped = this.#options.table.get(read.partition.number) === undefined;
    if (isDropped) this.#session.markDropped(read.partition.number);
    else if (error instanceof RangeError) this.#session.failRead(read);
    else if (error instanceof ObjectOutageError) this.#postpone(read.partition.number);
    else throw error instanceof Error ? error : new LogDamagedError(String(error));
    this.#send();
  }

  /** The entries are in an object store that is down. The other partitions go on meanwhile. */
  #postpone(number: PartitionNumber): void {
    this.#session.postponed.add(number);
    this.#options.runtime.after(OUTAGE_RETRY_MS, () => {
      this.#session.postponed.delete(number);
      this.pump();
    });
  }

  /** Closes the channel without a message; the puller notices the close. */
  end(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#options.channel.close();
    this.#options.onEnd(this);
  }
}
