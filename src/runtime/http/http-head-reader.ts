/**
 * Reads the heads of *plain* requests: those about which no two readers of HTTP can disagree (decision 121).
 *
 *   METHOD SP /target SP HTTP/1.1 CRLF   *( name ":" SP value CRLF )   CRLF
 *
 * All of it is printable ASCII, no value begins or ends with a space, no name comes twice, a body has a
 * `content-length`, and nothing is asked of the connection but to stay. It refuses nothing: what is not plain
 * is for a complete parser to judge.
 */

export interface RequestHead {
  readonly method: string;
  readonly target: string;
  /** By lower-case names. */
  readonly headers: Readonly<Record<string, string>>;
  /** With the empty line. */
  readonly headBytes: number;
  readonly bodyBytes: number;
}

/** A header; or, of the first line, method and target. */
interface Line {
  readonly name: string;
  readonly value: string;
  /** With its CRLF. */
  readonly length: number;
}

const HEAD_BYTES_MAX = 16 << 10;
const LINES_MAX = 100;
const CR = 0x0d;
const LF = 0x0a;
const SPACE = 0x20;
const TILDE = 0x7e;

const REQUEST_LINE = /^(GET|POST|PUT|PATCH|DELETE) (\/[!-~]*) HTTP\/1\.1$/;
const NAME = /^[a-z][a-z0-9-]*$/;
const BODY_LENGTH = /^\d{1,9}$/;
/** They change how a message ends or what follows it; the last is a list to node:http. */
const SPECIAL_NAMES = new Set(['transfer-encoding', 'expect', 'upgrade', 'proxy-connection', 'set-cookie']);

/**
 * For one connection. A client's requests differ in few lines, so a line that is what it was the last time is
 * neither checked nor made into texts again. Not to be shared: how long that takes would tell one client
 * about the signatures of another.
 */
export class HeadReader {
  /** The last head, and what was made of it. */
  #last: DataView = new DataView(new ArrayBuffer(0));
  #lines: readonly Line[] = [];

  /**
   * The head with which `bytes` begin; undefined when it is not plain, or not all there. They are
   * kept until the next one, and must not change.
   */
  read(bytes: Buffer): RequestHead | undefined {
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    const lines: Line[] = [];
    let at = 0;
    let formerAt = 0;
    while (at < bytes.length && bytes[at] !== CR) {
      const former = this.#lines[lines.length];
      const same = former === undefined ? 0 : this.#sameBytes(view, at, formerAt, former.length);
      let line = former;
      if (former === undefined || same < former.length) {
        const name = former !== undefined && same >= former.name.length + 2 ? former.name : undefined;
        line = at === 0 ? readRequestLine(bytes) : readHeader(bytes, at, name);
      }
      if (line === undefined || lines.push(line) > LINES_MAX) return undefined;
      at += line.length;
      formerAt += former?.length ?? 0;
    }
    const first = lines[0];
    if (first === undefined || bytes[at + 1] !== LF || at > HEAD_BYTES_MAX) return undefined;
    const headers = headersOf(lines);
    if (headers === undefined) return undefined;
    this.#last = view;
    this.#lines = lines;
    const bodyBytes = Number(headers['content-length'] ?? 0);
    return { method: first.name, target: first.value, headers, headBytes: at + 2, bodyBytes };
  }

  #sameBytes(view: DataView, at: number, formerAt: number, length: number): number {
    const last = this.#last;
    const most = Math.min(length, view.byteLength - at);
    let same = 0;
    while (same + 4 <= most && view.getInt32(at + same) === last.getInt32(formerAt + same)) same += 4;
    while (same < most && view.getUint8(at + same) === last.getUint8(formerAt + same)) same++;
    return same;
  }
}

/** Undefined when a name comes twice. */
function headersOf(lines: readonly Line[]): Record<string, string> | undefined {
  const headers: Record<string, string> = {};
  for (let place = 1; place < lines.length; place++) {
    const { name, value } = lines[place] as Line;
    if (headers[name] !== undefined) return undefined;
    headers[name] = value;
  }
  return headers;
}

function readRequestLine(bytes: Buffer): Line | undefined {
  const end = lineEnd(bytes, 0);
  if (end === undefined) return undefined;
  const match = REQUEST_LINE.exec(bytes.toString('latin1', 0, end));
  return match === null ? undefined : { name: match[1] ?? '', value: match[2] ?? '', length: end + 2 };
}

/** `knownName`: when the line is known to begin with it, a colon and a space. */
function readHeader(bytes: Buffer, at: number, knownName: string | undefined): Line | undefined {
  const end = lineEnd(bytes, at);
  if (end === undefined) return undefined;
  const name = knownName ?? nameIn(bytes.toString('latin1', at, end));
  if (name === undefined) return undefined;
  const start = at + name.length + 2;
  if (start < end && (bytes[start] === SPACE || bytes[end - 1] === SPACE)) return undefined;
  const value = bytes.toString('latin1', start, end);
  if (name === 'content-length' && !BODY_LENGTH.test(value)) return undefined;
  if (name === 'connection' && value.toLowerCase() !== 'keep-alive') return undefined;
  return { name, value, length: end + 2 - at };
}

function nameIn(line: string): string | undefined {
  const name = line.slice(0, Math.max(0, line.indexOf(': '))).toLowerCase();
  return NAME.test(name) && !SPECIAL_NAMES.has(name) ? name : undefined;
}

/** Where the next CRLF stands; undefined when anything but printable ASCII comes first. */
function lineEnd(bytes: Buffer, from: number): number | undefined {
  for (let at = from; at < bytes.length; at++) {
    const byte = bytes[at] as number;
    if (byte < SPACE || byte > TILDE) return byte === CR && bytes[at + 1] === LF ? at : undefined;
  }
  return undefined;
}
