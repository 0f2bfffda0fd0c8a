/**
 * Tailable cursors. One reads a capped collection in natural order, then returns inserts as they reach this
 * region.
 */
import { type Doc, isDoc, isNumeric, type MaybeValue, MongoError, toNumber } from '../bson/index.ts';
import type { Collection } from '../catalog/collection.ts';
import { ChangeReader } from '../change-stream/change-reader.ts';
import { isEngineError } from '../error-reply.ts';
import type { Operation } from '../operation.ts';
import { compileProjection } from '../projection/index.ts';
import { type Query, wholeCollection } from '../query/query.ts';
import type { CursorSource } from '../session/cursor-source.ts';
import { sourceOf } from '../session/cursors.ts';

const WAIT_MS_MAX = 30_000;
/** A cursor waits in steps of this length, so that a node that leaves can release its client. */
const STEP_MS_MAX = 1_000;

function isForward(order: MaybeValue): boolean {
  if (!isDoc(order) || order.size === 0) return true;
  const direction = order.get('$natural');
  return order.size === 1 && isNumeric(direction) && toNumber(direction) > 0;
}

/** The source of a `find` with `tailable`. As in MongoDB, the cursor of an empty collection ends at once. */
export async function openTail(query: Query): Promise<CursorSource> {
  const { operation, collection } = query;
  const refuse = (reason: string) => new MongoError('BadValue', reason);
  const hint = operation.value('hint');
  if (!isForward(operation.value('sort')) || (isDoc(hint) && hint.has('$natural') && !isForward(hint)))
    throw refuse('cannot use tailable option with a sort other than {$natural: 1}');
  if (operation.flag('singleBatch')) throw refuse("cannot use tailable option with the 'singleBatch' option");
  if (query.matcher.near !== undefined) throw refuse('Tailable cursors and geo $near cannot be combined');
  if (operation.snapshot !== undefined && operation.transaction === undefined)
    throw new MongoError('InvalidOptions', 'A tailable cursor cannot have the read concern snapshot');
  if (operation.transaction !== undefined)
    throw new MongoError('OperationNotSupportedInTransaction', 'A transaction cannot use a tailable cursor');
  const place = operation.bookmark?.placeIn(collection);
  if (collection === undefined) return sourceOf([]);
  if (collection.cap === undefined) throw refuse('tailable cursor requested on non capped collection');
  // Scan this region's own data, because the cursor then follows this region's change feed. Writes that the
  // region still lacks arrive through that feed.
  operation.readContext = { ...operation.readContext, servedBy: undefined };
  if (place?.kind === 'tail') return new Tail(query, collection, new ChangeReader(place.etag), place);
  return new Tail(query, collection, await ChangeReader.fromNow(operation, collection));
}

class Tail implements CursorSource {
  readonly isTailing = true;
  readonly #query: Query;
  readonly #operation: Operation;
  readonly #collection: Collection;
  readonly #inserts: ChangeReader;
  readonly #project: (document: Doc) => Doc;
  /** Undefined once the documents that existed when the cursor opened have been read. */
  #scan: AsyncGenerator<Doc[], boolean> | undefined;
  #skip: number;
  #limit: number;

  constructor(
    query: Query,
    collection: Collection,
    inserts: ChangeReader,
    left?: { skip: number; limit: number },
  ) {
    const { operation, options, matcher } = query;
    const projection = operation.document('projection');
    this.#query = query;
    this.#operation = operation;
    this.#collection = collection;
    this.#inserts = inserts;
    this.#project = projection?.size ? compileProjection(projection, options.context, matcher) : (one) => one;
    this.#scan = left ? undefined : this.#earlierDocuments(inserts.clone());
    this.#skip = left?.skip ?? operation.count('skip') ?? 0;
    this.#limit = left?.limit ?? (operation.count('limit') || Infinity);
  }

  async next(waitMs: number): Promise<Doc[] | undefined> {
    const { runtime, catalog } = this.#operation.services;
    const { path, record } = this.#collection;
    const allowedMs = this.#operation.flag('awaitData') ? Math.min(waitMs, WAIT_MS_MAX) : 0;
    try {
      return await this.#read(runtime.monotonicMs() + allowedMs);
    } catch (error) {
      if (catalog.findAny(path)?.record.rid !== record.rid)
        throw new MongoError('QueryPlanKilled', 'The collection was dropped or renamed');
      throw isEngineError(error, 'BadRequest') ? positionLost() : error;
    }
  }

  async #read(endMs: number): Promise<Doc[] | undefined> {
    const operation = this.#operation;
    const leftMs = () => Math.max(0, endMs - operation.services.runtime.monotonicMs());
    while (this.#limit > 0 && this.#scan !== undefined) {
      const step = await this.#scan.next();
      if (step.done) {
        if (!step.value) return undefined;
        this.#scan = undefined;
        break;
      }
      const results = await this.#select(step.value);
      if (results.length > 0) return results;
    }
    while (this.#limit > 0) {
      const place = { kind: 'tail', etag: this.#inserts.etag, skip: this.#skip, limit: this.#limit } as const;
      if (operation.bookmark?.stopsAt(this.#collection, place)) break;
      const changes = await this.#inserts.next(operation, this.#collection, Math.min(leftMs(), STEP_MS_MAX));
      const inserted = changes.flatMap(({ isInsert, document }) => (isInsert && document ? [document] : []));
      const results = await this.#select(inserted);
      if (
        results.length > 0 ||
        (this.#inserts.isCaughtUp && (leftMs() === 0 || operation.services.cursors.isMoving))
      )
        return results;
      // Waiting does not count toward `maxTimeMS`.
      if (this.#inserts.isCaughtUp) operation.restartTimeout();
      await operation.pause();
    }
    return undefined;
  }

  /**
   * Yields the documents that existed when the cursor opened; later inserts come from the change feed.
   * Returns whether the collection had any document.
   */
  async *#earlierDocuments(changes: ChangeReader): AsyncGenerator<Doc[], boolean> {
    const [operation, collection] = [this.#operation, this.#collection];
    const later = new Set<string>();
    let lastId: string | undefined;
    for await (const batch of wholeCollection(operation, collection).batches()) {
      const ids = batch.map((document) => collection.keyOf(document).id);
      await changes.catchUp(operation, collection, ({ id, isInsert, document }) => {
        if (document === undefined && id === lastId && !later.has(id)) throw positionLost();
        if (isInsert) later.add(id);
      });
      lastId = ids.at(-1) ?? lastId;
      yield batch.filter((_, at) => !later.has(ids[at] ?? ''));
    }
    return lastId !== undefined;
  }

  async #select(documents: readonly Doc[]): Promise<Doc[]> {
    const { operation, matcher } = this.#query;
    const matching = await operation.evaluator.filter(matcher.test, documents);
    const selected = matching.slice(this.#skip, this.#skip + this.#limit);
    this.#skip = Math.max(0, this.#skip - matching.length);
    this.#limit -= selected.length;
    return operation.evaluator.map(this.#project, selected);
  }
}

function positionLost(): MongoError {
  return new MongoError('CappedPositionLost', 'The capped collection has deleted the position of the cursor');
}
