/**
 * Deletes the oldest documents of capped collections. Their natural order is that of the times of insertion
 * (see `ContainerModel.numberedFromMs`), and the same in every region. A region deletes a document only if it
 * has enough newer ones, so regions that trim concurrently keep the same documents.
 */
import { bsonSize, type Doc, doc } from '../bson/index.ts';
import type { Cap, Collection } from '../catalog/collection.ts';
import { ChangeReader } from '../change-stream/change-reader.ts';
import { toMongoError } from '../error-reply.ts';
import type { Operation, Services, Trimmer } from '../operation.ts';
import { patientOperation } from '../patient-operation.ts';
import { type Query, wholeCollection } from '../query/query.ts';
import { settleAll } from '../write/batch.ts';
import { modifyDocument } from '../write/documents.ts';

/**
 * A collection with more documents gets no `Ledger`: its BSON size is estimated from the size of its items.
 */
const LEDGER_DOCUMENTS_MAX = 100_000;
/** Extra documents to read, in case the estimate of how many must be deleted is too low. */
const SPARE_CANDIDATES = 2;

interface Contents {
  count: number;
  /** Total BSON size. */
  bytes: number;
}

/** The BSON size of each document of a collection, kept current from the change feed. */
class Ledger {
  readonly sizes = new Map<string, number>();
  bytes = 0;
  readonly #changes: ChangeReader;

  private constructor(changes: ChangeReader) {
    this.#changes = changes;
  }

  static async load(operation: Operation, collection: Collection): Promise<Ledger> {
    const ledger = new Ledger(await ChangeReader.fromNow(operation, collection));
    for await (const batch of wholeCollection(operation, collection).batches())
      for (const document of batch) ledger.#note(collection.keyOf(document).id, document);
    return ledger;
  }

  /** Returns the ids that are new to the ledger. */
  async update(operation: Operation, collection: Collection): Promise<Set<string>> {
    const added = new Set<string>();
    await this.#changes.catchUp(operation, collection, ({ id, isInsert, document }) => {
      if (document === undefined) added.delete(id);
      else if (isInsert || !this.sizes.has(id)) added.add(id);
      this.#note(id, document);
    });
    return added;
  }

  #note(id: string, document: Doc | undefined): void {
    const size = document === undefined ? 0 : bsonSize(document);
    this.bytes += size - (this.sizes.get(id) ?? 0);
    if (document === undefined) this.sizes.delete(id);
    else this.sizes.set(id, size);
  }
}

interface TrimState {
  ledger: Ledger | undefined;
  running: Promise<void>;
  /** The trim that has not begun yet, which later callers share. */
  queued: Promise<void> | undefined;
}

export class CappedTrimmer implements Trimmer {
  /** By container rid. */
  readonly #states = new Map<string, TrimState>();

  /**
   * Trims the collection to its cap. Never rejects: after an expected error, such as a failover, the next
   * call resumes the work.
   */
  trim(services: Services, { record: { rid } }: Collection): Promise<void> {
    const state = this.#states.get(rid) ?? {
      ledger: undefined,
      running: Promise.resolve(),
      queued: undefined,
    };
    this.#states.set(rid, state);
    state.queued ??= state.running.then(async () => {
      state.queued = undefined;
      const collection = services.catalog.byRid(rid);
      if (collection?.cap === undefined) return;
      try {
        const command = doc({ delete: collection.name, $db: collection.path.database });
        const operation = patientOperation(services, { id: 0, host: '', peer: '' }, command);
        while (await trimOldest(operation, collection, collection.cap, state)) await operation.pause();
      } catch (error) {
        state.ledger = undefined;
        toMongoError(error, services);
      }
    });
    state.running = state.queued;
    return state.running;
  }

  /** Frees the ledgers of dropped collections. */
  forgetDropped({ catalog }: Services): void {
    for (const rid of this.#states.keys()) if (catalog.byRid(rid) === undefined) this.#states.delete(rid);
  }
}

/** The newest document stays even if it alone exceeds the size. */
function isOver({ count, bytes }: Contents, cap: Cap): boolean {
  return count > cap.count || (bytes > cap.bytes && count > 1);
}

/** Deletes one batch. Returns whether the collection may still be over its cap. */
async function trimOldest(
  operation: Operation,
  collection: Collection,
  cap: Cap,
  state: TrimState,
): Promise<boolean> {
  const { resources } = operation.services.engine;
  const count = state.ledger?.sizes.size ?? (await resources.usage(collection.path)).itemCount;
  if (count > LEDGER_DOCUMENTS_MAX) {
    state.ledger = undefined;
    return trimByEstimate(operation, collection, cap);
  }
  state.ledger ??= await Ledger.load(operation, collection);
  const { ledger } = state;
  const { sizes } = ledger;
  await ledger.update(operation, collection);
  if (!isOver({ count: sizes.size, bytes: ledger.bytes }, cap)) return false;
  const excess = Math.max(sizes.size - cap.count, sizes.size * (1 - cap.bytes / ledger.bytes));
  const oldest = await firstBatch(
    wholeCollection(operation, collection),
    Math.ceil(excess) + SPARE_CANDIDATES,
  );
  // Another region may have trimmed meanwhile, or sent a document that is older than those just read.
  const late = await ledger.update(operation, collection);
  const contents = { count: sizes.size - late.size, bytes: ledger.bytes };
  for (const id of late) contents.bytes -= sizes.get(id) ?? 0;
  const countedSize = (document: Doc) => {
    const { id } = collection.keyOf(document);
    return late.has(id) ? undefined : sizes.get(id);
  };
  const deletedCount = await deleteWhileOver(operation, collection, { oldest, contents, cap, countedSize });
  return deletedCount > 0 && isOver(contents, cap);
}

async function trimByEstimate(operation: Operation, collection: Collection, cap: Cap): Promise<boolean> {
  operation.work.matchedBytes = 0;
  const oldest = await firstBatch(wholeCollection(operation, collection), Infinity);
  const share = oldest.reduce((sum, one) => sum + bsonSize(one), 0) / (operation.work.matchedBytes || 1);
  const { itemCount, itemBytes } = await operation.services.engine.resources.usage(collection.path);
  const contents = { count: itemCount, bytes: itemBytes * share };
  const deletedCount = await deleteWhileOver(operation, collection, {
    oldest,
    contents,
    cap,
    countedSize: bsonSize,
  });
  return deletedCount > 0 && isOver(contents, cap);
}

async function firstBatch(query: Query, expected: number): Promise<Doc[]> {
  for await (const batch of query.batches(expected)) if (batch.length > 0) return batch;
  return [];
}

interface Trim {
  readonly oldest: readonly Doc[];
  /** `deleteWhileOver` subtracts each deleted document from this. */
  readonly contents: Contents;
  readonly cap: Cap;
  /** Undefined for a document that `contents` does not include. */
  readonly countedSize: (document: Doc) => number | undefined;
}

/** Returns how many documents it deleted. */
async function deleteWhileOver(operation: Operation, collection: Collection, trim: Trim): Promise<number> {
  const { oldest, contents, cap, countedSize } = trim;
  const deletes: Promise<void>[] = [];
  for (const document of oldest) {
    if (!isOver(contents, cap)) break;
    const size = countedSize(document);
    if (size !== undefined) contents.count--;
    contents.bytes -= size ?? 0;
    deletes.push(modifyDocument(operation, collection, collection.keyOf(document), () => 'delete'));
  }
  await settleAll(deletes);
  return deletes.length;
}
