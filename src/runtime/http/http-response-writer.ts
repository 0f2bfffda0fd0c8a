import { STATUS_CODES } from 'node:http';
import { assert } from '../../base/index.ts';
import type { HttpResponse } from './http.ts';

/** Long, because SDKs pool their connections and treat an unexpected close as a failure of the region. */
export const KEEP_ALIVE_MS = 600_000;
const KEEP_ALIVE = `timeout=${KEEP_ALIVE_MS / 1000}`;

const CRLF = '\r\n';
const TAB = 0x09;
const SPACE = 0x20;
const DELETE = 0x7f;

/** Whether responses with this status have neither a body nor a `content-length`. */
export function isBodiless(status: number): boolean {
  return status === 204 || status === 304;
}

/**
 * Serializes responses, with the headers that node:http would add. Each is written over the previous one,
 * from which it differs in few values: a string that is already at the right offset is not written again.
 */
export class ResponseWriter {
  #bytes = Buffer.allocUnsafeSlow(16 << 10);
  /** The strings in the buffer, and their offsets: the status line, then alternating names and values. */
  readonly #texts: string[] = [];
  readonly #starts: number[] = [];
  /**
   * How many of those strings are still in the buffer: those of the last head. Its body has overwritten the
   * others.
   */
  #intactCount = 0;
  /** While a head is being written: the index in `#texts` of its next string. */
  #textIndex = 0;
  /** While a head is being written: the offset in the buffer of its next byte. */
  #offset = 0;
  /** The Unix second for which `#date` holds the value of the `date` header. */
  #second = 0;
  #date = '';
  readonly #statusLines = new Map<number, string>();

  /**
   * Returns the head (status line and headers), as a view that the next response overwrites unless `leave` is
   * called. A caller passes a small body as `inlineBody`, which is copied behind the head so that one write
   * sends both; it sends a large body itself. `bodyBytes` is the body's length in either case. `isLast` means
   * that the connection closes after this response.
   */
  write(answer: HttpResponse, bodyBytes: number, isLast: boolean, inlineBody?: Uint8Array): Buffer {
    const { status, headers } = answer;
    this.#textIndex = 0;
    this.#offset = 0;
    this.#put(this.#statusLine(status), CRLF);
    this.#header('date', this.#now());
    this.#header('connection', isLast ? 'close' : 'keep-alive');
    if (!isLast) this.#header('keep-alive', KEEP_ALIVE);
    if (!isBodiless(status)) this.#header('content-length', `${bodyBytes}`);
    for (let i = 0; i + 1 < headers.length; i += 2)
      this.#header(headers[i] as string, headers[i + 1] as string);
    this.#intactCount = this.#textIndex;
    this.#put('', CRLF);
    if (inlineBody === undefined) return this.#bytes.subarray(0, this.#offset);
    const end = this.#offset + inlineBody.length;
    this.#reserve(end);
    this.#bytes.set(inlineBody, this.#offset);
    return this.#bytes.subarray(0, end);
  }

  /** Switches to a new buffer, because the last response is still in use. */
  leave(): void {
    this.#bytes = Buffer.allocUnsafeSlow(this.#bytes.length);
    this.#intactCount = 0;
  }

  #header(name: string, value: string): void {
    this.#put(name, ': ');
    this.#put(value, CRLF);
  }

  /** Appends a string and its two-byte ending, unless the last head left the same string at this offset. */
  #put(text: string, ending: ': ' | typeof CRLF): void {
    const index = this.#textIndex++;
    let at = this.#offset;
    this.#offset += text.length + 2;
    if (index < this.#intactCount && this.#starts[index] === at && this.#texts[index] === text) return;
    this.#texts[index] = text;
    this.#starts[index] = at;
    this.#reserve(this.#offset);
    const bytes = this.#bytes;
    for (let i = 0; i < text.length; i++) {
      const code = text.charCodeAt(i);
      // A line break would let the author of the text inject a response.
      assert(code < SPACE ? code === TAB : code !== DELETE && code <= 0xff, 'headers are printable Latin-1');
      bytes[at++] = code;
    }
    bytes[at] = ending.charCodeAt(0);
    bytes[at + 1] = ending.charCodeAt(1);
  }

  #reserve(length: number): void {
    if (length > this.#bytes.length) this.#bytes = Buffer.concat([this.#bytes], 2 * length);
  }

  #statusLine(status: number): string {
    let line = this.#statusLines.get(status);
    if (line === undefined) {
      line = `HTTP/1.1 ${status} ${STATUS_CODES[status] ?? 'unknown'}`;
      this.#statusLines.set(status, line);
    }
    return line;
  }

  #now(): string {
    const second = Math.floor(Date.now() / 1000);
    if (second !== this.#second) {
      this.#second = second;
      this.#date = new Date(second * 1000).toUTCString();
    }
    return this.#date;
  }
}
