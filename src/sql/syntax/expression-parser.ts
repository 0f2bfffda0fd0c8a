/** Parses expressions. `parser.ts` parses the clauses around them. */

import { assert, finish, type Steps } from '../../base/index.ts';
import type { NameParameters } from './name-parameters.ts';
import { infixStrength, isBinaryOperator, STRENGTH } from './precedence.ts';
import {
  type Expression,
  type LogicalNode,
  numberLiteral,
  type ObjectNode,
  type Query,
  type SubqueryNode,
} from './syntax.ts';
import { queryError } from './syntax-error.ts';
import type { TokenStream } from './token-stream.ts';
import { acceptValue, type ValueRun } from './value-runs.ts';

/** The lowest precedence of an operator inside a term of AND or OR. */
const TERM_STRENGTH = { AND: STRENGTH.and + 1, OR: STRENGTH.or + 1 } as const;

/** The parser and all later stages recurse over trees; these two limits prevent a stack overflow. */
const NESTING_MAX = 200;
const HEIGHT_MAX = 1_000;

/**
 * Limits the nodes of a tree, because building and walking it can block the event loop. Number and string
 * literals are not counted: they are cheap, and most long queries are lists of them.
 */
const PARTS_MAX = 40_000;
/** The nodes that a subquery counts as, in addition to its expressions. */
const SUBQUERY_PARTS = 50;
/** The service publishes this limit. */
const IN_VALUES_MAX = 16_000;
/** Arguments are spread onto the call stack, once more for each function that passes them on. */
const ARGUMENTS_MAX = 16_000;

const SUBQUERY_WORDS = ['ARRAY', 'ALL', 'FIRST', 'LAST'] as const;

/** A sequence of operators and operands, as far as it has been parsed. */
interface Chain {
  left: Expression;
  /** The tightest operator that may follow: `a IN (1) + 2` is an error, not a sum. */
  strengthMax: number;
}

/** The nodes of a long clause that are parsed between two yields. */
export const PARTS_PER_STEP = 256;

/** The greatest tree height of a value from `acceptValue`: an array that holds a negative number. */
const VALUE_HEIGHT = 3;

export class ExpressionParser {
  readonly #tokens: TokenStream;
  readonly #parseQuery: () => Query;
  readonly #runs: ReadonlyMap<number, ValueRun>;
  readonly #names: NameParameters;
  #nesting = 0;
  #parts = 0;
  /** Height of the tree parsed last. */
  #height = 0;
  /** The greatest height of any expression in the current query, which determines a subquery's height. */
  #tallest = 0;

  /** `runs`: lists of literals that were parsed in advance, by the position of their first token. */
  constructor(
    tokens: TokenStream,
    parseQuery: () => Query,
    names: NameParameters,
    runs: ReadonlyMap<number, ValueRun> = new Map(),
  ) {
    this.#tokens = tokens;
    this.#parseQuery = parseQuery;
    this.#names = names;
    this.#runs = runs;
  }

  /** An expression whose operators all bind at least as tight as `strengthMin`. */
  parse(strengthMin = 0): Expression {
    this.#enter();
    const chain: Chain = { left: this.#parsePrefix(), strengthMax: STRENGTH.postfix };
    while (this.#extend(chain, strengthMin)) {}
    return this.#end(chain);
  }

  /** Like `parse()`, but yields within a long chain of operators or an object with many members. */
  *parseSteps(): Steps<Expression> {
    this.#enter();
    const isObject = this.#tokens.acceptSymbol('{');
    const { start } = this.#tokens.peek(-1);
    const left = isObject ? this.#parsePostfix(yield* this.#objectSteps(), start) : this.#parsePrefix();
    const chain: Chain = { left, strengthMax: STRENGTH.postfix };
    for (let operators = 1; this.#extend(chain, 0, PARTS_PER_STEP); operators++) {
      if (chain.left.kind === 'logical') chain.left = yield* this.#allTerms(chain.left);
      if (operators % PARTS_PER_STEP === 0) yield;
    }
    return this.#end(chain);
  }

  /** Parses the remaining terms of a long AND or OR, and returns the node with all its terms. */
  *#allTerms(logical: LogicalNode): Steps<LogicalNode> {
    const { operator } = logical;
    const terms = [...logical.terms];
    let height = this.#height - 1;
    let parts = 0;
    while (this.#tokens.acceptKeyword(operator)) {
      if (this.#parts - parts >= PARTS_PER_STEP) {
        parts = this.#parts;
        yield;
      }
      terms.push(this.parse(TERM_STRENGTH[operator]));
      height = Math.max(height, this.#height);
    }
    this.#height = height + 1;
    return { ...logical, terms };
  }

  #enter(): void {
    this.#nesting++;
    if (this.#nesting > NESTING_MAX) throw this.#tooDeep();
  }

  /**
   * Parses one more operator and its operand; false if no operator of this chain follows. In a long AND or OR
   * it stops once the terms have `partsMax` nodes.
   */
  #extend(chain: Chain, strengthMin: number, partsMax = Number.POSITIVE_INFINITY): boolean {
    const strength = infixStrength(this.#tokens);
    if (strength < strengthMin || strength > chain.strengthMax || strength === 0) return false;
    this.#count();
    const leftHeight = this.#height;
    chain.left = this.#parseInfix(chain.left, strength, partsMax);
    this.#height = Math.max(this.#height, leftHeight) + 1;
    if (this.#height > HEIGHT_MAX) throw this.#tooDeep();
    chain.strengthMax = strength === STRENGTH.membership ? STRENGTH.membership - 1 : strength;
    return true;
  }

  #end({ left }: Chain): Expression {
    this.#nesting--;
    if (this.#height > HEIGHT_MAX) throw this.#tooDeep();
    this.#tallest = Math.max(this.#tallest, this.#height);
    return left;
  }

  /** One or more expressions separated by commas. */
  parseList(): Expression[] {
    return finish(this.listSteps());
  }

  *listSteps(): Steps<Expression[]> {
    let list: Expression[] = [];
    let height = 0;
    do {
      const run = this.#runs.get(this.#tokens.position);
      if (run !== undefined) {
        this.#count(run.arrays);
        list = list.concat(run.values);
        height = Math.max(height, VALUE_HEIGHT);
        this.#tokens.position = run.end;
        continue;
      }
      const value = acceptValue(this.#tokens);
      if (value === undefined) {
        list.push(this.parse());
        height = Math.max(height, this.#height);
      } else {
        if (value.kind === 'array') this.#count();
        list.push(value);
        height = Math.max(height, value.kind === 'constant' ? 1 : VALUE_HEIGHT);
      }
      if (list.length % PARTS_PER_STEP === 0) yield;
    } while (this.#tokens.acceptSymbol(','));
    this.#height = height;
    return list;
  }

  #count(parts = 1): void {
    this.#parts += parts;
    if (this.#parts <= PARTS_MAX) return;
    const message = `The query has more than ${PARTS_MAX} names, members and operators.`;
    throw queryError('SC1001', message, this.#tokens.peek());
  }

  #tooDeep(): Error {
    return queryError('SC1001', 'Syntax error, the expression is nested too deeply.', this.#tokens.peek());
  }

  #parseInfix(left: Expression, strength: number, partsMax: number): Expression {
    if (strength === STRENGTH.membership) return this.#parseMembership(left);
    const { text } = this.#tokens.next();
    if (text === 'AND' || text === 'OR') return this.#parseTerms(left, text, partsMax);
    if (text === '?') {
      const whenTrue = this.parse();
      const height = this.#height;
      this.#tokens.expectSymbol(':');
      const otherwise = this.parse(STRENGTH.conditional);
      this.#height = Math.max(height, this.#height);
      return { kind: 'conditional', condition: left, whenTrue, otherwise };
    }
    assert(isBinaryOperator(text), 'infixStrength admits operators only');
    return { kind: 'binary', operator: text, left, right: this.parse(strength + 1) };
  }

  #parseTerms(first: Expression, operator: 'AND' | 'OR', partsMax: number): LogicalNode {
    const enough = this.#parts + partsMax;
    const terms = [first];
    let height = 0;
    do {
      terms.push(this.parse(TERM_STRENGTH[operator]));
      height = Math.max(height, this.#height);
    } while (this.#parts < enough && this.#tokens.acceptKeyword(operator));
    this.#height = height;
    return { kind: 'logical', operator, terms };
  }

  #parseMembership(operand: Expression): Expression {
    const negated = this.#tokens.acceptKeyword('NOT');
    const tighter = STRENGTH.membership + 1;
    const { text: keyword } = this.#tokens.next();
    if (keyword === 'IN') {
      this.#tokens.expectSymbol('(');
      const opening = this.#tokens.peek(-1);
      const items = this.parseList();
      if (items.length > IN_VALUES_MAX) {
        throw queryError('SC1001', `The IN list has more than ${IN_VALUES_MAX} values.`, opening);
      }
      this.#tokens.expectSymbol(')');
      return { kind: 'in', operand, items, negated };
    }
    const first = this.parse(tighter);
    if (keyword === 'LIKE')
      return { kind: 'like', operand, pattern: first, escape: this.#parseEscape(), negated };
    const height = this.#height;
    this.#tokens.expectKeyword('AND');
    const high = this.parse(tighter);
    this.#height = Math.max(height, this.#height);
    return { kind: 'between', operand, low: first, high, negated };
  }

  #parseEscape(): string | undefined {
    if (!this.#tokens.isWord('ESCAPE')) return undefined;
    this.#tokens.next();
    const token = this.#tokens.next();
    if (token.kind !== 'string') throw this.#tokens.unexpected(token);
    if (token.text.length !== 1) {
      const shown = token.text.slice(0, 100);
      throw queryError(
        'SC2207',
        `The invalid escape character '${shown}' was specified in a LIKE predicate.`,
        token,
      );
    }
    return token.text;
  }

  #parsePrefix(): Expression {
    const token = this.#tokens.peek();
    const operator = token.text;
    if (
      (token.kind === 'symbol' && (operator === '-' || operator === '+' || operator === '~')) ||
      (token.kind === 'keyword' && operator === 'NOT')
    ) {
      this.#tokens.next();
      const operand = this.parse(STRENGTH.unary);
      this.#height++;
      return { kind: 'unary', operator: operator as '-' | '+' | '~' | 'NOT', operand };
    }
    return this.#parsePostfix(this.#parsePrimary(), token.start);
  }

  #parsePostfix(primary: Expression, start: number): Expression {
    const tokens = this.#tokens;
    let object = primary;
    for (; ; this.#count()) {
      if (tokens.acceptSymbol('.')) {
        object = { kind: 'member', object, name: tokens.expectName() };
      } else if (tokens.acceptSymbol('[')) {
        const height = this.#height;
        const index = this.parse();
        this.#height = Math.max(height, this.#height);
        tokens.expectSymbol(']');
        object = this.#subscript(object, index, start);
      } else {
        return object;
      }
      this.#height++;
      if (this.#height > HEIGHT_MAX) throw this.#tooDeep();
    }
  }

  #subscript(object: Expression, index: Expression, start: number): Expression {
    if (index.kind === 'constant' && typeof index.value === 'string')
      return { kind: 'member', object, name: index.value };
    if (index.kind === 'parameter') {
      const name = this.#names.get(index.name);
      if (name !== undefined) return { kind: 'member', object, name, parameter: index.name };
    }
    return { kind: 'element', object, index, span: { start, end: this.#tokens.peek(-1).end } };
  }

  #parsePrimary(): Expression {
    const tokens = this.#tokens;
    const token = tokens.next();
    this.#height = 1;
    if (token.kind !== 'number' && token.kind !== 'string' && token.text !== '(') this.#count();
    switch (token.kind) {
      case 'number':
        return numberLiteral(token.text);
      case 'string':
        return { kind: 'constant', value: token.text };
      case 'parameter':
        return { kind: 'parameter', name: token.text, location: { start: token.start, end: token.end } };
      case 'identifier':
        return this.#parseWord(token);
      case 'keyword':
        return this.#parseKeyword(token);
      case 'symbol':
        if (token.text === '(') return this.#parseParenthesised();
        if (token.text === '[') return this.#parseArray();
        if (token.text === '{') return finish(this.#objectSteps());
        throw tokens.unexpected(token);
      case 'end':
        throw tokens.unexpected(token);
    }
  }

  #parseKeyword(token: { text: string; start: number; end: number }): Expression {
    switch (token.text) {
      case 'TRUE':
        return { kind: 'constant', value: true };
      case 'FALSE':
        return { kind: 'constant', value: false };
      case 'NULL':
        return { kind: 'constant', value: null };
      case 'UNDEFINED':
        return { kind: 'constant', value: undefined };
      case 'EXISTS':
        return this.#parseSubquery('EXISTS', token.start);
      default:
        throw this.#tokens.unexpected({ kind: 'keyword', ...token });
    }
  }

  #parseWord(token: { text: string; start: number; end: number }): Expression {
    const tokens = this.#tokens;
    const location = { start: token.start, end: token.end };
    if (tokens.isSymbol('(')) {
      if (tokens.isKeyword('SELECT', 1)) {
        const form = SUBQUERY_WORDS.find((word) => word === token.text.toUpperCase());
        if (form !== undefined) return this.#parseSubquery(form, token.start);
      }
      return this.#parseCall(token.text, false, location);
    }
    if (token.text.toLowerCase() === 'udf' && tokens.isSymbol('.') && tokens.isSymbol('(', 2)) {
      tokens.next();
      return this.#parseCall(tokens.expectName(), true, location);
    }
    return { kind: 'name', name: token.text, location };
  }

  #parseCall(name: string, isUserDefined: boolean, location: { start: number; end: number }): Expression {
    this.#tokens.expectSymbol('(');
    const operands = this.#tokens.isSymbol(')') ? [] : this.parseList();
    if (operands.length > ARGUMENTS_MAX) {
      throw queryError('SC1001', `The call has more than ${ARGUMENTS_MAX} arguments.`, location);
    }
    this.#tokens.expectSymbol(')');
    this.#height++;
    const span = { start: location.start, end: this.#tokens.peek(-1).end };
    return { kind: 'call', name, isUserDefined, operands, location, span };
  }

  #parseSubquery(form: SubqueryNode['form'], start: number): Expression {
    this.#tokens.expectSymbol('(');
    return this.#parseSubqueryBody(form, start);
  }

  #parseSubqueryBody(form: SubqueryNode['form'], start: number): Expression {
    this.#count(SUBQUERY_PARTS);
    const outer = this.#tallest;
    this.#tallest = 0;
    const query = this.#parseQuery();
    this.#tokens.expectSymbol(')');
    this.#height = this.#tallest + 1;
    this.#tallest = Math.max(outer, this.#height);
    return { kind: 'subquery', form, query, location: { start, end: this.#tokens.peek(-1).end } };
  }

  #parseParenthesised(): Expression {
    const tokens = this.#tokens;
    if (tokens.isKeyword('SELECT')) return this.#parseSubqueryBody('scalar', tokens.peek(-1).start);
    const inner = this.parse();
    tokens.expectSymbol(')');
    return inner;
  }

  #parseArray(): Expression {
    const elements = this.#tokens.isSymbol(']') ? [] : this.parseList();
    this.#tokens.expectSymbol(']');
    this.#height++;
    return { kind: 'array', elements };
  }

  /** Parses an object literal whose opening brace has been consumed. */
  *#objectSteps(): Steps<Expression> {
    const tokens = this.#tokens;
    const { start } = tokens.peek(-1);
    const members: { name: string; value: Expression }[] = [];
    const names = new Set<string>();
    let duplicate: ObjectNode['duplicate'];
    let height = 0;
    while (!tokens.isSymbol('}')) {
      if (members.length > 0) tokens.expectSymbol(',');
      const name = tokens.expectNameOrString();
      if (names.has(name)) duplicate ??= { name, location: tokens.peek(-1) };
      names.add(name);
      tokens.expectSymbol(':');
      members.push({ name, value: this.parse() });
      height = Math.max(height, this.#height);
      if (members.length % PARTS_PER_STEP === 0) yield;
    }
    tokens.expectSymbol('}');
    this.#height = height + 1;
    return { kind: 'object', members, duplicate, span: { start, end: tokens.peek(-1).end } };
  }
}
