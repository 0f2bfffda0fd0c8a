/** Resolves the links by which a script names its container and items, by id or by rid. */
import type { PartitionRecord } from '../../account/index.ts';
import type { Json } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import {
  type Decision,
  type ItemKey,
  itemKey,
  type PartitionWriter,
  type StoredPut,
} from '../../partition/index.ts';
import {
  type EffectivePartitionKey,
  type EpkRange,
  inheritedRid,
  type PartitionKey,
} from '../../resource/index.ts';
import type { ContainerHandle } from '../catalog/container-handle.ts';
import { keyByRid } from '../items/item-rid.ts';

/** The logical partition that a script works on. */
export interface ScriptScope {
  readonly handle: ContainerHandle;
  readonly record: PartitionRecord;
  readonly partition: PartitionWriter;
  readonly key: PartitionKey;
  readonly epk: EffectivePartitionKey;
  readonly epkRange: EpkRange;
  readonly decision?: Decision | undefined;
}

export class ScriptLinks {
  readonly #scope: ScriptScope;
  /** Items that only this transaction knows, by their rid. */
  readonly #created = new Map<string, ItemKey>();

  constructor(scope: ScriptScope) {
    this.#scope = scope;
  }

  /** Records an item that the script has written, so that its rids lead to it before the commit. */
  noteWritten(key: ItemKey, rid: string, { body }: StoredPut): void {
    this.#created.set(rid, key);
    const linkedRid = inheritedRid(body);
    if (linkedRid !== undefined) this.#created.set(linkedRid, key);
  }

  /** @throws DatabaseError `BadRequest` unless the link names the script's container. */
  checkOwn(link: Json | undefined): void {
    if (typeof link === 'string' && this.#below(link) === '') return;
    throw foreign(link);
  }

  /**
   * The key of the item that a link names.
   * @throws DatabaseError `BadRequest` if it names no item of this container.
   */
  keyOf(link: Json | undefined): ItemKey {
    const below = typeof link === 'string' ? this.#below(link) : undefined;
    const name = below?.startsWith('docs/') ? below.slice(5) : '';
    if (name === '') throw foreign(link);
    return this.#created.get(name) ?? keyByRid(this.#scope, name) ?? itemKey(this.#scope.epk, name);
  }

  /** What the link names below this container, without slashes at its ends; undefined if elsewhere. */
  #below(link: string): string | undefined {
    const { handle } = this.#scope;
    const trimmed = trimSlashes(link);
    for (const owner of [trimSlashes(handle.selfLink), handle.path]) {
      if (trimmed === owner) return '';
      if (trimmed.startsWith(`${owner}/`)) return trimmed.slice(owner.length + 1);
    }
    return undefined;
  }
}

/** The lookbehind keeps this linear: without it, each slash of a long run would start another search. */
export function trimSlashes(link: string): string {
  return link.replace(/^\/+|(?<!\/)\/+$/g, '');
}

function foreign(link: Json | undefined): DatabaseError {
  const text = typeof link === 'string' ? link : JSON.stringify(link);
  return new DatabaseError('BadRequest', `The link '${text}' names nothing in the container of the script.`);
}
