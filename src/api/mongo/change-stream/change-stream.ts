/**
 * Change streams on a collection, a database or the account, over the engine's change feed.
 *
 * The engine has one feed for each container, but a client expects one sequence of events. So a stream keeps
 * a `CollectionFeed` for each watched collection, reads them in rounds, and merges their changes by time. A
 * drop or a rename is called an ending: it ends a name, and is delivered only after the writes that any
 * region made under that name.
 */
import type { FormerName, PurgedName } from '../../../account/index.ts';
import { NARROW_RANGES_MAX } from '../../../engine/index.ts';
import { sleep } from '../../../runtime/index.ts';
import { type Doc, firstName, keyOf, MongoError, Timestamp } from '../bson/index.ts';
import type { Collection, Namespace } from '../catalog/collection.ts';
import { type DefinitionChange, historyOf } from '../catalog/definition-history.ts';
import { collectionNameOf } from '../catalog/namespace.ts';
import { Fields } from '../fields.ts';
import type { Operation } from '../operation.ts';
import { type Batches, runPipeline } from '../pipeline/index.ts';
import { batchesOf } from '../query/aggregation.ts';
import { pipelineContext } from '../query/pipeline-context.ts';
import { unixMsOf } from '../session/cluster-time.ts';
import type { CursorSource } from '../session/cursors.ts';
import { settleAll } from '../write/write-batch.ts';
import { changeEvent, definitionEvent, eventHead, type Shown, type Subject } from './change-event.ts';
import { CollectionFeed, type Pending, precedes } from './collection-feed.ts';
import {
  decodeToken,
  emptyPosition,
  encodeToken,
  forget,
  type StreamPosition,
  seenText,
  TokenPacker,
} from './resume-token.ts';
import { ShardMarks } from './shard-marks.ts';

const STAGES = [
  '$match',
  '$project',
  '$addFields',
  '$set',
  '$unset',
  '$replaceRoot',
  '$replaceWith',
  '$redact',
];
const STARTS = ['resumeAfter', 'startAfter', 'startAtOperationTime'];
const OPTIONS = [
  ...STARTS,
  'fullDocument',
  'fullDocumentBeforeChange',
  'allChangesForCluster',
  'showExpandedEvents',
];
/** The polling interval. Only a stream on one collection with few ranges long-polls the engine instead. */
const POLL_MS = 100;
/** The polling interval while a drop or a rename waits for the writes of other regions. */
const STALL_POLL_MS = 20;
const WAIT_MS_MAX = 30_000;
const READS_AT_ONCE = 16;
/** Limits on one batch: the number of events, and the total length of their resume tokens. */
const EVENTS_MAX = 1000;
const TOKENS_LENGTH_MAX = 8 << 20;
/**
 * While a drop or rename is pending, a read that only skips writes ends after this time or the client's wait,
 * whichever is longer.
 */
const STEP_MS_MIN = 1_000;
/** Once a batch has events, the stream keeps reading for at most this long to add those still pending. */
const GATHER_MS_MAX = 100;

interface Watched {
  /** Undefined for the account. */
  readonly database: string | undefined;
  /** Set for a stream on one collection, which ends when that collection is dropped or renamed. */
  readonly name: string | undefined;
}

interface StreamOptions extends Watched {
  readonly shown: Shown;
  readonly transform: (events: Doc[]) => Batches;
}

/** Opens the stream of a pipeline that starts with `$changeStream`. */
export async function openChangeStream(
  operation: Operation,
  container: string | undefined,
  [first = new Map(), ...stages]: Doc[],
): Promise<CursorSource> {
  const { database, transaction } = operation;
  if (transaction)
    throw new MongoError('OperationNotSupportedInTransaction', '$changeStream cannot run in a transaction');
  const options =
    new Fields('aggregate', first).nested('$changeStream') ?? operation.missing('$changeStream');
  options.allow(OPTIONS);
  if (STARTS.filter((start) => options.value(start)).length > 1)
    throw new MongoError(40674, 'Only one type of resume option is allowed, but multiple were found.');
  const context = pipelineContext(operation, operation.contextFor(undefined));
  const transform = (events: Doc[]) => runPipeline(stages, batchesOf(events), context);
  transform([]);
  const refused = stages.map(firstName).find((name) => !STAGES.includes(name ?? ''));
  if (refused)
    throw new MongoError('IllegalOperation', `${refused} is not permitted in a $changeStream pipeline`);
  const after =
    options.choice('fullDocument', ['default', 'updateLookup', 'whenAvailable', 'required']) ?? 'default';
  const before = options.choice('fullDocumentBeforeChange', ['off', 'whenAvailable', 'required']) ?? 'off';
  const watched = {
    database: options.flag('allChangesForCluster') ? undefined : database,
    name: container && collectionNameOf(container),
  };
  const token = options.nested('resumeAfter') ?? options.nested('startAfter');
  const position = token
    ? decodeToken(token)
    : await startPosition(operation, collectionsOf(operation, watched), options);
  const isExpanded = options.flag('showExpandedEvents');
  const shown = { after: after !== 'default', before: before !== 'off', isExpanded };
  return new ChangeStream(operation, { ...watched, shown, transform }, position);
}

function collectionsOf({ services }: Operation, { database, name }: Watched): Collection[] {
  return services.catalog.list(database).filter((one) => (name ?? one.name) === one.name);
}

/** One resume token for each physical partition, for parallel readers. */
export async function rangeTokens(operation: Operation, namespace: Namespace): Promise<Doc[]> {
  const collection = operation.services.catalog.require(namespace);
  const tokens: Doc[] = [];
  // With many ranges, a shared position that covers them all would make every token long.
  const isWide = collection.record.partitions.length > NARROW_RANGES_MAX;
  const shared = isWide ? undefined : await startPosition(operation, [collection], operation);
  for (const { range } of collection.record.partitions) {
    const position = shared ?? (await startPosition(operation, [collection], operation, range));
    tokens.push(encodeToken({ ...position, range }));
  }
  return tokens;
}

async function startPosition(
  operation: Operation,
  collections: Collection[],
  options: Fields,
  epkRange?: StreamPosition['range'],
): Promise<StreamPosition> {
  const time = options.value('startAtOperationTime');
  if (time instanceof Timestamp) return { ...emptyPosition(), sinceMs: unixMsOf(time) };
  if (time !== undefined) options.wrongType('startAtOperationTime', 'timestamp');
  const position = { ...emptyPosition(), droppedMs: operation.services.engine.account.lastNameEndMs ?? 0 };
  await inGroups(collections, async (collection) => {
    const { path, record } = collection;
    // A write that lands during this read is concurrent with opening the stream.
    const { etag, seen } = await operation.services.engine.items.changes({
      path,
      mode: 'all',
      start: { kind: 'now' },
      withDetails: true,
      isWide: true,
      ...(epkRange && { epkRange }),
    });
    position.etags.set(record.rid, etag);
    if (seen !== undefined) position.seen.set(record.rid, seenText(seen));
    const last = historyOf(collection).at(-1);
    if (last !== undefined) position.defined.set(record.rid, last.timeMs);
  });
  return position;
}

async function inGroups<T>(all: readonly T[], read: (one: T) => Promise<void>): Promise<void> {
  for (let at = 0; at < all.length; at += READS_AT_ONCE)
    await settleAll(all.slice(at, at + READS_AT_ONCE).map(read));
}

class ChangeStream implements CursorSource {
  readonly #operation: Operation;
  readonly #options: StreamOptions;
  readonly #position: StreamPosition;
  readonly #feeds = new Map<string, CollectionFeed>();
  readonly #marks = new ShardMarks();
  readonly #packer = new TokenPacker();
  #tokenLength = 0;
  /** Counts the times that the stream has read its collections. */
  #round = 0;
  #isInvalidated = false;

  constructor(operation: Operation, options: StreamOptions, position: StreamPosition) {
    this.#operation = operation;
    this.#options = options;
    this.#position = position;
    for (const rid of [...position.etags.keys(), ...position.defined.keys(), ...position.delivered.keys()])
      this.#feeds.set(rid, new CollectionFeed(rid, position));
    const { lastNameEndMs = 0 } = operation.services.engine.account;
    if (position.sinceMs === undefined) position.droppedMs ??= lastNameEndMs;
    this.#follow();
    const { database, name } = options;
    const isForeign = (feed: CollectionFeed): boolean =>
      feed.database === undefined
        ? Object.hasOwn(operation.services.engine.account.containers, feed.rid)
        : (database ?? feed.database) !== feed.database ||
          (position.etags.has(feed.rid) && (name ?? feed.name) !== feed.name);
    if ([...this.#feeds.values()].some(isForeign))
      throw new MongoError('InvalidResumeToken', 'The resume token belongs to another namespace');
    operation.services.catalog.streams.add(this.#needs);
  }

  async close(): Promise<void> {
    this.#operation.services.catalog.streams.delete(this.#needs);
  }

  readonly #needs = (dropped: Collection): boolean => {
    const feed = this.#feeds.get(dropped.record.rid);
    return feed === undefined
      ? this.#isOpenToOthers && this.#missedEndOf(dropped) < Infinity
      : !feed.isExhausted;
  };

  /** Whether the stream may add a feed. A stream on one collection has only one feed at a time. */
  get #isOpenToOthers(): boolean {
    return this.#options.name === undefined || this.#feeds.size === 0;
  }

  /** The time up to which the stream has accounted for all drops and renames. */
  get #knownMs(): number {
    const { droppedMs = 0, sinceMs = 0 } = this.#position;
    return Math.max(droppedMs, sinceMs - 1);
  }

  /** Whether the stream watches this name, and a drop or rename ended it after the stream's position. */
  #isMissed(database: string, { id, untilMs }: Pick<FormerName, 'id' | 'untilMs'>): boolean {
    const { database: watched = database, name } = this.#options;
    return (
      untilMs > this.#knownMs && watched === database && (name === undefined || name === collectionNameOf(id))
    );
  }

  /** When the collection first lost a name for which `#isMissed` holds; Infinity if it never did. */
  #missedEndOf({ path, record }: Collection): number {
    return record.formerNames?.find((name) => this.#isMissed(path.database, name))?.untilMs ?? Infinity;
  }

  resumeToken(): Doc {
    const token = this.#packer.encode(this.#position);
    this.#tokenLength = String(token.get('_data')).length;
    return token;
  }

  async next(waitMs: number): Promise<Doc[] | undefined> {
    const { runtime } = this.#operation.services;
    const endMs = runtime.monotonicMs() + Math.min(waitMs, WAIT_MS_MAX);
    while (!this.#isInvalidated) {
      const events = await this.#read(Math.max(0, endMs - runtime.monotonicMs()));
      const tokens = new Set(events.map((event) => keyOf(event.get('_id') ?? null)));
      const results: Doc[] = [];
      for await (const batch of this.#options.transform(events)) results.push(...batch);
      if (results.some((event) => !tokens.has(keyOf(event.get('_id') ?? null))))
        throw new MongoError(
          'ChangeStreamFatalError',
          'The pipeline modified the _id field, which holds the resume token',
        );
      if (results.length > 0 || runtime.monotonicMs() >= endMs) return results;
      await this.#operation.pause();
    }
    return undefined;
  }

  /** Reads until some events can be delivered, or none is pending. */
  async #read(waitMs: number): Promise<Doc[]> {
    const operation = this.#operation;
    const { runtime } = operation.services;
    const endMs = runtime.monotonicMs() + Math.max(waitMs, STEP_MS_MIN);
    const hasPending = (): boolean => [...this.#feeds.values()].some(({ next }) => next !== undefined);
    const events: Doc[] = [];
    let gatherUntilMs: number | undefined;
    for (let isFirst = true; ; isFirst = false) {
      this.#follow();
      const round = ++this.#round;
      const isSingle = this.#options.name !== undefined && this.#feeds.size > 0;
      const isWide = this.#isWide;
      const waits = isFirst && isSingle && !isWide && !hasPending() && !this.#hasEnding;
      const due = [...this.#feeds.values()].filter(({ needsRead }) => needsRead);
      if (isWide) await this.#readMarked(due, round);
      else await inGroups(due, (feed) => feed.read(operation, round, waits ? waitMs : 0));
      await operation.services.provisionals.reveal(this.#options.database);
      this.#follow();
      const awaitsRead = this.#merge(events);
      if (events.length > 0) {
        gatherUntilMs ??= runtime.monotonicMs() + GATHER_MS_MAX;
        // No `pause` here: a short `maxTimeMS` would end the stream although it has events.
        if (awaitsRead && !this.#hasEnding && runtime.monotonicMs() <= gatherUntilMs) continue;
        return events;
      }
      const isStalled = [...this.#feeds.values()].some((feed) => feed.isStalled(round));
      if (isStalled || (!hasPending() && !this.#hasEnding)) {
        const pollMs = isStalled ? STALL_POLL_MS : Math.max(POLL_MS, this.#marks.pollMs);
        const isIdle = [...this.#feeds.values()].every(
          (feed) => !feed.needsRead || feed.emptyRound === round,
        );
        if (isStalled || (isFirst && !waits && isIdle)) await sleep(runtime, Math.min(waitMs, pollMs));
        return [];
      }
      if (this.#hasEnding && runtime.monotonicMs() > endMs) return [];
      await operation.pause();
    }
  }

  /**
   * Whether the stream has so many ranges that it first asks the shards which collections have new writes.
   */
  get #isWide(): boolean {
    let count = 0;
    for (const { collection } of this.#feeds.values()) count += collection?.record.partitions.length ?? 0;
    return count > NARROW_RANGES_MAX;
  }

  /** Reads only the feeds whose collections have been written to since their last empty read. */
  async #readMarked(feeds: readonly CollectionFeed[], round: number): Promise<void> {
    const { engine, runtime } = this.#operation.services;
    const collectionOf = (feed: CollectionFeed) => feed.collection as Collection;
    await this.#marks.look(engine.items, feeds.map(collectionOf));
    const nowMs = runtime.monotonicMs();
    const markOf = (feed: CollectionFeed) => this.#marks.markOf(collectionOf(feed));
    const written = feeds.filter((feed) => !feed.staysQuiet(markOf(feed), round, nowMs));
    await inGroups(written, (feed) => feed.read(this.#operation, round, 0, markOf(feed)));
  }

  get #hasEnding(): boolean {
    return [...this.#feeds.values()].some(({ ending }) => ending !== undefined);
  }

  /** Brings the feeds up to date with the catalog. */
  #follow(): void {
    const { catalog, engine } = this.#operation.services;
    const { lastNameEndMs = 0 } = engine.account;
    const isBehind = lastNameEndMs > this.#knownMs;
    if (this.#isOpenToOthers) {
      const missed = isBehind ? this.#missedCollections() : [];
      const found = [...missed, ...collectionsOf(this.#operation, this.#options)];
      for (const { record } of this.#options.name === undefined ? found : found.slice(0, 1))
        if (!this.#feeds.has(record.rid))
          this.#feeds.set(record.rid, new CollectionFeed(record.rid, this.#position));
    }
    for (const feed of this.#feeds.values()) {
      const collection = catalog.byRid(feed.rid) ?? catalog.dropped.get(feed.rid);
      if (collection === undefined) feed.end(this.#purgedNamesOf(feed.rid), this.#round + 1);
      else feed.follow(collection, this.#round + 1);
    }
    if (isBehind && !this.#hasEnding) this.#position.droppedMs = lastNameEndMs;
  }

  /**
   * The names of a deleted collection that ended after the stream's position. Empty for a stream of expanded
   * events, because the account does not keep a deleted collection's history.
   */
  #purgedNamesOf(rid: string): PurgedName[] {
    const { names = [], forgottenMs = 0 } = this.#operation.services.engine.account.purged ?? {};
    if (this.#options.shown.isExpanded || forgottenMs > this.#knownMs) return [];
    return names.filter((name) => name.rid === rid && name.untilMs > this.#knownMs);
  }

  /** The collections that have lost a watched name since the stream's position, in that order. */
  #missedCollections(): Collection[] {
    const { catalog, engine } = this.#operation.services;
    const { names = [], forgottenMs = 0 } = engine.account.purged ?? {};
    const purged = names.find((one) => this.#isMissed(one.database, one) && !this.#feeds.has(one.rid));
    if (purged !== undefined || forgottenMs > this.#knownMs)
      throw historyLost(purged && collectionNameOf(purged.id));
    return [...catalog.list(this.#options.database), ...catalog.dropped.values()]
      .filter((one) => this.#missedEndOf(one) < Infinity)
      .sort((a, b) => this.#missedEndOf(a) - this.#missedEndOf(b));
  }

  /**
   * Appends pending changes to `events` in time order. A change is safe to deliver only when no earlier one
   * can follow: every other feed must have a later change pending, or have been read empty after this change
   * became known. Returns whether the next change is waiting for such a read.
   */
  #merge(events: Doc[]): boolean {
    const nowMs = this.#operation.services.runtime.nowMs();
    while (!this.#isInvalidated && events.length < EVENTS_MAX) {
      if (events.length * this.#tokenLength > TOKENS_LENGTH_MAX) break;
      const feeds = [...this.#feeds.values()];
      let first: { feed: CollectionFeed; pending: Pending } | undefined;
      for (const feed of feeds) {
        const pending = feed.next;
        if (pending && (first === undefined || precedes(pending, first.pending))) first = { feed, pending };
      }
      // The lost writes may precede any change that is still pending in another feed.
      const lost = feeds.find((feed) => feed.hasLostWrites(this.#round, nowMs));
      if (lost !== undefined && events.length === 0) throw historyLost(lost.name);
      if (lost !== undefined || first === undefined) break;
      const { round, timeMs } = first.pending;
      if (feeds.some(({ needsRead, emptyRound }) => needsRead && emptyRound < round)) return true;
      if (feeds.some((feed) => feed.next === undefined && (feed.ending?.untilMs ?? Infinity) <= timeMs))
        break;
      events.push(...this.#deliver(first.feed, first.pending));
    }
    return false;
  }

  #deliver(feed: CollectionFeed, pending: Pending): Doc[] {
    const { collection } = feed;
    const name = pending.kind === 'write' ? feed.nameOf(pending.row) : feed.name;
    const { database = feed.database, name: watched, shown } = this.#options;
    const subject = { database, name, uuid: shown.isExpanded ? collection?.uuid : undefined };
    // The collection may have got the watched name only after this change.
    const isWatched = watched === undefined || (watched === name && watched === feed.name);
    feed.deliver(pending);
    if (pending.kind === 'write') {
      const event =
        isWatched && changeEvent(collection as Collection, subject, pending.row, this.resumeToken(), shown);
      return event ? [event] : [];
    }
    const { change } = pending;
    if (change.type === 'drop') {
      this.#feeds.delete(feed.rid);
      const { catalog } = this.#operation.services;
      const replacement = [...catalog.list(feed.database), ...catalog.dropped.values()]
        .flatMap(historyOf)
        .find(({ droppedRid }) => droppedRid === feed.rid);
      if (replacement === undefined) return this.#ending(subject, change);
      // A rename dropped this collection, so the rename is the event to report. Skip the earlier changes of
      // the renamed collection.
      if (watched !== undefined) this.#position.sinceMs = replacement.timeMs;
      this.#follow();
      return [];
    }
    if (change.type === 'rename')
      return isWatched || change.to === watched ? this.#ending(subject, change) : [];
    return isWatched && shown.isExpanded ? [definitionEvent(subject, change, this.resumeToken(), true)] : [];
  }

  /** The events for a drop or a rename. A stream on that one collection also gets `invalidate`, and ends. */
  #ending(subject: Subject, change: DefinitionChange): Doc[] {
    const { name, shown } = this.#options;
    const position = this.#position;
    this.#isInvalidated = name !== undefined;
    if (this.#isInvalidated) void this.close();
    if (this.#isInvalidated && change.type === 'rename') {
      // A stream resumed with `startAfter` follows whichever collection has the name next.
      forget(position);
      position.sinceMs = change.timeMs + 1;
    }
    const event = definitionEvent(subject, change, this.resumeToken(), shown.isExpanded);
    return this.#isInvalidated
      ? [event, eventHead(this.resumeToken(), 'invalidate', change.timeMs)]
      : [event];
  }
}

function historyLost(name: string | undefined): MongoError {
  return new MongoError(
    'ChangeStreamHistoryLost',
    `The last changes of ${name ?? 'a collection'} before its drop or rename are not available`,
  );
}
