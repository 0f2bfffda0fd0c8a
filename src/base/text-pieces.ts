/** Long texts in pieces. They may be cut between characters, of which some have two UTF-16 units. */
import { createHash, type Hash } from 'node:crypto';
import { StepCounter, type Steps } from './steps.ts';

/** The first unit of a pair. */
export function isHigh(unit: number): boolean {
  return (unit & 0xfc00) === 0xd800;
}

/** The second one. */
export function isLow(unit: number): boolean {
  return (unit & 0xfc00) === 0xdc00;
}

/** Where a piece of so many units ends that begins at `from`; it may have one more. */
export function endOfPiece(text: string, from: number, units: number): number {
  const end = Math.min(text.length, from + units);
  return end < text.length && isHigh(text.charCodeAt(end - 1)) ? end + 1 : end;
}

/** A whole that is shorter may be kept for the sake of a piece. */
const WHOLE_MIN = 1_024;
/** Nor is a whole much more than a piece that has such a share of it. */
const SHARE_MAX = 4;

/**
 * A piece of a text, by itself. The engine makes a piece a view of the whole, so a name cut from a megabyte,
 * once it was a key of a group, would keep the megabyte.
 */
export function detached(piece: string, whole: string): string {
  return whole.length < WHOLE_MIN || piece.length * SHARE_MAX > whole.length ? piece : copied(piece);
}

/** What is put together and cut anew is a view of the copy. */
function copied(text: string): string {
  return ` ${text}`.slice(1);
}

/** Characters of parts that are copied between two moments at which others may have their turn. */
const COPIED_PER_TURN = 65_536;

/**
 * The same for all parts of a text, between which a separator of so many units stands. Neighbours share a
 * copy: one for each took three times as long as to split the text.
 */
export function* detachedParts(parts: string[], text: string, separatorLength: number): Steps<string[]> {
  if (text.length < 2 * WHOLE_MIN) return parts;
  const counter = new StepCounter(COPIED_PER_TURN);
  let [first, from, to] = [0, 0, 0];
  for (let i = 0; i < parts.length; i++) {
    to += (parts[i] as string).length + separatorLength;
    // A long one does not share its copy with short ones.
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

/** UTF-16 units that are hashed between two moments at which others may have their turn. */
const HASHED_PER_TURN = 262_144;

/** The SHA-256 of a text as UTF-8, ready to be read. */
export function* digestSteps(text: string): Steps<Hash> {
  const hash = createHash('sha256');
  for (let from = 0; from < text.length; ) {
    const end = endOfPiece(text, from, HASHED_PER_TURN);
    hash.update(text.slice(from, end));
    from = end;
    if (from < text.length) yield;
  }
  return hash;
}
