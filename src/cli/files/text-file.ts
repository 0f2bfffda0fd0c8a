import { CommandError } from '../terminal.ts';

export const CHUNK_BYTES = 1 << 16;
/** Bounds the memory that one row takes. It has room for the JSON of any MongoDB document. */
export const ROW_CHARACTERS_MAX = 256 << 20;

const MARKS = { efbbbf: 'utf-8', fffe: 'utf-16le', feff: 'utf-16be' };
/**
 * UTF-16 without a mark can be valid UTF-8. A cell may hold a NUL, so only these signs count: a NUL at an
 * edge of the first line, or any line that begins with three Latin characters, as after PowerShell's `>>`.
 */
const UTF16 = { start: /^(.?\0|[^\n]*(\0\n|\n\0))/, line: /\n([^\0]\0){3}/ };
/** ISO 2022 is always valid UTF-8. This escape sequence, which is no colour code, selects its characters. */
const ISO_2022 = '\x1b$';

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

export function rowOrProblem(line: number, read: () => string): Located | BadRow {
  try {
    return { line, text: read() };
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

/** A file is not text in the encoding in which it was read. */
export class EncodingError extends CommandError {
  override name = 'EncodingError';
  /** Of the first bad byte. */
  readonly offset: number;
  /** What the user could name instead. Undefined if a byte order mark has named the encoding. */
  readonly example: string | undefined;

  constructor(problem: string, offset: number, example: string | undefined) {
    super(`${problem}; save as UTF-8`);
    this.offset = offset;
    this.example = example;
  }
}

/** A text file that is read in chunks, as often as needed. It replaces no byte, and guesses nothing. */
export class TextFile {
  readonly path: string;
  readonly size: number;
  /** That of the byte order mark, or else the given one. */
  readonly encoding: string;
  /** The file begins with a byte order mark. */
  readonly hasMark: boolean;
  /** How many bytes the latest pass has read. */
  position = 0;
  readonly #file: FileBytes;
  readonly #isAssumed: boolean;

  constructor(file: FileBytes, encoding?: string) {
    this.#file = file;
    this.path = file.path;
    this.size = file.size;
    const start = signatureOf(file);
    const marked = Object.entries(MARKS).find(([mark]) => start.startsWith(mark))?.[1];
    this.encoding = marked ?? encoding ?? 'utf-8';
    this.#isAssumed = (marked ?? encoding) === undefined;
    this.hasMark = marked !== undefined;
  }

  /** Decodes the whole file, so that no later pass fails halfway. @throws EncodingError */
  checked(): this {
    for (const _ of this.chunks());
    this.position = 0;
    return this;
  }

  /** The text, without its byte order mark. @throws EncodingError */
  *chunks(): Generator<string> {
    try {
      yield* this.#decoded(this.size);
    } catch (error) {
      throw error instanceof TypeError ? this.#firstFault() : error;
    }
  }

  includes(character: string): boolean {
    for (const chunk of this.chunks()) if (chunk.includes(character)) return true;
    return false;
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

  /** Decodes single bytes from `singlyFrom` on. @throws TypeError for a bad byte. */
  *#decoded(singlyFrom: number): Generator<string> {
    const decoder = new TextDecoder(this.encoding, { fatal: true });
    const start = String.fromCharCode(...this.#file.read(0, 4096));
    if (!this.encoding.startsWith('utf-16') && UTF16.start.test(start))
      throw new TypeError('NUL', { cause: UTF16 });
    let tail = '';
    for (let from = 0; from < this.size;) {
      const bytes = this.#file.read(from, Math.max(1, Math.min(CHUNK_BYTES, singlyFrom - from)));
      if (bytes.length === 0) throw new CommandError(`${this.path} has shrunk while it was read`);
      from += bytes.length;
      this.position = from;
      const text = decoder.decode(bytes, { stream: true });
      const joined = tail + text;
      if (joined.includes('\0') && UTF16.line.test(joined)) throw new TypeError('NUL', { cause: UTF16 });
      if (this.#isAssumed && joined.includes(ISO_2022)) throw new TypeError('ESC', { cause: ISO_2022 });
      tail = joined.slice(-6);
      yield text;
    }
    yield decoder.decode();
  }

  /** A decoder does not say where it failed, so this repeats the latest chunk byte by byte. */
  #firstFault(): EncodingError {
    let [line, previous] = [1, ''];
    let [problem, example] = [`is not valid ${this.encoding.toUpperCase()}`, 'windows-1252'];
    try {
      for (const text of this.#decoded(this.position - CHUNK_BYTES))
        for (const piece of piecesOf(text)) {
          if (isLineEnd(previous, piece)) line++;
          previous = piece;
        }
    } catch (error) {
      const { cause } = Object(error);
      if (cause === UTF16)
        [problem, example] = ['has NUL bytes, like UTF-16 without a byte order mark', this.#utf16Order()];
      if (cause === ISO_2022) [problem, example] = ['has escape sequences, like ISO-2022-JP', 'iso-2022-jp'];
    }
    const place = `${this.path}, line ${isLineEnd(previous, '') ? line + 1 : line}`;
    return new EncodingError(
      `${place}: the text ${problem}`,
      this.position - 1,
      this.hasMark ? undefined : example,
    );
  }

  /** In big-endian text, the NUL of an ASCII character comes first. */
  #utf16Order(): string {
    const start = this.#file.read(0, 4096);
    const at = start.indexOf(0x0a);
    return start[0] === 0 || (at % 2 === 1 && start[at - 1] === 0) ? 'utf-16be' : 'utf-16le';
  }
}

/** The whole text of a small file. @throws EncodingError */
export function textOf(path: string, bytes: Uint8Array): string {
  return [...new TextFile(bytesInMemory(path, bytes)).chunks()].join('');
}

/** Cuts a chunk after each line ending. */
function piecesOf(chunk: string): string[] {
  if (chunk.includes('\r')) return chunk.match(/[^\r\n]*(?:\r\n?|\n)|[^\r\n]+/g) ?? [];
  const pieces: string[] = [];
  for (let from = 0; from < chunk.length;) {
    const end = chunk.indexOf('\n', from) + 1 || chunk.length;
    pieces.push(chunk.slice(from, end));
    from = end;
  }
  return pieces;
}

function isLineEnd(text: string, next: string): boolean {
  return text.endsWith('\n') || (text.endsWith('\r') && next !== '\n');
}
