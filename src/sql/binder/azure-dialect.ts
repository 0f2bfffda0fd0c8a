/** The queries that Orrery can run and Azure refuses, for `--strict`. */
import { DatabaseError } from '../../errors/index.ts';
import type { QuerySpec } from '../query-spec.ts';
import { type Token, tokenize } from '../syntax/lexer.ts';
import { parseQuery } from '../syntax/parser.ts';
import { misusedWord } from '../syntax/reserved-words.ts';
import { forEachNode, type Query } from '../syntax/syntax.ts';
import { duplicateName, queryError, syntaxError } from '../syntax/syntax-error.ts';
import { isAggregating } from './block.ts';

export interface AzureRefusal {
  /** Names no value, and is continued by the query's shape. */
  readonly reason: string;
  readonly error: DatabaseError;
}

/** Why Azure would refuse the text. @throws DatabaseError `BadRequest` if Orrery cannot parse it either. */
export function azureRefusalOf(text: string): AzureRefusal | undefined {
  const tokens = tokenize(text);
  for (const place of tokens.keys()) {
    const refusal = refusalAt(text, tokens, place);
    if (refusal !== undefined) return refusal;
  }
  let found: AzureRefusal | undefined;
  forEachNode(parseQuery(text), (node) => {
    if (node.kind === 'object' && node.duplicate !== undefined) {
      const { name, location } = node.duplicate;
      found ??= { reason: 'An object has a member twice in', error: duplicateName(name, location) };
    }
    if (!('form' in node) || node.form !== 'scalar' || hasOneRowAtMost(node.query)) return;
    const message =
      'The cardinality of a scalar subquery result set cannot be greater than one. ' +
      'Consider using an ARRAY expression with the subquery.';
    const location = { start: node.location.start + 1, end: node.location.end - 1 };
    const error = queryError('SC2201', message, location);
    found ??= { reason: 'A scalar subquery could have several rows in', error };
  });
  return found;
}

function refusalAt(text: string, tokens: readonly Token[], place: number): AzureRefusal | undefined {
  const token = tokens[place] as Token;
  const from = tokens[place - 1]?.end ?? 0;
  const blanks = text.slice(from, token.start).replace(/--[^\n]*/g, (comment) => ' '.repeat(comment.length));
  if (blanks.includes('/*')) {
    const start = from + blanks.indexOf('/*') + 1;
    return { reason: 'A block comment stands in', error: syntaxError('*', { start, end: start + 1 }) };
  }
  if (token.kind === 'parameter' && !PARAMETER_NAME.test(token.text)) {
    const location = { start: token.start, end: token.start + 1 };
    const error = queryError('SC1010', "Syntax error, invalid token '@'.", location);
    return { reason: "A parameter's name starts with a digit in", error };
  }
  const word = misusedWord(tokens, place);
  if (word === undefined) return undefined;
  const error = syntaxError(text.slice(word.start, word.end), word);
  return { reason: 'A reserved word is a name in', error };
}

/** Azure judges by the query's form alone, whatever the data and the filter. */
function hasOneRowAtMost(query: Query): boolean {
  if (query.groupBy === undefined && isAggregating(query)) return true;
  return (query.from ?? []).every(
    ({ iterates, collection }) =>
      !iterates && (collection.kind === 'path' || hasOneRowAtMost(collection.query)),
  );
}

const PARAMETER_NAME = /^@\D/;

/** @throws DatabaseError `BadRequest` for a name that is invalid in Azure, or is given twice. */
export function checkParameterNames(parameters: QuerySpec['parameters']): void {
  const names = new Set<string>();
  for (const { name } of parameters) {
    if (!PARAMETER_NAME.test(name))
      throw new DatabaseError('BadRequest', `Invalid query. Specified parameter name '${name}' is invalid.`);
    if (names.has(name))
      throw new DatabaseError('BadRequest', `Invalid query. Specified duplicate parameter name '${name}'.`);
    names.add(name);
  }
}
