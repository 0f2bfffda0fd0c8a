/**
 * Finds the top-level members whose terms an update has changed. Most updates keep an item's shape and change
 * a few scalars, `_ts` among them, so the indexer need not walk the rest.
 */

import { isNestedAt, MemberCursor } from '../base/index.ts';
import { SYSTEM_PROPERTIES, systemTailOf, TAIL_TS_OFFSET } from '../resource/index.ts';
import { NameTable } from './name-table.ts';
import { isEntered, type PathNode } from './path-tree.ts';

/** `combined`: a composite or sorted index reads it together with other members. */
type Use = 'alone' | 'combined' | 'unread';

export interface ChangedScalar {
  readonly name: string;
  /** The bytes of its quoted name. */
  readonly nameLength: number;
  /** Where its value begins in each text. */
  readonly oldFrom: number;
  readonly nowFrom: number;
}

const COMMA = 0x2c;
const BACKSLASH = 0x5c;
const CHANGED_MAX = 4;
/** From this length on, a native comparison is faster than a loop. */
const NATIVE_BYTES_MIN = 64;

export class IndexedMembers {
  readonly #uses: NameTable<Use>;
  readonly #otherUse: Use;
  /** Whether `_ts` is the only system property that may be read, as under nearly every policy. */
  readonly skipsTail: boolean;

  constructor(root: PathNode, combined: readonly string[]) {
    const uses = new Map<string, Use>();
    for (const [name, node] of root.children)
      uses.set(name, isEntered(node) || node.isExplicit ? 'alone' : 'unread');
    for (const name of combined) uses.set(name, 'combined');
    this.#uses = new NameTable(uses);
    this.#otherUse = root.inherits ? 'alone' : 'unread';
    // These are strings, so the rules for paths below them do not matter.
    const hasTerms = (name: string): boolean => {
      const node = root.children.get(name);
      return combined.includes(name) || (node ? node.isIndexed || node.words !== undefined : root.inherits);
    };
    this.skipsTail = !SYSTEM_PROPERTIES.some((name) => name !== '_ts' && hasTerms(name));
  }

  /** Undefined unless the indexed members differ only in a few scalars that have terms of their own. */
  changedScalars(old: Buffer, now: Buffer): ChangedScalar[] | undefined {
    const [a, b] = [new MemberCursor(old), new MemberCursor(now)];
    const changed: ChangedScalar[] = [];
    const nowTail = this.skipsTail ? systemTailOf(now) : -1;
    const oldTail = nowTail < 0 ? -1 : systemTailOf(old);
    for (let use = this.#advance(a, oldTail); use !== undefined; use = this.#advance(a, oldTail)) {
      if (changed.length > 0 && mayShadow(a, changed)) return undefined;
      if (skipsEqual(a, b)) continue;
      if (this.#advance(b, nowTail) === undefined) return undefined;
      if (a.to - a.from === b.to - b.from && startAlike(a, b, a.to - a.from)) continue;
      const nameLength = a.nameTo - a.from;
      if (use === 'combined' || changed.length === CHANGED_MAX || !startAlike(a, b, nameLength))
        return undefined;
      if (isNestedAt(old, a.valueFrom) || isNestedAt(now, b.valueFrom) || isEscaped(a)) return undefined;
      changed.push({ name: a.name(), nameLength, oldFrom: a.valueFrom, nowFrom: b.valueFrom });
      if (isRestUnchanged(a, oldTail, b, nowTail) && !mayRestShadow(a, oldTail, changed)) {
        a.skipTo(oldTail - 1);
        b.skipTo(nowTail - 1);
      }
    }
    return this.#advance(b, nowTail) === undefined ? changed : undefined;
  }

  /** Moves to the next member that the indexer reads. Undefined at the end. */
  #advance(member: MemberCursor, tail: number): Use | undefined {
    while (member.next()) {
      if (member.from === tail) {
        member.skipTo(tail + TAIL_TS_OFFSET - 1);
        continue;
      }
      const use = this.#uses.at(member.text, member.from, member.nameTo) ?? this.#otherUse;
      if (use !== 'unread') return use;
    }
    return undefined;
  }
}

/** Among duplicate names, only the last one counts. */
function mayShadow(member: MemberCursor, earlier: readonly ChangedScalar[]): boolean {
  for (const { name, nameLength } of earlier)
    if (nameLength === member.nameTo - member.from && name === member.name()) return true;
  return isEscaped(member);
}

/** Whether the user's members after the two cursors are the same bytes. Then they need not be parsed. */
function isRestUnchanged(a: MemberCursor, aTail: number, b: MemberCursor, bTail: number): boolean {
  const length = aTail - a.to;
  return (
    length >= NATIVE_BYTES_MIN && length === bTail - b.to && areAlike(a.text, a.to, b.text, b.to, length)
  );
}

/** `mayShadow` for all members up to `tail`. It may mistake a value or a nested name for one. */
function mayRestShadow({ text, to }: MemberCursor, tail: number, earlier: readonly ChangedScalar[]): boolean {
  const isBeforeTail = (at: number) => at >= 0 && at < tail;
  return (
    isBeforeTail(text.indexOf(BACKSLASH, to)) ||
    earlier.some(({ name }) => isBeforeTail(text.indexOf(`"${name}"`, to)))
  );
}

function isEscaped({ text, from, nameTo }: MemberCursor): boolean {
  for (let at = from; at < nameTo; at++) if (text[at] === BACKSLASH) return true;
  return false;
}

/** Passes the next member of `other` without parsing it, if it equals `member` up to both separators. */
function skipsEqual({ text, from, to }: MemberCursor, other: MemberCursor): boolean {
  const start = other.to;
  const length = to - from + 2;
  if (text[from - 1] !== COMMA || start + length > other.text.length) return false;
  if (!areAlike(text, from - 1, other.text, start, length)) return false;
  other.skipTo(start + length - 1);
  return true;
}

function startAlike({ text, from }: MemberCursor, other: MemberCursor, length: number): boolean {
  return length <= other.to - other.from && areAlike(text, from, other.text, other.from, length);
}

function areAlike(a: Buffer, aFrom: number, b: Buffer, bFrom: number, length: number): boolean {
  if (length >= NATIVE_BYTES_MIN) return a.compare(b, bFrom, bFrom + length, aFrom, aFrom + length) === 0;
  for (let k = 0; k < length; k++) if (a[aFrom + k] !== b[bFrom + k]) return false;
  return true;
}
