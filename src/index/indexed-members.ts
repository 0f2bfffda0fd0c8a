/**
 * Tells whether an update has left alone all top-level members from which an indexer derives terms. Every
 * write changes `_ts`, so that member is set apart.
 */
import { behindSpace, endOfString, endOfValue } from '../base/index.ts';
import { NameTable } from './name-table.ts';
import { isEntered, type PathNode } from './path-tree.ts';

export const TIMESTAMP = '_ts';
const QUOTE = 0x22;

type Use = 'read' | 'unread' | 'timestamp';

/**
 * A position in an item's text: its current member, the next one, and the value of `_ts` once it is passed.
 */
interface Cursor {
  readonly text: Buffer;
  from: number;
  to: number;
  next: number;
  timestampAt: number;
}

export class IndexedMembers {
  readonly #uses: NameTable<Use>;
  readonly #otherUse: Use;

  /** `combined`: the members that composite and sorted indexes read. */
  constructor(root: PathNode, combined: readonly string[]) {
    const uses = new Map<string, Use>();
    for (const [name, node] of root.children)
      uses.set(name, isEntered(node) || node.isExplicit ? 'read' : 'unread');
    uses.set(TIMESTAMP, 'timestamp');
    for (const name of combined) uses.set(name, 'read');
    this.#uses = new NameTable(uses);
    this.#otherUse = root.inherits ? 'read' : 'unread';
  }

  /** Where each text has the value of `_ts`, if no other indexed member differs between them. */
  timestampsIfUntouched(old: Buffer, now: Buffer): [old: number, now: number] | undefined {
    const [a, b] = [cursorOf(old), cursorOf(now)];
    while (this.#advance(a)) if (!this.#advance(b) || !isSameMember(a, b)) return undefined;
    return this.#advance(b) || a.timestampAt < 0 || b.timestampAt < 0
      ? undefined
      : [a.timestampAt, b.timestampAt];
  }

  /** Moves to the next member that the indexer reads. */
  #advance(cursor: Cursor): boolean {
    const { text } = cursor;
    while (cursor.next < text.length && text[cursor.next] === QUOTE) {
      cursor.from = cursor.next;
      const nameTo = endOfString(text, cursor.from);
      const valueAt = behindSpace(text, behindSpace(text, nameTo) + 1);
      cursor.to = endOfValue(text, valueAt);
      cursor.next = behindSpace(text, behindSpace(text, cursor.to) + 1);
      const use = this.#uses.at(text, cursor.from, nameTo) ?? this.#otherUse;
      if (use === 'read') return true;
      if (use === 'timestamp') cursor.timestampAt = valueAt;
    }
    return false;
  }
}

function cursorOf(text: Buffer): Cursor {
  return { text, from: 0, to: 0, next: behindSpace(text, behindSpace(text, 0) + 1), timestampAt: -1 };
}

function isSameMember(a: Cursor, b: Cursor): boolean {
  if (a.to - a.from !== b.to - b.from) return false;
  for (let k = 0; k < a.to - a.from; k++) if (a.text[a.from + k] !== b.text[b.from + k]) return false;
  return true;
}
