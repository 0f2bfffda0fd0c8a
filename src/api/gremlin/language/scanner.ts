import { numberOfInteger } from '../../../base/index.ts';
import { fail } from '../errors.ts';

const SPACE = /\s+|\/\/[^\n]*|\/\*[\s\S]*?\*\//y;
const NAME = /[\p{L}_$][\p{L}\d_$]*/uy;
const NUMBER = /0x[\da-f_]+[il]?|(?:\d[\d_]*(?:\.\d+)?|\.\d+)(?:e[+-]?\d+)?[bsilfdmng]?/iy;
const INTEGER = /^(0x[\da-f]+|\d{1,20})[bsilng]?$/i;
const QUOTE = /'''|"""|'|"/y;
const ESCAPES: Record<string, string> = { n: '\n', r: '\r', t: '\t', b: '\b', f: '\f', '\n': '' };

/** Reads Groovy tokens. Each method consumes a token and the space after it, or else nothing. */
export class Scanner {
  position = 0;
  readonly #text: string;

  constructor(text: string) {
    this.#text = text;
    this.#advance(0);
  }

  /** The next character; undefined at the end. */
  get next(): string | undefined {
    return this.#text[this.position];
  }

  accept(symbol: string): boolean {
    if (this.next !== symbol) return false;
    this.#advance(1);
    return true;
  }

  expect(symbol: string): void {
    if (!this.accept(symbol)) this.unexpected(`'${symbol}'`);
  }

  unexpected(expected: string): never {
    if (this.next === '{') fail('syntax', "Unsupported groovy language rule: 'closure'", this.position);
    fail(
      'syntax',
      `Expected ${expected}, but found ${this.next ? `'${this.next}'` : 'the end'}`,
      this.position,
    );
  }

  name(): string | undefined {
    return this.#take(NAME);
  }

  number(): number | undefined {
    const text = this.#take(NUMBER)?.replaceAll('_', '');
    if (text === undefined) return undefined;
    const [, integer] = INTEGER.exec(text) ?? [];
    return integer === undefined ? Number.parseFloat(text) : numberOfInteger(BigInt(integer));
  }

  string(): string | undefined {
    const quote = this.#peek(QUOTE);
    if (quote === undefined) return undefined;
    const start = this.position + quote.length;
    let end = start;
    while (!this.#text.startsWith(quote, end)) {
      if (end >= this.#text.length) fail('syntax', 'Unterminated string', this.position);
      end += this.#text[end] === '\\' ? 2 : 1;
    }
    this.#advance(end + quote.length - this.position);
    return this.#text
      .slice(start, end)
      .replace(/\\(u[\da-fA-F]{4}|[nrtbf\n\\'"$/])/g, (_, code: string) =>
        code.length > 1 ? String.fromCharCode(Number.parseInt(code.slice(1), 16)) : (ESCAPES[code] ?? code),
      );
  }

  #peek(pattern: RegExp): string | undefined {
    pattern.lastIndex = this.position;
    return pattern.exec(this.#text)?.[0];
  }

  #take(pattern: RegExp): string | undefined {
    const text = this.#peek(pattern);
    if (text !== undefined) this.#advance(text.length);
    return text;
  }

  #advance(length: number): void {
    this.position += length;
    for (let space = this.#peek(SPACE); space; space = this.#peek(SPACE)) this.position += space.length;
  }
}
