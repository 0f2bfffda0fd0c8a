import { isAscii } from 'node:buffer';
import { closeSync, openSync, readSync, statSync } from 'node:fs';
import { CommandError } from '../terminal.ts';

const CHUNK_BYTES = 1 << 16;
/** Bounds the memory that one row takes. Items have at most 2 MB, without their white space. */
export const ROW_CHARACTERS_MAX = 16 << 20;

/** A piece of a file, and the line on which it starts, counted from 1. */
export interface Located {
  readonly line: number;
  readonly text: string;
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

  /** Detects the encoding unless it is given. */
  constructor(path: string, encoding?: string) {
    const stats = statSync(path, { throwIfNoEntry: false });
    if (stats === undefined) throw new CommandError(`${path} does not exist`);
    if (!stats.isFile()) throw new CommandError(`${path} is a folder or a pipe, not a file`);
    this.path = path;
    this.size = stats.size;
    this.encoding = encoding ?? this.#detectEncoding();
  }

  /** The text, without its byte order mark. */
  *chunks(): Generator<string> {
    const decoder = new TextDecoder(this.encoding);
    for (const bytes of this.#bytes()) yield decoder.decode(bytes, { stream: true });
    yield decoder.decode();
  }

  /** The lines, each with its ending: LF, CRLF or CR. */
  *lines(): Generator<Located> {
    let line = 1;
    let text = '';
    for (const chunk of this.chunks()) {
      for (const piece of chunk.match(/[^\r\n]+|\r|\n/g) ?? []) {
        if (isLineEnd(text, piece)) {
          yield { line: line++, text };
          text = '';
        }
        text += piece;
      }
      if (text.length > ROW_CHARACTERS_MAX) throw new CommandError(`line ${line} is longer than 16 MB`);
    }
    if (text !== '') yield { line, text };
  }

  *#bytes(): Generator<Buffer> {
    const descriptor = openSync(this.path, 'r');
    const buffer = Buffer.allocUnsafe(CHUNK_BYTES);
    this.position = 0;
    try {
      for (let count = readSync(descriptor, buffer); count > 0; count = readSync(descriptor, buffer)) {
        this.position += count;
        yield buffer.subarray(0, count);
      }
    } finally {
      closeSync(descriptor);
    }
  }

  #detectEncoding(): string {
    const [first] = this.#bytes();
    const start = first?.toString('hex', 0, 4) ?? '';
    // ZIP (.xlsx), gzip, .xls and UTF-32.
    if (/^(504b0304|1f8b|d0cf11e0|fffe0000|0000feff)/.test(start)) {
      throw new CommandError(
        `${this.path} is a workbook, an archive or UTF-32; save it as CSV or JSON in UTF-8`,
      );
    }
    if (/^(fffe|..00)/.test(start)) return 'utf-16le';
    if (/^(feff|00)/.test(start)) return 'utf-16be';
    if (this.#isUtf8()) return 'utf-8';
    let invalidExcess = 0;
    for (const bytes of this.#bytes()) {
      for (const [character] of bytes.toString().matchAll(/\P{ASCII}/gu))
        invalidExcess += character === '\ufffd' ? 1 : -1;
    }
    this.hasInvalidBytes = invalidExcess <= 0;
    return this.hasInvalidBytes ? 'utf-8' : 'windows-1252';
  }

  #isUtf8(): boolean {
    const decoder = new TextDecoder('utf-8', { fatal: true });
    try {
      // Of an all-ASCII chunk, one byte is enough: it exposes a sequence that the previous chunk left open.
      for (const bytes of this.#bytes())
        decoder.decode(isAscii(bytes) ? bytes.subarray(0, 1) : bytes, { stream: true });
      decoder.decode();
      return true;
    } catch {
      return false;
    }
  }
}

function isLineEnd(text: string, next: string): boolean {
  return text.endsWith('\n') || (text.endsWith('\r') && next !== '\n');
}

export interface BadRow {
  readonly line: number;
  readonly problem: string;
}
