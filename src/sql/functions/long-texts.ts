/** Transforms long strings in steps, in pieces that never split a surrogate pair. */
import { endOfPiece, isHigh, isLow, type Steps } from '../../base/index.ts';

/** The UTF-16 units processed between two yields. */
const PIECE = 16_384;

/** Applies `change` to each piece of the string, and concatenates the results. */
export function* changedSteps(text: string, change: (piece: string) => string): Steps<string> {
  if (text.length <= PIECE) return change(text);
  const pieces: string[] = [];
  for (let from = 0; from < text.length;) {
    const end = endOfPiece(text, from, PIECE);
    pieces.push(change(text.slice(from, end)));
    from = end;
    yield;
  }
  return pieces.join('');
}

export function reversed(text: string): string {
  return [...text].reverse().join('');
}

export function* reversedSteps(text: string): Steps<string> {
  const pieces: string[] = [];
  yield* changedSteps(text, (piece) => {
    pieces.push(reversed(piece));
    return '';
  });
  return pieces.reverse().join('');
}

/** Trims the characters of `set` from the chosen ends. */
export function* trimmedSteps(
  text: string,
  set: ReadonlySet<string>,
  ends: { readonly start: boolean; readonly end: boolean },
): Steps<string> {
  let from = 0;
  let to = text.length;
  let looks = 0;
  while (ends.start && from < to) {
    const character = String.fromCodePoint(text.codePointAt(from) ?? 0);
    if (!set.has(character)) break;
    from += character.length;
    if (++looks % PIECE === 0) yield;
  }
  while (ends.end && to > from) {
    const isPair = to - from > 1 && isLow(text.charCodeAt(to - 1)) && isHigh(text.charCodeAt(to - 2));
    const character = text.slice(isPair ? to - 2 : to - 1, to);
    if (!set.has(character)) break;
    to -= character.length;
    if (++looks % PIECE === 0) yield;
  }
  return text.slice(from, to);
}
