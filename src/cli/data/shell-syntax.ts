/** The words and values of the Cosmos DB Shell, in which Microsoft's emulator takes its init scripts. */
import { isJsonObject, type Json, parseExact, stringifyJson } from '../../base/index.ts';
import { CommandError } from '../terminal.ts';

/** As written, with its quotes. Brackets and braces keep their content in one word, so a block is a word. */
export interface Word {
  readonly text: string;
  readonly line: number;
}

export type Variables = ReadonlyMap<string, Json>;

/** A quoted text may span lines. In single quotes, `''` stands for one quote. */
const QUOTED = /'(?:[^']|'')*'|\$?"(?:[^"\\]|\\.)*"/;
const VARIABLE = /\$\w+(?:\.\w+)*/;
const TOKEN = new RegExp(`(?<![^\\s;|])#.*|${QUOTED.source}|[^\\s;|'"$[\\]{}]+|[^]`, 'g');
const IN_WORD = new RegExp(`${QUOTED.source}|(?<=^|=)${VARIABLE.source}`, 'g');
const IN_LITERAL = new RegExp(`${QUOTED.source}|${VARIABLE.source}|[A-Za-z_]\\w*(?=\\s*:)`, 'g');

/** The words of each command of a text that begins in `firstLine`. */
export function* commandsOf(text: string, firstLine: number): Generator<[Word, ...Word[]]> {
  let [line, depth] = [firstLine, 0];
  let words: Word[] = [];
  let word = { text: '', line };
  // The empty token ends the last command, also within a bracket that was left open.
  for (const token of [...(text.match(TOKEN) ?? []), '']) {
    const isBetween = token === '' || (depth === 0 && /^[\s;|#]/.test(token));
    line += token.split('\n').length - 1;
    if (!isBetween) {
      word.text += token;
      if (token === '[' || token === '{') depth++;
      else if (token === ']' || token === '}') depth = Math.max(0, depth - 1);
      continue;
    }
    if (word.text !== '') words.push(word);
    if (token === '|') words.push({ text: token, line });
    word = { text: '', line };
    const [first, ...others] = words;
    if (first === undefined || !['', '\n', ';'].includes(token)) continue;
    yield [first, ...others];
    words = [];
  }
}

/** A word's value: JSON for a literal or a variable, and otherwise its text. @throws CommandError */
export function evaluate({ text }: Word, variables: Variables): Json {
  if (text.match(VARIABLE)?.[0] === text) return lookUp(text, variables);
  if (/^(-?(0|[1-9]\d{0,14})|true|false)$/.test(text)) return parseExact(text);
  if (!/^[{[]/.test(text)) return text.replace(IN_WORD, (part) => textOf(partOf(part, variables)));
  return parseExact(
    text.replace(IN_LITERAL, (part) =>
      part.startsWith('"') ? part : stringifyJson(partOf(part, variables)),
    ),
  );
}

export function textOf(value: Json): string {
  return typeof value === 'string' ? value : stringifyJson(value);
}

function partOf(part: string, variables: Variables): Json {
  if (part.startsWith("'")) return part.slice(1, -1).replaceAll("''", "'");
  if (part.startsWith('"')) return part.slice(1, -1).replace(/\\(["\\])/g, '$1');
  if (!part.startsWith('$"')) return part.startsWith('$') ? lookUp(part, variables) : part;
  if (part.includes('$(')) throw new CommandError('Orrery does not compute `$(…)`');
  return part
    .slice(2, -1)
    .replace(/\\(["\\])|\$\w+/g, (found, escaped?: string) => escaped ?? textOf(lookUp(found, variables)));
}

function lookUp(path: string, variables: Variables): Json {
  const [name = '', ...members] = path.split('.');
  let value = variables.get(name);
  for (const member of members)
    value = isJsonObject(value) && Object.hasOwn(value, member) ? value[member] : undefined;
  if (value === undefined) throw new CommandError(`${path} has no value`);
  return value;
}
