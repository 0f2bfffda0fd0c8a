/** Framing of the MongoDB wire protocol: OP_MSG, OP_COMPRESSED, and OP_QUERY for the handshake. */
import { deflateSync, inflateSync } from 'node:zlib';
import { crc32c, finish, LARGE_TEXT_BYTES, StepCounter, type Steps } from '../../../base/index.ts';
import {
  type DecodeBudget,
  type Doc,
  decodeCommand,
  decodeDocument,
  decodeStatement,
  decodeSteps,
  encodeDocument,
  isDoc,
  MongoError,
  receiveDocument,
  receiveSteps,
  STEP_BYTES,
} from '../bson/index.ts';

export const HEADER_BYTES = 16;
export const MESSAGE_BYTES_MAX = 48_000_000;
export const BSON_BYTES_MAX = 16 << 20;
export const HANDSHAKE_BYTES_MAX = 64 << 10;
/**
 * The most documents and arrays in a message. It equals the most that fit in one document: an empty one with
 * a one-letter name takes 8 bytes.
 */
const CONTAINERS_MAX = BSON_BYTES_MAX / 8;
export const WRITE_BATCH_MAX = 100_000;
/** A command or a change event may exceed the document limit by the size of its own fields. */
export const COMMAND_BYTES_MAX = BSON_BYTES_MAX + (16 << 10);

const OP_REPLY = 1;
const OP_QUERY = 2004;
const OP_COMPRESSED = 2012;
const OP_MSG = 2013;
const CHECKSUM_PRESENT = 1;
const MORE_TO_COME = 2;
const EXHAUST_ALLOWED = 1 << 16;
const UNKNOWN_REQUIRED_FLAGS = 0xfffc;
const AWAIT_CAPABLE = 8;
const NO_COMPRESSOR = 0;
const ZLIB = 2;
/** What MongoDB 7 still accepts in OP_QUERY. The .NET driver signs in this way. */
const LEGACY_COMMANDS = new Set([
  ...['hello', 'isMaster', 'ismaster', 'buildInfo', 'buildinfo', '_isSelf'],
  ...['saslStart', 'saslContinue', 'authenticate'],
]);

/** A request whose documents are not yet decoded. */
export interface Frame {
  readonly requestId: number;
  readonly isLegacy: boolean;
  readonly isCompressed: boolean;
  readonly wantsReply: boolean;
  /** The client accepts several replies to this request. */
  readonly allowsExhaust: boolean;
  /** What lies between the flags and the checksum. */
  readonly payload: Buffer;
}

function malformed(reason: string): MongoError {
  return new MongoError('ProtocolError', `Malformed message: ${reason}`);
}

/** @throws MongoError if the message cannot be answered; the connection must then close. */
export function readFrame(message: Buffer, bytesMax: number): Frame {
  if (message.length < HEADER_BYTES + 9) throw malformed('too short');
  const isCompressed = message.readInt32LE(12) === OP_COMPRESSED;
  const plain = isCompressed ? decompress(message, bytesMax) : message;
  const opCode = plain.readInt32LE(12);
  if (opCode !== OP_MSG && opCode !== OP_QUERY) throw malformed(`unsupported opcode ${opCode}`);
  const isLegacy = opCode === OP_QUERY;
  const flags = isLegacy ? 0 : plain.readUInt32LE(HEADER_BYTES);
  if (flags & UNKNOWN_REQUIRED_FLAGS) throw malformed('unknown required flag');
  const end = plain.length - (flags & CHECKSUM_PRESENT ? 4 : 0);
  if (end < plain.length && crc32c(plain.subarray(0, end)) >>> 0 !== plain.readUInt32LE(end))
    throw malformed('wrong checksum');
  const payload = plain.subarray(HEADER_BYTES + 4, end);
  return {
    requestId: plain.readInt32LE(4),
    isLegacy,
    isCompressed,
    wantsReply: !(flags & MORE_TO_COME),
    allowsExhaust: (flags & EXHAUST_ALLOWED) !== 0,
    payload,
  };
}

function decompress(message: Buffer, bytesMax: number): Buffer {
  const size = message.readInt32LE(20);
  const compressor = message[24];
  if (size < 9 || size > bytesMax) throw malformed('invalid uncompressed size');
  if (compressor !== ZLIB && compressor !== NO_COMPRESSOR) throw malformed('unsupported compressor');
  let body = message.subarray(25);
  try {
    if (compressor === ZLIB) body = inflateSync(body, { maxOutputLength: size });
  } catch {
    throw malformed('invalid zlib data');
  }
  if (body.length !== size) throw malformed('wrong uncompressed size');
  const plain = Buffer.concat([message.subarray(0, HEADER_BYTES), body]);
  plain.writeInt32LE(plain.length, 0);
  plain.writeInt32LE(message.readInt32LE(16), 12);
  return plain;
}

/** The length-prefixed document or section that starts at `at`. */
function sliceAt(bytes: Buffer, at: number, sizeMax = COMMAND_BYTES_MAX): Buffer {
  const size = at + 4 <= bytes.length ? bytes.readInt32LE(at) : 0;
  if (size < 5 || at + size > bytes.length) throw malformed('invalid length');
  if (size > sizeMax) throw new MongoError('BSONObjectTooLarge', `BSON size ${size} exceeds ${sizeMax}`);
  return bytes.subarray(at, at + size);
}

export type Encoded = Pick<Frame, 'payload' | 'isLegacy'>;

/** Decodes a request's command, with its document sequences as array fields. */
export function readCommand(frame: Encoded): Doc {
  return finish(commandSteps(frame));
}

export function* commandSteps({ payload, isLegacy }: Encoded): Steps<Doc> {
  if (isLegacy) return readLegacyCommand(payload);
  const budget = { containers: CONTAINERS_MAX };
  let command: Doc | undefined;
  const sequences: [string, Doc[]][] = [];
  for (let at = 0; at < payload.length;) {
    const kind = payload[at];
    const section = sliceAt(payload, at + 1, kind === 1 ? MESSAGE_BYTES_MAX : COMMAND_BYTES_MAX);
    if (kind === 0 && command === undefined) command = yield* decodeCommand(section, budget, RECEIVE);
    else if (kind === 1 && sequences.length < 2) sequences.push(yield* readSequence(section, budget));
    else throw malformed('unexpected section');
    at += 1 + section.length;
  }
  if (command === undefined) throw malformed('no body section');
  for (const [name, documents] of sequences) {
    if (command.has(name)) throw malformed(`duplicate field ${name}`);
    command.set(name, documents);
  }
  return command;
}

const RECEIVE = { atOnce: receiveDocument, inSteps: receiveSteps };

function* readLarge(name: string, bytes: Buffer, budget: DecodeBudget): Steps<Doc> {
  if (name !== 'documents') return yield* decodeSteps(bytes, budget, 'statement');
  return (yield* receiveSteps(bytes, 0, budget)) ?? (yield* decodeSteps(bytes, budget, 'document'));
}

function* readSequence(section: Buffer, budget: DecodeBudget): Steps<[string, Doc[]]> {
  const nameEnd = section.indexOf(0, 4);
  if (nameEnd < 0) throw malformed('unterminated sequence name');
  const name = section.toString('utf8', 4, nameEnd);
  const documents: Doc[] = [];
  const decoded = new StepCounter(STEP_BYTES);
  for (let at = nameEnd + 1; at < section.length;) {
    if (decoded.isDue()) yield;
    const bytes = sliceAt(section, at);
    const document =
      bytes.length > LARGE_TEXT_BYTES
        ? yield* readLarge(name, bytes, budget)
        : name === 'documents'
          ? (receiveDocument(bytes, 0, budget) ?? decodeDocument(bytes, 0, budget))
          : decodeStatement(bytes, budget);
    if (documents.push(document) > WRITE_BATCH_MAX) throw malformed('too many documents');
    at += bytes.length;
    decoded.add(bytes.length);
  }
  return [name, documents];
}

function readLegacyCommand(payload: Buffer): Doc {
  // The namespace is followed by numberToSkip and numberToReturn.
  const query = decodeDocument(sliceAt(payload, payload.indexOf(0) + 9, HANDSHAKE_BYTES_MAX));
  const wrapped = query.get('$query');
  const command = isDoc(wrapped) ? wrapped : query;
  const [name = ''] = command.keys();
  if (!LEGACY_COMMANDS.has(name))
    throw new MongoError('UnsupportedOpQueryCommand', `Unsupported OP_QUERY command: ${name}`);
  return command.set('$db', 'admin');
}

/** Encodes a reply in the form of its request. */
export function writeReply(frame: Frame, reply: Doc | Buffer, isMoreToCome: boolean): Buffer {
  const opCode = frame.isLegacy ? OP_REPLY : OP_MSG;
  const message = withHeader(frame, opCode, frame.isLegacy ? 20 : 5, reply);
  if (frame.isLegacy) {
    message.writeInt32LE(AWAIT_CAPABLE, 16);
    message.writeInt32LE(1, 32);
  } else if (isMoreToCome) message.writeInt32LE(MORE_TO_COME, HEADER_BYTES);
  if (!frame.isCompressed) return message;
  const body = message.subarray(HEADER_BYTES);
  const compressed = withHeader(frame, OP_COMPRESSED, 9, deflateSync(body, { level: 1 }));
  compressed.writeInt32LE(opCode, 16);
  compressed.writeInt32LE(body.length, 20);
  compressed[24] = ZLIB;
  return compressed;
}

/** Leaves `gap` zero bytes between header and body for the opcode's own fields. */
function withHeader({ requestId }: Frame, opCode: number, gap: number, body: Doc | Buffer): Buffer {
  const start = HEADER_BYTES + gap;
  const message =
    body instanceof Map ? encodeDocument(body, start) : Buffer.concat([Buffer.allocUnsafe(start), body]);
  message.writeInt32LE(message.length, 0);
  message.writeInt32LE(requestId, 4);
  message.writeInt32LE(requestId, 8);
  message.writeInt32LE(opCode, 12);
  for (let at = HEADER_BYTES; at < start; at++) message[at] = 0;
  return message;
}
