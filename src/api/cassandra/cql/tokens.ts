/** The lexer of CQL, and the cursor through which the parser reads tokens. */
import type { Steps } from '../../../base/index.ts';
import { CqlError } from '../errors.ts';
import type { ConstantForm } from '../types/scalar.ts';
import type { QualifiedName } from './syntax.ts';

export interface Token {
  readonly kind: ConstantForm | 'word' | 'quoted' | 'symbol' | 'end';
  /** Words are in lower case; strings and quoted names are unescaped. */
  readonly text: string;
  readonly position: number;
}

const RESERVED = new Set(
  `add allow alter and apply asc authorize batch begin by columnfamily create delete desc describe drop
  entries execute false from full grant if in index infinity insert into is keyspace limit materialized modify
  nan norecursive not null of on or order primary rename revoke schema select set table to token true
  truncate unlogged update use using view where with`.split(/\s+/),
);
const TOKENS_MAX = 200_000;
const SCANS_PER_STEP = 512;
const DEPTH_MAX = 64;
const PATTERNS: readonly [Token['kind'] | 'space', RegExp][] = [
  ['space', /\s+|(?:--|\/\/)[^\n]*|\/\*.*?\*\//sy],
  ['uuid', /[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}/iy],
  ['duration', /-?(?:\d{1,19}(?:mo|[mnuµ]s|[ywdhms])){1,10}\b|-?P\d{4}-\d\d-\d\dT[\d:]{8}|-PT?\d\w+/iy],
  ['boolean', /(?:true|false)\b/iy],
  ['float', /-?(?:nan\b|infinity\b|\d+(?:\.(?!\.[^.])\d*(?:e[-+]?\d+)?|e[-+]?\d+))/iy],
  ['word', /[a-z]\w*/iy],
  ['hex', /0x[\da-f]*/iy],
  ['integer', /-?\d+/y],
  ['symbol', /[<>!+-]=|\.\.|[-+*/%=<>()[\]{},.;:?]/y],
];

/** A name, in double quotes if CQL needs them. */
export function quoteName(name: string): string {
  return /^[a-z][a-z\d_]*$/.test(name) && !RESERVED.has(name) ? name : `"${name.replaceAll('"', '""')}"`;
}

export function quoteString(text: string): string {
  return `'${text.replaceAll("'", "''")}'`;
}

export class Tokens {
  /** How many bind markers the parser has met. */
  markerCount = 0;
  readonly #source: string;
  readonly #tokens: Token[] = [];
  #next = 0;
  #depth = 0;

  private constructor(source: string) {
    this.#source = source;
  }

  static *of(source: string): Steps<Tokens> {
    const tokens = new Tokens(source);
    for (
      let at = 0, scans = 1;
      at < source.length;
      at = tokens.#scanQuoted(at) ?? tokens.#scan(at), scans++
    ) {
      if (tokens.#tokens.length > TOKENS_MAX) tokens.fail(`a statement has at most ${TOKENS_MAX} tokens`, at);
      if (scans % SCANS_PER_STEP === 0) yield;
    }
    return tokens;
  }

  #scan(position: number): number {
    for (const [kind, pattern] of PATTERNS) {
      pattern.lastIndex = position;
      const text = pattern.exec(this.#source)?.[0];
      if (text === undefined) continue;
      if (kind !== 'space') this.#tokens.push({ kind, text: text.toLowerCase(), position });
      return position + text.length;
    }
    return this.fail(`no viable alternative at character '${this.#source[position]}'`, position);
  }

  #scanQuoted(position: number): number | undefined {
    const source = this.#source;
    const quote = ["'", '"', '$$'].find((mark) => source.startsWith(mark, position));
    if (quote === undefined) return undefined;
    let end = source.indexOf(quote, position + quote.length);
    while (end >= 0 && source[end + 1] === quote) end = source.indexOf(quote, end + 2);
    if (end < 0) this.fail(`missing closing ${quote}`, position);
    const text = source.slice(position + quote.length, end).replaceAll(quote + quote, quote);
    this.#tokens.push({ kind: quote === '"' ? 'quoted' : 'string', text, position });
    return end + quote.length;
  }

  peek(ahead = 0): Token {
    return this.#tokens[this.#next + ahead] ?? { kind: 'end', text: '<EOF>', position: this.#source.length };
  }

  take(): Token {
    this.#next++;
    return this.peek(-1);
  }

  /** Whether a token is this keyword or symbol. */
  is(text: string, ahead = 0): boolean {
    const token = this.peek(ahead);
    return token.text === text && (token.kind === 'word' || token.kind === 'symbol');
  }

  /** Consumes the sequence of keywords and symbols if it comes next. */
  accept(...texts: string[]): boolean {
    const matches = texts.every((text, ahead) => this.is(text, ahead));
    if (matches) this.#next += texts.length;
    return matches;
  }

  oneOf<const Text extends string>(...texts: Text[]): Text | undefined {
    return texts.find((text) => this.accept(text));
  }

  expect(...texts: string[]): this {
    for (const text of texts)
      if (!this.accept(text))
        this.fail(`mismatched input '${this.peek().text}' expecting '${text.toUpperCase()}'`);
    return this;
  }

  /** Consumes a plus or a minus, even one that the lexer took as the sign of a constant, as in `c -1`. */
  sign(): '+' | '-' | undefined {
    const token = this.peek();
    if (!['integer', 'float', 'duration'].includes(token.kind) || token.text[0] !== '-')
      return this.oneOf('+', '-');
    this.#tokens[this.#next] = { ...token, text: token.text.slice(1), position: token.position + 1 };
    return '-';
  }

  /** The next token, with a word in its original case. */
  #spelling(): string {
    const { kind, text, position } = this.peek();
    return kind === 'word' ? this.#source.slice(position, position + text.length) : text;
  }

  isName(ahead = 0): boolean {
    const { kind, text } = this.peek(ahead);
    return (kind === 'quoted' && text !== '') || (kind === 'word' && !RESERVED.has(text));
  }

  name(): string {
    return this.isName() ? this.take().text : this.fail();
  }

  qualifiedName(): QualifiedName {
    const name = this.name();
    return this.accept('.') ? { keyspace: name, name: this.name() } : { name };
  }

  /** Parses one or more items with `separator` between them. */
  separated<T>(parse: (tokens: Tokens) => T, separator = ','): T[] {
    const items = [parse(this)];
    while (this.accept(separator)) items.push(parse(this));
    return items;
  }

  /** Parses zero or more comma-separated items, then the symbol `close`. */
  until<T>(close: string, parse: (tokens: Tokens) => T): T[] {
    const items = this.is(close) ? [] : this.separated(parse);
    this.expect(close);
    return items;
  }

  /** Runs `parse` one level deeper, and refuses nesting that could overflow the stack. */
  nested<T>(parse: () => T): T {
    if (++this.#depth > DEPTH_MAX) this.fail(`nesting is limited to ${DEPTH_MAX} levels`);
    const result = parse();
    this.#depth--;
    return result;
  }

  fail(
    reason = `no viable alternative at input '${this.#spelling()}'`,
    position = this.peek().position,
  ): never {
    const lines = this.#source.slice(0, position).split('\n');
    throw new CqlError('syntax', `line ${lines.length}:${lines.at(-1)?.length} ${reason}`, { position });
  }
}
