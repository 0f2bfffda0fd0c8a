/** Works on JSON as text, because parsing would reorder integer-like names and turn 5.0 into 5. */

import { endOfDecodedString } from '../../src/base/json-text.ts';

/** An Extended JSON value such as `{"$oid":"…"}`. */
const WRAPPER_NAME = /^"\$(oid|date|number\w+|uuid)"$/;

function tokensOf(json: string): string[] {
  const pattern = /["[\]{},:]|[^\s"[\]{},:]+/g;
  const tokens: string[] = [];
  for (let found = pattern.exec(json); found !== null; found = pattern.exec(json)) {
    // Millions of escapes in a string would overflow the stack of a regular expression.
    if (found[0] === '"')
      pattern.lastIndex = Math.max(pattern.lastIndex, endOfDecodedString(json, found.index));
    tokens.push(json.slice(found.index, pattern.lastIndex));
  }
  return tokens;
}

/** Formats valid JSON with two spaces. */
export function indent(json: string): string {
  const tokens = tokensOf(json);
  let text = '';
  let depth = 0;
  const newLine = () => `\n${'  '.repeat(depth)}`;
  for (let at = 0; at < tokens.length; at++) {
    const token = tokens[at] as string;
    const next = tokens[at + 1] ?? '';
    if (token === '{' && tokens[at + 4] === '}' && WRAPPER_NAME.test(next)) {
      text += `{ ${next}: ${tokens[at + 3]} }`;
      at += 4;
    } else if (
      token === '{' &&
      next === '"@type"' &&
      tokens[at + 5] === '"@value"' &&
      tokens[at + 8] === '}'
    ) {
      text += `{ "@type": ${tokens[at + 3]}, "@value": ${tokens[at + 7]} }`;
      at += 8;
    } else if (token === '{' || token === '[') {
      if (next === '}' || next === ']') text += token + tokens[++at];
      else {
        depth++;
        text += token + newLine();
      }
    } else if (token === '}' || token === ']') {
      depth--;
      text += newLine() + token;
    } else if (token === ',') text += token + newLine();
    else text += token === ':' ? ': ' : token;
  }
  return text;
}

/** Puts valid JSON on one line. */
export function compact(json: string): string {
  return tokensOf(json).join('');
}

/** The texts of a valid array's elements, or of an object's names and values in turn. */
export function partsOf(json: string): string[] {
  const parts: string[] = [];
  let [part, depth] = ['', 0];
  for (const token of tokensOf(json).slice(1, -1)) {
    if (token === '{' || token === '[') depth++;
    else if (token === '}' || token === ']') depth--;
    if (depth > 0 || (token !== ',' && token !== ':')) part += token;
    else {
      parts.push(part);
      part = '';
    }
  }
  return part === '' ? parts : [...parts, part];
}

export type Member = [name: string, json: string];

/** The members of a valid object, in their order. */
export function membersOf(json: string): Member[] {
  const parts = partsOf(json);
  return parts.flatMap((name, at): Member[] => (at % 2 ? [] : [[JSON.parse(name), parts[at + 1] as string]]));
}

export function objectText(members: readonly Member[]): string {
  return `{${members.map(([name, json]) => `${JSON.stringify(name)}:${json}`).join()}}`;
}

/** A valid object without the members of these names. */
export function withoutMembers(json: string, names: readonly string[]): string {
  return objectText(membersOf(json).filter(([name]) => !names.includes(name)));
}
