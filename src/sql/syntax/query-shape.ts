import { DatabaseError } from '../../errors/index.ts';
import { Lexer, type Token } from './lexer.ts';

const TOKENS_MAX = 2000;
const VALUE_WORDS = new Set(['TRUE', 'FALSE', 'NULL']);

/** The start of a query without its comments, with `?` for each literal and parameter. */
export function queryShape(text: string): string {
  const tokens = leadingTokens(text).filter(({ kind }) => kind !== 'end');
  let isInSelect = true;
  const parts = tokens.map((token, place) => {
    const [before, previous, next] = [tokens[place - 2], tokens[place - 1], tokens[place + 1]];
    if (token.kind === 'keyword' && token.text === 'FROM') isInSelect = false;
    const isProperty =
      isSymbol(previous, '[') &&
      isSymbol(next, ']') &&
      (before?.kind === 'identifier' || isSymbol(before, ']'));
    const isResultName =
      (isInSelect && isSymbol(next, ':') && isSymbol(previous, '{', ',')) ||
      (previous?.kind === 'keyword' && previous.text === 'AS');
    const isValue =
      token.kind === 'number' ||
      token.kind === 'parameter' ||
      (token.kind === 'string' && !isProperty && !isResultName) ||
      (token.kind === 'keyword' && VALUE_WORDS.has(token.text) && !isSymbol(previous, '.'));
    const space = previous !== undefined && previous.end < token.start ? ' ' : '';
    return space + (isValue ? '?' : text.slice(token.start, token.end));
  });
  return parts.join('');
}

function isSymbol(token: Token | undefined, ...symbols: string[]): boolean {
  return token?.kind === 'symbol' && symbols.includes(token.text);
}

/** Empty if the text has a lexical error, since its literals then cannot be told from its names. */
function leadingTokens(text: string): Token[] {
  try {
    const lexer = new Lexer(text);
    lexer.read(TOKENS_MAX);
    return lexer.tokens;
  } catch (error) {
    if (error instanceof DatabaseError) return [];
    throw error;
  }
}
