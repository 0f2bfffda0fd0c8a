import type { Steps } from '../../base/index.ts';
import type { Token } from './lexer.ts';
import { type Expression, numberLiteral } from './syntax.ts';
import { TokenStream } from './token-stream.ts';

/** Elements of a list, one behind the other, that are values and nothing else: see `acceptValue`. */
export interface ValueRun {
  readonly values: readonly Expression[];
  /** How many of them are arrays. */
  readonly arrays: number;
  /** Place of the token behind the last. */
  readonly end: number;
}

/** Shorter runs are as quickly read where they stand. */
const RUN_MIN = 256;

/**
 * Runs of values in the tokens of a long query, by the place of their first token. Queries are long for
 * these, and they may stand in an expression, which is read at one go: so they are read before it.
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
    // A comma behind the run opens what comes next.
    stream.position = end;
  }
  return runs;
}

/** Positions have two or three. */
const ELEMENTS_MAX = 4;

/**
 * A number or text that stands alone between commas, or an array of a few: most elements of long lists are
 * nothing else.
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
