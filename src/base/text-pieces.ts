/** Handles long strings in pieces, without cutting a UTF-16 surrogate pair. */
import { createHash, type Hash } from 'node:crypto';
import { StepCounter, type Steps } from './work-budget.ts';

/** Whether the unit is the first of a surrogate pair. */
export function isHigh(unit: number): boolean {
  return (unit & 0xfc00) === 0xd800;
}

/** Whether the unit is the second of a surrogate pair. */
export function isLow(unit: number): boolean {
  return (unit & 0xfc00) === 0xdc00;
}

/** The end of a piece of `units` units that begins at `from`, extended by one if it would cut a pair. */
export function endOfPiece(text: string, from: number, units: number): number {
  const end = Math.min(text.length, from + units);
  return end < text.length && isHigh(text.charCodeAt(end - 1)) ? end + 1 : end;
}

/** A piece may keep a string alive that is shorter than this. */
const WHOLE_MIN = 1_024;
/** A piece may also keep a string alive that is less than this many times as long as the piece. */
const SHARE_MAX = 4;

/**
 * A substring that does not keep `whole` alive. V8 makes a substring a view of its source, so a short name
 * that was cut from a megabyte, and is kept as a group key, would retain the megabyte.
 */
export function detached(piece: string, whole: string): string {
  return whole.length < WHOLE_MIN || piece.length * SHARE_MAX > whole.length ? piece : copied(piece);
}

/** Concatenating and slicing again makes V8 copy the text. */
function copied(text: string): string {
  return ` ${text}`.slice(1);
}

/** Characters copied between two yields. */
const COPIED_PER_TURN = 65_536;

/**
 * Like `detached` for all parts of a split text. Neighbouring parts share a copy, because a copy for each
 * takes three times as long as the split.
 */
export function* detachedParts(parts: string[], text: string, separatorLength: number): Steps<string[]> {
  if (text.length < 2 * WHOLE_MIN) return parts;
  const counter = new StepCounter(COPIED_PER_TURN);
  let [first, from, to] = [0, 0, 0];
  for (let i = 0; i < parts.length; i++) {
    to += (parts[i] as string).length + separatorLength;
    // A long part does not share its copy with short ones.
    const next = parts[i + 1]?.length ?? WHOLE_MIN;
    if (to - from < WHOLE_MIN && next < WHOLE_MIN) continue;
    const run = copied(text.slice(from, to));
    for (let at = 0; first <= i; first++) {
      const end = at + (parts[first] as string).length;
      parts[first] = run.slice(at, end);
      at = end + separatorLength;
    }
    counter.add(to - from);
    if (counter.isDue()) yield;
    from = to;
  }
  return parts;
}

/** UTF-16 units hashed between two yields. */
const HASHED_PER_TURN = 262_144;

/** The SHA-256 hash of a text in UTF-8. The caller calls `digest` on the result. */
export function* digestSteps(text: string): Steps<Hash> {
  const hash = createHash('sha256');
  for (let from = 0; from < text.length;) {
    const end = endOfPiece(text, from, HASHED_PER_TURN);
    hash.update(text.slice(from, end));
    from = end;
    if (from < text.length) yield;
  }
  return hash;
}
