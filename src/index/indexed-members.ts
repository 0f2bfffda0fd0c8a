/**
 * Tells whether an update has left alone all top-level members from which an indexer derives terms. Every
 * write changes `_ts`, so that member is set apart.
 */
import { MemberCursor } from '../base/index.ts';
import { NameTable } from './name-table.ts';
import { isEntered, type PathNode } from './path-tree.ts';

export const TIMESTAMP = '_ts';

type Use = 'read' | 'unread' | 'timestamp';

interface Cursor {
  readonly member: MemberCursor;
  /** Where the value of `_ts` begins, once the cursor has passed it. */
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
    const { member } = cursor;
    while (member.next()) {
      const use = this.#uses.at(member.text, member.from, member.nameTo) ?? this.#otherUse;
      if (use === 'read') return true;
      if (use === 'timestamp') cursor.timestampAt = member.valueFrom;
    }
    return false;
  }
}

function cursorOf(text: Buffer): Cursor {
  return { member: new MemberCursor(text), timestampAt: -1 };
}

function isSameMember({ member: a }: Cursor, { member: b }: Cursor): boolean {
  const length = a.to - a.from;
  if (length !== b.to - b.from) return false;
  for (let k = 0; k < length; k++) if (a.text[a.from + k] !== b.text[b.from + k]) return false;
  return true;
}
