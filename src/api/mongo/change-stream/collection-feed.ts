/**
 * One collection's part of a change stream: the changes that were read and not yet delivered.
 *
 * It interleaves writes, from the engine's change feed, with changes of the definition, from the catalog. The
 * hard case is a drop or a rename, called an ending. Other regions learn of it late, so writes under the old
 * name may arrive afterwards. The ending is held back until all of them have been delivered.
 *
 * The account records an ending as a `FormerName`, to which each region adds the last writes that it made
 * under that name. The `position` is shared with the stream, and becomes its resume token. A *stream round*
 * is one pass of the stream over its collections, and `seen` has the version vectors of the writes that were
 * read.
 *
 * If ranges or regions mix the writes under two names, the feed reads across the rename twice. It passes over
 * the writes under the new name until the rename is due, returns to the first of them, and then passes over
 * those under the old name. The resume token has both marks.
 */
import {
  DROPPED_KEEP_MS_MAX,
  type FormerName,
  type Positions,
  type PurgedName,
  writesUnder,
} from '../../../account/index.ts';
import { VersionVector } from '../../../causality/index.ts';
import { doc } from '../bson/index.ts';
import type { Collection } from '../catalog/collection.ts';
import type { DefinitionChange } from '../catalog/definition-change.ts';
import { creationOf, historyOf } from '../catalog/definition-history.ts';
import { collectionNameOf } from '../catalog/namespace.ts';
import type { Operation } from '../operation.ts';
import type { ChangeRow } from './change-event.ts';
import { nextBatch, type PageTimes, type StreamBatch } from './collection-pages.ts';
import { type EventKey, firstKeyAt } from './event-key.ts';
import { seenText } from './resume-token.ts';
import {
  type CollectionPosition,
  positionIn,
  type StreamPosition,
  updatePosition,
} from './stream-position.ts';

/** An idle collection is still read this often, so that its etag stays within the change feed's retention. */
const QUIET_MS_MAX = 30_000;

/**
 * A change that awaits delivery. `round` is the first round of reads that began after the stream knew of it.
 */
export type Pending = { readonly timeMs: number; readonly round: number } & (
  | { readonly kind: 'write'; readonly row: ChangeRow; readonly digest: string; readonly key: EventKey }
  | {
      readonly kind: 'definition';
      readonly change: DefinitionChange;
      /**
       * For a drop or a rename: the name that it ended, with the writes made under it. Absent before cluster
       * version 2.
       */
      readonly ended?: FormerName | undefined;
    }
);

type PendingWrite = Pending & { readonly kind: 'write' };
type PendingDefinition = Pending & { readonly kind: 'definition' };

/** Within a millisecond, writes are ordered by their keys, and precede changes of a definition. */
export function precedes(a: Pending, b: Pending): boolean {
  if (a.timeMs !== b.timeMs) return a.timeMs < b.timeMs;
  return a.kind === 'write' && (b.kind !== 'write' || a.key < b.key);
}

export class CollectionFeed {
  readonly rid: string;
  /** The last known definition; undefined if the collection was deleted before the stream resumed. */
  collection: Collection | undefined;
  /** The last round in which a read found nothing. */
  emptyRound = 0;
  readonly position: StreamPosition;
  /** Whether the collection's data is deleted, which happens some time after its drop. */
  #isGone = false;
  /**
   * Set if the data was deleted after the stream had read all of it, so that only the drop is left to report.
   */
  #purged: PurgedName | undefined;
  #writes: PendingWrite[] = [];
  #definitions: PendingDefinition[] = [];
  /** `#end` and `#seen` give the change feed position after the last of `#writes`. */
  #end: Pick<StreamBatch, 'etag' | 'place' | 'seenText'> | undefined;
  #seen: Positions | undefined;
  /** Caches the last result of `#hasRead`, which is slow for many ranges. */
  #judged: { readonly name: FormerName; readonly seen: Positions; readonly isRead: boolean } | undefined;
  /**
   * Set while the last read was empty: the collection's mark (see `ShardMarks`) before that read, and when to
   * read again regardless.
   */
  #quiet: { readonly mark: number; readonly untilMs: number } | undefined;

  constructor(rid: string, position: StreamPosition) {
    this.rid = rid;
    this.position = position;
  }

  /** This collection's record in the stream's position. */
  get #own(): CollectionPosition {
    return positionIn(this.position, this.rid);
  }

  #update(change: Partial<CollectionPosition>): void {
    updatePosition(this.position, this.rid, change);
  }

  get needsRead(): boolean {
    return this.#writes.length === 0 && !this.#isGone;
  }

  /** The highest key of the writes that await delivery. */
  get highestKey(): EventKey {
    return this.#writes.reduce((highest, { key }) => (key > highest ? key : highest), '');
  }

  /** The name that the collection had at the stream's position. */
  get name(): string | undefined {
    if (this.#purged !== undefined) return collectionNameOf(this.#purged.id);
    return this.#definitions.find(({ change }) => change.from)?.change.from ?? this.collection?.name;
  }

  get database(): string | undefined {
    return this.collection?.path.database ?? this.#purged?.database;
  }

  /** The first drop or rename that is still to be delivered. */
  get ending(): FormerName | undefined {
    return this.#definitions.find(({ ended }) => ended)?.ended;
  }

  /** Whether the collection is dropped, and the stream has read all its writes. */
  get isExhausted(): boolean {
    if (this.#own.rewindEtag !== undefined) return false;
    const last = this.#definitions.at(-1);
    return last?.change.type === 'drop' && last.ended !== undefined && this.#hasRead(last.ended);
  }

  /** The next change to deliver. Undefined if there is none, or while `ending` waits for writes. */
  get next(): Pending | undefined {
    const next = this.#first();
    // A region that learns of an ending late still writes under the old name. Such a write must sort before
    // any write under the next name, so cap its time.
    const untilMs = this.ending?.untilMs ?? Infinity;
    return next && next.kind === 'write' && next.timeMs >= untilMs ? { ...next, timeMs: untilMs } : next;
  }

  #first(): Pending | undefined {
    const [[write], [definition]] = [this.#writes, this.#definitions];
    if (definition === undefined) return write;
    const { ended, change } = definition;
    if (ended === undefined)
      return write !== undefined && change.type !== 'create' && precedes(write, definition)
        ? write
        : definition;
    if (change.type === 'drop') return write ?? (this.#hasRead(ended) ? definition : undefined);
    // Until all regions have reported their writes under the old name, only a write's time shows that it
    // precedes the rename.
    if (ended.awaited.length > 0)
      return write !== undefined && write.timeMs < change.timeMs ? write : undefined;
    return this.#isDue(ended) ? definition : write;
  }

  /** Whether the stream has delivered every write that was made under the name. */
  #isDue(name: FormerName): boolean {
    return this.#hasRead(name) && !this.#writes.some(({ row }) => isUnder(this.collection, name, row));
  }

  /**
   * Skips the writes that belong to the other side of a rename. The change feed interleaves writes under the
   * old and new names, because ranges and regions switch at different times. So the stream skips the writes
   * under the new name, delivers the rename, rewinds, and then skips those under the old name.
   */
  #passOver(): void {
    // Skipping would store an etag, and a position with an etag means that the `create` event was delivered.
    if (this.#definitions[0]?.change.type === 'create') return;
    const untilMs = this.#own.renamedMs;
    const former = this.collection?.record.formerNames?.find((name) => name.untilMs === untilMs);
    const next = this.#definitions.find(({ ended }) => ended);
    const ending =
      next?.change.type === 'rename' && next.ended?.awaited.length === 0 ? next.ended : undefined;
    for (let [write] = this.#writes; write?.row.metadata.entry !== undefined; [write] = this.#writes) {
      if (former === undefined || !isUnder(this.collection, former, write.row)) {
        if (ending === undefined || isUnder(this.collection, ending, write.row) || this.#isDue(ending))
          return;
        if (this.#own.rewindEtag === undefined) this.#update({ rewindEtag: this.#own.etag ?? '' });
      }
      this.#pass(write);
    }
  }

  #pass({ digest }: PendingWrite): void {
    this.#writes.shift();
    this.#update({ delivered: digest });
    if (this.#writes.length === 0) this.#endPage();
  }

  /** Moves the position back to the first write that was skipped before a rename, if any was. */
  #rewind(): void {
    const { rewindEtag } = this.#own;
    if (rewindEtag === undefined) return;
    const etag = rewindEtag === '' ? undefined : rewindEtag;
    this.#update({ etag, seen: undefined, delivered: undefined, rewindEtag: undefined });
    this.#writes = [];
    this.#seen = undefined;
    this.emptyRound = 0;
  }

  /** Whether the `ending` waits for writes that have not reached this region. */
  isStalled(round: number): boolean {
    const hasLooked = this.#writes.length > 0 || this.emptyRound >= round;
    return hasLooked && this.ending !== undefined && this.next === undefined;
  }

  /** Whether the stream can never get the rest of the collection's writes. */
  hasLostWrites(round: number, nowMs: number): boolean {
    if (this.#isGone) return !this.isExhausted && this.next === undefined;
    return this.isStalled(round) && nowMs > (this.ending?.untilMs ?? nowMs) + DROPPED_KEEP_MS_MAX;
  }

  /** The name under which a write was made. Writes under two names may arrive out of order. */
  nameOf(row: ChangeRow): string | undefined {
    const follows = ({ change, ended }: PendingDefinition) =>
      change.from !== undefined &&
      (!ended || ended.awaited.length > 0 || isUnder(this.collection, ended, row));
    return this.#definitions.find(follows)?.change.from ?? this.collection?.name;
  }

  /** Whether the stream has read every write that was made under the name. */
  #hasRead(name: FormerName): boolean {
    if (this.#purged !== undefined) return true;
    if (this.#seen === undefined || name.awaited.length > 0) return false;
    if (this.#judged?.name === name && this.#judged.seen === this.#seen) return this.#judged.isRead;
    const records = new Map(this.collection?.record.partitions.map((one) => [one.id, one]));
    const isRead = Object.entries(this.#seen).every(([id, seen]) => {
      const record = records.get(id);
      return record !== undefined && new VersionVector(seen).coversAll(writesUnder(name, record));
    });
    this.#judged = { name, seen: this.#seen, isRead };
    return isRead;
  }

  /**
   * Records that the collection's data is deleted. `missed` lists its names that ended after the stream's
   * position.
   */
  end(missed: readonly PurgedName[], round: number): void {
    if (this.#isGone) return;
    this.#isGone = true;
    const [first] = missed;
    const seen = this.#seen === undefined ? this.#own.seen : seenText(this.#seen);
    if (first?.writes === undefined || seenText(first.writes) !== seen || this.isExhausted) return;
    this.#purged = first;
    const ended = { ...first, writes: first.writes, writers: [], awaited: [] };
    const change = { type: 'drop', timeMs: first.untilMs, description: doc() };
    this.#definitions = [{ kind: 'definition', change, ended, round, timeMs: first.untilMs }];
  }

  /** Rebuilds the pending definition changes from the collection's current definition. */
  follow(collection: Collection, round: number): void {
    // A resumed stream may name a collection that this region learns of only later: it was not deleted after
    // all.
    this.#isGone = false;
    if (collection === this.collection) return;
    this.collection = collection;
    this.#judged = undefined;
    this.#quiet = undefined;
    const { sinceMs = 0 } = this.position;
    const { etag, definedMs } = this.#own;
    const creation = { type: 'create', timeMs: collection.createdMs, description: creationOf(collection) };
    const names = [...(collection.record.formerNames ?? [])];
    const pendingOf = (change: DefinitionChange, ended?: FormerName): PendingDefinition => ({
      kind: 'definition',
      change,
      ended,
      round,
      timeMs: ended?.untilMs ?? change.timeMs,
    });
    const last = collection.record.dropped && names.pop();
    const drop = last ? [pendingOf({ type: 'drop', timeMs: last.untilMs, description: doc() }, last)] : [];
    // The history and `names` both end with the latest rename, so pair them from the end.
    const changes = historyOf(collection)
      .toReversed()
      .map((change) => pendingOf(change, change.type === 'rename' ? names.pop() : undefined))
      .filter(({ change }) => change.timeMs > (definedMs ?? 0))
      .reverse();
    const created = etag !== undefined || definedMs !== undefined ? [] : [pendingOf(creation)];
    this.#definitions = [
      ...[...created, ...changes].filter(({ change }) => change.timeMs >= sinceMs),
      ...drop,
    ];
    this.#passOver();
  }

  /** Advances the stream's position past `next`. */
  deliver(pending: Pending): void {
    const { droppedMs = 0 } = this.position;
    if (pending.kind === 'write') {
      this.#pass(pending);
      this.#passOver();
      return;
    }
    const { type, timeMs } = pending.change;
    this.#definitions.shift();
    this.#update({ definedMs: type === 'create' ? 0 : timeMs });
    if (pending.ended !== undefined) this.position.droppedMs = Math.max(droppedMs, pending.ended.untilMs);
    if (type === 'drop') this.position.collections.delete(this.rid);
    if (type === 'rename' && pending.ended !== undefined) {
      this.#update({ renamedMs: pending.ended.untilMs });
      this.#rewind();
    }
    this.#passOver();
  }

  /**
   * Whether a read can be skipped, because the collection's mark is unchanged. If so, it counts as an empty
   * read.
   */
  staysQuiet(mark: number, round: number, nowMs: number): boolean {
    if (this.#quiet?.mark !== mark || nowMs >= this.#quiet.untilMs) return false;
    this.emptyRound = round;
    return true;
  }

  /** Reads the next batch of writes. `mark` is the collection's `ShardMarks` value from before this read. */
  async read(operation: Operation, round: number, times: PageTimes, mark?: number): Promise<void> {
    this.#quiet = undefined;
    const source = { collection: this.collection as Collection, position: this.position };
    const batch = await nextBatch(operation, source, this.#end, times);
    if (batch === undefined) return;
    const resumedDigest = this.#own.delivered;
    const start = this.#own.startKey ?? '';
    for (const { row, digest, key, timeMs } of batch.rows) {
      if (digest === resumedDigest) this.#writes = [];
      else if (key >= start) this.#writes.push({ kind: 'write', row, digest, key, timeMs, round: round + 1 });
    }
    this.#end = { etag: batch.etag, place: batch.place, seenText: batch.seenText };
    this.#seen = batch.seen;
    if (batch.rows.length > 0) {
      if (this.#writes.length === 0) this.#endPage();
      this.#passOver();
      return;
    }
    this.emptyRound = round;
    // Keep the position in two cases. A lagging region has yet to receive the events that were already
    // delivered. And storing an etag would imply that a pending `create` event was delivered.
    if (resumedDigest !== undefined || this.#definitions[0]?.change.type === 'create') return;
    this.#endPage();
    const isPastStart = !batch.isModified && start <= firstKeyAt(operation.services.clock.now + 1);
    if (isPastStart && this.#own.rewindEtag === undefined) this.#update({ startKey: undefined });
    if (mark !== undefined && !batch.isModified && this.#definitions.length === 0)
      this.#quiet = { mark, untilMs: operation.services.runtime.monotonicMs() + QUIET_MS_MAX };
  }

  #endPage(): void {
    this.#update({
      etag: this.#end?.etag,
      seen: this.#end?.seenText ?? this.#own.seen,
      delivered: undefined,
    });
  }
}

/** Whether the write was made while the collection had this name. */
function isUnder(
  collection: Collection | undefined,
  name: FormerName,
  { metadata: { entry } }: ChangeRow,
): boolean {
  if (entry === undefined) return true;
  const { rangeId: id } = entry;
  const descendant = collection?.record.partitions.find((one) => one.id === id || one.parents.includes(id));
  const lineage = [...(descendant?.parents ?? []), descendant?.id];
  return writesUnder(name, { id, parents: descendant?.parents.slice(0, lineage.indexOf(id)) ?? [] }).covers(
    entry,
  );
}
