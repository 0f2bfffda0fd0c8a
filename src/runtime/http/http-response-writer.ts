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
  /** How many of those strings the last head had. Its body has overwritten the others. */
  #standing = 0;
  #place = 0;
  #at = 0;
  #second = 0;
  #date = '';
  readonly #statusLines = new Map<number, string>();

  /**
   * Returns the head followed by `attached`, as a view that the next response overwrites unless `leave` is
   * called. `isLast` means that the connection closes after this response.
   */
  write(answer: HttpResponse, bodyBytes: number, isLast: boolean, attached?: Uint8Array): Buffer {
    const { status, headers } = answer;
    this.#place = 0;
    this.#at = 0;
    this.#put(this.#statusLine(status), CRLF);
    this.#header('date', this.#now());
    this.#header('connection', isLast ? 'close' : 'keep-alive');
    if (!isLast) this.#header('keep-alive', KEEP_ALIVE);
    if (!isBodiless(status)) this.#header('content-length', `${bodyBytes}`);
    for (let i = 0; i + 1 < headers.length; i += 2)
      this.#header(headers[i] as string, headers[i + 1] as string);
    this.#standing = this.#place;
    this.#put('', CRLF);
    if (attached === undefined) return this.#bytes.subarray(0, this.#at);
    const end = this.#at + attached.length;
    this.#reserve(end);
    this.#bytes.set(attached, this.#at);
    return this.#bytes.subarray(0, end);
  }

  /** Switches to a new buffer, because the last response is still in use. */
  leave(): void {
    this.#bytes = Buffer.allocUnsafeSlow(this.#bytes.length);
    this.#standing = 0;
  }

  #header(name: string, value: string): void {
    this.#put(name, ': ');
    this.#put(value, CRLF);
  }

  #put(text: string, ending: ': ' | typeof CRLF): void {
    const place = this.#place++;
    let at = this.#at;
    this.#at += text.length + 2;
    if (place < this.#standing && this.#starts[place] === at && this.#texts[place] === text) return;
    this.#texts[place] = text;
    this.#starts[place] = at;
    this.#reserve(this.#at);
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
