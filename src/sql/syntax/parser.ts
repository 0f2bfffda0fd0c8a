import { finish, finishInTurns, type Steps } from '../../base/index.ts';
import { missingFrom, queryFaults, subqueryFaults } from './clause-faults.ts';
import { ExpressionParser, PARTS_PER_STEP } from './expression-parser.ts';
import { Lexer, type Token } from './lexer.ts';
import { type NameParameters, NO_NAMES } from './name-parameters.ts';
import {
  COUNT_MAX,
  type Collection,
  type CountNode,
  type Expression,
  type OrderItem,
  type Query,
  type SelectItem,
  type Selection,
  type Source,
} from './syntax.ts';
import {
  type CountClause,
  countError,
  type Location,
  type QueryFault,
  queryError,
  queryErrors,
} from './syntax-error.ts';
import { TokenStream } from './token-stream.ts';
import { readValueRuns, type ValueRun } from './value-runs.ts';

/** Limits the nesting of subqueries, which are parsed by recursion. */
const SUBQUERY_DEPTH_MAX = 32;
/** The service publishes 10. */
const JOINS_MAX = 10;

/**
 * The tree of a whole query. @throws DatabaseError `BadRequest` with the documented body (SC1001, SC2060
 * …).
 */
export function parseQuery(text: string, names = NO_NAMES): Query {
  return finish(new QueryParser(text, names).wholeSteps());
}

/** Texts up to this length, in UTF-16 units, are parsed without yielding: a few milliseconds. */
export const TEXT_AT_ONCE = 16_384;
const TOKENS_PER_TURN = 512;

/**
 * Like `parseQuery` for a long text, but awaits `turn` between steps and once at the end. Returns undefined
 * for a short text, which the caller can parse synchronously.
 */
export function parseInTurns(
  text: string,
  turn: () => Promise<void>,
  names = NO_NAMES,
): Promise<Query> | undefined {
  return text.length <= TEXT_AT_ONCE ? undefined : parseLong(text, turn, names);
}

async function parseLong(text: string, turn: () => Promise<void>, names: NameParameters): Promise<Query> {
  const lexer = new Lexer(text);
  while (!lexer.read(TOKENS_PER_TURN)) await turn();
  await turn();
  const runs = await finishInTurns(readValueRuns(text, lexer.tokens), turn);
  const query = await finishInTurns(new QueryParser(text, names, lexer.tokens, runs).wholeSteps(), turn);
  await turn();
  return query;
}

/** The condition of a partial update, `FROM c WHERE …`; without WHERE it has no expression. */
export interface ItemFilter {
  readonly from: readonly Source[];
  readonly where: Expression | undefined;
}

/** @throws DatabaseError `BadRequest` */
export function parseCondition(text: string): ItemFilter {
  return new QueryParser(text, NO_NAMES).parseCondition();
}

class QueryParser {
  readonly #tokens: TokenStream;
  readonly #expressions: ExpressionParser;
  #depth = 0;
  /** Semantic errors found so far. They are reported together when parsing ends. */
  readonly #faults: QueryFault[] = [];

  readonly #whole: Location;

  constructor(
    text: string,
    names: NameParameters,
    tokens?: readonly Token[],
    runs?: ReadonlyMap<number, ValueRun>,
  ) {
    this.#whole = { start: 0, end: text.length };
    this.#tokens = new TokenStream(text, tokens);
    this.#expressions = new ExpressionParser(this.#tokens, () => this.#parseQuery(), names, runs);
  }

  *wholeSteps(): Steps<Query> {
    const query = yield* this.#querySteps();
    this.#end();
    return query;
  }

  parseCondition(): ItemFilter {
    this.#tokens.expectKeyword('FROM');
    const from = this.#parseFrom();
    const where = this.#tokens.acceptKeyword('WHERE') ? this.#expressions.parse() : undefined;
    this.#end();
    return { from, where };
  }

  #end(): void {
    this.#tokens.expectEnd();
    if (this.#faults.length > 0) throw queryErrors(this.#faults);
  }

  #parseQuery(): Query {
    return finish(this.#querySteps());
  }

  /** Yields within the top level of a clause; nested expressions are parsed without yielding. */
  *#querySteps(): Steps<Query> {
    const tokens = this.#tokens;
    this.#depth++;
    if (this.#depth > SUBQUERY_DEPTH_MAX) {
      throw queryError('SC1001', 'Syntax error, subqueries are nested too deeply.', tokens.peek());
    }
    const { start } = tokens.peek();
    // An outer query's errors are listed before those of its subqueries.
    const outerFaults = this.#faults.length;
    tokens.expectKeyword('SELECT');
    const isDistinct = tokens.acceptKeyword('DISTINCT');
    const topStart = tokens.peek().start;
    const top = tokens.acceptKeyword('TOP') ? this.#parseCount('TOP') : undefined;
    const topSpan = top && this.#spanFrom(topStart);
    const selection = yield* this.#selectionSteps();
    const from = tokens.acceptKeyword('FROM') ? this.#parseFrom() : undefined;
    const where = tokens.acceptKeyword('WHERE') ? yield* this.#expressions.parseSteps() : undefined;
    const groupBy = this.#acceptPair('GROUP') ? yield* this.#expressions.listSteps() : undefined;
    const orderStart = tokens.peek().start;
    const hasOrder = this.#acceptPair('ORDER');
    const isRanked = hasOrder && tokens.isWord('RANK') && !this.#isNameAlone(1);
    if (isRanked) tokens.next();
    const orderBy = hasOrder ? this.#parseOrder() : undefined;
    const orderLocation = hasOrder ? this.#spanFrom(orderStart) : undefined;
    const window = this.#acceptWindow();
    this.#depth--;
    const { offset, limit } = window ?? {};
    const clauses = { selection, from, where, groupBy, orderBy, isRanked, orderLocation, offset, limit };
    const query: Query = { kind: 'query', isDistinct, top, ...clauses };
    const locations = {
      query: this.#spanFrom(start),
      top: topSpan,
      order: orderLocation,
      offset: window?.location,
    };
    if (selection.kind === 'star' && from === undefined) this.#faults.push(missingFrom(selection.location));
    if (this.#depth > 0) this.#faults.push(...subqueryFaults(query, locations));
    else this.#faults.splice(outerFaults, 0, ...queryFaults(query, locations));
    return query;
  }

  #acceptWindow(): { offset: CountNode; limit: CountNode; location: Location } | undefined {
    const { start } = this.#tokens.peek();
    if (!this.#tokens.acceptKeyword('OFFSET')) return undefined;
    const offset = this.#parseCount('OFFSET');
    this.#tokens.expectKeyword('LIMIT');
    const limit = this.#parseCount('LIMIT');
    return { offset, limit, location: this.#spanFrom(start) };
  }

  /**
   * Whether the word before `ahead` is a plain name, as in `ORDER BY rank.x`, and no function call follows
   * it.
   */
  #isNameAlone(ahead: number): boolean {
    return this.#tokens.peek(ahead).kind !== 'identifier';
  }

  #acceptPair(first: 'GROUP' | 'ORDER'): boolean {
    if (!this.#tokens.acceptKeyword(first)) return false;
    this.#tokens.expectKeyword('BY');
    return true;
  }

  /** The span from `start` to the end of the last token consumed. */
  #spanFrom(start: number): Location {
    return { start, end: this.#tokens.peek(-1).end };
  }

  /** The location of the last name consumed; for `["name"]`, that of the string in the brackets. */
  #lastName(): Location {
    const last = this.#tokens.peek(-1);
    return locationOf(last.text === ']' ? this.#tokens.peek(-2) : last);
  }

  #parseCount(clause: CountClause): CountNode {
    const token = this.#tokens.next();
    const location = locationOf(token);
    if (token.kind === 'parameter') return { kind: 'parameter', name: token.text, location };
    if (token.kind !== 'number') throw this.#tokens.unexpected(token);
    const value = Number(token.text);
    if (clause !== 'TOP' && !Number.isInteger(value)) throw this.#tokens.unexpected(token);
    if (!Number.isInteger(value) || value > COUNT_MAX) throw countError(clause, location);
    return { kind: 'constant', value, location };
  }

  *#selectionSteps(): Steps<Selection> {
    const tokens = this.#tokens;
    if (tokens.isSymbol('*')) return { kind: 'star', location: locationOf(tokens.next()) };
    if (tokens.acceptKeyword('VALUE')) {
      return { kind: 'value', expression: yield* this.#expressions.parseSteps() };
    }
    const items: SelectItem[] = [];
    do {
      const { expression, location } = this.#parseLocated();
      // After AS even a keyword is a plain name, because it cannot be the start of a clause.
      const alias = tokens.acceptKeyword('AS') ? tokens.expectNameOrString() : this.#parseAlias();
      items.push({ expression, alias, location, nameLocation: this.#lastName() });
      if (items.length % PARTS_PER_STEP === 0) yield;
    } while (tokens.acceptSymbol(','));
    return { kind: 'list', items };
  }

  #parseLocated(): { expression: Expression; location: Location } {
    const { start } = this.#tokens.peek();
    const expression = this.#expressions.parse();
    return { expression, location: { start, end: this.#tokens.peek(-1).end } };
  }

  #parseAlias(): string | undefined {
    if (this.#tokens.acceptKeyword('AS')) return this.#tokens.expectIdentifier().text;
    if (this.#tokens.peek().kind !== 'identifier') return undefined;
    return this.#tokens.next().text;
  }

  #parseFrom(): Source[] {
    const sources = [this.#parseSource()];
    while (this.#tokens.acceptKeyword('JOIN')) {
      sources.push(this.#parseSource());
      if (sources.length > JOINS_MAX + 1) {
        const limit = `The allowed limit is ${JOINS_MAX}.`;
        const message = `The SQL query exceeded the maximum number of joins. ${limit}`;
        throw queryError('SC3002', message, this.#whole);
      }
    }
    return sources;
  }

  #parseSource(): Source {
    const tokens = this.#tokens;
    const { start } = tokens.peek();
    const iterates = tokens.peek().kind === 'identifier' && tokens.isKeyword('IN', 1);
    const element = iterates ? tokens.next() : undefined;
    if (iterates) tokens.next();
    const collection = this.#parseCollection();
    const alias = element === undefined ? this.#parseAlias() : element.text;
    const nameLocation = element === undefined ? this.#lastName() : locationOf(element);
    return { collection, alias, iterates, location: this.#spanFrom(start), nameLocation };
  }

  #parseCollection(): Collection {
    const tokens = this.#tokens;
    if (tokens.isSymbol('(')) {
      const { start } = tokens.next();
      const query = this.#parseQuery();
      tokens.expectSymbol(')');
      return { kind: 'subquery', query, location: { start, end: tokens.peek(-1).end } };
    }
    const root = tokens.expectIdentifier();
    const path: (string | number)[] = [];
    for (;;) {
      if (tokens.acceptSymbol('.')) {
        path.push(tokens.expectName());
      } else if (tokens.acceptSymbol('[')) {
        const token = tokens.next();
        if (token.kind === 'string') path.push(token.text);
        else if (token.kind === 'number' && /^\d{1,15}$/.test(token.text)) path.push(Number(token.text));
        else throw tokens.unexpected(token);
        tokens.expectSymbol(']');
      } else {
        const location = { start: root.start, end: tokens.peek(-1).end };
        return { kind: 'path', root: root.text, path, location };
      }
    }
  }

  #parseOrder(): OrderItem[] {
    const items: OrderItem[] = [];
    do {
      const { expression, location } = this.#parseLocated();
      const isDescending = this.#tokens.acceptKeyword('DESC');
      const isExplicit = isDescending || this.#tokens.acceptKeyword('ASC');
      items.push({ expression, location, isDescending, isExplicit });
    } while (this.#tokens.acceptSymbol(','));
    return items;
  }
}

function locationOf({ start, end }: Location): Location {
  return { start, end };
}
