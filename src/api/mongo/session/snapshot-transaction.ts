/**
 * Optimistic transactions (decision 133). The shard keeps the snapshot and the staged writes, so that its
 * indexes serve the transaction's queries. This side keeps what was read, for the commit to validate.
 */

import { hasFeature, isGathering, rangeIdOf } from '../../../account/index.ts';
import { isOverload, type JointResult, type PartitionScope } from '../../../engine/index.ts';
import { DatabaseError } from '../../../errors/index.ts';
import { doc, fromItemText, MongoError } from '../bson/index.ts';
import { type Collection, type Creation, nameOf } from '../catalog/collection.ts';
import { isEngineError } from '../error-reply.ts';
import type { Operation } from '../operation.ts';
import { BSON_BYTES_MAX } from '../wire/message.ts';
import { asDuplicateKey } from '../write/duplicate-key.ts';
import { encodeResult, RetryableStatement } from '../write/retry.ts';
import { Creations } from './creations.ts';
import { Footprint, type ShardReads } from './footprint.ts';
import { partitionOfKey, shardOfKey } from './placement.ts';
import { Snapshot } from './snapshot.ts';
import {
  type DocumentPlace,
  isSamePartition,
  LIFETIME_MS,
  type Modification,
  onePartitionOnly,
  Transaction,
  writeConflict,
} from './transaction.ts';
import { Turns } from './turns.ts';

export class SnapshotTransaction extends Transaction {
  readonly #snapshot: Snapshot;
  readonly #footprint = new Footprint();
  readonly #turns = new Turns();
  #firstWrite: DocumentPlace | undefined;
  /** The monotonic time of the last write, at which its shard was open. */
  #preparedMs = 0;
  /** Whether other transactions rely on the announcement of this one's writes, which a move loses. */
  #isAnnounced = false;

  constructor(
    operation: Operation,
    memory: { bytes: number },
    commit: Pick<Creation, 'session' | 'sequence'>,
  ) {
    super(operation.startedMs, memory);
    const { services } = operation;
    const id = services.runtime.uuid();
    if (hasFeature(services.engine.account, 'hiddenCollections'))
      this.creations = new Creations(services, id, commit);
    this.#snapshot = new Snapshot(this.creations?.services ?? services, {
      id,
      lifetimeMs: LIFETIME_MS,
      isExact: operation.nested('readConcern')?.value('level') === 'snapshot',
      lost: snapshotLost,
    });
  }

  enter(operation: Operation): Promise<void> {
    return this.#snapshot.enter(operation);
  }

  noteRead(place: DocumentPlace, row: Buffer | undefined): void {
    this.reserve(this.#footprint.noteRead(place, row));
  }

  async modify(operation: Operation, place: DocumentPlace, modification: Modification): Promise<void> {
    const { collection, key } = place;
    const { engine, catalog, runtime } = operation.services;
    const { rows, charge } = await this.#snapshot.readMany({ path: collection.path, keys: [key] });
    operation.charge += charge;
    const [change, document] = modification(rows[0] && fromItemText(rows[0].toString()));
    this.noteRead(place, rows[0]);
    if (change.kind === 'keep') return;
    this.#firstWrite ??= place;
    requireOneCommit(operation, this.#firstWrite, place);
    // The text of a document can be several times its BSON, and a transaction must hold any document.
    this.reserve(change.kind === 'put' ? Math.min(change.body.length, BSON_BYTES_MAX) : key.id.length);
    // Change streams take the session and the order of the writes from the commit's retry record.
    const turns = this.#turns.take(collection.record.rid);
    const result = encodeResult(doc({ lsid: operation.document('lsid'), turns }), key.partitionKey);
    const staged = { ...change, result };
    try {
      await engine.items.stage({ ...collection.target(key), transaction: this.#snapshot.id }, staged);
    } catch (error) {
      throw asDuplicateKey(error, catalog.find(collection.path) ?? collection, document);
    }
    this.#footprint.writes.push({ ...place, change: staged });
    this.#preparedMs = runtime.monotonicMs();
  }

  hasWritten(collection?: Collection): boolean {
    return this.#footprint.writes.some(
      (one) => (collection ?? one.collection).record.rid === one.collection.record.rid,
    );
  }

  /** Reads of one moment need no validation unless the transaction writes. */
  protected override validate(operation: Operation): Promise<void> | undefined {
    const isDue = this.hasWritten() || this.#snapshot.isSkewed;
    if (!isDue || !hasFeature(operation.services.engine.account, 'jointSnapshots')) return undefined;
    const elsewhere = this.#footprint.readsElsewhere();
    return elsewhere.length === 0 ? undefined : this.#validateIn(operation, elsewhere);
  }

  /** Announces the writes first: of two transactions that read each other's documents, one then fails. */
  async #validateIn({ services: { engine } }: Operation, elsewhere: readonly ShardReads[]): Promise<void> {
    const ask = (request: ShardReads): Promise<unknown> =>
      engine.items.validateTransaction({ ...request, transaction: this.#snapshot.id });
    const { writes, shard = 0 } = this.#footprint;
    const collection = writes[0]?.collection;
    this.#isAnnounced = collection !== undefined;
    try {
      if (collection) await ask({ shard, path: collection.path, reads: [] });
      await Promise.all(elsewhere.map(ask));
    } catch (error) {
      if (!(error instanceof DatabaseError)) throw error;
      throw collection === undefined ? skewedReads() : writeConflict();
    }
  }

  protected async apply(operation: Operation): Promise<void> {
    const [first] = this.#footprint.writes;
    if (first === undefined) return;
    const { engine } = operation.services;
    const target = first.collection.target(first.key, RetryableStatement.of(operation, 0)?.key);
    const request = { ...target, transaction: this.#snapshot.id, reads: this.#footprint.readSets() };
    try {
      const { charge, parts } = await engine.items.commitTransaction(request).catch((error: unknown) => {
        const isLost = isEngineError(error, 'PreconditionFailed') && !this.#isAnnounced;
        if (!isLost || !this.#footprint.hasMoved(engine.account)) throw error;
        return this.#commitAfterMove(operation, target);
      });
      operation.charge += charge;
      for (const { scope, head } of parts) operation.recordWrite(scope, head);
    } catch (error) {
      // A collection was dropped or renamed, or an insert has reserved one of the documents.
      const isConflict =
        isEngineError(error, 'OwnerNotFound', 'IntendedContainerMismatch') || isOverload(error);
      throw isConflict ? writeConflict() : error;
    }
  }

  /** `first` is the logical partition of the first write. */
  #commitAfterMove(
    { services: { engine, runtime } }: Operation,
    first: PartitionScope,
  ): Promise<JointResult> {
    const { places, body } = this.#footprint.replay();
    const others = places.slice(1).map(({ collection, key }) => collection.target(key));
    const requestedAtMs = runtime.monotonicMs();
    const preparedAgoMs = requestedAtMs - this.#preparedMs;
    return engine.items.transactMany({ ...first, others, requestedAtMs, preparedAgoMs }, body);
  }

  protected release(): void {
    this.#snapshot.end();
    this.#footprint.clear();
  }
}

function snapshotLost(): MongoError {
  return new MongoError('NoSuchTransaction', 'The snapshot of the transaction is no longer available.');
}

function skewedReads(): MongoError {
  return new MongoError(
    'WriteConflict',
    'Documents changed while the transaction read several shards. Retry, or use the read concern snapshot.',
  );
}

/** Refuses a write that cannot be committed together with the first. */
function requireOneCommit({ services }: Operation, first: DocumentPlace, next: DocumentPlace): void {
  if (services.strict && !isSamePartition(first, next)) throw onePartitionOnly('Under --strict');
  const [a, b] = [first.collection, next.collection];
  if (shardOfPlace(first) === shardOfPlace(next)) return;
  const isOneDatabase = a.record.databaseRid === b.record.databaseRid && !a.shardKey && !b.shardKey;
  if (isOneDatabase && isGathering(services.engine.account, a.record.databaseRid))
    throw new MongoError('WriteConflict', 'The database is moving to another shard: retry the transaction.');
  const describe = (one: DocumentPlace) => {
    const range = rangeOf(one);
    const part = range === undefined ? '' : `range ${range} of `;
    return `${part}${nameOf(one.collection.path)} is in shard ${shardOfPlace(one)}`;
  };
  const problem = `A transaction writes to one shard, but ${describe(first)} and ${describe(next)}.`;
  throw new MongoError('OperationNotSupportedInTransaction', `${problem} ${remedy(first, next)}`);
}

function shardOfPlace({ collection, key }: DocumentPlace): number {
  return shardOfKey(collection.record, key.partitionKey);
}

/** The id of the document's range; undefined if the collection has only one. */
function rangeOf({ collection: { record }, key }: DocumentPlace): string | undefined {
  return record.partitions.length === 1 ? undefined : rangeIdOf(partitionOfKey(record, key.partitionKey));
}

function remedy(staying: DocumentPlace, moved: DocumentPlace): string {
  const { database, container } = moved.collection.path;
  const range = rangeOf(moved) === undefined ? '' : ` --range ${rangeOf(moved)}`;
  const command = `orrery move ${database}/${container}${range} --shard ${shardOfPlace(staying)}`;
  return `To bring them together, run: ${command}`;
}
