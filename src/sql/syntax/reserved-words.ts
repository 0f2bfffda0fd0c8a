/** The hosted service refuses keywords as names even where they are unambiguous, as in `c.value`. */
import { KEYWORDS, type Token, tokenize } from './lexer.ts';
import { syntaxError } from './syntax-error.ts';

const RESERVED: ReadonlySet<string> = new Set([
  ...KEYWORDS.keys(),
  'array',
  'escape',
  'left',
  'rank',
  'right',
  'udf',
]);

/** Whether a property of this name needs the form `c["name"]` in the hosted service. */
export function isReservedWord(name: string): boolean {
  return RESERVED.has(name.toLowerCase());
}

/** @throws DatabaseError `BadRequest` (SC1001) at the first reserved word that is used as a name. */
export function refuseReservedNames(text: string): void {
  const tokens = tokenize(text);
  for (const [place, token] of tokens.entries()) {
    if ((token.kind !== 'keyword' && token.kind !== 'identifier') || !isReservedWord(token.text)) continue;
    if (isName(tokens[place - 1], token, tokens[place + 1]))
      throw syntaxError(text.slice(token.start, token.end), token);
  }
}

function isName(before: Token | undefined, word: Token, after: Token | undefined): boolean {
  if (isOneOf(before, '.', 'AS') || (isOneOf(before, '{', ',') && isOneOf(after, ':'))) return true;
  if (word.kind === 'keyword') return false;
  switch (word.text.toLowerCase()) {
    case 'udf':
      return !isOneOf(after, '.');
    case 'rank':
      return !isOneOf(before, 'BY');
    case 'escape':
      return after?.kind !== 'string';
    default:
      return !isOneOf(after, '(');
  }
}

function isOneOf(token: Token | undefined, ...texts: string[]): boolean {
  return token !== undefined && token.kind !== 'string' && texts.includes(token.text);
}
