import { CommandError } from '../terminal.ts';

export const CHUNK_BYTES = 1 << 16;
/** Bounds the memory that one row takes. It has room for the JSON of any MongoDB document. */
export const ROW_CHARACTERS_MAX = 256 << 20;

const TAR_MAGIC_AT = 257;

/** A piece of a file, and the line on which it starts, counted from 1. */
export interface Located {
  readonly line: number;
  readonly text: string;
}

export interface BadRow {
  readonly line: number;
  readonly problem: string;
}

/** One row cannot be read, but the others can. */
export class RowError extends Error {
  override name = 'RowError';
}

export function rowOrProblem(line: number, textOf: () => string): Located | BadRow {
  try {
    return { line, text: textOf() };
  } catch (error) {
    if (error instanceof RowError) return { line, problem: error.message };
    throw error;
  }
}

/** The content of a file on a disk or in a browser. The readers of this folder run in both places. */
export interface FileBytes {
  readonly path: string;
  readonly size: number;
  /** Set where the format is certain, as for a collection in an archive of mongodump. */
  readonly isBson?: boolean;
  /** The result is valid until the next call. */
  read(from: number, count: number): Uint8Array;
}

export function bytesInMemory(path: string, bytes: Uint8Array): FileBytes {
  return { path, size: bytes.length, read: (from, count) => bytes.subarray(from, from + count) };
}

/** The first four bytes in hex, which tell most binary formats. */
export function signatureOf(file: FileBytes): string {
  return hexOf(file.read(0, 4));
}

export function hexOf(bytes: Uint8Array): string {
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join('');
}

/** A text file that is read in chunks, as often as needed. */
export class TextFile {
  readonly path: string;
  readonly size: number;
  readonly encoding: string;
  /** The file is UTF-8 except for some invalid bytes, which are read as U+FFFD. */
  hasInvalidBytes = false;
  /** How many bytes the latest pass has read. */
  position = 0;
  readonly #file: FileBytes;

  /** Detects the encoding unless it is given. */
  constructor(file: FileBytes, encoding?: string) {
    this.#file = file;
    this.path = file.path;
    this.size = file.size;
    this.encoding = encoding ?? this.#detectEncoding();
  }

  /** The text, without its byte order mark. */
  *chunks(): Generator<string> {
    const isUtf8 = this.encoding === 'utf-8';
    const decoder = new TextDecoder(this.encoding, { ignoreBOM: isUtf8 });
    let isFirst = isUtf8;
    for (const bytes of this.#bytes()) {
      // Node.js decodes UTF-8 several times as fast without `stream`.
      const text = decoder.decode(bytes, { stream: !isUtf8 });
      yield isFirst ? text.replace(/^\ufeff/, '') : text;
      isFirst = false;
    }
    yield decoder.decode();
  }

  /** The lines, each with its ending: LF, CRLF or CR. */
  *lines(): Generator<Located> {
    let line = 1;
    let text = '';
    // A look at the end of `text` would copy all its pieces each time.
    let previous = '';
    for (const chunk of this.chunks()) {
      for (const piece of piecesOf(chunk)) {
        if (isLineEnd(previous, piece)) {
          yield { line: line++, text };
          text = '';
        }
        text += piece;
        previous = piece;
      }
      if (text.length > ROW_CHARACTERS_MAX) throw new CommandError(`line ${line} is longer than 256 MB`);
    }
    if (text !== '') yield { line, text };
  }

  /** No chunk ends inside a sequence of UTF-8. */
  *#bytes(): Generator<Uint8Array> {
    for (let from = 0; from < this.size; ) {
      const bytes = this.#file.read(from, CHUNK_BYTES + 1);
      if (bytes.length === 0) throw new CommandError(`${this.path} has shrunk while it was read`);
      let count = Math.min(bytes.length, CHUNK_BYTES);
      while (count > CHUNK_BYTES - 3 && ((bytes[count] ?? 0) & 0xc0) === 0x80) count--;
      from += count;
      this.position = from;
      yield bytes.subarray(0, count);
    }
  }

  #detectEncoding(): string {
    const start = signatureOf(this.#file);
    if (start === 'd0cf11e0')
      throw new CommandError(`${this.path} is an .xls workbook, or has a password; save it as .xlsx or CSV`);
    // ZIP, gzip and UTF-32.
    if (/^(504b0304|1f8b|fffe0000|0000feff)/.test(start))
      throw new CommandError(`${this.path} is an archive or UTF-32; save it as CSV or JSON in UTF-8`);
    if (
      /^ustar[\0 ]/.test(String.fromCharCode(...this.#file.read(TAR_MAGIC_AT, 6))) &&
      this.#file.read(0, TAR_MAGIC_AT).includes(0)
    )
      throw new CommandError(`${this.path} is a tar archive; unpack it, and import each file`);
    if (/^(fffe|..00)/.test(start)) return 'utf-16le';
    if (/^(feff|00)/.test(start)) return 'utf-16be';
    if (this.#isUtf8()) return 'utf-8';
    const decoder = new TextDecoder();
    let invalidExcess = 0;
    for (const bytes of this.#bytes()) {
      for (const [character] of decoder.decode(bytes).matchAll(/\P{ASCII}/gu))
        invalidExcess += character === '\ufffd' ? 1 : -1;
    }
    this.hasInvalidBytes = invalidExcess <= 0;
    return this.hasInvalidBytes ? 'utf-8' : 'windows-1252';
  }

  #isUtf8(): boolean {
    const decoder = new TextDecoder('utf-8', { fatal: true });
    try {
      for (const bytes of this.#bytes()) decoder.decode(bytes);
      return true;
    } catch (error) {
      if (error instanceof TypeError) return false;
      throw error;
    }
  }
}

/** Cuts a chunk after each line ending. */
function piecesOf(chunk: string): string[] {
  if (chunk.includes('\r')) return chunk.match(/[^\r\n]*(?:\r\n?|\n)|[^\r\n]+/g) ?? [];
  const pieces: string[] = [];
  for (let from = 0; from < chunk.length; ) {
    const end = chunk.indexOf('\n', from) + 1 || chunk.length;
    pieces.push(chunk.slice(from, end));
    from = end;
  }
  return pieces;
}

function isLineEnd(text: string, next: string): boolean {
  return text.endsWith('\n') || (text.endsWith('\r') && next !== '\n');
}
