/** One connection of the native protocol, versions 3 to 5: its frames, backpressure and closing. */
import { memoryCap } from '../../../base/index.ts';
import { type Cancel, type Connection, type ConnectionHandler, waitUntil } from '../../../runtime/index.ts';
import { CQL_SETUP_MS, imitatesAzure, trustedKeyOf } from '../../protocol/index.ts';
import type { CqlNode } from '../cql-node.ts';
import { CqlError } from '../errors.ts';
import { releaseOf } from '../release.ts';
import { Reader, Writer } from '../types/bytes.ts';
import { Conversation, type SavedConversation } from './conversation.ts';
import { FrameBatch } from './frame-batch.ts';
import { FrameReader, HEADER_BYTES, type SavedInput, SEGMENTED_VERSION } from './frame-reader.ts';
import { compress, decompress } from './lz4.ts';
import { OPCODES, type Response } from './messages.ts';
import { violation } from './requests.ts';
import { type Attempt, toCqlError, writeError } from './responses.ts';
import { toSegments } from './segments.ts';

const RESPONSE = 0x80;
const FLAGS = { compressed: 0x01, payload: 0x04 };
const EVENT_STREAM = -1;
const BODY_BYTES_MAX = { anonymous: 64 << 10, authenticated: 16 << 20 };
const IN_FLIGHT_MAX = { count: 256, bytes: 32 << 20 };
/**
 * Shorter bodies are sent uncompressed, as they gain too little. Each frame or segment has a flag for that.
 */
const COMPRESSED_BYTES_MIN = 512;
/** Time for a driver to read the last response of its set-up. */
const LAST_RESPONSE_MS = 250;
/** The bytes of the custom payload `RequestCharge` that precede its value, a double. */
const CHARGE_PREFIX = new Writer().short(1).string('RequestCharge').int(8).finish();
/**
 * Every response is built in this shared buffer and then copied, so that none has to grow a buffer of its
 * own.
 */
const scratch = new Writer();

const SUSPEND_POLL_MS = 5;

/** What a connection takes along when it moves to another node. Prepared statements return by UNPREPARED. */
interface SavedConnection {
  readonly conversation: SavedConversation;
  readonly input: SavedInput;
  readonly setupLeftMs: number | undefined;
}

export class CqlConnection implements ConnectionHandler {
  readonly #node: CqlNode;
  readonly #connection: Connection;
  readonly #conversation: Conversation;
  readonly #input: FrameReader;
  readonly #output: FrameBatch;
  readonly #inFlight = { count: 0, bytes: 0 };
  #isPaused = false;
  #isClosed = false;
  /**
   * Until when the driver may still be setting up its control connection. Undefined before its first
   * REGISTER.
   */
  #setupEndMs: number | undefined;
  #lingering: Promise<void> | undefined;
  #endLingering: (() => void) | undefined;
  #cancelClose: Cancel | undefined;

  constructor(node: CqlNode, connection: Connection) {
    this.#node = node;
    this.#connection = connection;
    this.#input = new FrameReader(releaseOf(imitatesAzure(node.context)).protocolVersion);
    this.#output = new FrameBatch(connection);
    const { host, port } = connection;
    const own = node.context.addresses(connection).find(({ name }) => name === node.context.engine.region);
    const session = {
      host,
      port,
      isGlobal: own !== undefined && own.port !== port,
      keyspace: undefined,
      isReadOnly: false,
      isClosed: false,
    };
    this.#conversation = new Conversation(node, session, (event) => void this.#send(EVENT_STREAM, event));
    this.#conversation.trustedKey = trustedKeyOf(node.context, connection.peer)?.key;
  }

  onData(data: Buffer): void {
    if (!this.#isClosed) this.#input.push(data);
    this.#serveBuffered();
  }

  onClose(): void {
    this.#isClosed = true;
    this.#conversation.close();
    this.#cancelClose?.();
    this.#endLingering?.();
  }

  /** Delays the close until the driver has set up its control connection; see `CQL_SETUP_MS`. */
  linger(): Promise<void> | undefined {
    if (this.#lingering !== undefined || this.#isClosed || this.#setupLeftMs <= 0) return this.#lingering;
    this.#conversation.isEnding = true;
    this.#closeAfterSetup();
    this.#lingering = new Promise((resolve) => {
      this.#endLingering = resolve;
    });
    return this.#lingering;
  }

  isIdle(): boolean {
    return this.#conversation.isAuthenticated && this.#hasAnswered && this.#setupLeftMs <= 0;
  }

  async suspend(): Promise<string | undefined> {
    const isOver = () => this.#isClosed || this.#hasAnswered;
    await waitUntil(this.#node.context.runtime, isOver, { pollMs: SUSPEND_POLL_MS });
    if (this.#isClosed) return undefined;
    return JSON.stringify({
      conversation: this.#conversation.save(),
      input: this.#input.save(),
      setupLeftMs: this.#setupEndMs === undefined ? undefined : this.#setupLeftMs,
    } satisfies SavedConnection);
  }

  async restore(state: string): Promise<boolean> {
    const { conversation, input, setupLeftMs }: SavedConnection = JSON.parse(state);
    this.#input.restore(input, conversation.isStarted ? conversation : undefined);
    if (setupLeftMs !== undefined) this.#setupEndMs = this.#node.context.runtime.monotonicMs() + setupLeftMs;
    if (conversation.isStarted && input.version >= SEGMENTED_VERSION)
      this.#sendSegments(conversation.isCompressed);
    this.#conversation.restore(conversation);
    return true;
  }

  get #hasAnswered(): boolean {
    return this.#inFlight.count + this.#inFlight.bytes === 0;
  }

  get #setupLeftMs(): number {
    return this.#setupEndMs === undefined ? 0 : this.#setupEndMs - this.#node.context.runtime.monotonicMs();
  }

  #closeAfterSetup(): void {
    this.#cancelClose?.();
    this.#cancelClose = this.#node.context.runtime.after(Math.max(0, this.#setupLeftMs), () =>
      this.#connection.close(),
    );
  }

  /**
   * The first REGISTER starts the set-up time. The second is the last request of a reconnection, and shortens
   * it.
   */
  #noteRegister(): void {
    const isFirst = this.#setupEndMs === undefined;
    if (!isFirst && this.#setupLeftMs <= LAST_RESPONSE_MS) return;
    this.#setupEndMs = this.#node.context.runtime.monotonicMs() + (isFirst ? CQL_SETUP_MS : LAST_RESPONSE_MS);
    if (this.#lingering !== undefined) this.#closeAfterSetup();
  }

  get #isFull(): boolean {
    return (
      this.#inFlight.count >= IN_FLIGHT_MAX.count ||
      this.#inFlight.bytes >= Math.min(IN_FLIGHT_MAX.bytes, memoryCap('largeRequests'))
    );
  }

  get #bodyBytesMax(): number {
    return this.#conversation.isAuthenticated ? BODY_BYTES_MAX.authenticated : BODY_BYTES_MAX.anonymous;
  }

  #serveBuffered(): void {
    while (!this.#isClosed && !this.#isFull) {
      const frame = this.#takeFrame();
      if (frame === undefined) break;
      void this.#serve(frame);
      if (this.#conversation.isStarted) this.#input.start(this.#conversation.isCompressed);
    }
    if (this.#isPaused === this.#isFull) return;
    this.#isPaused = this.#isFull;
    if (this.#isPaused) this.#connection.pause();
    else this.#connection.resume();
  }

  #takeFrame(): Buffer | undefined {
    try {
      return this.#input.next(this.#bodyBytesMax);
    } catch (error) {
      if (!(error instanceof CqlError)) throw error;
      return this.#abort(error);
    }
  }

  /** After a bad header or segment the next frame cannot be found, so the connection ends. */
  #abort(error: CqlError): undefined {
    void this.#sendError(this.#input.stream, error, { consistency: undefined, writeType: undefined });
    this.#close();
  }

  #close(): undefined {
    this.#isClosed = true;
    this.#output.flush();
    this.#connection.close();
  }

  async #serve(frame: Buffer): Promise<void> {
    const version = frame.readUInt8(0);
    const flags = frame.readUInt8(1);
    const stream = frame.readInt16BE(2);
    const opcode = frame.readUInt8(4);
    const attempt: Attempt = { consistency: undefined, writeType: undefined };
    this.#inFlight.count++;
    let bytes = 0;
    let slots = 1;
    // Requests that wait for another region must not hold up those for other tables.
    const onForward = (): void => {
      this.#inFlight.count -= slots;
      slots = 0;
      if (this.#isPaused) this.#node.context.runtime.soon(() => this.#serveBuffered());
    };
    let written: Promise<void> | undefined;
    try {
      const body = new Reader(this.#bodyOf(frame, flags, version));
      bytes = body.remaining;
      this.#inFlight.bytes += bytes;
      const trace = flags & FLAGS.payload ? readTrace(body) : undefined;
      if (opcode === OPCODES.register && this.#conversation.isAuthenticated) this.#noteRegister();
      const response = await this.#conversation.respond({ opcode, version, body, attempt, trace, onForward });
      const isHandshake = opcode === OPCODES.startup || opcode === OPCODES.authResponse;
      if (isHandshake && this.#conversation.isAuthenticated) this.#connection.signIn?.();
      written = attempt.isReplyLost ? this.#close() : this.#send(stream, response);
      if (opcode === OPCODES.startup && version >= SEGMENTED_VERSION)
        this.#sendSegments(this.#conversation.isCompressed);
    } catch (error) {
      const failure = toCqlError(error, attempt, this.#node.context);
      written = attempt.isReplyLost ? this.#close() : this.#sendError(stream, failure, attempt);
    }
    // This await always yields, so that a series of bad frames cannot recurse through `#serveBuffered`.
    await written;
    this.#inFlight.count -= slots;
    this.#inFlight.bytes -= bytes;
    if (this.#isPaused) this.#serveBuffered();
  }

  /** The response to STARTUP is the last frame outside a segment. */
  #sendSegments(isCompressed: boolean): void {
    const compressedBytesMin = isCompressed ? COMPRESSED_BYTES_MIN : undefined;
    this.#output.wrapWith((frames) => toSegments(frames, compressedBytesMin));
  }

  #bodyOf(frame: Buffer, flags: number, version: number): Buffer {
    const body = frame.subarray(HEADER_BYTES);
    if ((flags & FLAGS.compressed) === 0 || version >= SEGMENTED_VERSION) return body;
    if (!this.#conversation.isCompressed)
      violation('The frame is compressed, but no compression was negotiated');
    return body.length === 0 ? body : decompress(body, this.#bodyBytesMax);
  }

  #sendError(stream: number, error: CqlError, attempt: Attempt): Promise<void> {
    return this.#send(stream, { opcode: OPCODES.error, write: (out) => writeError(out, error, attempt) });
  }

  #send(stream: number, { opcode, charge, write }: Response): Promise<void> {
    const { version } = this.#input;
    const hasCharge = charge !== undefined && version >= 4;
    const out = scratch
      .clear()
      .byte(RESPONSE | version)
      .byte(hasCharge ? FLAGS.payload : 0)
      .short(stream)
      .byte(opcode);
    const start = out.begin();
    if (hasCharge) out.raw(CHARGE_PREFIX).float(Math.round(charge * 100) / 100, 8);
    write?.(out);
    const frame = out.end(start).take();
    const isWorthIt =
      this.#conversation.isCompressed &&
      version < SEGMENTED_VERSION &&
      frame.length >= HEADER_BYTES + COMPRESSED_BYTES_MIN;
    return this.#output.add(isWorthIt ? compressed(frame) : frame);
  }
}

/** The frame with its body compressed, if that is shorter. */
function compressed(frame: Buffer): Buffer {
  const body = compress(frame.subarray(HEADER_BYTES));
  if (HEADER_BYTES + body.length >= frame.length) return frame;
  frame.writeUInt8(frame.readUInt8(1) | FLAGS.compressed, 1);
  frame.writeUInt32BE(body.length, HEADER_BYTES - 4);
  return frame.subarray(0, HEADER_BYTES + body.copy(frame, HEADER_BYTES));
}

/** Reads the custom payload, of which only W3C's trace context counts. */
function readTrace(body: Reader): Record<string, string | undefined> {
  const payload = new Map(body.list(() => [body.string(), body.value()] as const));
  return {
    traceparent: payload.get('traceparent')?.toString(),
    tracestate: payload.get('tracestate')?.toString(),
  };
}
