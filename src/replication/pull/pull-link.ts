import type { Origin, VersionVector } from '../../causality/index.ts';
import { LogDamagedError, type PartitionNumber } from '../../log/index.ts';
import type { PartitionTable } from '../../partition/index.ts';
import type { Cancel, Channel, Network, Runtime } from '../../runtime/index.ts';
import { ProtocolError } from '../transport/frame-sequence.ts';
import { WINDOW_BYTES_MIN } from '../transport/send-window.ts';
import type { PositionRow, RelayedRow, SubscribedRow } from '../transport/wire.ts';
import type { EntryOwner, Intake } from './intake.ts';
import { ASK_TICKS, type PullEvent, PullSession, type Question } from './pull-session.ts';

/** A region of the account and where to reach it. */
export interface Member {
  readonly region: string;
  readonly origin: Origin;
  /** As `Network.connect` takes it. Empty while no node is known to serve the region. */
  readonly address: string;
}

/** A source's answer to a heartbeat; see wire.ts. */
export type Reply = Extract<PullEvent, { kind: 'answer' }>;

const BACKOFF_MS_MIN = 50;
const BACKOFF_MS_MAX = 1_000;
/**
 * A session that holds blocked entries and brings no new ones for this many ticks is restarted, and then
 * requests every origin.
 */
const STALL_TICKS = 8;

export interface PullLinkOptions {
  readonly runtime: Runtime;
  readonly network: Network;
  readonly account: string;
  readonly epoch: () => number;
  readonly self: { readonly region: string; readonly origin: Origin };
  readonly member: Member;
  readonly table: PartitionTable;
  readonly intake: Intake;
  /** The origins whose entries to request from this member; see `wantedOrigins`. */
  readonly wants: () => readonly Origin[];
  /** All known origins except this region's. */
  readonly allOrigins: () => readonly Origin[];
  readonly onRows: (rows: readonly RelayedRow[]) => void;
  /** The writes that the member has ever reported as durable. */
  readonly knownOf: (partition: PartitionNumber) => VersionVector;
  /** Receives the writes that this region once reported to the member, if it has subscribed with fewer. */
  readonly onKnown: (rows: readonly PositionRow[]) => void;
  /** The contents of this region's next heartbeat. */
  readonly question: () => Question;
  readonly onAnswer: (answer: Reply) => void;
  readonly onCommitted: (rows: readonly PositionRow[]) => void;
  /** Whether this region needs a read lease, which calls for a heartbeat on every tick. */
  readonly needsLease: () => boolean;
  /** Called when the log of the member at `address` begins after this region's position. */
  readonly onUnavailable?: ((partition: PartitionNumber, address: string) => void) | undefined;
  /** Called when a session becomes live or ends. */
  readonly onChange: () => void;
}

/**
 * The pulling end of the link to one other region. It keeps a session open for as long as that region is a
 * member. When one ends, the next starts from the partitions' vectors, after an exponential backoff.
 *
 * `PullSession` is the protocol, without I/O. An `Attempt` gives it a channel, and passes the arriving
 * entries to the `Intake`, which applies them. The *flow window* is the bytes that the source may send before
 * this region *releases* some, by reporting them as durable.
 */
export class PullLink {
  readonly #options: PullLinkOptions;
  #attempt: Attempt | undefined;
  #cancelRetry: Cancel | undefined;
  #failures = 0;
  #isClosed = false;
  #heardAtMs: number | undefined;
  #lastError: string | undefined;
  #wantAllNext = false;
  #stallTicks = 0;
  #unavailable = new Set<PartitionNumber>();

  constructor(options: PullLinkOptions) {
    this.#options = options;
    this.#begin();
  }

  get member(): Member {
    return this.#options.member;
  }

  get isLive(): boolean {
    return this.#attempt?.session?.isLive ?? false;
  }

  /** When the source was last heard, on the monotonic clock. */
  get heardAtMs(): number | undefined {
    return this.#heardAtMs;
  }

  /** Why the last session ended; undefined while one is live. */
  get lastError(): string | undefined {
    return this.#lastError;
  }

  get wants(): readonly Origin[] {
    return this.#attempt?.session?.wants ?? [];
  }

  get unreleasedBytes(): number {
    return this.#attempt?.session?.unreleasedBytes ?? 0;
  }

  /** Whether most of the session's window is taken by entries that wait for others. */
  get isBlocked(): boolean {
    const attempt = this.#attempt;
    if (attempt === undefined || attempt.unreleasedBytes < WINDOW_BYTES_MIN) return false;
    return 2 * this.#options.intake.waitingBytesOf(attempt) > attempt.unreleasedBytes;
  }

  /** Whether all received entries are durable here, and the source has been told so. */
  get isIdle(): boolean {
    const session = this.#attempt?.session;
    return session === undefined || (session.unreleasedBytes === 0 && session.isReported);
  }

  /** Partitions whose log at the source starts after our position. */
  get unavailable(): ReadonlySet<PartitionNumber> {
    return this.#unavailable;
  }

  #begin(): void {
    const attempt = new Attempt(this.#options, {
      onHeard: (events) => this.#heard(events),
      onEnd: (reason) => this.#ended(attempt, reason),
    });
    this.#attempt = attempt;
    attempt.connect(this.#wantAllNext ? this.#options.allOrigins() : this.#options.wants());
    this.#wantAllNext = false;
  }

  #heard(events: readonly PullEvent[]): void {
    this.#heardAtMs = this.#options.runtime.monotonicMs();
    for (const event of events) {
      if (event.kind === 'live') {
        this.#failures = 0;
        this.#lastError = undefined;
        this.#unavailable = new Set();
        this.#attempt?.ask();
        this.#options.onChange();
      } else this.#take(event);
    }
  }

  #take(event: Exclude<PullEvent, { kind: 'live' }>): void {
    switch (event.kind) {
      case 'entries':
        this.#stallTicks = 0;
        return;
      case 'rows':
        this.#options.onRows(event.rows);
        return;
      case 'answer':
        this.#options.onAnswer(event);
        return;
      case 'committed':
        this.#options.onCommitted(event.rows);
        return;
      case 'known':
        this.#options.onKnown(event.rows);
        return;
      case 'unavailable':
        this.#unavailable.add(event.partition);
        this.#options.onUnavailable?.(event.partition, this.member.address);
    }
  }

  #ended(attempt: Attempt, reason: string): void {
    if (this.#attempt !== attempt) return;
    this.#attempt = undefined;
    this.#lastError = reason;
    this.#stallTicks = 0;
    if (!this.#isClosed) this.#retryLater();
    this.#options.onChange();
  }

  #retryLater(): void {
    const { runtime } = this.#options;
    const backoffMs = Math.min(BACKOFF_MS_MAX, BACKOFF_MS_MIN * 2 ** Math.min(this.#failures, 10));
    this.#failures++;
    // Jitter, so that regions that lost contact at the same moment do not all reconnect at once.
    const delayMs = backoffMs * (0.5 + runtime.random() / 2);
    this.#cancelRetry = runtime.after(delayMs, () => {
      this.#cancelRetry = undefined;
      this.#begin();
    });
  }

  /** Subscribes to a partition that has just opened. */
  subscribe(number: PartitionNumber): void {
    const row = rowOf(this.#options, number);
    if (row !== undefined) this.#attempt?.act((session) => session.subscribe([row]));
  }

  unsubscribe(number: PartitionNumber): void {
    this.#unavailable.delete(number);
    this.#attempt?.act((session) => session.unsubscribe(number));
  }

  askBeyondWindow(number: PartitionNumber): void {
    this.#attempt?.act((session) => session.askBeyondWindow(number));
  }

  /** Records that these partitions have advanced. The next report tells the source. */
  noteChanges(numbers: readonly PartitionNumber[]): void {
    this.#attempt?.noteChanges(numbers);
  }

  /** Sends the current result of `wants` to the source, if it has changed. */
  updateWants(): void {
    this.#attempt?.act((session) => session.want(this.#options.wants()));
  }

  /** Call it at a steady pace. `isMissing` is true if buffered entries have waited too long for others. */
  tick(isMissing: boolean): void {
    const attempt = this.#attempt;
    if (attempt === undefined) return;
    attempt.tick();
    if (!isMissing || attempt.unreleasedBytes === 0) this.#stallTicks = 0;
    // The missing entries may be stuck behind a full window. A new session that requests every origin gets
    // its entries in the order of the source's log, in which no entry has to wait.
    else if (++this.#stallTicks > STALL_TICKS) {
      this.#wantAllNext = true;
      attempt.end('the writes that an entry depends on did not arrive in time');
    }
  }

  /** Drops the session and begins a new one. */
  restart(reason: string): void {
    this.#attempt?.end(reason);
  }

  close(): void {
    this.#isClosed = true;
    this.#cancelRetry?.();
    this.#attempt?.end('closed');
  }
}

function rowOf({ table, knownOf }: PullLinkOptions, partition: PartitionNumber): SubscribedRow | undefined {
  const opened = table.get(partition);
  if (opened === undefined || opened.isSuspended) return undefined;
  return { partition, vector: opened.vector, known: knownOf(partition) };
}

interface AttemptEvents {
  readonly onHeard: (events: readonly PullEvent[]) => void;
  readonly onEnd: (reason: string) => void;
}

/** One attempt at a session: its channel and its PullSession. The session's entries are charged to it. */
class Attempt implements EntryOwner {
  readonly #options: PullLinkOptions;
  readonly #events: AttemptEvents;
  #channel: Channel | undefined;
  #session: PullSession | undefined;
  #isEnded = false;
  #isReportDue = false;
  #ticks = 0;

  constructor(options: PullLinkOptions, events: AttemptEvents) {
    this.#options = options;
    this.#events = events;
  }

  get session(): PullSession | undefined {
    return this.#session;
  }

  get unreleasedBytes(): number {
    return this.#session?.unreleasedBytes ?? 0;
  }

  connect(wants: readonly Origin[]): void {
    const { network, member } = this.#options;
    const connecting =
      member.address === '' ? Promise.reject('no node serves it') : network.connect(member.address);
    connecting.then(
      (channel) => this.#open(channel, wants),
      (error: unknown) =>
        this.end(`cannot reach ${member.region}: ${error instanceof Error ? error.message : error}`),
    );
  }

  #open(channel: Channel, wants: readonly Origin[]): void {
    if (this.#isEnded) {
      channel.close();
      return;
    }
    const { account, epoch, self, member, table } = this.#options;
    const positions: SubscribedRow[] = [];
    for (const number of table.numbers()) {
      const row = rowOf(this.#options, number);
      if (row !== undefined) positions.push(row);
    }
    this.#channel = channel;
    this.#session = new PullSession({ account, epoch: epoch(), self, source: member, wants }, positions);
    channel.onClose(() => this.end('the channel closed'));
    channel.onFrame((frame) => this.act((session) => this.#handle(session, frame)));
    this.#send(this.#session);
  }

  #handle(session: PullSession, frame: Buffer): void {
    const events = session.handle(frame);
    this.#events.onHeard(events);
    for (const event of events) {
      if (event.kind !== 'entries') continue;
      for (const section of event.sections) this.#options.intake.offer(section, this);
      this.#options.intake.askForAbsent();
    }
  }

  release(bytes: number): void {
    if (this.#isEnded) return;
    this.#session?.release(bytes);
    if (this.#isReportDue) return;
    // Defer the report, so that it includes whatever else becomes durable in this moment.
    this.#isReportDue = true;
    this.#options.runtime.soon(() => {
      this.#isReportDue = false;
      this.#report();
    });
  }

  noteChanges(numbers: readonly PartitionNumber[]): void {
    if (this.#session === undefined) return;
    for (const number of numbers) this.#session.noteChange(number);
  }

  #report(): void {
    this.act((session) => session.report((number) => this.#options.table.get(number)?.vector));
  }

  tick(): void {
    this.#ticks++;
    this.act((session) => session.tick(this.#channel?.arrivingBytes));
    if (this.#ticks % ASK_TICKS === 0 || this.#options.needsLease()) this.ask();
    this.#report();
  }

  ask(): void {
    this.act((session) => session.ask(this.#options.question()));
  }

  /** Runs `work` on the session and sends the resulting frames. A protocol error ends the session. */
  act(work: (session: PullSession) => void): void {
    const session = this.#session;
    if (session === undefined || this.#isEnded) return;
    try {
      work(session);
      this.#send(session);
    } catch (error) {
      if (!(error instanceof ProtocolError) && !(error instanceof LogDamagedError)) throw error;
      this.end(error.message);
    }
  }

  #send(session: PullSession): void {
    for (const frame of session.takeFrames()) this.#channel?.send(frame);
  }

  end(reason: string): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    this.#channel?.close();
    this.#options.intake.disown(this);
    this.#events.onEnd(reason);
  }
}
