import { numberOfInteger } from '../../../base/index.ts';
import { fail } from '../errors.ts';
import { type AnyNumber, bigNumber, type NumberType, parseDecimal, typed } from './typed-number.ts';

const SPACE = /\s+|\/\/[^\n]*|\/\*[\s\S]*?\*\//y;
const NAME = /[\p{L}_$][\p{L}\d_$]*/uy;
const NUMBER = /0x[\da-f_]+[il]?|(?:\d[\d_]*(?:\.\d+)?|\.\d+)(?:e[+-]?\d+)?[bsilfdmng]?/iy;
const HEX_PARTS = /^(.*?)([il]?)$/;
const DECIMAL_PARTS = /^(.*?)([a-z]?)$/;
const INTEGER = /^(0x[\da-f]+|\d{1,20})$/;
const SUFFIXES: Record<string, NumberType> = { b: 'Byte', s: 'Short', l: 'Int64', f: 'Float', d: 'Double' };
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

  /**
   * `sign` is a minus sign that the caller has consumed. The sign affects which types can hold the number.
   */
  number(sign: '' | '-' = ''): AnyNumber | undefined {
    const start = this.position;
    const text = this.#take(NUMBER)?.replaceAll('_', '').toLowerCase();
    if (text === undefined) return undefined;
    const [, digits = '', suffix = ''] = (text.startsWith('0x') ? HEX_PARTS : DECIMAL_PARTS).exec(text) ?? [];
    const isInteger = INTEGER.test(digits);
    if (suffix === 'n' || suffix === 'm' || suffix === 'g') {
      const exact = parseDecimal(sign + digits) ?? fail('syntax', 'The number is too long', start);
      return bigNumber(suffix === 'm' || /[.e]/.test(digits) ? 'BigDecimal' : 'BigInteger', exact);
    }
    const type = SUFFIXES[suffix];
    if (!isInteger || type === 'Float' || type === 'Double')
      return typed(type === 'Float' ? type : 'Double', Number(sign + digits) + 0);
    const integer = numberOfInteger(sign === '-' ? -BigInt(digits) : BigInt(digits));
    return type === undefined ? integer : typed(type, integer);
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
