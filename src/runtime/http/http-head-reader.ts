/**
 * Parses the heads of *plain* requests: those that every HTTP parser reads the same way (decision 121).
 *
 *   METHOD SP /target SP HTTP/1.1 CRLF   *( name ":" SP value CRLF )   CRLF
 *
 * A plain head is printable ASCII. No value begins or ends with a space, no name is repeated, a body has a
 * `content-length`, and the only connection option is keep-alive. The parser rejects nothing: it leaves any
 * other request to a complete parser.
 */

export interface RequestHead {
  readonly method: string;
  readonly target: string;
  /** By lower-case name. */
  readonly headers: Readonly<Record<string, string>>;
  /** The size of the head, including the empty line. */
  readonly headBytes: number;
  readonly bodyBytes: number;
}

/** A header's name and value; for the request line, the method and the target. */
interface Line {
  readonly name: string;
  readonly value: string;
  /** The line's length, including its CRLF. */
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
/**
 * Headers that change how a message ends or what follows it, and `set-cookie`, which node:http makes a list.
 */
const SPECIAL_NAMES = new Set(['transfer-encoding', 'expect', 'upgrade', 'proxy-connection', 'set-cookie']);

/**
 * The head parser of one connection. A client's requests differ in few lines, so a line that equals the
 * previous request's is neither validated nor decoded again. Never share one between connections: its timing
 * would tell one client about the signatures of another.
 */
export class HeadReader {
  /** The previous head's bytes, and its parsed lines. */
  #last: DataView = new DataView(new ArrayBuffer(0));
  #lines: readonly Line[] = [];

  /**
   * Parses the head at the start of `bytes`; undefined if it is incomplete or not plain. The bytes are kept
   * until the next head, and must not change.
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

/** Undefined if a name is repeated. */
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

/** `knownName` is set if the line is known to begin with that name, a colon and a space. */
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

/** The offset of the next CRLF; undefined if any byte before it is not printable ASCII. */
function lineEnd(bytes: Buffer, from: number): number | undefined {
  for (let at = from; at < bytes.length; at++) {
    const byte = bytes[at] as number;
    if (byte < SPACE || byte > TILDE) return byte === CR && bytes[at + 1] === LF ? at : undefined;
  }
  return undefined;
}
