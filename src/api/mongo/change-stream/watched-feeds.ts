/**
 * The feeds of the collections that one change stream watches. They follow the catalog: the stream gains a
 * feed for each new collection, and for each that has lost a watched name since the stream's position.
 */
import type { FormerName, PurgedName } from '../../../account/index.ts';
import type { HybridTime } from '../../../causality/index.ts';
import { NARROW_RANGES_MAX } from '../../../engine/index.ts';
import { MongoError } from '../bson/index.ts';
import type { Collection } from '../catalog/collection.ts';
import { collectionNameOf } from '../catalog/namespace.ts';
import type { Operation } from '../operation.ts';
import { timeOf } from '../session/cluster-time.ts';
import { CollectionFeed } from './collection-feed.ts';
import { timestampOfKey } from './event-key.ts';
import type { Watched } from './resume-token.ts';
import type { StreamPosition } from './stream-position.ts';
import {
  collectionsOf,
  foreignToken,
  isReported,
  knownMsOf,
  presentAndDropped,
  purgedNamesOf,
} from './stream-start.ts';

interface WatchOptions extends Watched {
  /** Whether the stream shows expanded events. */
  readonly isExpanded: boolean;
}

export class WatchedFeeds {
  readonly #operation: Operation;
  readonly #options: WatchOptions;
  readonly #position: StreamPosition;
  readonly #feeds = new Map<string, CollectionFeed>();

  constructor(operation: Operation, options: WatchOptions, position: StreamPosition) {
    this.#operation = operation;
    this.#options = options;
    this.#position = position;
    for (const rid of position.collections.keys()) this.#feeds.set(rid, new CollectionFeed(rid, position));
  }

  get all(): CollectionFeed[] {
    return [...this.#feeds.values()];
  }

  get size(): number {
    return this.#feeds.size;
  }

  /** Call it once the collection's drop is delivered. */
  remove(rid: string): void {
    this.#feeds.delete(rid);
  }

  /** Whether the stream still has to read a dropped collection. */
  readonly needs = (dropped: Collection): boolean => {
    const feed = this.#feeds.get(dropped.record.rid);
    return feed === undefined
      ? this.#isOpenToOthers && isReported(this.#options, dropped) && this.#missedEndOf(dropped) < Infinity
      : !feed.isExhausted;
  };

  /** Whether the stream may add a feed. A stream on one collection has only one feed at a time. */
  get #isOpenToOthers(): boolean {
    return this.#options.name === undefined || this.#feeds.size === 0;
  }

  get #knownMs(): number {
    return knownMsOf(this.#position);
  }

  /** The next drop of a watched database that the stream has yet to report. */
  get droppedDatabase(): Pick<FormerName, 'id' | 'untilMs'> | undefined {
    const { droppedDatabases, lastNameEndMs = 0 } = this.#operation.services.engine.account;
    if (this.#options.name !== undefined || lastNameEndMs <= this.#knownMs) return undefined;
    return droppedDatabases?.find((one) => this.#isMissed(one.id, one));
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

  readonly collections = (): Collection[] => this.all.flatMap((feed) => feed.collection ?? []);

  /**
   * Whether the stream has so many ranges that it first asks the shards which collections have new writes.
   */
  get isWide(): boolean {
    return this.#rangeCount > NARROW_RANGES_MAX;
  }

  get #rangeCount(): number {
    let count = 0;
    for (const { collection } of this.#feeds.values()) count += collection?.record.partitions.length ?? 0;
    return count;
  }

  /**
   * Each shard has its own clock, and a long commit is logged after later writes to other ranges. An empty
   * read shows that no earlier write can follow the pending ones only if it has waited for this time.
   */
  get fenceTime(): HybridTime | undefined {
    if (this.#operation.services.engine.account.shards === undefined && this.#rangeCount <= 1)
      return undefined;
    const keys = this.all.flatMap(({ highestKey }) => highestKey || []);
    const highest = keys.sort().at(-1);
    return highest === undefined ? undefined : timeOf(timestampOfKey(highest));
  }

  get hasEnding(): boolean {
    if (this.droppedDatabase !== undefined) return true;
    return this.all.some(({ ending }) => ending !== undefined);
  }

  /** Brings the feeds up to date with the catalog. `round` is the next round of reads. */
  follow(round: number): void {
    const { catalog, engine } = this.#operation.services;
    const { lastNameEndMs = 0 } = engine.account;
    const isBehind = lastNameEndMs > this.#knownMs;
    if (this.#isOpenToOthers) {
      const missed = isBehind ? this.#missedCollections() : [];
      const found = [...missed, ...collectionsOf(this.#operation.services, this.#options)];
      for (const { record } of this.#options.name === undefined ? found : found.slice(0, 1))
        if (!this.#feeds.has(record.rid))
          this.#feeds.set(record.rid, new CollectionFeed(record.rid, this.#position));
    }
    for (const feed of this.#feeds.values()) {
      const collection = catalog.byRid(feed.rid) ?? catalog.dropped.get(feed.rid);
      if (collection === undefined) feed.end(this.#purgedNamesOf(feed.rid), round);
      else feed.follow(collection, round);
      // A client can list any collection in its token, but its rights were checked for the watched database.
      const { database = feed.database } = this.#options;
      if (database !== (feed.database ?? database)) throw foreignToken();
    }
    if (isBehind && !this.hasEnding) this.#position.droppedMs = lastNameEndMs;
  }

  /**
   * The names of a deleted collection that ended after the stream's position. Empty for a stream of expanded
   * events, because the account does not keep a deleted collection's history.
   */
  #purgedNamesOf(rid: string): PurgedName[] {
    const { names = [], forgottenMs = 0 } = this.#operation.services.engine.account.purged ?? {};
    if (this.#options.isExpanded || forgottenMs > this.#knownMs) return [];
    return names.filter((name) => name.rid === rid && name.untilMs > this.#knownMs);
  }

  /** The collections that have lost a watched name since the stream's position, in that order. */
  #missedCollections(): Collection[] {
    const { services } = this.#operation;
    const { forgottenMs = 0 } = services.engine.account.purged ?? {};
    const purged = purgedNamesOf(services, this.#options).find(
      (one) => this.#isMissed(one.database, one) && !this.#feeds.has(one.rid),
    );
    if (purged !== undefined || forgottenMs > this.#knownMs)
      throw historyLost(purged && collectionNameOf(purged.id));
    return presentAndDropped(services, this.#options)
      .filter((one) => this.#missedEndOf(one) < Infinity)
      .sort((a, b) => this.#missedEndOf(a) - this.#missedEndOf(b));
  }
}

export function historyLost(name: string | undefined): MongoError {
  return new MongoError(
    'ChangeStreamHistoryLost',
    `The last changes of ${name ?? 'a collection'} before its drop or rename are not available`,
  );
}
