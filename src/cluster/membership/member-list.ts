/**
 * The list of live nodes. One node of each region, the *registrar*, keeps the original, and the other nodes
 * keep copies. Every change gets the next version number, so the registrar sends each node only what has
 * changed since that node's version.
 */
import type { Member } from './member.ts';

/** What has happened to a list after the version `since`. From version 0, it is the whole list. */
export interface ListChanges {
  readonly since: number;
  readonly version: number;
  readonly put: readonly Member[];
  /** Addresses. */
  readonly removed: readonly string[];
}

export interface ListCall {
  readonly registrar: Member;
  /** Names the list. Versions of two lists cannot be compared. */
  readonly id: string;
  /** Absent until the other node has said which version it has. */
  readonly changes?: ListChanges | undefined;
}

export interface ListReply {
  readonly member: Member;
  /** The version of the node's copy, or 0 if it wants one. Absent if it follows another registrar. */
  readonly version?: number | undefined;
}

interface Entry {
  readonly version: number;
  readonly member: Member;
  readonly isLive: boolean;
}

/** A registrar's list of live nodes. A node that becomes the registrar again starts a new list. */
export class MemberList {
  readonly id: string;
  readonly #entries = new Map<string, Entry>();
  /** A cache: most nodes ask for the same changes. */
  readonly #answers = new Map<string, ListChanges>();
  #version = 0;

  constructor(id: string) {
    this.id = id;
  }

  put(member: Member): void {
    const entry = this.#entries.get(member.address);
    if (entry?.member !== member || !entry.isLive) this.#set(member, true);
  }

  remove(address: string): void {
    const entry = this.#entries.get(address);
    if (entry?.isLive) this.#set(entry.member, false);
  }

  /** The changes to the nodes of `region`, or of all regions. */
  changesSince(since: number, region?: string): ListChanges {
    const key = `${since} ${region ?? ''}`;
    const known = this.#answers.get(key);
    if (known !== undefined) return known;
    const changed = [...this.#entries.values()].filter(
      ({ version, member }) => version > since && member.region === (region ?? member.region),
    );
    const changes = {
      since,
      version: this.#version,
      put: changed.flatMap(({ member, isLive }) => (isLive ? member : [])),
      removed: changed.flatMap(({ member, isLive }) => (isLive || since === 0 ? [] : member.address)),
    };
    this.#answers.set(key, changes);
    return changes;
  }

  #set(member: Member, isLive: boolean): void {
    this.#entries.set(member.address, { version: ++this.#version, member, isLive });
    this.#answers.clear();
  }
}
