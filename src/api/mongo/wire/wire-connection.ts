import { type Connection, type ConnectionHandler, sleep } from '../../../runtime/index.ts';
import { trustedKeyOf } from '../../protocol/index.ts';
import { type Doc, MongoError } from '../bson/index.ts';
import type { Client } from '../client.ts';
import { dispatch, isSecondary } from '../commands/dispatch.ts';
import { errorReply } from '../error-reply.ts';
import { runCommand } from '../nodes/relay.ts';
import type { Reply, Request } from '../nodes/relayed-command.ts';
import type { Services } from '../operation.ts';
import { readCommandInTurns } from './command-reader.ts';
import { counted } from './counted-command.ts';
import { runUnderFaults } from './faulty-command.ts';
import {
  type Frame,
  HANDSHAKE_BYTES_MAX,
  HEADER_BYTES,
  MESSAGE_BYTES_MAX,
  readCommand,
  readFrame,
  writeReply,
} from './message.ts';
import { isStateChangeError } from './topology.ts';
import { UnacknowledgedWrites } from './unacknowledged-writes.ts';

/** Input beyond this size pauses the connection while a command runs. */
const BACKLOG_BYTES_MAX = 64 << 10;
const SHUTDOWN_DELAY_MS = 100;

/** Whether a driver sends it again after a retryable error: a retryable write, or a transaction's start. */
const isRepeatable = (command: Doc): boolean =>
  command.has('txnNumber') && (!command.has('autocommit') || command.has('startTransaction'));

/** Splits a byte stream into messages and runs their commands one at a time. */
export class WireConnection implements ConnectionHandler {
  readonly #services: Services;
  readonly #connection: Connection;
  readonly #client: Client;
  readonly #openedMs: number;
  /**
   * Whether it came after the API's release, through a node that had not heard of that. A monitor that stayed
   * would end with the API, and the driver would then fail the commands that wait for a connection.
   */
  readonly #isLate: boolean;
  readonly #unacknowledged = new UnacknowledgedWrites();
  #chunks: Buffer[] = [];
  #bufferedBytes = 0;
  /** The length of the next message, or of its length field while that is incomplete. */
  #neededBytes = 4;
  #isBusy = false;
  #isPaused = false;
  #isShuttingDown = false;
  #isRetired = false;
  #hasSignedIn = false;
  #isReleased = false;
  /** Whether the last command was a retryable write, or part of a transaction. */
  #wasRetryable = false;
  /** An injected fault closes the connection in place of the running command's reply. */
  #isReplyLost = false;
  /** Whether the region took writes when a command of this connection arrived. */
  #hasSeenPrimary = false;
  /** The retryable write, or the statement of a transaction, that awaits its reply. */
  #unanswered: { readonly frame: Frame; readonly command: Doc } | undefined;

  constructor(services: Services, connection: Connection) {
    this.#services = services;
    this.#connection = connection;
    this.#isLate = services.isReleasing?.() === true;
    this.#openedMs = services.runtime.monotonicMs();
    const { host, peer } = connection;
    this.#client = { id: ++services.connections.totalCreated, host, peer };
    this.#client.key = trustedKeyOf(services, peer);
    services.connections.current++;
  }

  onData(data: Buffer): void {
    this.#services.activity.network.bytesIn += data.length;
    this.#chunks.push(data);
    this.#bufferedBytes += data.length;
    if (this.#isLate) this.#connection.close();
    else if (!this.#isBusy) void this.#serve();
    else if (this.#bufferedBytes > BACKLOG_BYTES_MAX && !this.#isPaused) {
      this.#isPaused = true;
      this.#connection.pause();
    }
  }

  /**
   * After a plain close, the Node.js driver retries a write only if its connection is the first to fail. So a
   * running write gets a retryable error, and any other connection, such as the monitor's, stays open briefly
   * in case a write is still in transit.
   */
  onShutdown(): Promise<void> | undefined {
    this.#isShuttingDown = true;
    if (this.#unanswered === undefined) return sleep(this.#services.runtime, SHUTDOWN_DELAY_MS);
    const { frame, command } = this.#unanswered;
    this.#unanswered = undefined;
    // HostUnreachable gets the error labels for a command that may have taken effect.
    this.#refuse(frame, command, 'HostUnreachable');
    return undefined;
  }

  /**
   * Keeps an idle pooled connection open until its next command, which gets a retryable error. Closing it at
   * any time could race with a write in transit, and the Node.js driver would not retry that write.
   *
   * A monitor's idle connection also stays, and its next `hello` fails. Otherwise that driver would replace
   * it in silence and keep its pool, whose errors the monitor's new region would not know of.
   */
  retire(): boolean {
    this.#isRetired ||= !this.#isBusy;
    return this.#isRetired;
  }

  /**
   * Asks the driver to give up this connection: see monitors.ts. If it still uses the connection afterwards,
   * a retryable write or a new transaction gets an error that moves it. The opposite order could fail a
   * write's only retry. Other commands still run, because no driver would repeat them all.
   */
  release(): void {
    const { monitors } = this.#services;
    if (monitors.open.has(this.#client)) this.#connection.close();
    else
      void monitors.dismiss(this.#client, this.#openedMs).then(() => {
        this.#isReleased = true;
      });
  }

  /** After a retryable write the next is likely, and a close must not meet it: see `onShutdown`. */
  isIdle(): boolean {
    const isUnused = this.#hasSignedIn && !this.#isBusy && this.#bufferedBytes === 0;
    return this.#isReleased && isUnused && !this.#wasRetryable;
  }

  isBusy(): boolean {
    return this.#isBusy;
  }

  /** Answers with the error after which a driver replaces its connections, and closes this one. */
  #refuse(frame: Frame, command: Doc, codeName: 'HostUnreachable' | 'ShutdownInProgress'): void {
    const error = new MongoError(codeName, 'The region no longer serves this connection');
    const reply = this.#services.topology.asShutdown(errorReply(error, this.#services, command));
    if (frame.wantsReply) this.#connection.write(writeReply(frame, reply, false));
    this.#connection.close();
  }

  /** Commands that arrived in full still run: a client may close right after an unacknowledged write. */
  onClose(): void {
    this.#services.connections.current--;
    this.#client.isClosed = true;
    this.#services.monitors.open.delete(this.#client);
    this.#services.topology.release(this.#client.id);
  }

  async #serve(): Promise<void> {
    this.#isBusy = true;
    try {
      for (let frame = this.#nextFrame(); frame !== undefined; frame = this.#nextFrame()) {
        if (this.#isRetired && !this.#hasSignedIn) return this.#connection.close();
        if (this.#isRetired || (this.#isReleased && isRepeatable(readCommand(frame))))
          return this.#refuse(frame, readCommand(frame), 'ShutdownInProgress');
        let reply = await this.#run(frame);
        if (this.#isReplyLost) return this.#connection.close();
        if (!frame.wantsReply || reply === undefined) continue;
        if (reply instanceof Map && isStateChangeError(reply)) {
          const hasSteppedDown = this.#hasSeenPrimary && isSecondary(this.#services);
          reply = await this.#services.topology.announce(reply, hasSteppedDown);
        } else if (reply instanceof Map && frame.allowsExhaust) reply = await this.#streamHello(frame, reply);
        this.#unanswered = undefined;
        if (!this.#write(writeReply(frame, reply, false))) await this.#connection.drained();
      }
    } catch (error) {
      if (!(error instanceof MongoError)) this.#services.onFault(error);
      this.#connection.close();
      return;
    }
    this.#isBusy = false;
    if (!this.#isPaused) return;
    this.#isPaused = false;
    this.#connection.resume();
  }

  /** Repeats an awaitable `hello` until it fails or the connection closes. Returns the last reply unsent. */
  async #streamHello(frame: Frame, first: Doc): Promise<Doc> {
    const command = first.has('topologyVersion') ? readCommand(frame) : undefined;
    let reply = first;
    while (command?.get('topologyVersion')) {
      const version = reply.get('topologyVersion');
      // This also waits while the region is paused, so that the monitor notices the silence.
      await this.#connection.drained();
      if (version === undefined || this.#client.isClosed) break;
      if (!this.#isShuttingDown) this.#write(writeReply(frame, reply, true));
      reply = await dispatch(this.#services, this.#client, command.set('topologyVersion', version));
    }
    return reply;
  }

  /**
   * A driver's monitors never authenticate, so each reply renews the deadline of an unauthenticated
   * connection.
   */
  #reportSignIn(): void {
    this.#hasSignedIn = this.#client.key !== undefined;
    if (this.#hasSignedIn) this.#connection.signIn?.();
    else if (this.#bufferedBytes === 0) this.#connection.keepAlive?.();
  }

  #write(bytes: Buffer): boolean {
    if (!this.#hasSignedIn) this.#reportSignIn();
    this.#services.activity.network.bytesOut += bytes.length;
    return this.#connection.write(bytes);
  }

  async #run(frame: Frame): Promise<Reply | undefined> {
    this.#services.activity.network.numRequests++;
    try {
      const reading = readCommandInTurns(frame, this.#services);
      const command = reading instanceof Promise ? await reading : reading;
      this.#hasSeenPrimary ||= !isSecondary(this.#services);
      this.#wasRetryable = command.has('txnNumber');
      if (command.has('maxAwaitTimeMS') && !this.#client.isClosed) {
        const monitor = { openedMs: this.#openedMs, close: () => this.#connection.close() };
        this.#services.monitors.open.set(this.#client, monitor);
      }
      if (frame.wantsReply && command.has('txnNumber')) this.#unanswered = { frame, command };
      const request = { services: this.#services, client: this.#client, command, payload: frame.payload };
      return await this.#unacknowledged.schedule(request, frame.wantsReply, () => this.#runCommand(request));
    } catch (error) {
      return errorReply(error, this.#services);
    }
  }

  #runCommand(request: Request): Promise<Reply> {
    const { faults } = this.#services;
    const loseReply = (): void => {
      this.#isReplyLost = true;
    };
    const run = () => (faults?.isActive ? runUnderFaults(faults, request, loseReply) : runCommand(request));
    return counted(request, run, () => this.#isReplyLost);
  }

  #nextFrame(): Frame | undefined {
    if (this.#bufferedBytes < this.#neededBytes) return undefined;
    const bytes = this.#chunks.length === 1 ? (this.#chunks[0] as Buffer) : Buffer.concat(this.#chunks);
    const length = bytes.readInt32LE(0);
    const bytesMax = this.#client.key === undefined ? HANDSHAKE_BYTES_MAX : MESSAGE_BYTES_MAX;
    if (length < HEADER_BYTES || length > bytesMax)
      throw new MongoError('ProtocolError', `Invalid message length ${length}`);
    if (bytes.length < length) {
      this.#chunks = [bytes];
      this.#neededBytes = length;
      return undefined;
    }
    this.#chunks = bytes.length === length ? [] : [bytes.subarray(length)];
    this.#bufferedBytes -= length;
    this.#neededBytes = 4;
    return readFrame(bytes.length === length ? bytes : bytes.subarray(0, length), bytesMax);
  }
}
