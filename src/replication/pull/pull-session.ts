import type { Origin, VersionVector } from '../../causality/index.ts';
import type { PartitionNumber } from '../../log/index.ts';
import { FrameSequence, ProtocolError } from '../transport/frame-sequence.ts';
import {
  decodeEntries,
  decodeMessage,
  encodeMessage,
  type Message,
  type PositionRow,
  PROTOCOL_VERSION,
  type RelayedRow,
  readFrameHead,
  type Section,
  type SubscribedRow,
} from '../transport/wire.ts';

/** Ticks between two heartbeats, by which each side knows that the other is alive. */
export const ASK_TICKS = 2;
/**
 * Ticks of silence after which the other side counts as gone. It counts ticks, not milliseconds, so that a
 * process that was itself suspended does not blame its peer.
 */
export const SILENCE_TICKS = 8;
/** Ticks allowed for the handshake: a round trip on the slowest link. */
export const WELCOME_TICKS = 40;
/** If the source has announced more entry frames and none arrives for this many ticks, they were lost. */
const TAIL_TICKS = 40;
/** The most rows in one frame, which keeps frames small when there are thousands of partitions. */
const ROWS_PER_FRAME = 1_000;

export interface PullSessionOptions {
  readonly account: string;
  /** The membership epoch, as this region knows it. */
  readonly epoch: number;
  readonly self: { readonly region: string; readonly origin: Origin };
  readonly source: { readonly region: string; readonly origin: Origin };
  readonly wants: readonly Origin[];
}

export type PullEvent =
  | { readonly kind: 'live' }
  | { readonly kind: 'entries'; readonly sections: readonly Section[] }
  | { readonly kind: 'rows'; readonly rows: readonly RelayedRow[] }
  | Omit<Extract<Message, { kind: 'answer' }>, 'entryFrames'>
  | { readonly kind: 'committed'; readonly rows: readonly PositionRow[] }
  | { readonly kind: 'known'; readonly rows: readonly PositionRow[] }
  | { readonly kind: 'unavailable'; readonly partition: PartitionNumber };

/** The fields of a source's answer to a heartbeat that come from outside the session. */
export type Told = Pick<Extract<Message, { kind: 'answer' }>, 'wallMs' | 'clocks' | 'leaseMs' | 'revision'>;

/** The contents of a puller's heartbeat. */
export interface Question {
  /** On the puller's monotonic clock. */
  readonly askedAtMs: number;
  /** The round trip of the previous heartbeat; -1 before the first. */
  readonly roundTripMs: number;
  /** How many hops this region's call for help should travel; 0 for none. See Repair. */
  readonly helpHops: number;
}

/** Notices a source that has fallen silent, and frames of entries that were lost with none after them. */
class SourceWatch {
  /** How many frames of entries the source says that it has sent. */
  entryFramesAnnounced = 0;
  #ticks = 0;
  #silentTicks = 0;
  #tailTicks = 0;
  #arrivingBytes = 0;

  hear(isEntries: boolean): void {
    this.#silentTicks = 0;
    if (isEntries) this.#tailTicks = 0;
  }

  /** @throws ProtocolError if the source is silent. */
  tick(isLive: boolean, arrivingBytes: number): void {
    // Answers queue behind a long frame. Timing out on that frame would repeat in every later session.
    if (arrivingBytes > 0 && arrivingBytes !== this.#arrivingBytes) this.hear(true);
    this.#arrivingBytes = arrivingBytes;
    this.#ticks++;
    this.#silentTicks++;
    if (isLive && this.#silentTicks > SILENCE_TICKS) throw new ProtocolError('the source timed out');
    if (!isLive && this.#ticks > WELCOME_TICKS) throw new ProtocolError('the source did not answer');
  }

  /** Call it once for each tick. @throws ProtocolError if announced frames do not arrive. */
  checkTail(entryFrames: number): void {
    if (entryFrames >= this.entryFramesAnnounced) this.#tailTicks = 0;
    else if (++this.#tailTicks > TAIL_TICKS) throw new ProtocolError('the last entries were lost');
  }
}

/**
 * The puller's half of one session. It requests entries, puts the arriving frames in order, and reports which
 * entries are durable. A session uses one channel. Any problem ends it with a ProtocolError, and the next
 * session starts from the partitions' vectors.
 *
 * Pure: it reads no clock, opens no socket, awaits nothing. The shell sends what `takeFrames` returns.
 */
export class PullSession {
  readonly #options: PullSessionOptions;
  readonly #control = new FrameSequence();
  readonly #entries = new FrameSequence();
  readonly #watch = new SourceWatch();
  #wants: readonly Origin[];
  #isLive = false;
  #outbox: Uint8Array[] = [];
  #sent = 0;
  #releasedBytes = 0;
  #receivedBytes = 0;
  #reportedBytes = 0;
  readonly #changed = new Set<PartitionNumber>();

  constructor(options: PullSessionOptions, positions: readonly SubscribedRow[]) {
    this.#options = options;
    this.#wants = options.wants;
    const { account, epoch, self, wants } = options;
    this.#send({
      kind: 'hello',
      version: PROTOCOL_VERSION,
      account,
      epoch,
      region: self.region,
      origin: self.origin,
      wants,
    });
    this.subscribe(positions);
  }

  /** Whether the source has accepted the session. */
  get isLive(): boolean {
    return this.#isLive;
  }

  get wants(): readonly Origin[] {
    return this.#wants;
  }

  /** Bytes of entries that were received and not yet released, including those of out-of-order frames. */
  get unreleasedBytes(): number {
    return this.#receivedBytes - this.#releasedBytes + this.#entries.heldBytes;
  }

  /** Whether there is nothing new to report to the source. */
  get isReported(): boolean {
    return this.#reportedBytes === this.#releasedBytes && this.#changed.size === 0;
  }

  /** Frames to send, in order. */
  takeFrames(): Uint8Array[] {
    const frames = this.#outbox;
    if (frames.length > 0) this.#outbox = [];
    return frames;
  }

  /** Takes a frame from the source. @throws ProtocolError when this session cannot go on. */
  handle(frame: Buffer): PullEvent[] {
    const { isEntries, seq } = readFrameHead(frame);
    this.#watch.hear(isEntries);
    const events: PullEvent[] = [];
    if (isEntries) {
      for (const due of this.#entries.accept(seq, frame)) {
        const sections = decodeEntries(due);
        for (const { entries } of sections) for (const entry of entries) this.#receivedBytes += entry.length;
        events.push({ kind: 'entries', sections });
      }
    } else {
      for (const due of this.#control.accept(seq, frame)) this.#handleMessage(decodeMessage(due), events);
    }
    return events;
  }

  #handleMessage(message: Message, events: PullEvent[]): void {
    switch (message.kind) {
      case 'welcome':
        this.#meet(message);
        events.push({ kind: 'live' });
        return;
      case 'refuse':
        throw new ProtocolError(`${this.#options.source.region} refused: ${message.reason}`);
      case 'rows':
        events.push({ kind: 'rows', rows: message.rows });
        return;
      case 'unavailable':
        events.push({ kind: 'unavailable', partition: message.partition });
        return;
      case 'answer':
        this.#watch.entryFramesAnnounced = message.entryFrames;
        events.push(message);
        return;
      case 'committed':
      case 'known':
        events.push(message);
        return;
      default:
        throw new ProtocolError(`a source does not send '${message.kind}'`);
    }
  }

  #meet(welcome: { readonly region: string; readonly origin: Origin }): void {
    const { region, origin } = this.#options.source;
    // The address may now belong to another region, or the region may have been wiped and got an origin that
    // this one does not know yet.
    if (welcome.region !== region || welcome.origin !== origin) {
      throw new ProtocolError(`expected ${region} (${origin}), met ${welcome.region} (${welcome.origin})`);
    }
    this.#isLive = true;
  }

  /** Subscribes to these partitions, from these positions on. */
  subscribe(rows: readonly SubscribedRow[]): void {
    for (const chunk of chunks(rows)) this.#send({ kind: 'subscribe', rows: chunk });
  }

  unsubscribe(partition: PartitionNumber): void {
    this.#changed.delete(partition);
    this.#send({ kind: 'unsubscribe', partitions: [partition] });
  }

  /** Asks for more of a partition than the window admits. */
  askBeyondWindow(partition: PartitionNumber): void {
    this.#send({ kind: 'starved', partition });
  }

  /** Replaces the set of requested origins, unless it is unchanged. `origins` must be in ascending order. */
  want(origins: readonly Origin[]): void {
    if (origins.length === this.#wants.length && origins.every((origin, at) => origin === this.#wants[at]))
      return;
    this.#wants = origins;
    this.#send({ kind: 'want', origins });
  }

  /** Records that this many bytes of the session's entries are durable here, or were not needed. */
  release(bytes: number): void {
    this.#releasedBytes += bytes;
  }

  /** Records that the partition's vector has advanced. The next `report` tells the source. */
  noteChange(partition: PartitionNumber): void {
    this.#changed.add(partition);
  }

  /** Sends the source the released bytes, and the vectors of the partitions that have changed. */
  report(vectorOf: (partition: PartitionNumber) => VersionVector | undefined): void {
    if (this.isReported) return;
    const rows: PositionRow[] = [];
    for (const partition of this.#changed) {
      const vector = vectorOf(partition);
      if (vector !== undefined) rows.push({ partition, vector });
    }
    this.#changed.clear();
    this.#reportedBytes = this.#releasedBytes;
    for (const chunk of rows.length === 0 ? [rows] : chunks(rows)) {
      this.#send({ kind: 'report', releasedBytes: this.#releasedBytes, rows: chunk });
    }
  }

  /**
   * Call it at a steady pace, with the channel's `arrivingBytes`.
   * @throws ProtocolError if the source is silent or frames are lost.
   */
  tick(arrivingBytes = 0): void {
    this.#watch.tick(this.#isLive, arrivingBytes);
    this.#control.tick();
    this.#entries.tick();
    this.#watch.checkTail(this.#entries.delivered);
  }

  /** Sends a heartbeat, which also requests a lease. Call it at least every `ASK_TICKS` ticks. */
  ask(question: Question): void {
    this.#send({ kind: 'ask', ...question });
  }

  #send(message: Message): void {
    this.#outbox.push(encodeMessage(++this.#sent, message));
  }
}

/** Splits `rows` into chunks that each fit into a frame. */
export function* chunks<T>(rows: readonly T[]): Generator<readonly T[]> {
  for (let at = 0; at < rows.length; at += ROWS_PER_FRAME) yield rows.slice(at, at + ROWS_PER_FRAME);
}
