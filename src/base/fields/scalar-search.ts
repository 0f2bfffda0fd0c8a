/** Finds the spans of wanted values byte by byte. It is the SIMD kernel's fallback, and its test oracle. */
import { behindSpace, endOfScalar, endOfString, isNestedAt, spells } from '../json-text.ts';
import type { Steps } from '../work-budget.ts';
import type { FieldNode, FieldTree, Spans } from './field-tree.ts';

const QUOTE = 0x22;
const COMMA = 0x2c;
const BACKSLASH = 0x5c;
const OPENING_BRACE = 0x7b;
const CLOSING_BRACE = 0x7d;
/** The bit in which brackets differ from braces. */
const BRACE_BIT = 0x20;

/** Bytes between two yields: a fraction of a millisecond. */
const PIECE = 65_536;

/** Writes the spans of `text`, a JSON object, to `spans`. @throws SyntaxError if the text is cut off. */
export function* scalarSearchSteps({ root }: FieldTree, text: Buffer, spans: Spans): Steps<void> {
  spans.fill(0, 0, 2 * root.end);
  yield* objectSteps(root, text, behindSpace(text, 0), spans);
  spans[0] = 1;
}

/** Searches the object that begins at `from`, and returns its end. */
function* objectSteps(node: FieldNode, text: Buffer, from: number, spans: Spans): Steps<number> {
  let yieldAt = from + PIECE;
  for (let at = behindSpace(text, from + 1); ; at = behindSpace(text, at)) {
    if (text[at] === CLOSING_BRACE) return at + 1;
    if (text[at] === COMMA) at = behindSpace(text, at + 1);
    const nameEnd = endOfString(text, at);
    const child = childNamed(node, text, at, nameEnd);
    const start = behindSpace(text, behindSpace(text, nameEnd) + 1);
    if (child !== undefined) {
      // Of several members with one name only the last counts, as for JSON.parse.
      spans.fill(0, 2 * child.index, 2 * child.end);
      spans[2 * child.index] = start;
    }
    if (child !== undefined && child.children.length > 0 && text[start] === OPENING_BRACE) {
      at = yield* objectSteps(child, text, start, spans);
    } else {
      at = isNestedAt(text, start) ? yield* nestedSteps(text, start) : endOfScalar(text, start);
      if (child !== undefined) spans[2 * child.index + 1] = at;
    }
    if (at < yieldAt) continue;
    yieldAt = at + PIECE;
    yield;
  }
}

/** Returns the end of the array or object that begins at `from`. */
function* nestedSteps(text: Buffer, from: number): Steps<number> {
  const place = { at: from, depth: 0 };
  for (passPiece(text, place); place.depth > 0; passPiece(text, place)) {
    if (place.at >= text.length) throw new SyntaxError(`an array or object without an end at ${from}`);
    yield;
  }
  return place.at;
}

/** Advances by one piece, or until the depth is 0 again. */
function passPiece(text: Buffer, place: { at: number; depth: number }): void {
  let { at, depth } = place;
  for (const limit = Math.min(text.length, at + PIECE); at < limit;) {
    const byte = text[at] as number;
    at = byte === QUOTE ? endOfString(text, at) : at + 1;
    const brace = byte | BRACE_BIT;
    if (brace === OPENING_BRACE) depth++;
    else if (brace === CLOSING_BRACE && --depth === 0) break;
  }
  place.at = at;
  place.depth = depth;
}

/** The child whose name is the quoted string from `from` to `to`. */
function childNamed({ children }: FieldNode, text: Buffer, from: number, to: number): FieldNode | undefined {
  const length = to - from - 2;
  for (const child of children) {
    if (child.bytes.length === length && spells(text, from + 1, child.bytes)) return child;
  }
  for (let at = from + 1; at < to; at++) {
    if (text[at] !== BACKSLASH) continue;
    const name = JSON.parse(text.toString('utf8', from, to)) as string;
    return children.find((child) => child.name === name);
  }
  return undefined;
}
