/** Parses `$filter`: comparisons of a property with a literal, joined by `and`, `or` and `not`. */
import { EDM, type EdmValue, parseEdm, parseNumber } from './edm.ts';
import { TableError } from './errors.ts';
import { ALWAYS, type Condition, NEVER, type Operator } from './filter.ts';

const LENGTH_MAX = 65_536;
const DEPTH_MAX = 200;
const COMPARISONS_MAX = 500;
/** A quoted literal with its optional type prefix, a word or number, or any other character. */
const TOKEN = /(datetime|guid|binary|X)?'((?:[^']|'')*)'|[\p{L}\p{N}\p{M}_.+-]+|\S/giu;
const NAME = /^(?!(?:and|or|not|null)$)[\p{L}_][^.+]*$/u;
/** Each operator, and its equivalent when the operands change sides. */
const MIRRORED: Record<Operator, Operator> = { eq: 'eq', ne: 'ne', gt: 'lt', ge: 'le', lt: 'gt', le: 'ge' };

/** An empty text matches everything. Throws a TableError with the position of a syntax error. */
export function parseFilter(text: string): Condition {
  if (text.length > LENGTH_MAX)
    throw new TableError('InvalidInput', `A filter has at most ${LENGTH_MAX} characters.`);
  return text.trim() === '' ? ALWAYS : new FilterParser(text).parse();
}

class FilterParser {
  readonly #tokens: readonly RegExpExecArray[];
  readonly #length: number;
  #at = 0;
  #comparisons = 0;

  constructor(text: string) {
    this.#tokens = [...text.matchAll(TOKEN)];
    this.#length = text.length;
  }

  parse(): Condition {
    const condition = this.#list('or', 0);
    if (this.#at < this.#tokens.length) throw this.#expected("a comparison operator, 'and' or 'or'");
    return condition;
  }

  #list(kind: 'and' | 'or', depth: number): Condition {
    const terms: Condition[] = [];
    do terms.push(kind === 'or' ? this.#list('and', depth) : this.#term(depth));
    while (this.#take(kind));
    return terms.length === 1 ? (terms[0] as Condition) : { kind, terms };
  }

  #term(depth: number): Condition {
    if (depth > DEPTH_MAX) throw this.#expected(`at most ${DEPTH_MAX} levels of nesting`);
    if (this.#take('not')) return { kind: 'not', term: this.#term(depth + 1) };
    if (!this.#take('(')) return this.#comparison();
    const inner = this.#list('or', depth + 1);
    if (!this.#take(')')) throw this.#expected("')'");
    return inner;
  }

  #comparison(): Condition {
    if (++this.#comparisons > COMPARISONS_MAX) throw this.#expected(`at most ${COMPARISONS_MAX} comparisons`);
    const left = this.#operand();
    const operator = this.#tokens[this.#at]?.[0] as Operator;
    if (!Object.hasOwn(MIRRORED, operator)) return this.#boolean(left);
    this.#at++;
    const right = this.#operand();
    if (typeof left === 'string' && typeof right !== 'string')
      return { kind: 'compare', name: left, operator, value: right };
    if (typeof left !== 'string' && typeof right === 'string')
      return { kind: 'compare', name: right, operator: MIRRORED[operator], value: left };
    this.#at--;
    throw this.#expected('a comparison of a property with a literal');
  }

  #boolean(operand: string | EdmValue): Condition {
    if (typeof operand === 'string')
      return { kind: 'compare', name: operand, operator: 'eq', value: { $t: EDM.Boolean, $v: true } };
    if (operand.$t !== EDM.Boolean) throw this.#expected('a comparison operator');
    return operand.$v ? ALWAYS : NEVER;
  }

  /** A property name or a literal. */
  #operand(): string | EdmValue {
    const [text = '', prefix = '', quoted] = this.#tokens[this.#at] ?? [];
    const operand = quoted === undefined ? readWord(text) : readQuoted(prefix.toLowerCase(), quoted);
    if (operand === undefined) throw this.#expected('a property or a valid literal');
    this.#at++;
    return operand;
  }

  #take(text: string): boolean {
    const isNext = this.#tokens[this.#at]?.[0] === text;
    if (isNext) this.#at++;
    return isNext;
  }

  #expected(what: string): TableError {
    const position = this.#tokens[this.#at]?.index ?? this.#length;
    return new TableError(
      'InvalidInput',
      `Invalid filter: expected ${what} at position ${position}.`,
      position,
    );
  }
}

function readWord(text: string): string | EdmValue | undefined {
  if (text === 'true' || text === 'false') return parseEdm('Boolean', text);
  if (NAME.test(text)) return text;
  if (/\dL$/i.test(text)) return parseEdm('Int64', text.slice(0, -1));
  if (/\d[DFM]$/i.test(text)) return parseEdm('Double', text.slice(0, -1));
  return /\d$/.test(text) ? parseNumber(text) : undefined;
}

function readQuoted(prefix: string, text: string): EdmValue | undefined {
  if (prefix === '') return parseEdm('String', text.replaceAll("''", "'"));
  if (prefix === 'datetime') return parseEdm('DateTime', text);
  if (prefix === 'guid') return parseEdm('Guid', text);
  const isHex = /^[\da-f]*$/i.test(text) && text.length % 2 === 0;
  return isHex ? parseEdm('Binary', Buffer.from(text, 'hex').toString('base64')) : undefined;
}
