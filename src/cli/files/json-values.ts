/**
 * Cuts JSON text into its top-level values, or the elements of its top-level array, without parsing them.
 * Unlike a streaming parser it continues after a malformed value, and numbers keep all their digits.
 */

import { endOfDecodedString } from '../../base/index.ts';
import { CommandError } from '../terminal.ts';
import { type Located, ROW_CHARACTERS_MAX } from './text-file.ts';

/**
 * `isShell`: as in MongoDB's shell, apostrophes enclose strings too.
 * @throws CommandError after the last value when the array is not closed.
 */
export function* jsonValues(chunks: Iterable<string>, isShell = false): Generator<Located> {
  const splitter = new Splitter(isShell ? `"'` : '"');
  for (const chunk of chunks) yield* splitter.read(chunk);
  yield* splitter.end();
}

/** Valid JSON on one line. Strings and numbers stay as they are written. */
export function oneLine(json: string): string {
  if (!json.includes('\n') && !json.includes('\r')) return json;
  // Millions of escapes in a string would overflow the stack of a regular expression.
  let line = '';
  for (let from = 0; ;) {
    const quote = json.indexOf('"', from);
    line += json.slice(from, quote < 0 ? undefined : quote).replace(/\s+/g, '');
    from = quote < 0 ? quote : endOfDecodedString(json, quote);
    if (from < 0) return line;
    line += json.slice(quote, from);
  }
}

/** The JSON texts of the rows in a page of a feed, each on one line. */
export function rowsOfPage(page: string): string[] {
  // A server's page is valid, so it needs none of the splitter's slow recovery.
  const rows: string[] = [];
  let from = page.indexOf('[', page.indexOf('"Documents"')) + 1;
  for (let at = from, depth = 0; depth >= 0 && at < page.length; at++) {
    const character = page[at];
    if (character === '"') {
      const end = endOfDecodedString(page, at);
      if (end < 0) break;
      at = end - 1;
    } else if (character === '{' || character === '[') depth++;
    else if (character === '}' || character === ']' ? --depth < 0 : character === ',' && depth === 0) {
      const text = page.slice(from, at).trim();
      if (text !== '') rows.push(oneLine(text));
      from = at + 1;
    }
  }
  return rows;
}

/** The part of a string in which no character changes the splitter's state. */
const PLAIN_TEXT = /[^"'\\\n]*/y;

class Splitter {
  readonly #done: Located[] = [];
  /** The brackets that are open within the current value. */
  readonly #open: string[] = [];
  #value: { line: number; column: number; text: string; from: number } | undefined;
  #line = 1;
  #column = 0;
  /** The last character outside strings that was not white space. */
  #previous = '';
  #isInArray = false;
  readonly #quotes: string;
  /** The quote that has opened the current string; empty outside strings. */
  #quote = '';
  #isEscaped = false;

  constructor(quotes: string) {
    this.#quotes = quotes;
  }

  read(chunk: string): Located[] {
    for (let at = 0; at < chunk.length; at++, this.#column++) {
      if (this.#quote !== '' && !this.#isEscaped) {
        PLAIN_TEXT.lastIndex = at;
        PLAIN_TEXT.test(chunk);
        this.#column += PLAIN_TEXT.lastIndex - at;
        at = PLAIN_TEXT.lastIndex;
        if (at === chunk.length) break;
      }
      const character = chunk.charAt(at);
      if (character === '\n') this.#nextLine(chunk, at);
      else if (this.#quote !== '') {
        if (!this.#isEscaped && character === this.#quote) this.#quote = '';
        this.#isEscaped = !this.#isEscaped && character === '\\';
      } else if (character > ' ') {
        this.#take(character, chunk, at);
        this.#previous = character;
      }
    }
    const value = this.#value;
    if (value !== undefined) {
      value.text += chunk.slice(value.from);
      value.from = 0;
      if (value.text.length > ROW_CHARACTERS_MAX)
        throw new CommandError(`the value in line ${value.line} is longer than 256 MB`);
    }
    return this.#done.splice(0);
  }

  *end(): Generator<Located> {
    this.#finish('', 0);
    yield* this.#done;
    if (this.#isInArray) throw new CommandError(`the file ends in line ${this.#line}, inside its array`);
  }

  #nextLine(chunk: string, at: number): void {
    this.#line++;
    this.#column = -1;
    // A string cannot span lines, so a missing quote spoils only one.
    this.#quote = '';
    this.#isEscaped = false;
    if (this.#open.length === 0) this.#finish(chunk, at);
  }

  #take(character: string, chunk: string, at: number): void {
    if (character === '{' && this.#startsNextValue()) this.#finish(chunk, at);
    if (this.#open.length === 0 && this.#takeSeparator(character)) {
      this.#finish(chunk, at);
      return;
    }
    this.#value ??= { line: this.#line, column: this.#column, text: '', from: at };
    if (this.#quotes.includes(character)) this.#quote = character;
    else if (character === '{' || character === '[') this.#open.push(character);
    else if (character === '}' || character === ']') {
      // A closing brace also ends the arrays that were left open inside its object.
      const opener = this.#open.lastIndexOf(character === '}' ? '{' : '[');
      if (opener >= 0) this.#open.length = opener;
      if (this.#open.length === 0) this.#finish(chunk, at + 1);
    }
  }

  #takeSeparator(character: string): boolean {
    if (character !== (this.#isInArray ? ']' : '[')) return character === ',';
    this.#isInArray = !this.#isInArray;
    return true;
  }

  /**
   * Recovers from a missing closing brace: an object that opens where a property name is expected, and is
   * indented no deeper than the current value, starts the next value.
   */
  #startsNextValue(): boolean {
    return this.#open.at(-1) === '{' && this.#previous !== ':' && this.#column <= (this.#value?.column ?? 0);
  }

  #finish(chunk: string, end: number): void {
    if (this.#value === undefined) return;
    const { line, text, from } = this.#value;
    this.#done.push({ line, text: text + chunk.slice(from, end) });
    this.#value = undefined;
    this.#open.length = 0;
  }
}
