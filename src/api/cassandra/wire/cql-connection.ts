/** Framing and backpressure of the native protocol, versions 3 and 4. */
import type { Cancel, Connection, ConnectionHandler } from '../../../runtime/index.ts';
import { CQL_SETUP_MS } from '../../protocol/index.ts';
import type { CqlNode } from '../cql-node.ts';
import { CqlError } from '../errors.ts';
import { Reader, Writer } from '../types/bytes.ts';
import { Conversation, OPCODES, type Response } from './conversation.ts';
import { FrameBatch } from './frame-batch.ts';
import { compress, decompress } from './lz4.ts';
import { violation } from './requests.ts';
import { type Attempt, toCqlError, writeError } from './responses.ts';

const HEADER_BYTES = 9;
const RESPONSE = 0x80;
const FLAGS = { compressed: 0x01, payload: 0x04 };
const EVENT_STREAM = -1;
const BODY_BYTES_MAX = { anonymous: 64 << 10, authenticated: 16 << 20 };
const IN_FLIGHT_MAX = { count: 256, bytes: 32 << 20 };
/** Each frame says whether it is compressed, and a shorter body gains too little. */
const COMPRESSED_BYTES_MIN = 512;
/** Time for a driver to read the last response of its set-up. */
const LAST_RESPONSE_MS = 250;
/** A custom payload up to its only value, a double. */
const CHARGE_PREFIX = new Writer().short(1).string('RequestCharge').int(8).finish();
/** Every response is built here and then copied, so that a long one does not grow a buffer of its own. */
const scratch = new Writer();

export class CqlConnection implements ConnectionHandler {
  readonly #node: CqlNode;
  readonly #connection: Connection;
  readonly #conversation: Conversation;
  readonly #output: FrameBatch;
  readonly #inFlight = { count: 0, bytes: 0 };
  #chunks: Buffer[] = [];
  #buffered = 0;
  /** How many bytes the next frame is known to need. */
  #needed = 1;
  #version = 4;
  #isPaused = false;
  #isClosed = false;
  /** Until when the driver may be setting up its control connection; undefined before REGISTER. */
  #setupEndMs: number | undefined;
  #lingering: Promise<void> | undefined;
  #endLingering: (() => void) | undefined;
  #cancelClose: Cancel | undefined;

  constructor(node: CqlNode, connection: Connection) {
    this.#node = node;
    this.#connection = connection;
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
  }

  onData(data: Buffer): void {
    this.#chunks.push(data);
    this.#buffered += data.length;
    this.#serveBuffered();
  }

  onClose(): void {
    this.#isClosed = true;
    this.#conversation.close();
    this.#cancelClose?.();
    this.#endLingering?.();
  }

  /** Lets a driver finish setting up its control connection; see `CQL_SETUP_MS`. */
  linger(): Promise<void> | undefined {
    if (this.#lingering !== undefined || this.#isClosed || this.#setupLeftMs <= 0) return this.#lingering;
    this.#conversation.isEnding = true;
    this.#closeAfterSetup();
    this.#lingering = new Promise((resolve) => {
      this.#endLingering = resolve;
    });
    return this.#lingering;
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

  /** The second REGISTER is the last request of a reconnection. */
  #noteRegister(): void {
    const isFirst = this.#setupEndMs === undefined;
    if (!isFirst && this.#setupLeftMs <= LAST_RESPONSE_MS) return;
    this.#setupEndMs = this.#node.context.runtime.monotonicMs() + (isFirst ? CQL_SETUP_MS : LAST_RESPONSE_MS);
    if (this.#lingering !== undefined) this.#closeAfterSetup();
  }

  get #isFull(): boolean {
    return this.#inFlight.count >= IN_FLIGHT_MAX.count || this.#inFlight.bytes >= IN_FLIGHT_MAX.bytes;
  }

  get #bodyBytesMax(): number {
    return this.#conversation.isAuthenticated ? BODY_BYTES_MAX.authenticated : BODY_BYTES_MAX.anonymous;
  }

  #serveBuffered(): void {
    while (!this.#isClosed && !this.#isFull && this.#buffered >= this.#needed) {
      const frame = this.#takeFrame();
      if (frame !== undefined) void this.#serve(frame);
    }
    if (this.#isPaused === this.#isFull) return;
    this.#isPaused = this.#isFull;
    if (this.#isPaused) this.#connection.pause();
    else this.#connection.resume();
  }

  #takeFrame(): Buffer | undefined {
    const data = this.#chunks.length === 1 ? (this.#chunks[0] as Buffer) : Buffer.concat(this.#chunks);
    this.#chunks = [data];
    const version = data.readUInt8(0);
    // Versions 1 and 2 have a shorter header, with a stream id of one byte.
    this.#needed = version < 3 ? HEADER_BYTES - 1 : HEADER_BYTES;
    if (data.length < this.#needed) return undefined;
    const stream = version < 3 ? data.readInt8(2) : data.readInt16BE(2);
    if (version !== 3 && version !== 4)
      return this.#abort(
        stream,
        `Invalid or unsupported protocol version (${version}); ` +
          'the lowest supported version is 3 and the greatest is 4',
      );
    this.#version = version;
    const length = data.readUInt32BE(5);
    const limit = this.#bodyBytesMax;
    if (length > limit)
      return this.#abort(
        stream,
        `Request is too big: length ${length} exceeds maximum allowed length ${limit}`,
      );
    this.#needed += length;
    if (data.length < this.#needed) return undefined;
    const frame = data.subarray(0, this.#needed);
    this.#buffered -= frame.length;
    this.#chunks = this.#buffered === 0 ? [] : [data.subarray(frame.length)];
    this.#needed = 1;
    return frame;
  }

  /** After a bad header the next frame cannot be found, so the connection ends. */
  #abort(stream: number, message: string): undefined {
    void this.#sendError(stream, new CqlError('protocol', message), {
      consistency: undefined,
      writeType: undefined,
    });
    this.#isClosed = true;
    this.#output.flush();
    this.#connection.close();
  }

  async #serve(frame: Buffer): Promise<void> {
    const flags = frame.readUInt8(1);
    const stream = frame.readInt16BE(2);
    const opcode = frame.readUInt8(4);
    const attempt: Attempt = { consistency: undefined, writeType: undefined };
    this.#inFlight.count++;
    let bytes = 0;
    let written: Promise<void>;
    try {
      const body = new Reader(this.#bodyOf(frame, flags));
      bytes = body.remaining;
      this.#inFlight.bytes += bytes;
      if (flags & FLAGS.payload) body.list(() => [body.string(), body.value()]);
      if (opcode === OPCODES.register && this.#conversation.isAuthenticated) this.#noteRegister();
      const response = await this.#conversation.respond(opcode, body, attempt);
      if (response.opcode === OPCODES.authSuccess) this.#connection.signIn?.();
      written = this.#send(stream, response);
    } catch (error) {
      written = this.#sendError(stream, toCqlError(error, attempt, this.#node.context), attempt);
    }
    // Always yields, so that a run of bad frames does not recurse.
    await written;
    this.#inFlight.count--;
    this.#inFlight.bytes -= bytes;
    if (this.#isPaused) this.#serveBuffered();
  }

  #bodyOf(frame: Buffer, flags: number): Buffer {
    const body = frame.subarray(HEADER_BYTES);
    if ((flags & FLAGS.compressed) === 0) return body;
    if (!this.#conversation.isCompressed)
      violation('The frame is compressed, but no compression was negotiated');
    return body.length === 0 ? body : decompress(body, this.#bodyBytesMax);
  }

  #sendError(stream: number, error: CqlError, attempt: Attempt): Promise<void> {
    return this.#send(stream, { opcode: OPCODES.error, write: (out) => writeError(out, error, attempt) });
  }

  #send(stream: number, { opcode, charge, write }: Response): Promise<void> {
    const hasCharge = charge !== undefined && this.#version >= 4;
    const out = scratch
      .clear()
      .byte(RESPONSE | this.#version)
      .byte(hasCharge ? FLAGS.payload : 0)
      .short(stream)
      .byte(opcode);
    const start = out.begin();
    if (hasCharge) out.raw(CHARGE_PREFIX).float(Math.round(charge * 100) / 100, 8);
    write?.(out, this.#version);
    const frame = out.end(start).take();
    const isWorthIt = this.#conversation.isCompressed && frame.length >= HEADER_BYTES + COMPRESSED_BYTES_MIN;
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
