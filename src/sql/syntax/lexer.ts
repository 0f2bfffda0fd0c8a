import { type Location, queryError, syntaxError } from './syntax-error.ts';

export type TokenKind = 'identifier' | 'keyword' | 'number' | 'string' | 'parameter' | 'symbol' | 'end';

export interface Token {
  readonly kind: TokenKind;
  /**
   * Identifier as written, keyword in upper case, decoded string, parameter with its `@`, symbol as written
   * (`<>` as `!=`), empty at the end; a number's text.
   */
  readonly text: string;
  readonly start: number;
  /** Exclusive. */
  readonly end: number;
}

/** In UTF-16 units; the service publishes 512 KB. */
const QUERY_LENGTH_MAX = 524_288;

/**
 * Reserved keywords. They count as plain names only after a dot and as names of object members. Other words
 * of the grammar (RANK, ARRAY, FIRST, ESCAPE …) are contextual keywords.
 */
export const KEYWORDS: ReadonlyMap<string, string> = new Map(
  `SELECT DISTINCT TOP VALUE FROM JOIN IN AS WHERE GROUP ORDER BY ASC DESC OFFSET LIMIT AND OR NOT BETWEEN
  LIKE EXISTS TRUE FALSE NULL UNDEFINED`
    .split(/\s+/)
    .map((word) => [word.toLowerCase(), word]),
);
const KEYWORD_LENGTH_MIN = 2;
const KEYWORD_LENGTH_MAX = 9;

/** Symbols, indexed by the code of their first character; longer ones come first. */
const SYMBOLS: (readonly string[])[] = [];
for (const symbol of '>>> <= >= != <> ?? || << >> ( ) [ ] { } , . : ? = < > + - * / % & | ^ ~'.split(' ')) {
  const code = symbol.charCodeAt(0);
  SYMBOLS[code] = [...(SYMBOLS[code] ?? []), symbol];
}

const ESCAPES: Readonly<Record<string, string>> = {
  b: '\b',
  f: '\f',
  n: '\n',
  r: '\r',
  t: '\t',
};

const SPACE = 1;
const DIGIT = 2;
const LETTER = 4;

/** Classes of the ASCII characters; one look-up for each character read. */
const CLASSES = new Uint8Array(128);
for (const code of [9, 10, 11, 12, 13, 32]) CLASSES[code] = SPACE;
for (let code = 48; code <= 57; code++) CLASSES[code] = DIGIT;
for (let code = 65; code <= 90; code++) CLASSES[code] = CLASSES[code + 32] = LETTER;
CLASSES[95] = LETTER;

const UNICODE_LETTER = /^[\p{L}\p{Nl}\p{Mn}\p{Mc}]$/u;

function classAt(text: string, position: number): number {
  // After one out-of-bounds read, V8 no longer inlines `charCodeAt`.
  if (position >= text.length) return 0;
  const code = text.charCodeAt(position);
  if (code < 128) return CLASSES[code] ?? 0;
  if (code === 0xa0 || code === 0xfeff || code === 0x2028 || code === 0x2029) return SPACE;
  // Astral letters are not supported: the service's identifiers have none, and `c["…"]` accepts any name.
  return UNICODE_LETTER.test(text.charAt(position)) ? LETTER : 0;
}

/** Tokenizes a query incrementally, so that the caller can yield between batches. */
export class Lexer {
  /** The tokens read so far. Once the text is exhausted, the last one is of kind `end`. */
  readonly tokens: Token[] = [];
  readonly #text: string;
  #position = 0;

  /** @throws DatabaseError `BadRequest` for a text that is too long. */
  constructor(text: string) {
    if (text.length > QUERY_LENGTH_MAX) {
      const message = `The SQL query text exceeded the maximum limit of ${QUERY_LENGTH_MAX} characters.`;
      throw queryError('SC3020', message, { start: 0, end: text.length });
    }
    this.#text = text;
  }

  /**
   * Reads up to `count` tokens; returns true at the end of the text.
   * @throws DatabaseError `BadRequest` with the location of an invalid token.
   */
  read(count: number): boolean {
    const text = this.#text;
    for (let read = 0; read < count; read++) {
      const start = skipBlanks(text, this.#position);
      if (start >= text.length) {
        this.tokens.push({ kind: 'end', text: '', start: text.length, end: text.length });
        return true;
      }
      const token = readToken(text, start);
      this.tokens.push(token);
      this.#position = token.end;
    }
    return false;
  }
}

/** All tokens of a query. @throws DatabaseError `BadRequest` with the location of an invalid token. */
export function tokenize(text: string): Token[] {
  const lexer = new Lexer(text);
  lexer.read(Number.POSITIVE_INFINITY);
  return lexer.tokens;
}

const DASH = 45;
const SLASH = 47;

function skipBlanks(text: string, from: number): number {
  let position = from;
  for (;;) {
    while (classAt(text, position) === SPACE) position++;
    if (position >= text.length) return position;
    const code = text.charCodeAt(position);
    if (code === DASH && text.startsWith('--', position)) {
      const newline = text.indexOf('\n', position);
      position = newline < 0 ? text.length : newline + 1;
    } else if (code === SLASH && text.startsWith('/*', position)) {
      const close = text.indexOf('*/', position + 2);
      if (close < 0) throw syntaxError('/*', { start: position, end: text.length });
      position = close + 2;
    } else {
      return position;
    }
  }
}

function readToken(text: string, start: number): Token {
  switch (classAt(text, start)) {
    case LETTER:
      return readWord(text, start);
    case DIGIT:
      return readNumber(text, start);
  }
  const character = text.charAt(start);
  if (character === '.' && classAt(text, start + 1) === DIGIT) return readNumber(text, start);
  if (character === '"' || character === "'") return readString(text, start, character);
  if (character === '@') {
    const end = wordEnd(text, start + 1);
    if (end === start + 1) throw tokenError('SC1010', 'token', text, { start, end });
    return { kind: 'parameter', text: text.slice(start, end), start, end };
  }
  for (const symbol of SYMBOLS[text.charCodeAt(start)] ?? []) {
    const end = start + symbol.length;
    if (symbol.length > 1 && !text.startsWith(symbol, start)) continue;
    return { kind: 'symbol', text: symbol === '<>' ? '!=' : symbol, start, end };
  }
  throw tokenError('SC1010', 'token', text, { start, end: start + 1 });
}

function wordEnd(text: string, from: number): number {
  let end = from;
  while ((classAt(text, end) & (LETTER | DIGIT)) !== 0) end++;
  return end;
}

function readWord(text: string, start: number): Token {
  const end = wordEnd(text, start);
  const word = text.slice(start, end);
  const mayBeKeyword = word.length >= KEYWORD_LENGTH_MIN && word.length <= KEYWORD_LENGTH_MAX;
  const keyword = mayBeKeyword ? KEYWORDS.get(word.toLowerCase()) : undefined;
  if (keyword !== undefined) return { kind: 'keyword', text: keyword, start, end };
  return { kind: 'identifier', text: word, start, end };
}

/** Sticky, so after a match `lastIndex` is the end of the number. */
const NUMBER = /0[xX][\da-fA-F]+|(?:\d+\.?\d*|\.\d+)(?:[eE][+-]?\d+)?/y;

function readNumber(text: string, start: number): Token {
  NUMBER.lastIndex = start;
  const end = NUMBER.test(text) ? NUMBER.lastIndex : start;
  const digits = text.slice(start, end);
  // Rejects `1abc`, which is a typo and not two tokens, and numbers that overflow a double.
  if ((classAt(text, end) & (LETTER | DIGIT)) !== 0 || !Number.isFinite(Number(digits))) {
    throw tokenError('SC1011', 'numeric value token', text, { start, end: wordEnd(text, end) });
  }
  return { kind: 'number', text: digits, start, end };
}

function readString(text: string, start: number, quote: string): Token {
  const close = text.indexOf(quote, start + 1);
  const plain = close < 0 ? '\\' : text.slice(start + 1, close);
  return plain.includes('\\')
    ? readEscapedString(text, start, quote)
    : { kind: 'string', text: plain, start, end: close + 1 };
}

function readEscapedString(text: string, start: number, quote: string): Token {
  let value = '';
  let runStart = start + 1;
  for (let position = runStart; position < text.length; position++) {
    const character = text.charAt(position);
    if (character === quote) {
      return { kind: 'string', text: value + text.slice(runStart, position), start, end: position + 1 };
    }
    if (character !== '\\') continue;
    value += text.slice(runStart, position);
    const escaped = text.charAt(position + 1);
    if (escaped === 'u') {
      const digits = text.slice(position + 2, position + 6);
      if (!/^[0-9a-fA-F]{4}$/.test(digits)) throw badEscape(text, position);
      value += String.fromCharCode(Number.parseInt(digits, 16));
      position += 5;
    } else {
      // As in Azure, a backslash before any other character is dropped.
      value += ESCAPES[escaped] ?? escaped;
      position += 1;
    }
    runStart = position + 1;
  }
  throw tokenError('SC1012', 'string literal token', text, { start, end: text.length });
}

function tokenError(code: string, kind: string, text: string, location: Location): Error {
  const token = text.slice(location.start, Math.min(location.end, location.start + 100));
  return queryError(code, `Syntax error, invalid ${kind} '${token}'.`, location);
}

function badEscape(text: string, start: number): Error {
  return syntaxError(text.slice(start, start + 6), { start, end: Math.min(text.length, start + 6) });
}
