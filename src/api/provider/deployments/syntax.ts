/** The text of templates: their JSON dialect, and the expressions in their strings. */
import { isJsonObject, type JsonObject } from '../../../base/index.ts';
import { ProviderError } from '../http/errors.ts';
import { invalid, measure } from './values.ts';

export type Expression =
  | { readonly kind: 'literal'; readonly value: string | number }
  | { readonly kind: 'call'; readonly name: string; readonly args: readonly Expression[] }
  | { readonly kind: 'access'; readonly target: Expression; readonly key: Expression };

const REQUEST_BYTES_MAX = 4 << 20;
const EXPRESSION_LENGTH_MAX = 24_576;
const NESTING_MAX = 100;
/** A string, a comment, a bare word, or another character. An unclosed string or comment runs to the end. */
const JSON_TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"?|\/\/[^\n]*|\/\*.*?(?:\*\/|$)|[\w$.+-]+|\S/gs;
const EXPRESSION_TOKEN = /'(?:[^']|'')*'|-?\d+|[\w$]+|\S/g;

/**
 * The Azure CLI sends the template file as it is, under an unquoted name. So the body may have comments,
 * strings of several lines, trailing commas and bare names.
 */
export function parseDeploymentBody(bytes: Buffer): JsonObject {
  if (bytes.length > REQUEST_BYTES_MAX) throw invalid('A template and its parameters exceed 4 MiB.');
  let body: unknown;
  try {
    const tokens = (bytes.toString().match(JSON_TOKEN) ?? []).filter((token) => !/^\/[/*]/.test(token));
    body = JSON.parse(tokens.map((token, at) => strictToken(token, tokens[at + 1])).join(' '));
  } catch {
    // Discard the parser's error: it quotes the body, which may hold a secure parameter.
    body = undefined;
  }
  if (!isJsonObject(body))
    throw new ProviderError(400, 'InvalidRequestContent', 'The body must be a JSON object.');
  measure(body);
  return body;
}

function strictToken(token: string, next: string | undefined): string {
  if (token.startsWith('"')) return token.replaceAll(/[\t\n\r]/g, (raw) => JSON.stringify(raw).slice(1, -1));
  if (token === ',' && (next === '}' || next === ']')) return '';
  return next === ':' ? JSON.stringify(token) : token;
}

/** Parses a template string. One in square brackets is an expression, unless it starts with `[[`. */
export function parseString(text: string): Expression {
  if (!text.startsWith('[') || !text.endsWith(']')) return { kind: 'literal', value: text };
  if (text.startsWith('[[')) return { kind: 'literal', value: text.slice(1) };
  if (text.length > EXPRESSION_LENGTH_MAX)
    throw invalid(`An expression has over ${EXPRESSION_LENGTH_MAX} characters.`);
  const tokens = text.slice(1, -1).match(EXPRESSION_TOKEN) ?? [];
  let at = 0;
  const malformed = () => invalid(`The expression ${text.slice(0, 200)} is not valid.`);
  const accept = (token: string) => tokens[at] === token && ++at > 0;
  const demand = (token: string) => {
    if (!accept(token)) throw malformed();
  };
  const word = () => {
    const token = tokens[at++] ?? '';
    if (!/^[\w$]+$/.test(token)) throw malformed();
    return token;
  };

  function primary(depth: number): Expression {
    const token = tokens[at] ?? '';
    if (/^'.|^-?\d+$/s.test(token)) {
      at++;
      const value = token.startsWith("'") ? token.slice(1, -1).replaceAll("''", "'") : Number(token);
      return { kind: 'literal', value };
    }
    const name = word() + (accept('.') ? `.${word()}` : '');
    const args: Expression[] = [];
    demand('(');
    while (!accept(')')) {
      if (args.length > 0) demand(',');
      args.push(expression(depth + 1));
    }
    return { kind: 'call', name, args };
  }

  function expression(depth: number): Expression {
    for (let target = primary(bounded(depth)), level = depth; ; bounded(++level)) {
      if (accept('.')) target = { kind: 'access', target, key: { kind: 'literal', value: word() } };
      else if (accept('[')) {
        target = { kind: 'access', target, key: expression(level + 1) };
        demand(']');
      } else return target;
    }
  }

  const whole = expression(0);
  if (at < tokens.length) throw malformed();
  return whole;
}

function bounded(depth: number): number {
  if (depth > NESTING_MAX) throw invalid(`An expression is nested over ${NESTING_MAX} deep.`);
  return depth;
}

export function functionsCalledBy(expression: Expression): string[] {
  if (expression.kind === 'literal') return [];
  if (expression.kind === 'access') return [expression.target, expression.key].flatMap(functionsCalledBy);
  return [expression.name, ...expression.args.flatMap(functionsCalledBy)];
}
