/** Parses types, terms and relations. */
import { refuse } from '../errors.ts';
import type { ArithmeticOperator, Ordering, Relation, Term, TypeSyntax } from './syntax.ts';
import { termText } from './term-text.ts';
import type { Tokens } from './tokens.ts';

const GENERIC_TYPES = ['frozen', 'list', 'set', 'map', 'tuple'];

export const parseName = (tokens: Tokens): string => tokens.name();

export function parseType(tokens: Tokens): TypeSyntax {
  if (tokens.accept('vector', '<')) return parseVectorType(tokens);
  const name = GENERIC_TYPES.find((generic) => tokens.accept(generic, '<'));
  if (name === undefined) return { ...tokens.qualifiedName(), parts: [] };
  const parts = tokens.nested(() => tokens.separated(parseType));
  if (name !== 'tuple' && parts.length !== (name === 'map' ? 2 : 1)) tokens.fail();
  tokens.expect('>');
  return { name, parts };
}

function parseVectorType(tokens: Tokens): TypeSyntax {
  const element = tokens.nested(() => parseType(tokens));
  if (tokens.expect(',').peek().kind !== 'integer') tokens.fail();
  const dimension = Number(tokens.take().text);
  tokens.expect('>');
  return { name: 'vector', parts: [element], dimension };
}

export function parseTerm(tokens: Tokens): Term {
  const product = () => parseChain(tokens, parseUnary(tokens), () => tokens.oneOf('*', '/', '%'), parseUnary);
  return parseChain(tokens, product(), () => tokens.sign(), product);
}

/** Parses left-associative operators of one precedence. Each counts towards the limit on nesting. */
function parseChain(
  tokens: Tokens,
  left: Term,
  nextOperator: () => ArithmeticOperator | undefined,
  operand: (tokens: Tokens) => Term,
): Term {
  const operator = nextOperator();
  if (operator === undefined) return left;
  const term: Term = { kind: 'operation', operator, items: [left, operand(tokens)] };
  return tokens.nested(() => parseChain(tokens, term, nextOperator, operand));
}

function parseUnary(tokens: Tokens): Term {
  return tokens.nested(() =>
    tokens.accept('-') ? { kind: 'negation', of: parseUnary(tokens) } : parseOperand(tokens),
  );
}

/** A term without operators. */
export function parseOperand(tokens: Tokens): Term {
  return parseSuffixes(tokens, parsePrimary(tokens));
}

function parseSuffixes(tokens: Tokens, of: Term): Term {
  const symbol = tokens.oneOf('.', '[');
  if (symbol === undefined) return of;
  const term: Term = symbol === '.' ? { kind: 'field', of, name: tokens.name() } : parseSubscript(tokens, of);
  if (symbol === '[') tokens.expect(']');
  return tokens.nested(() => parseSuffixes(tokens, term));
}

function parseSubscript(tokens: Tokens, of: Term): Term {
  if (tokens.accept('..')) return { kind: 'slice', of, from: undefined, to: parseTerm(tokens) };
  const key = parseTerm(tokens);
  if (!tokens.accept('..')) return { kind: 'element', of, key };
  return { kind: 'slice', of, from: key, to: tokens.is(']') ? undefined : parseTerm(tokens) };
}

function parsePrimary(tokens: Tokens): Term {
  const { kind } = tokens.peek();
  if (kind === 'word' || kind === 'quoted') return parseNamed(tokens);
  if (kind !== 'symbol' && kind !== 'end') {
    const { text } = tokens.take();
    const spelled = kind === 'float' ? text.replace('nan', 'NaN').replace('inf', 'Inf') : text;
    return { kind: 'constant', form: kind, text: spelled };
  }
  const symbol = tokens.oneOf('?', ':', '[', '{', '(') ?? tokens.fail();
  if (symbol === '[') return { kind: 'list', items: tokens.until(']', parseTerm) };
  if (symbol === '{') return parseBraces(tokens);
  if (symbol !== '(')
    return { kind: 'marker', index: tokens.markerCount++, name: symbol === ':' ? tokens.name() : undefined };
  if (startsHint(tokens))
    return { kind: 'hint', type: parseType(tokens), of: parseUnary(tokens.expect(')')) };
  const items = tokens.separated(parseTerm);
  tokens.expect(')');
  return { kind: 'tuple', items };
}

/** Tells the type hint `(int) 1` from the parentheses in `(c) > (1)` and `(c) FROM`. */
function startsHint(tokens: Tokens): boolean {
  if (tokens.is('<', 1)) return true;
  const close = tokens.is('.', 1) ? 3 : 1;
  if (!tokens.isName() || !tokens.is(')', close)) return false;
  const { kind, text } = tokens.peek(close + 1);
  if (kind === 'symbol') return '?:[{('.includes(text);
  if (kind !== 'word') return kind !== 'end';
  return tokens.isName(close + 1)
    ? text !== 'as' && text !== 'contains'
    : text === 'null' || text === 'token';
}

function parseNamed(tokens: Tokens): Term {
  if (tokens.accept('null')) return { kind: 'null' };
  if (tokens.accept('cast', '(')) {
    const cast: Term = { kind: 'cast', of: parseTerm(tokens), type: parseType(tokens.expect('as')) };
    tokens.expect(')');
    return cast;
  }
  if (tokens.is('(', 3)) tokens.accept('system', '.');
  const name = tokens.oneOf('token') ?? tokens.name();
  if (!tokens.accept('(')) return { kind: 'column', name };
  if (name === 'count' && (tokens.is('*') || tokens.peek().kind === 'integer')) tokens.take();
  return { kind: 'call', name, items: tokens.until(')', parseTerm) };
}

function parseBraces(tokens: Tokens): Term {
  const items: Term[] = [];
  const entries: [Term, Term][] = [];
  tokens.until('}', () => {
    const first = parseTerm(tokens);
    if (tokens.accept(':')) entries.push([first, parseTerm(tokens)]);
    else items.push(first);
    if (items.length > 0 && entries.length > 0) tokens.fail();
  });
  return entries.length > 0 ? { kind: 'map', entries } : { kind: 'set', items };
}

export function parseRelation(tokens: Tokens): Relation {
  if (tokens.is('(') && ['=', '<', '<=', '>', '>=', 'in'].some((operator) => tokens.is(operator, 2))) {
    const inner = tokens.nested(() => parseRelation(tokens.expect('(')));
    tokens.expect(')');
    return inner;
  }
  const left = parseTerm(tokens);
  if (tokens.is('is')) refuse(`Unsupported restriction: ${termText(left)} IS NOT NULL`);
  const operator = tokens.accept('contains', 'key')
    ? 'contains key'
    : (tokens.oneOf('=', '!=', '<', '<=', '>', '>=', 'in', 'contains', 'like') ?? tokens.fail());
  if (operator === 'in' && tokens.accept('('))
    return { left, operator, right: { kind: 'list', items: tokens.until(')', parseTerm) } };
  if (operator === 'in' && (tokens.is('null') || tokens.peek().kind === 'integer')) tokens.fail();
  return { left, operator, right: parseTerm(tokens) };
}

export function parseOrdering(tokens: Tokens): Ordering {
  return { name: tokens.name(), isDescending: tokens.oneOf('asc', 'desc') === 'desc' };
}
