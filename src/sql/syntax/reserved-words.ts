/** The hosted service refuses keywords as names even where they are unambiguous, as in `c.value`. */
import { KEYWORDS, type Token } from './lexer.ts';

const RESERVED: ReadonlySet<string> = new Set([
  ...KEYWORDS.keys(),
  'array',
  'case',
  'cast',
  'escape',
  'having',
  'left',
  'rank',
  'right',
  'udf',
]);

/** Whether a property of this name needs the form `c["name"]` in the hosted service. */
export function isReservedWord(name: string): boolean {
  return RESERVED.has(name.toLowerCase());
}

/** If the token at `place` is a misused reserved word: the token at which Azure's parser stops. */
export function misusedWord(tokens: readonly Token[], place: number): Token | undefined {
  const [token, after] = [tokens[place] as Token, tokens[place + 1]];
  if ((token.kind !== 'keyword' && token.kind !== 'identifier') || !isReservedWord(token.text))
    return undefined;
  // `udf` is a keyword only in lower case, so no other spelling begins a call.
  if (token.text !== 'udf' && token.text.toLowerCase() === 'udf')
    return isOneOf(after, '.') && isOneOf(tokens[place + 3], '(') ? tokens[place + 3] : undefined;
  if (isName(tokens[place - 1], token, after)) return token;
  return token.text === 'udf' && !isOneOf(after, '.') ? after : undefined;
}

function isName(before: Token | undefined, word: Token, after: Token | undefined): boolean {
  if (isOneOf(before, '.', 'AS') || (isOneOf(before, '{', ',') && isOneOf(after, ':'))) return true;
  if (word.kind === 'keyword') return false;
  switch (word.text.toLowerCase()) {
    case 'case':
    case 'cast':
    case 'having':
      return true;
    case 'udf':
      return false;
    case 'rank':
      return !isOneOf(before, 'BY');
    case 'escape':
      return !['string', 'number', 'parameter'].includes(after?.kind ?? '');
    default:
      return !isOneOf(after, '(');
  }
}

function isOneOf(token: Token | undefined, ...texts: string[]): boolean {
  return token !== undefined && token.kind !== 'string' && texts.includes(token.text);
}
