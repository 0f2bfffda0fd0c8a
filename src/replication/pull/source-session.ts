/**
 * The source's half of a pull session. Vectors only grow along a log, so the source finds where to start in a
 * sparse index of (LSN, vector) pairs, and skips the entries that the puller's vector covers. A puller that
 * is behind a trimmed log is seeded from a checkpoint instead (decision 140).
 */
import type { Origin, VersionVector } from '../../causality/index.ts';
import type { Lsn, PartitionNumber } from '../../log/index.ts';
import { peekDot, type ReplicatedPartition } from '../../partition/index.ts';
import { FrameSequence, ProtocolError } from '../transport/frame-sequence.ts';
import {
  decodeMessage,
  type Message,
  type PositionRow,
  readFrameHead,
  type SubscribedRow,
} from '../transport/wire.ts';
import { chunks, type Question, SILENCE_TICKS, type Told, WELCOME_TICKS } from './pull-session.ts';
import type { Step } from './relayed-steps.ts';
import { SourceOutbox } from './source-outbox.ts';
import { Subscription } from './subscription.ts';
import { type PositionSources, UnsentPositions } from './unsent-positions.ts';

const READ_BYTES_MIN = 16 * 1024;
/** Checking and framing what one read brings takes a fraction of a millisecond, and cannot yield. */
const SENT_BYTES_MAX = 256 * 1024;
const READ_BYTES_MAX = 1024 * 1024;
/** What a starved partition may get beyond the window. */
const STARVED_BYTES = 256 * 1024;
/** Ticks between two `rows` messages. They serve garbage collection and lag figures, which are not urgent. */
const ROWS_TICKS = 4;

export interface SourceSessionOptions extends PositionSources {
  readonly account: string;
  /** The membership epoch, as this region knows it. */
  readonly epoch: () => number;
  readonly self: { readonly region: string; readonly origin: Origin };
  readonly isMember: (region: string, origin: Origin) => boolean;
  /** Answers a heartbeat with the wall clocks known here, and the length of the puller's lease, or 0. */
  readonly answer: (origin: Origin, question: Question) => Told;
  /** Called when this region's n-th write to a partition is being sent. */
  readonly onTold: (partition: PartitionNumber, n: number) => void;
  /** The writes that a puller has ever reported as durable. */
  readonly knownOf: (partition: PartitionNumber, origin: Origin) => VersionVector;
  /**
   * Checks that this region still has the writes that it once reported to `origin`. If not, it returns false,
   * and the session must send nothing.
   */
  readonly onKnown: (partition: PartitionNumber, origin: Origin, known: VersionVector) => boolean;
}

/** A stretch of a partition's log that the session needs. */
export interface SourceRead {
  readonly partition: ReplicatedPartition;
  readonly fromLsn: Lsn;
  readonly bytesMax: number;
}

/**
 * The source's half of one session. It sends the entries that the puller requests and lacks, in log order,
 * round-robin over the partitions, and within the send window. It keeps only positions: entries are read from
 * the log when there is room to send them, so a slow puller costs no memory.
 *
 * Pure, except that it inspects the partitions: it reads no clock, opens no socket, awaits nothing. The shell
 * performs the reads that `nextRead` asks for, one at a time, and sends the frames of `outbox`.
 *
 * The *replication source* is the region that sends log entries, and the *puller* the one that asks for them.
 * The *flow window* limits the bytes that the puller has not yet made durable. A *position row* is one
 * region's version vector in one partition: the session also sends this region's rows, and relays those of
 * the regions whose writes it relays.
 */
export class SourceSession {
  /** The partitions that `nextRead` passes over, because their logs cannot be read at present. */
  readonly postponed = new Set<PartitionNumber>();
  readonly outbox = new SourceOutbox();
  readonly #options: SourceSessionOptions;
  readonly #positions: UnsentPositions;
  readonly #control = new FrameSequence();
  readonly #subscriptions = new Map<PartitionNumber, Subscription>();
  /** The partitions with entries to read, in round-robin order. */
  readonly #dirty = new Set<PartitionNumber>();
  /** Partitions whose next read may exceed the window: the puller cannot release anything without them. */
  readonly #starved = new Set<PartitionNumber>();
  /** The origins whose writes the puller requests from this region. */
  #wants: ReadonlySet<Origin> = new Set();
  #peer: { readonly region: string; readonly origin: Origin } | undefined;
  #silentTicks = 0;
  #ticks = 0;

  constructor(options: SourceSessionOptions) {
    this.#options = options;
    this.#positions = new UnsentPositions(options);
  }

  /** The puller; undefined until its `hello` has arrived. */
  get peer(): { readonly region: string; readonly origin: Origin } | undefined {
    return this.#peer;
  }

  /** Nothing to send, and the puller holds everything durably. */
  get isIdle(): boolean {
    return this.#dirty.size === 0 && this.outbox.isIdle;
  }

  /**
   * Takes a frame from the puller, and returns the positions that it reports.
   * @throws ProtocolError if this session cannot continue.
   */
  handle(frame: Buffer, nowMs: number): readonly PositionRow[] {
    this.#silentTicks = 0;
    const { isEntries, seq } = readFrameHead(frame);
    if (isEntries) throw new ProtocolError('a puller does not send entries');
    const rows: PositionRow[] = [];
    for (const due of this.#control.accept(seq, frame)) {
      for (const row of this.#handleMessage(decodeMessage(due), nowMs)) rows.push(row);
    }
    return rows;
  }

  #handleMessage(message: Message, nowMs: number): readonly PositionRow[] {
    if (message.kind === 'hello') {
      this.#meet(message);
      return [];
    }
    if (this.#peer === undefined) throw new ProtocolError('a session begins with hello');
    switch (message.kind) {
      case 'subscribe':
        for (const row of message.rows) this.#subscribe(row, this.#peer.origin);
        return message.rows;
      case 'unsubscribe':
        for (const partition of message.partitions) this.markDropped(partition);
        return [];
      case 'want':
        this.#want(message.origins);
        return [];
      case 'starved':
        if (this.#dirty.has(message.partition)) this.#starved.add(message.partition);
        return [];
      case 'report':
        this.outbox.window.release(message.releasedBytes, nowMs);
        for (const { partition, vector } of message.rows)
          this.#subscriptions.get(partition)?.report(vector, this.#options.table.get(partition));
        return message.rows;
      case 'ask': {
        const told = this.#options.answer(this.#peer.origin, message);
        // Send the commit point first: a lease promises that its holder has what is committed.
        this.sendCommitted();
        const { askedAtMs } = message;
        this.outbox.send({ kind: 'answer', askedAtMs, ...told, entryFrames: this.outbox.entryFrames });
        return [];
      }
      default:
        throw new ProtocolError(`a puller does not send '${message.kind}'`);
    }
  }

  #meet(hello: Extract<Message, { kind: 'hello' }>): void {
    const { account, epoch, self, isMember } = this.#options;
    const { region, origin } = hello;
    if (hello.account !== account) throw this.#refuse(`this is account '${account}'`);
    if (hello.epoch !== epoch()) throw this.#refuse(`this is membership epoch ${epoch()}`);
    if (!isMember(region, origin)) throw this.#refuse(`${region} (${origin}) is not a member of the account`);
    this.#peer = { region, origin };
    this.#wants = new Set(hello.wants);
    this.outbox.send({ kind: 'welcome', region: self.region, origin: self.origin });
  }

  #refuse(reason: string): ProtocolError {
    this.outbox.send({ kind: 'refuse', reason });
    return new ProtocolError(`refused a puller: ${reason}`);
  }

  #subscribe({ partition, vector, known }: SubscribedRow, origin: Origin): void {
    const had = this.#options.knownOf(partition, origin);
    if (!vector.coversAll(had)) {
      this.outbox.send({ kind: 'known', rows: [{ partition, vector: had }] });
      throw new ProtocolError('the pulling region has lost writes that it had confirmed');
    }
    this.#subscriptions.set(partition, new Subscription(vector, known));
    this.markOpened(partition);
  }

  /** Ends the subscription to a partition. */
  markDropped(partition: PartitionNumber): void {
    this.#subscriptions.delete(partition);
    this.#dirty.delete(partition);
    this.#starved.delete(partition);
    this.#positions.forget(partition);
  }

  #want(origins: readonly Origin[]): void {
    const before = this.#wants;
    this.#wants = new Set(origins);
    if (origins.every((origin) => before.has(origin))) return;
    // Origins that were skipped so far are now requested, so reread from where the puller may lack entries.
    for (const [number, subscription] of this.#subscriptions) this.#restart(number, subscription);
    this.outbox.window.expand();
  }

  #restart(number: PartitionNumber, subscription: Subscription): void {
    const partition = this.#options.table.get(number);
    if (partition === undefined) return;
    this.#positions.noteRows(number);
    this.#positions.noteCommit(number);
    if (subscription.rewind(partition) <= partition.tail()) this.#dirty.add(number);
  }

  /**
   * Starts serving a subscription once its partition is open here.
   * @throws ProtocolError if this region has lost writes that it once reported.
   */
  markOpened(number: PartitionNumber): void {
    const subscription = this.#subscriptions.get(number);
    if (subscription === undefined || this.#peer === undefined) return;
    const isOpen = this.#options.table.get(number) !== undefined;
    if (isOpen && !this.#options.onKnown(number, this.#peer.origin, subscription.known))
      throw new ProtocolError('this region has lost writes that it had confirmed');
    subscription.forgetLsns();
    this.#restart(number, subscription);
  }

  /** Call it when the partition's log has grown. */
  markDurable(number: PartitionNumber): void {
    const subscription = this.#subscriptions.get(number);
    const partition = this.#options.table.get(number);
    if (subscription?.nextLsn === undefined || partition === undefined) return;
    this.#positions.noteRows(number);
    // In a full mesh the puller gets most entries from other sources, so those are skipped unread.
    if (this.#dirty.has(number) || subscription.lacksAny(this.#wants, partition)) this.#dirty.add(number);
    else subscription.nextLsn = partition.tail() + 1;
  }

  /** Records that `origin` has advanced in this partition, so that its position is relayed. */
  noteRow(number: PartitionNumber, origin: Origin, step: Step): void {
    if (!this.#wants.has(origin) || !this.#subscriptions.has(number)) return;
    this.#positions.noteStep(number, origin, step);
  }

  /** Records that the partition's commit point has advanced; `sendCommitted` tells the puller. */
  noteCommitted(number: PartitionNumber): void {
    if (this.#subscriptions.has(number)) this.#positions.noteCommit(number);
  }

  sendCommitted(): void {
    if (!this.#positions.hasCommits) return;
    for (const rows of chunks(this.#positions.takeCommits())) this.outbox.send({ kind: 'committed', rows });
  }

  /** The number of entries that are not read yet, whether or not the puller wants them. */
  get readableEntries(): number {
    let count = 0;
    for (const number of this.#dirty) {
      const tail = this.#options.table.get(number)?.tail() ?? 0;
      count += Math.max(0, tail + 1 - (this.#subscriptions.get(number)?.nextLsn ?? tail + 1));
    }
    return count;
  }

  /**
   * Whether commits are tracked for the partition that is read next, so that clients wait for its entries.
   */
  get isAwaited(): boolean {
    const [number] = this.#dirty;
    return number !== undefined && this.#options.committedOf(number) !== undefined;
  }

  /** What to read next; undefined when there is nothing, or no room to send it. */
  nextRead(): SourceRead | undefined {
    const { room } = this.outbox;
    for (const number of room > 0 ? this.#dirty : this.#starved) {
      if (this.postponed.has(number)) continue;
      const partition = this.#options.table.get(number);
      const { nextLsn: fromLsn, skippedBytes = 0 } = this.#subscriptions.get(number) ?? {};
      if (partition !== undefined && fromLsn !== undefined && fromLsn <= partition.tail()) {
        const fitting = Math.min(SENT_BYTES_MAX, Math.max(READ_BYTES_MIN, room));
        const bytes = this.#starved.has(number) ? STARVED_BYTES : fitting;
        // Skipped entries take no room, so reads double while they skip. A read takes a turn of the event
        // loop, and under load small reads would pass fewer entries than the writers add.
        return { partition, fromLsn, bytesMax: Math.min(READ_BYTES_MAX, bytes + skippedBytes) };
      }
      this.#dirty.delete(number);
      this.#starved.delete(number);
    }
    return undefined;
  }

  /** Takes the entries that were read. Full frames are ready at once; the rest waits for `outbox.flush`. */
  completeRead(read: SourceRead, entries: readonly Uint8Array[], nowMs: number): void {
    const { number } = read.partition;
    const subscription = this.#subscriptions.get(number);
    // The subscription may have been moved, replaced or ended while the read was under way.
    if (subscription?.nextLsn !== read.fromLsn) return;
    this.#dirty.delete(number);
    const { self, onTold } = this.#options;
    const isStarved = this.#starved.has(number);
    let done = 0;
    let added = 0;
    let told = 0;
    for (const bytes of entries) {
      if (!isStarved && this.outbox.room <= 0) break;
      done++;
      const dot = peekDot(bytes);
      const isSkipped = !this.#wants.has(dot.origin) || subscription.sent.covers(dot);
      subscription.skippedBytes = isSkipped ? subscription.skippedBytes + bytes.length : 0;
      if (isSkipped) continue;
      subscription.sent.advance(dot.origin, dot.n);
      if (dot.origin === self.origin) told = dot.n;
      this.#starved.delete(number);
      this.outbox.addEntry(number, bytes, added++ === 0, nowMs);
    }
    if (entries.length === 0) this.#starved.delete(number);
    if (told > 0) onTold(number, told);
    subscription.nextLsn += done;
    // A partition with more entries goes to the end of the queue.
    if (entries.length > 0 && subscription.nextLsn <= read.partition.tail()) this.#dirty.add(number);
  }

  /**
   * Handles a read of trimmed entries. Unless the puller has them already, it is told that it needs a seed.
   */
  failRead(read: SourceRead): void {
    const { number } = read.partition;
    const subscription = this.#subscriptions.get(number);
    // The puller may have got the trimmed entries from other regions.
    if (subscription !== undefined && read.partition.coveredLsn(subscription.sent) >= read.fromLsn) {
      this.#restart(number, subscription);
      return;
    }
    this.markDropped(number);
    this.outbox.send({ kind: 'unavailable', partition: number });
  }

  /**
   * Call it at a steady pace.
   * @throws ProtocolError if the puller is silent or frames are lost.
   */
  tick(nowMs: number): void {
    this.#ticks++;
    // The first message may arrive a whole round trip after the channel was accepted.
    const ticksMax = this.#peer === undefined ? WELCOME_TICKS : SILENCE_TICKS;
    if (++this.#silentTicks > ticksMax) throw new ProtocolError('the puller timed out');
    this.#control.tick();
    if (this.#peer === undefined || this.#ticks % ROWS_TICKS !== 0) return;
    for (const rows of chunks(this.#positions.takeRows(this.#wants, nowMs)))
      this.outbox.send({ kind: 'rows', rows });
  }
}
