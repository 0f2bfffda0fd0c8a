/**
 * Change streams on a collection, a database or the account, over the engine's change feed.
 *
 * The engine has one feed for each container, but a client expects one sequence of events. So a stream keeps
 * a `CollectionFeed` for each watched collection, reads them in rounds, and merges their changes by time. A
 * drop or a rename is called an ending: it ends a name, and is delivered only after the writes that any
 * region made under that name.
 */
import { type FormerName, keepsDroppedViews } from '../../../account/index.ts';
import type { HybridTime } from '../../../causality/index.ts';
import { isOverload } from '../../../engine/index.ts';
import { sleep } from '../../../runtime/index.ts';
import { type Doc, MongoError } from '../bson/index.ts';
import type { Collection } from '../catalog/collection.ts';
import type { DefinitionChange } from '../catalog/definition-change.ts';
import { asChangeOfView, historyOf } from '../catalog/definition-history.ts';
import { collectionNameOf } from '../catalog/namespace.ts';
import { isEngineError } from '../error-reply.ts';
import { Fields } from '../fields.ts';
import type { Operation } from '../operation.ts';
import { catalogTimestamp } from '../session/cluster-time.ts';
import type { CursorSource } from '../session/cursor-source.ts';
import { changeEvent, definitionEvent, eventHead, type Shown, type Subject } from './change-event.ts';
import { type CollectionFeed, type Pending, precedes } from './collection-feed.ts';
import { type PageTimes, sharedReadsOf } from './collection-pages.ts';
import { type EventKey, eventKey, firstKeyAt, keyAfter, timestampOfKey } from './event-key.ts';
import { type TokenHead, TokenPacker, type Watched } from './resume-token.ts';
import { ShardMarks } from './shard-marks.ts';
import { StreamFloor } from './stream-floor.ts';
import type { StreamPosition } from './stream-position.ts';
import { StreamStages } from './stream-stages.ts';
import { inGroups, type StreamStart, startOf } from './stream-start.ts';
import { historyLost, WatchedFeeds } from './watched-feeds.ts';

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
/** Once no read has succeeded for this long, an error makes the driver resume, perhaps in another region. */
const LATE_MS_MAX = 60_000;

interface StreamOptions extends Watched {
  readonly shown: Shown;
  readonly stages: StreamStages;
}

/** Opens the stream of a pipeline that starts with `$changeStream`. */
export async function openChangeStream(
  operation: Operation,
  container: string | undefined,
  [first = new Map(), ...rest]: Doc[],
): Promise<CursorSource> {
  const { database, transaction } = operation;
  if (transaction)
    throw new MongoError('OperationNotSupportedInTransaction', '$changeStream cannot run in a transaction');
  const options =
    new Fields('aggregate', first).nested('$changeStream') ?? operation.missing('$changeStream');
  options.allow(OPTIONS);
  if (options.value('resumeAfter') && options.value('startAfter'))
    throw new MongoError(
      50865,
      "Do not specify both 'resumeAfter' and 'startAfter' in a $changeStream stage",
    );
  if (STARTS.filter((start) => options.value(start)).length > 1)
    throw new MongoError(40674, 'Only one type of resume option is allowed, but multiple were found.');
  const stages = new StreamStages(operation, rest, options);
  const after =
    options.choice('fullDocument', ['default', 'updateLookup', 'whenAvailable', 'required']) ?? 'default';
  const before = options.choice('fullDocumentBeforeChange', ['off', 'whenAvailable', 'required']) ?? 'off';
  const isExpanded = options.flag('showExpandedEvents');
  const watched = {
    database: options.flag('allChangesForCluster') ? undefined : database,
    name: container && collectionNameOf(container),
    hasViews: isExpanded && container === undefined && keepsDroppedViews(operation.services.engine.account),
  };
  const start = await startOf(operation, watched, stages.options);
  const shown = { after, before, isExpanded };
  const stream = new ChangeStream(operation, { ...watched, shown, stages }, start);
  await stream.shortenTokens();
  return stream;
}

class ChangeStream implements CursorSource {
  readonly #operation: Operation;
  readonly #options: StreamOptions;
  readonly #position: StreamPosition;
  readonly #feeds: WatchedFeeds;
  readonly #marks = new ShardMarks();
  readonly #packer = new TokenPacker();
  readonly #floor: StreamFloor;
  /** The highest key of a token so far. */
  #key: EventKey;
  /** The key of the last write that was delivered, or else of the start. */
  #writeKey: EventKey;
  readonly #owesInvalidate: boolean;
  #tokenLength = 0;
  /** Counts the times that the stream has read its collections. */
  #round = 0;
  /** The events of the current batch, with those that the first `$match` stages have rejected. */
  #eventCount = 0;
  #lateSinceMs: number | undefined;
  #isInvalidated = false;
  /** The first round that began after the stream knew of this drop of a database. */
  #droppedSince = { untilMs: 0, round: 0 };

  constructor(operation: Operation, options: StreamOptions, { position, key, isEnding }: StreamStart) {
    this.#operation = operation;
    this.#options = options;
    this.#position = position;
    this.#floor = new StreamFloor(operation.services, position);
    this.#key = key;
    this.#writeKey = key;
    this.#owesInvalidate = isEnding === true;
    this.#feeds = new WatchedFeeds(operation, { ...options, isExpanded: options.shown.isExpanded }, position);
    if (!this.#owesInvalidate) this.#feeds.follow(this.#round + 1);
    operation.services.catalog.streams.add(this.#feeds.needs);
  }

  async close(): Promise<void> {
    const { services } = this.#operation;
    services.catalog.streams.delete(this.#feeds.needs);
    if (services.catalog.streams.size < 2) sharedReadsOf(services).clear();
  }

  resumeToken(): Doc {
    return this.#options.stages.fragmentToken ?? this.#token(this.#key, 'batch');
  }

  #token(key: EventKey, mark: TokenHead['mark']): Doc {
    if (key > this.#key) this.#key = key;
    const head = { key, mark, watched: this.#options };
    const token = this.#packer.encode(this.#position, head, this.#floor.floor);
    this.#tokenLength = String(token.get('_data')).length;
    return token;
  }

  /** Looks for a higher floor. A floor does not tell which changes of definitions were delivered. */
  shortenTokens(): Promise<void> | undefined {
    return this.#options.shown.isExpanded ? undefined : this.#floor.ask(this.#feeds.collections);
  }

  async next(waitMs: number): Promise<Doc[] | undefined> {
    const { runtime, clock } = this.#operation.services;
    const endMs = runtime.monotonicMs() + Math.min(waitMs, WAIT_MS_MAX);
    const startTime = clock.now;
    while (!this.#isInvalidated) {
      void this.shortenTokens();
      const { stages } = this.#options;
      const before = stages.splits ? this.#token(this.#key, 'batch') : undefined;
      const events = this.#owesInvalidate
        ? this.#admitted([this.#invalidate(this.#key)])
        : await this.#read(Math.max(0, endMs - runtime.monotonicMs()));
      // The writes that were in flight before a wait have been read by its end.
      if (events.length === 0 && waitMs > 0 && runtime.monotonicMs() >= endMs) this.#idleUntil(startTime);
      const results = await stages.apply(events, before);
      if (results.length > 0 || runtime.monotonicMs() >= endMs) return results;
      await this.#operation.pause();
    }
    return undefined;
  }

  /** Moves the tokens' time on while there are no events, as tools that measure a stream's lag expect. */
  #idleUntil(time: HybridTime): void {
    const key = firstKeyAt(time + 1);
    const isIdle = this.#feeds.all.every((feed) => feed.needsRead && feed.emptyRound >= this.#round);
    if (isIdle && !this.#feeds.hasEnding && key > this.#key) this.#key = key;
  }

  /** Reads until some events can be delivered, or none is pending. */
  async #read(waitMs: number): Promise<Doc[]> {
    const operation = this.#operation;
    const { runtime } = operation.services;
    const endMs = runtime.monotonicMs() + Math.max(waitMs, STEP_MS_MIN);
    const hasPending = (): boolean => this.#feeds.all.some(({ next }) => next !== undefined);
    const events: Doc[] = [];
    this.#eventCount = 0;
    let gatherUntilMs: number | undefined;
    for (let isFirst = true; ; isFirst = false) {
      this.#feeds.follow(this.#round + 1);
      const round = ++this.#round;
      const isSingle = this.#options.name !== undefined && this.#feeds.size > 0;
      const isWide = this.#feeds.isWide;
      const waits = isFirst && isSingle && !isWide && !hasPending() && !this.#feeds.hasEnding;
      const due = this.#feeds.all.filter(({ needsRead }) => needsRead);
      const times = { waitMs: waits ? waitMs : 0, fenceTime: this.#feeds.fenceTime };
      if (!(await this.#readFeeds(due, round, times))) return events;
      await operation.services.provisionals.reveal(this.#options.database);
      this.#feeds.follow(this.#round + 1);
      this.#floor.raise(this.#feeds.collections);
      const awaitsRead = this.#merge(events);
      if (this.#eventCount > 0) {
        gatherUntilMs ??= runtime.monotonicMs() + GATHER_MS_MAX;
        // No `pause` here: a short `maxTimeMS` would end the stream although it has events.
        if (awaitsRead && !this.#feeds.hasEnding && runtime.monotonicMs() <= gatherUntilMs) continue;
        return events;
      }
      const isStalled = this.#feeds.all.some((feed) => feed.isStalled(round));
      if (isStalled || (!hasPending() && !this.#feeds.hasEnding)) {
        const pollMs = isStalled ? STALL_POLL_MS : Math.max(POLL_MS, this.#marks.pollMs);
        const isIdle = this.#feeds.all.every((feed) => !feed.needsRead || feed.emptyRound === round);
        if (isStalled || (isFirst && !waits && isIdle)) await sleep(runtime, Math.min(waitMs, pollMs));
        return [];
      }
      if (this.#feeds.hasEnding && runtime.monotonicMs() > endMs) return [];
      await operation.pause();
    }
  }

  /** Returns false if a shard is too busy. The stream then lags: it keeps its position, and reads again. */
  async #readFeeds(feeds: readonly CollectionFeed[], round: number, times: PageTimes): Promise<boolean> {
    try {
      if (this.#feeds.isWide) await this.#readMarked(feeds, round, times);
      else await inGroups(feeds, (feed) => feed.read(this.#operation, round, times));
      this.#lateSinceMs = undefined;
      return true;
    } catch (error) {
      if (!isEngineError(error, 'RequestTimeout') && !isOverload(error)) throw error;
      const { runtime } = this.#operation.services;
      this.#lateSinceMs ??= runtime.monotonicMs();
      if (runtime.monotonicMs() > this.#lateSinceMs + LATE_MS_MAX)
        throw new MongoError('HostUnreachable', 'A shard has not answered for a minute');
      await sleep(runtime, STALL_POLL_MS);
      return false;
    }
  }

  /** Reads only the feeds whose collections have been written to since their last empty read. */
  async #readMarked(feeds: readonly CollectionFeed[], round: number, times: PageTimes): Promise<void> {
    const { engine, runtime } = this.#operation.services;
    const collectionOf = (feed: CollectionFeed) => feed.collection as Collection;
    await this.#marks.look(engine.items, feeds.map(collectionOf), times.fenceTime);
    const nowMs = runtime.monotonicMs();
    const markOf = (feed: CollectionFeed) => this.#marks.markOf(collectionOf(feed));
    const written = feeds.filter((feed) => !feed.staysQuiet(markOf(feed), round, nowMs));
    await inGroups(written, (feed) => feed.read(this.#operation, round, times, markOf(feed)));
  }

  /**
   * Appends pending changes to `events` in time order. A change is safe to deliver only when no earlier one
   * can follow: every other feed must have a later change pending, or have been read empty after this change
   * became known. Returns whether the next change is waiting for such a read.
   */
  #merge(events: Doc[]): boolean {
    const nowMs = this.#operation.services.runtime.nowMs();
    while (!this.#isInvalidated && this.#eventCount < EVENTS_MAX) {
      if (events.length * this.#tokenLength > TOKENS_LENGTH_MAX) break;
      const feeds = this.#feeds.all;
      let first: { feed: CollectionFeed; pending: Pending } | undefined;
      for (const feed of feeds) {
        const pending = feed.next;
        if (pending && (first === undefined || precedes(pending, first.pending))) first = { feed, pending };
      }
      // The lost writes may precede any change that is still pending in another feed.
      const lost = feeds.find((feed) => feed.hasLostWrites(this.#round, nowMs));
      if (lost !== undefined && events.length === 0) throw historyLost(lost.name);
      if (lost !== undefined) break;
      const dropped = this.#feeds.droppedDatabase;
      if (dropped !== undefined && (first?.pending.timeMs ?? Infinity) > dropped.untilMs) {
        if (feeds.some(({ ending }) => (ending?.untilMs ?? Infinity) < dropped.untilMs)) break;
        // Another database may have earlier writes that were not read yet.
        if (this.#droppedSince.untilMs !== dropped.untilMs)
          this.#droppedSince = { ...dropped, round: this.#round + 1 };
        if (feeds.some(({ needsRead, emptyRound }) => needsRead && emptyRound < this.#droppedSince.round))
          return true;
        events.push(...this.#admitted(this.#dropDatabase(dropped)));
        continue;
      }
      if (first === undefined) break;
      const { round, timeMs } = first.pending;
      if (feeds.some(({ needsRead, emptyRound }) => needsRead && emptyRound < round)) return true;
      if (feeds.some((feed) => feed.next === undefined && (feed.ending?.untilMs ?? Infinity) <= timeMs))
        break;
      const delivered = this.#deliver(first.feed, first.pending);
      events.push(...(first.pending.kind === 'write' ? delivered : this.#admitted(delivered)));
    }
    return false;
  }

  #admitted(events: Doc[]): Doc[] {
    this.#eventCount += events.length;
    return events.filter((event) => this.#options.stages.admits(event));
  }

  #deliver(feed: CollectionFeed, pending: Pending): Doc[] {
    const { collection } = feed;
    const name = pending.kind === 'write' ? feed.nameOf(pending.row) : feed.name;
    const { database = feed.database, name: watched, shown } = this.#options;
    const isView = collection?.view !== undefined;
    const subject = { database, name, uuid: shown.isExpanded && !isView ? collection?.uuid : undefined };
    // The collection may have got the watched name only after this change.
    const isWatched = watched === undefined || (watched === name && watched === feed.name);
    feed.deliver(pending);
    if (pending.kind === 'write') {
      if (!isWatched) return [];
      this.#writeKey = keyAfter(this.#writeKey, pending.key);
      if (this.#writeKey > this.#key) this.#key = this.#writeKey;
      const event = changeEvent(collection as Collection, subject, pending.row, shown);
      return this.#admitted(event ? [event] : []).map((shared) =>
        new Map(shared).set('_id', this.#token(this.#writeKey, 'event')),
      );
    }
    // A rename is dated by the end of its old name, which orders it among the other events.
    const change = { ...(isView ? asChangeOfView(pending.change) : pending.change), timeMs: pending.timeMs };
    if (change.type === 'drop') {
      this.#feeds.remove(feed.rid);
      const { catalog } = this.#operation.services;
      const replacement = [...catalog.list(feed.database), ...catalog.dropped.values()]
        .flatMap(historyOf)
        .find(({ droppedRid }) => droppedRid === feed.rid);
      if (replacement === undefined) return this.#ending(subject, change);
      // A rename dropped this collection, so the rename is the event to report. Skip the earlier changes of
      // the renamed collection.
      if (watched !== undefined) this.#position.sinceMs = replacement.timeMs;
      this.#feeds.follow(this.#round + 1);
      return [];
    }
    if (change.type === 'rename')
      return isWatched || change.to === watched ? this.#ending(subject, change, pending.change.timeMs) : [];
    if (!isWatched || !shown.isExpanded) return [];
    return [definitionEvent(subject, change, this.#token(catalogKey(change.timeMs), 'event'), true)];
  }

  /** The events for a drop or a rename. A stream on that one collection also gets `invalidate`, and ends. */
  #ending(subject: Subject, change: DefinitionChange, recordedMs = change.timeMs): Doc[] {
    const { name, shown } = this.#options;
    const position = this.#position;
    if (name !== undefined && change.type === 'rename') {
      // A stream resumed with `startAfter` follows whichever collection has the name next.
      position.collections.clear();
      position.sinceMs = recordedMs + 1;
    }
    const key = catalogKey(change.timeMs);
    const token = this.#token(key, name === undefined ? 'event' : 'ending');
    const event = definitionEvent(subject, change, token, shown.isExpanded);
    return name === undefined ? [event] : [event, this.#invalidate(key)];
  }

  /** A stream on that one database also gets `invalidate`, and ends. */
  #dropDatabase({ id, untilMs }: Pick<FormerName, 'id' | 'untilMs'>): Doc[] {
    const isLast = this.#options.database !== undefined;
    this.#position.droppedMs = untilMs;
    const key = catalogKey(untilMs);
    const subject = { database: id, name: undefined, uuid: undefined };
    const token = this.#token(key, isLast ? 'ending' : 'event');
    const event = eventHead(token, 'dropDatabase', timestampOfKey(key), subject);
    return isLast ? [event, this.#invalidate(key)] : [event];
  }

  #invalidate(key: EventKey): Doc {
    this.#isInvalidated = true;
    void this.close();
    return eventHead(this.#token(key, 'invalidate'), 'invalidate', timestampOfKey(key));
  }
}

function catalogKey(timeMs: number): EventKey {
  return eventKey(catalogTimestamp(timeMs));
}
