import type { Steps } from '../../base/index.ts';
import type { Token } from './lexer.ts';
import { type Expression, numberLiteral } from './syntax.ts';
import { TokenStream } from './token-stream.ts';

/** Consecutive list elements that are all plain literals: see `acceptValue`. */
export interface ValueRun {
  readonly values: readonly Expression[];
  /** How many of them are arrays. */
  readonly arrays: number;
  /** The position of the token after the last value. */
  readonly end: number;
}

/** Shorter runs are not worth parsing in advance. */
const RUN_MIN = 256;

/**
 * Finds the runs of literals in a long query, keyed by the position of their first token. Such lists make up
 * most of a long query. They may be nested in an expression, where the parser cannot yield, so they are
 * parsed in advance.
 */
export function* readValueRuns(text: string, tokens: readonly Token[]): Steps<Map<number, ValueRun>> {
  const runs = new Map<number, ValueRun>();
  const stream = new TokenStream(text, tokens);
  let steps = 0;
  while (stream.peek().kind !== 'end') {
    if (++steps % RUN_MIN === 0) yield;
    const { kind, text: opening } = stream.next();
    if (kind !== 'symbol' || (opening !== '[' && opening !== '(' && opening !== ',')) continue;
    const start = stream.position;
    const values: Expression[] = [];
    let end = start;
    let arrays = 0;
    for (let value = acceptValue(stream); value !== undefined; value = acceptValue(stream)) {
      if (value.kind === 'array') arrays++;
      if (values.push(value) % RUN_MIN === 0) yield;
      end = stream.position;
      if (!stream.acceptSymbol(',')) break;
    }
    if (values.length >= RUN_MIN) runs.set(start, { values, arrays, end });
    // A comma after the run may start the next run.
    stream.position = end;
  }
  return runs;
}

/** The longest array that counts as a plain literal. GeoJSON positions have two or three elements. */
const ELEMENTS_MAX = 4;

/**
 * Parses a list element that is just a number, a string or a short array of those, as most elements of long
 * lists are. For anything else, returns undefined and consumes nothing.
 */
export function acceptValue(tokens: TokenStream): Expression | undefined {
  if (!tokens.isSymbol('[')) return acceptScalar(tokens);
  const start = tokens.position;
  const elements: Expression[] = [];
  let element: Expression | undefined;
  do {
    tokens.position++;
    element = acceptScalar(tokens);
    if (element !== undefined) elements.push(element);
  } while (element !== undefined && elements.length < ELEMENTS_MAX && tokens.isSymbol(','));
  if (element !== undefined && tokens.isSymbol(']') && isSeparator(tokens.peek(1))) {
    tokens.position++;
    return { kind: 'array', elements };
  }
  tokens.position = start;
  return undefined;
}

function acceptScalar(tokens: TokenStream): Expression | undefined {
  const isNegative = tokens.isSymbol('-');
  const { kind, text } = tokens.peek(isNegative ? 1 : 0);
  if (kind !== 'number' && (kind !== 'string' || isNegative)) return undefined;
  if (!isSeparator(tokens.peek(isNegative ? 2 : 1))) return undefined;
  if (isNegative) tokens.next();
  tokens.next();
  if (kind === 'string') return { kind: 'constant', value: text };
  const number = numberLiteral(text);
  return isNegative ? { kind: 'unary', operator: '-', operand: number } : number;
}

function isSeparator({ kind, text }: Token): boolean {
  return kind === 'symbol' && (text === ',' || text === ')' || text === ']');
}
