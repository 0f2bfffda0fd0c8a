/**
 * Manages the collections that transactions create (decision 133). The container is created at once, but is
 * marked provisional until the transaction commits. No other client sees it or writes to it, so it can be
 * deleted without loss if the transaction aborts. If the transaction's process crashes, another process finds
 * out whether it committed, and then publishes or deletes the collection.
 */
import { takesWrites } from '../../../account/index.ts';
import { DatabaseError } from '../../../errors/index.ts';
import { sleep } from '../../../runtime/index.ts';
import type { ApiContext } from '../../protocol/index.ts';
import { MongoError } from '../bson/index.ts';
import { type Catalog, succeeds } from '../catalog/catalog.ts';
import type { CatalogIndex } from '../catalog/catalog-index.ts';
import type { Collection, Creation } from '../catalog/collection.ts';
import { writeConflict } from './transaction-errors.ts';

export const TRANSACTION_LIFETIME_MS = 60_000;
const POLL_MS = 20;
/** After this time, another process may settle a commit, even if it is still running. */
const COMMIT_MS_MAX = 10_000;
/** An older commit may have lost its retry record. */
const RECORD_AGE_MS_MAX = 25 * 60_000;

interface ProvisionalServices extends Pick<ApiContext, 'engine' | 'runtime'> {
  readonly catalog: Catalog;
}

/** See `settleCommit`. */
type Settle = (
  commit: Pick<Creation, 'session' | 'sequence'>,
  database: string,
  sinceMs: number,
) => Promise<boolean>;

export class Provisionals {
  readonly #services: () => ProvisionalServices;
  readonly #committed: CatalogIndex['committed'];
  readonly #process: string;
  readonly #settleCommit: Settle;
  /** The `Creation.owner` of each transaction that is running in this process. */
  readonly running = new Set<string>();
  /**
   * By rid and etag: when that revision of a provisional collection was first seen, on the monotonic clock.
   */
  readonly #seenMs = new Map<string, number>();

  constructor(
    services: () => ProvisionalServices,
    { committed }: CatalogIndex,
    process: string,
    settleCommit: Settle,
  ) {
    this.#services = services;
    this.#committed = committed;
    this.#process = process;
    this.#settleCommit = settleCommit;
  }

  ownerOf(transaction: string): string {
    return `${this.#process} ${transaction}`;
  }

  /**
   * Makes visible the provisional collections that hold documents: a commit's writes can arrive before the
   * catalog change that publishes the collection. Returns undefined if there is no collection to check.
   */
  reveal(database: string | undefined): Promise<unknown> | undefined {
    const { provisional } = this.#services().catalog;
    if (provisional.length === 0) return undefined;
    // An open transaction of this process has not committed.
    const due = provisional.filter(
      ({ path, creation }) =>
        (database ?? path.database) === path.database &&
        !(creation?.stage === 'open' && this.running.has(creation.owner)),
    );
    const look = (one: Collection) => this.#hasDocuments(one).catch(unlessFault);
    return due.length === 0 ? undefined : Promise.all(due.map(look));
  }

  async #hasDocuments({ path, record }: Collection): Promise<boolean> {
    if (this.#committed.has(record.rid)) return true;
    const request = { path, intendedContainerRid: record.rid, itemCountMax: 1 };
    const scanning = this.#services().engine.items.scan(request);
    if (!(await succeeds(scanning, 'OwnerNotFound', 'IntendedContainerMismatch'))) return false;
    if ((await scanning).rows.length > 0) this.#committed.add(record.rid);
    return this.#committed.has(record.rid);
  }

  /**
   * Resolves a provisional collection whose name a client wants: deletes it, or waits for its commit. Call it
   * until the name is free or visible. As in MongoDB, a client outside a transaction wins.
   * @throws MongoError `WriteConflict` if `by` is a transaction, and the transaction that created `holder`
   * may still be running.
   */
  async vacate(holder: Collection, by: Creation | undefined): Promise<void> {
    const { catalog, runtime } = this.#services();
    const creation = holder.creation as Creation;
    if (creation.stage === 'open') {
      if (by !== undefined && by.session !== creation.session && !this.#isAbandoned(holder))
        throw writeConflict();
      return void (await this.#discard(holder));
    }
    while (catalog.byRid(holder.record.rid) === holder) {
      if (this.#isAbandoned(holder)) return this.#settle(creation);
      await sleep(runtime, POLL_MS);
    }
  }

  /**
   * Records that the transaction is committing.
   * @throws MongoError `WriteConflict` if one of its collections is gone.
   */
  async prepare(creation: Creation, rids: Iterable<string>): Promise<void> {
    for (const rid of rids) if (!(await this.#mark(rid, creation, creation))) throw writeConflict();
  }

  /** Makes the collections of a successful commit permanent. If this fails, `sweep` does it later. */
  async publish(session: string, sequence: number): Promise<void> {
    for (const { record, creation } of this.#services().catalog.provisional)
      if (creation?.session === session && creation.sequence === sequence && creation.stage !== 'open')
        await this.#mark(record.rid, creation, undefined).catch(unlessFault);
  }

  /** Deletes the collections of a transaction that did not commit. If this fails, `sweep` does it later. */
  async abort(owner: string): Promise<void> {
    await this.#discardAll(this.#ownedBy(owner)).catch(unlessFault);
  }

  /** Settles the collections of transactions whose process has crashed. Call it every few seconds. */
  async sweep(): Promise<void> {
    const { catalog, engine } = this.#services();
    const keys = new Set(catalog.provisional.map(keyOf));
    for (const key of this.#seenMs.keys()) if (!keys.has(key)) this.#seenMs.delete(key);
    if (!takesWrites(engine.account, engine.region)) return;
    const abandoned = catalog.provisional.filter((one) => this.#isAbandoned(one));
    for (const { creation } of abandoned) await this.#settle(creation as Creation).catch(unlessFault);
  }

  #isAbandoned(collection: Collection): boolean {
    const { owner, stage } = collection.creation as Creation;
    if (owner.startsWith(`${this.#process} `)) return !this.running.has(owner);
    const nowMs = this.#services().runtime.monotonicMs();
    const seenMs = this.#seenMs.get(keyOf(collection)) ?? nowMs;
    this.#seenMs.set(keyOf(collection), seenMs);
    return nowMs - seenMs > COMMIT_MS_MAX + (stage === 'open' ? TRANSACTION_LIFETIME_MS : 0);
  }

  #ownedBy(owner: string): Collection[] {
    return this.#services().catalog.provisional.filter(({ creation }) => creation?.owner === owner);
  }

  async #settle(creation: Creation): Promise<void> {
    const owned = this.#ownedBy(creation.owner);
    if (owned.length === 0) return;
    if (!(await this.#mayHaveCommitted(owned))) return this.#discardAll(owned);
    for (const { record } of owned) await this.#mark(record.rid, creation, undefined);
  }

  /** Whether the transaction may have committed. After a false, it can no longer commit. */
  async #mayHaveCommitted(owned: readonly Collection[]): Promise<boolean> {
    if (owned.some(isOpen)) return false;
    const services = this.#services();
    const [{ creation, path, record }] = owned as [Collection];
    const { session, sequence, stage } = creation as Creation;
    const sinceMs = record.ts * 1000;
    if (stage === 'committed' || services.runtime.nowMs() - sinceMs > RECORD_AGE_MS_MAX) return true;
    try {
      return await this.#settleCommit({ session, sequence }, path.database, sinceMs);
    } catch (error) {
      // The outcome cannot be known. Keep the collection: an extra empty one is better than lost writes.
      if (error instanceof MongoError && error.codeName !== 'HostUnreachable') return true;
      throw error;
    }
  }

  /** Deletes those at stage `open` first: without them, a transaction that is still running cannot commit. */
  async #discardAll(owned: readonly Collection[]): Promise<void> {
    for (const one of [...owned.filter(isOpen), ...owned.filter((other) => !isOpen(other))])
      if (!(await this.#discard(one))) return;
  }

  /**
   * Deletes a provisional collection, or publishes it if another API has written to it. Returns false if its
   * definition changed meanwhile.
   */
  async #discard(collection: Collection): Promise<boolean> {
    const { catalog, engine } = this.#services();
    const { path, record, creation } = collection;
    if (await this.#hasDocuments(collection)) return this.#mark(record.rid, creation as Creation, undefined);
    const deletion = engine.resources.deleteContainer(path, record.etag, 'unseen');
    if (!(await succeeds(deletion, 'NotFound', 'OwnerNotFound', 'PreconditionFailed'))) return false;
    await catalog.discardDatabase(path.database);
    return true;
  }

  /**
   * Sets the `creation` of a collection of `owner`; undefined publishes it. Returns false if the collection
   * is gone or no longer provisional.
   */
  async #mark(rid: string, owner: Creation, creation: Creation | undefined): Promise<boolean> {
    const catalog = this.#services().catalog.seenBy({ creation: owner, onCreated: () => undefined });
    const isOwned = (one: Collection | undefined) => one?.record.rid === rid && one.creation !== undefined;
    const collection = catalog.byRid(rid);
    if (collection === undefined || !isOwned(collection)) return false;
    let isMarked = false;
    try {
      await catalog.alter(collection.path, (current) => {
        isMarked = isOwned(current);
        return isMarked ? { creation } : {};
      });
      return isMarked;
    } catch (error) {
      if (catalog.byRid(rid) === undefined) return false;
      throw error;
    }
  }
}

const keyOf = ({ record }: Collection): string => record.rid + record.etag;
const isOpen = ({ creation }: Collection): boolean => creation?.stage === 'open';

function unlessFault(error: unknown): void {
  if (!(error instanceof DatabaseError || error instanceof MongoError)) throw error;
}
