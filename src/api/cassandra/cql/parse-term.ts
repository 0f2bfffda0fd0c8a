/** Parses types, terms and relations. */
import { refuse } from '../errors.ts';
import type { Ordering, Relation, Term, TypeSyntax } from './syntax.ts';
import type { Tokens } from './tokens.ts';

const GENERIC_TYPES = ['frozen', 'list', 'set', 'map', 'tuple'];

export const parseName = (tokens: Tokens): string => tokens.name();

export function parseType(tokens: Tokens): TypeSyntax {
  const name = GENERIC_TYPES.find((generic) => tokens.accept(generic, '<'));
  if (name === undefined) return { ...tokens.qualifiedName(), parts: [] };
  const parts = tokens.nested(() => tokens.separated(parseType));
  if (name !== 'tuple' && parts.length !== (name === 'map' ? 2 : 1)) tokens.fail();
  tokens.expect('>');
  return { name, parts };
}

export function parseTerm(tokens: Tokens): Term {
  return tokens.nested(() => parseSuffixes(tokens, parsePrimary(tokens)));
}

function parseSuffixes(tokens: Tokens, of: Term): Term {
  const symbol = tokens.oneOf('.', '[');
  if (symbol === undefined) return of;
  const term: Term =
    symbol === '.'
      ? { kind: 'field', of, name: tokens.name() }
      : { kind: 'element', of, key: parseTerm(tokens) };
  if (symbol === '[') tokens.expect(']');
  return tokens.nested(() => parseSuffixes(tokens, term));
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
  if (!startsHint(tokens)) return { kind: 'tuple', items: tokens.until(')', parseTerm) };
  return { kind: 'hint', type: parseType(tokens), of: parseTerm(tokens.expect(')')) };
}

/** Tells the type hint `(int) 1` from the tuple in `(c) > (1)`. */
function startsHint(tokens: Tokens): boolean {
  if (tokens.is('<', 1)) return true;
  if (!tokens.isName() || !tokens.is(')', 1)) return false;
  const { kind, text } = tokens.peek(2);
  return kind === 'symbol' ? '?:[{('.includes(text) : !tokens.is('in', 2);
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
  if (tokens.is('like') || tokens.is('is')) refuse('LIKE and IS NOT NULL restrictions are not supported');
  const operator = tokens.accept('contains', 'key')
    ? 'contains key'
    : (tokens.oneOf('=', '!=', '<', '<=', '>', '>=', 'in', 'contains') ?? tokens.fail());
  if (operator === 'in' && tokens.accept('('))
    return { left, operator, right: { kind: 'list', items: tokens.until(')', parseTerm) } };
  return { left, operator, right: parseTerm(tokens) };
}

export function parseOrdering(tokens: Tokens): Ordering {
  return { name: tokens.name(), isDescending: tokens.oneOf('asc', 'desc') === 'desc' };
}
