/** Works on JSON as text, because parsing would reorder integer-like names and turn 5.0 into 5. */

const TOKENS = /"[^"\\]*(?:\\.[^"\\]*)*"|[[\]{},:]|[^\s"[\]{},:]+|"/g;
/** An Extended JSON value such as `{"$oid":"…"}`. */
const WRAPPER_NAME = /^"\$(oid|date|number\w+|uuid)"$/;

/** Formats valid JSON with two spaces. */
export function indent(json: string): string {
  const tokens = json.match(TOKENS) ?? [];
  let text = '';
  let depth = 0;
  const newLine = () => `\n${'  '.repeat(depth)}`;
  for (let at = 0; at < tokens.length; at++) {
    const token = tokens[at] as string;
    const next = tokens[at + 1] ?? '';
    if (token === '{' && tokens[at + 4] === '}' && WRAPPER_NAME.test(next)) {
      text += `{ ${next}: ${tokens[at + 3]} }`;
      at += 4;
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
  return json.match(TOKENS)?.join('') ?? '';
}
