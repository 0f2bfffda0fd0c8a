/** How tightly each operator binds. */
import type { BinaryOperator } from './syntax.ts';
import type { TokenStream } from './token-stream.ts';

/**
 * Precedence levels for top-down operator precedence parsing (Pratt 1973); a higher one binds tighter. They
 * follow the dialect's reference grammar, where NOT is an ordinary unary operator: `NOT a = b` is `(NOT a) =
 * b`.
 */
export const STRENGTH = {
  conditional: 1,
  coalesce: 2,
  or: 3,
  and: 4,
  /** IN, BETWEEN, LIKE: their operands may be binary expressions, but they cannot be an operand of one. */
  membership: 5,
  unary: 15,
  postfix: 16,
} as const;

export const BINARY_STRENGTH: Readonly<Record<BinaryOperator, number>> = {
  '??': STRENGTH.coalesce,
  '||': 6,
  '|': 7,
  '^': 8,
  '&': 9,
  '=': 10,
  '!=': 10,
  '<': 11,
  '>': 11,
  '<=': 11,
  '>=': 11,
  // Shifts are documented but missing from the grammar, so they bind as in other languages.
  '<<': 12,
  '>>': 12,
  '>>>': 12,
  '+': 13,
  '-': 13,
  '*': 14,
  '/': 14,
  '%': 14,
};

export function isBinaryOperator(text: string): text is BinaryOperator {
  return Object.hasOwn(BINARY_STRENGTH, text);
}

/** 0 when the next token is no infix operator. */
export function infixStrength(tokens: TokenStream): number {
  const token = tokens.peek();
  if (token.kind === 'symbol') {
    if (isBinaryOperator(token.text)) return BINARY_STRENGTH[token.text];
    return token.text === '?' ? STRENGTH.conditional : 0;
  }
  if (token.kind !== 'keyword') return 0;
  switch (token.text) {
    case 'OR':
      return STRENGTH.or;
    case 'AND':
      return STRENGTH.and;
    case 'IN':
    case 'BETWEEN':
    case 'LIKE':
      return STRENGTH.membership;
    case 'NOT':
      return isNegatedMembership(tokens) ? STRENGTH.membership : 0;
    default:
      return 0;
  }
}

function isNegatedMembership(tokens: TokenStream): boolean {
  const { text, kind } = tokens.peek(1);
  return kind === 'keyword' && (text === 'IN' || text === 'BETWEEN' || text === 'LIKE');
}
