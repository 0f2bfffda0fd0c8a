/**
 * Where a change stream is: one record for each collection, and a few times for the whole stream. A position
 * is valid in every region. `resume-token.ts` encodes it.
 */
import type { EpkRange } from '../../../resource/index.ts';
import type { EventKey } from './event-key.ts';

export interface StreamPosition {
  /** By container rid. `updatePosition` replaces a record; none is changed in place. */
  readonly collections: Map<string, CollectionPosition>;
  /** For collections without an etag, the stream skips the changes before this time. */
  sinceMs?: number | undefined;
  /** The stream has reported the drops and renames up to this time, or began later. Older tokens lack it. */
  droppedMs?: number | undefined;
  /** Confines the stream to one physical partition. */
  readonly range?: EpkRange | undefined;
}

/** Where a stream is in one collection. */
export interface CollectionPosition {
  /** The change feed's etag. Without one, the stream reads the collection from its creation. */
  readonly etag: string | undefined;
  /** The `seenText` of the writes before `etag`. Unlike an etag, it outlasts the container. */
  readonly seen: string | undefined;
  /** The time of the last definition change that was delivered; 0 if only the `create` event was. */
  readonly definedMs: number | undefined;
  /**
   * A digest of the events after `etag` that were already delivered. A resumed stream skips them only if its
   * next read starts with events of the same digest. Another region may order them differently, and the
   * stream then delivers them again.
   */
  readonly delivered: string | undefined;
  /**
   * While a rename awaits delivery: the etag before the first skipped write under the new name. The stream
   * rewinds to it after the rename. Empty if the collection had no etag yet.
   */
  readonly rewindEtag: string | undefined;
  /** When the last delivered rename ended the old name. The stream skips the writes under that name. */
  readonly renamedMs: number | undefined;
  /** Until the stream has caught up with the collection, it skips the writes before this key. */
  readonly startKey: EventKey | undefined;
}

const UNREAD: CollectionPosition = {
  etag: undefined,
  seen: undefined,
  definedMs: undefined,
  delivered: undefined,
  rewindEtag: undefined,
  renamedMs: undefined,
  startKey: undefined,
};
/** In the order in which `resume-token.ts` decodes them. */
const FIELDS = Object.keys(UNREAD) as (keyof CollectionPosition)[];

/** All fields are undefined for a collection that the position does not list. */
export function positionIn({ collections }: StreamPosition, rid: string): CollectionPosition {
  return collections.get(rid) ?? UNREAD;
}

/** Replaces the collection's record. A field that `change` gives as undefined is cleared. */
export function updatePosition(
  position: StreamPosition,
  rid: string,
  change: Partial<CollectionPosition>,
): void {
  const old = positionIn(position, rid);
  // A record that an empty read leaves unchanged keeps its identity, by which `TokenPacker` skips it.
  const fields = Object.keys(change) as (keyof CollectionPosition)[];
  if (fields.every((field) => change[field] === old[field])) return;
  const record = { ...old, ...change };
  if (rankOf(record) !== rankOf(old)) position.collections.delete(rid);
  position.collections.set(rid, record);
}

/**
 * The records by their first defined field, and then by when they got it. Decoding a token restores this
 * order, so a resumed stream gives an event the same token as the original stream did.
 */
export function inTokenOrder({ collections }: StreamPosition): [string, CollectionPosition][] {
  return [...collections].sort((a, b) => rankOf(a[1]) - rankOf(b[1]));
}

function rankOf(record: CollectionPosition): number {
  return FIELDS.findIndex((field) => record[field] !== undefined);
}
