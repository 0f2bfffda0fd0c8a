/**
 * Translates the handlers' HTTP responses into frames.
 *
 * Clients in direct mode check consistency themselves, from each response's LSNs and session token. The
 * engine has already enforced the level. So a response gives the partition's LSN as its own and as the
 * quorum's, and names no read regions, and clients send no barrier requests. No number in a read's session
 * token lies below that in the request's: after a merge, clients send numbers that no partition has.
 */
import { coveringToken } from '../../../causality/index.ts';
import type { HttpResponse } from '../../../runtime/index.ts';
import { ACTIVITY_ID_AT, LENGTH_BYTES, PREFIX_BYTES, TYPE } from './frames.ts';

/** The request that a response belongs to. */
export interface Asked {
  /** The head of its frame, for the activity id. */
  readonly head: Buffer;
  readonly requestId: number;
  readonly sessionToken: string | undefined;
  /** Clients check only a read's session token against their own. */
  readonly isRead: boolean;
  readonly wantsBody: boolean;
}

const PAYLOAD_PRESENT = 0x00;
const SESSION_TOKEN = 0x3e;
const RANGE_ID = 0x21;
const REQUEST_ID = 0x35;
const REPLICA_SET_SIZE = 0x1f;
const WRITE_QUORUM = 0x1e;
/** The LSN and the quorum's LSN, each global and local. With one replica they are equal. */
const LSN_TOKENS = [0x13, 0x1a, 0x3a, 0x3b];
const SESSION_NOT_AVAILABLE = '1002';

const STRING_BYTES_MAX = 0xffff;
const SLAB_BYTES = 32 << 10;
/** Room for the prefix, the tokens that every response has and the length of the body. */
const FIXED_BYTES = 128;
/** A larger body is sent as a piece of its own, not copied after its head. */
const ATTACHED_BYTES_MAX = 16 << 10;

/** Gathers the frames of one connection, so that one write to the socket sends many. */
export class ResponseWriter {
  /** The Java client needs each frame in a piece of its own, and a session token without its range id. */
  isForJava = false;
  #slab = Buffer.allocUnsafeSlow(SLAB_BYTES);
  #view = viewOf(this.#slab);
  /** The bytes from `#start` to `#at` have not been taken yet. */
  #start = 0;
  #at = 0;
  #pieces: Uint8Array[] = [];

  /** The response to the frame that opens a connection. */
  greet(head: Buffer): void {
    this.#reserve(FIXED_BYTES);
    const begin = this.#begin(200, head);
    this.#uint32(0x00, 1);
    this.#smallString(0x02, 'Orrery');
    this.#smallString(0x03, 'version=2.14.0.0');
    // The idle and sign-in timeouts: the Java client requires both tokens.
    this.#uint32(0x04, 0);
    this.#uint32(0x05, 0);
    this.#view.setUint32(begin, this.#at - begin, true);
  }

  /** False if a header is too long for a token; nothing is written then. */
  respond(asked: Asked, response: HttpResponse): boolean {
    const { status, headers } = response;
    const given = asked.wantsBody && status !== 204 && status !== 304 ? response.body : undefined;
    const body = typeof given === 'string' ? Buffer.from(given) : given;
    const bodyBytes = body?.length ?? 0;
    // A body whose buffer the handler will reuse must be copied.
    const isAttached = bodyBytes <= ATTACHED_BYTES_MAX || response.onSent !== undefined;
    let room = FIXED_BYTES + (isAttached ? bodyBytes : 0) + 3 * (asked.sessionToken?.length ?? 0);
    for (let place = 1; place < headers.length; place += 2) {
      const { length } = headers[place] as string;
      if (length * 3 > STRING_BYTES_MAX && Buffer.byteLength(headers[place] as string) > STRING_BYTES_MAX)
        return false;
      room += 11 + length * 3;
    }
    this.#reserve(room);
    const begin = this.#begin(status, asked.head);
    this.#token(PAYLOAD_PRESENT, TYPE.byte);
    this.#slab[this.#at++] = bodyBytes > 0 ? 1 : 0;
    this.#uint32(REQUEST_ID, asked.requestId);
    this.#headers(asked, response);
    this.#view.setUint32(begin, this.#at - begin, true);
    if (body !== undefined && bodyBytes > 0) this.#body(body, isAttached);
    if (this.isForJava) this.#cut();
    response.onSent?.();
    return true;
  }

  /** The frames since the last call. Their memory is never written again. */
  take(): readonly Uint8Array[] {
    this.#cut();
    const pieces = this.#pieces;
    this.#pieces = [];
    return pieces;
  }

  #headers(asked: Asked, { status, headers }: HttpResponse): void {
    let lsn = 0;
    let substatus = '';
    let sessionToken: string | undefined;
    for (let place = 0; place < headers.length; place += 2) {
      const name = headers[place] as string;
      const value = headers[place + 1] as string;
      if (name === 'lsn') lsn = Number(value);
      else if (name === 'x-ms-session-token') sessionToken = value;
      else if (name === 'x-ms-alt-content-path') this.#string(0x17, plainPath(value));
      else {
        if (name === 'x-ms-substatus') substatus = value;
        const token = RESPONSE_TOKENS.get(name);
        if (token !== undefined) this.#value(token.id, token.type, value);
      }
    }
    // Clients take a response for that of a lagging replica if it has no positive LSN, or is behind their
    // session token. So an empty partition and metadata report LSN 1, and a failure that reached no partition
    // echoes the session token of its request.
    for (const id of LSN_TOKENS) this.#int64(id, Math.max(1, lsn));
    const isLagging = status === 404 && substatus === SESSION_NOT_AVAILABLE;
    const floor = isLagging ? undefined : asked.sessionToken && firstToken(asked.sessionToken);
    if (sessionToken !== undefined) {
      const token = firstToken(sessionToken);
      // A write does not check its token, whose numbers would make the next read demand unknown writes.
      const covers = floor && asked.isRead;
      this.#sessionToken(covers ? coveringToken(token, floor, this.isForJava) : token);
    } else if (floor) this.#repeat(floor);
    this.#uint32(REPLICA_SET_SIZE, 1);
    this.#uint32(WRITE_QUORUM, 1);
  }

  /**
   * Echoes a request's session token with its range id, without which a client would file it under range 0.
   */
  #repeat(sessionToken: string): void {
    const range = /^(\d{1,10}):-?\d+(#-?\d+(#\d+=-?\d+)*)?$/.exec(sessionToken)?.[1];
    if (range === undefined) return;
    this.#string(RANGE_ID, range);
    this.#sessionToken(sessionToken);
  }

  /** The Java client puts the response's range id and a colon before the token. */
  #sessionToken(token: string): void {
    this.#string(SESSION_TOKEN, this.isForJava ? token.slice(token.indexOf(':') + 1) : token);
  }

  #value(id: number, type: number, value: string): void {
    if (type === TYPE.string) this.#string(id, value);
    else if (type === TYPE.smallString) this.#smallString(id, value);
    else if (type === TYPE.uint32) this.#uint32(id, Number(value));
    else if (type === TYPE.byte) {
      this.#token(id, type);
      this.#slab[this.#at++] = value.toLowerCase() === 'true' ? 1 : 0;
    } else {
      this.#token(id, TYPE.double);
      this.#view.setFloat64(this.#at, Number(value), true);
      this.#at += 8;
    }
  }

  #body(body: Uint8Array, isAttached: boolean): void {
    this.#view.setUint32(this.#at, body.length, true);
    this.#at += LENGTH_BYTES;
    if (isAttached) {
      this.#slab.set(body, this.#at);
      this.#at += body.length;
    } else {
      this.#cut();
      this.#pieces.push(body);
    }
  }

  #begin(status: number, head: Buffer): number {
    const begin = this.#at;
    this.#view.setUint32(begin + LENGTH_BYTES, status, true);
    for (let at = ACTIVITY_ID_AT; at < PREFIX_BYTES; at++) this.#slab[begin + at] = head[at] as number;
    this.#at += PREFIX_BYTES;
    return begin;
  }

  #token(id: number, type: number): void {
    this.#view.setUint16(this.#at, id, true);
    this.#slab[this.#at + 2] = type;
    this.#at += 3;
  }

  #uint32(id: number, value: number): void {
    this.#token(id, TYPE.uint32);
    this.#view.setUint32(this.#at, value, true);
    this.#at += 4;
  }

  #int64(id: number, value: number): void {
    this.#token(id, TYPE.int64);
    this.#view.setUint32(this.#at, value >>> 0, true);
    this.#view.setUint32(this.#at + 4, Math.floor(value / 2 ** 32), true);
    this.#at += 8;
  }

  #string(id: number, value: string): void {
    this.#token(id, TYPE.string);
    const length = this.#slab.write(value, this.#at + 2);
    this.#view.setUint16(this.#at, length, true);
    this.#at += 2 + length;
  }

  #smallString(id: number, value: string): void {
    this.#token(id, TYPE.smallString);
    const length = this.#slab.write(value, this.#at + 1);
    this.#slab[this.#at] = length;
    this.#at += 1 + length;
  }

  #reserve(bytes: number): void {
    if (this.#at + bytes <= this.#slab.length) return;
    this.#cut();
    this.#slab = Buffer.allocUnsafeSlow(Math.max(bytes, SLAB_BYTES));
    this.#view = viewOf(this.#slab);
    this.#start = 0;
    this.#at = 0;
  }

  #cut(): void {
    if (this.#at > this.#start) this.#pieces.push(this.#slab.subarray(this.#start, this.#at));
    this.#start = this.#at;
  }
}

/** By HTTP header. The other headers describe the gateway, or resources that clients read through it. */
const RESPONSE_TOKENS: ReadonlyMap<string, { readonly id: number; readonly type: number }> = new Map([
  ['x-ms-continuation', { id: 0x03, type: TYPE.string }],
  ['etag', { id: 0x04, type: TYPE.string }],
  ['x-ms-retry-after-ms', { id: 0x0c, type: TYPE.uint32 }],
  ['x-ms-resource-quota', { id: 0x0e, type: TYPE.string }],
  ['x-ms-resource-usage', { id: 0x0f, type: TYPE.string }],
  ['x-ms-schemaversion', { id: 0x10, type: TYPE.smallString }],
  ['x-ms-item-count', { id: 0x14, type: TYPE.uint32 }],
  ['x-ms-request-charge', { id: 0x15, type: TYPE.double }],
  ['x-ms-content-path', { id: 0x18, type: TYPE.string }],
  ['x-ms-substatus', { id: 0x1c, type: TYPE.uint32 }],
  ['x-ms-documentdb-collection-index-transformation-progress', { id: 0x1d, type: TYPE.uint32 }],
  ['x-ms-documentdb-collection-lazy-indexing-progress', { id: 0x20, type: TYPE.uint32 }],
  ['x-ms-documentdb-partitionkeyrangeid', { id: RANGE_ID, type: TYPE.string }],
  ['x-ms-documentdb-script-log-results', { id: 0x25, type: TYPE.string }],
  ['x-ms-documentdb-query-metrics', { id: 0x28, type: TYPE.string }],
  ['x-ms-share-throughput', { id: 0x36, type: TYPE.byte }],
  ['x-ms-cosmos-index-utilization', { id: 0x44, type: TYPE.string }],
  ['x-ms-request-duration-ms', { id: 0x51, type: TYPE.double }],
  ['x-ms-cosmos-query-requiresdistribution', { id: 0x66, type: TYPE.byte }],
  ['x-ms-cosmos-query-advice', { id: 0x75, type: TYPE.string }],
]);

function viewOf(slab: Buffer): DataView {
  return new DataView(slab.buffer, slab.byteOffset, slab.length);
}

function plainPath(path: string): string {
  return path.includes('%') ? decodeURI(path) : path;
}

/** Clients parse exactly one token. */
function firstToken(header: string): string {
  const comma = header.indexOf(',');
  return comma < 0 ? header : header.slice(0, comma);
}
