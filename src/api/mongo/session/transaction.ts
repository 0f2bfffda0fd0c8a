/**
 * One MongoDB transaction, at snapshot isolation (decision 133). The shard keeps the snapshot, the *staged*
 * (uncommitted) writes and their locks, so that its indexes serve the transaction's queries.
 *
 * See commit-writes.ts for the ways in which it commits.
 */

import { clusterVersionOf } from '../../../account/index.ts';
import { isSteps, memoryCap } from '../../../base/index.ts';
import {
  type ContainerPath,
  decidesNow,
  type LongRequest,
  otherHome,
  type Position,
} from '../../../engine/index.ts';
import { DatabaseError } from '../../../errors/index.ts';
import type { Admission } from '../../protocol/index.ts';
import { doc, MongoError } from '../bson/index.ts';
import type { Collection, Creation } from '../catalog/collection.ts';
import { firstPath, writtenPath } from '../catalog/written-path.ts';
import { isEngineError } from '../error-reply.ts';
import type { Modification, OpenTransaction, Operation } from '../operation.ts';
import { admissionOf, admitted } from '../patient-operation.ts';
import { BSON_BYTES_MAX } from '../wire/message.ts';
import { markCommitDecided, reasonIn } from '../write/decided-commands.ts';
import { asDuplicateKey } from '../write/duplicate-key.ts';
import { encodeResult } from '../write/retry.ts';
import { settleCommit } from './commit-outcome.ts';
import { commitWrites } from './commit-writes.ts';
import { Creations } from './creations.ts';
import { Footprint, fingerprintOf, nameOf, type ShardReads, type Write } from './footprint.ts';
import type { Advice } from './next-attempts.ts';
import { TRANSACTION_LIFETIME_MS } from './provisionals.ts';
import { Snapshot } from './snapshot.ts';
import {
  type DocumentPlace,
  mayCommitTogether,
  noSuchTransaction,
  requireOneCommit,
  skewedReads,
  snapshotLost,
  writeConflict,
} from './transaction-errors.ts';
import { Turns } from './turns.ts';

const BYTES_MAX = 128 << 20;
/** A transaction from another region ends if that region has not renewed it for this long. */
const SILENCE_MS = 5_000;
/** The cluster version from which regions renew the transactions that they forward. */
const RENEWAL_VERSION = 4;

export class Transaction implements OpenTransaction {
  readonly creations: Creations;
  readonly #startedMs: number;
  readonly #startRevision: number;
  /** When its client's region has last renewed it. Infinite if it needs no renewal. */
  #renewedMs: number;
  /** Shared by all transactions of the region. */
  readonly #memory: { bytes: number };
  #bytes = 0;
  #isActive = true;
  #commit: Promise<void> | undefined;
  readonly #snapshot: Snapshot;
  readonly #footprint = new Footprint();
  /** The order of the writes across collections, which change streams need and the log does not keep. */
  readonly #turns = new Turns();
  /** What all writes to the first collection record, if that has no shard key. */
  #plainResult: Buffer | undefined;
  #firstWrite: DocumentPlace | undefined;
  /**
   * By document: updates that changed nothing in this region, but may change something once merged with other
   * regions' writes. They are staged only before the document's next write or at the commit, so that the
   * first part of the commit has a write with a retry record.
   */
  readonly #idleUpdates = new Map<string, Write[]>();
  /** The monotonic time of the last staged write. Its shard was open at that time. */
  #preparedMs = 0;
  /** Only with several shards can reads need validation. */
  readonly #tracksReads: boolean;
  /** Under rate limiting, only the transaction's first read can be refused. All else waits for its budget. */
  readonly #admission: Admission | undefined;
  #statement: Operation | undefined;
  readonly #running: LongRequest | undefined;
  /** Tells the session's next attempt where and when to begin. */
  readonly #advise: (advice: Omit<Advice, 'first'>) => void;
  /** Whether it writes to a collection whose home is this region. */
  #isAtHome = false;
  /** Set if it has come here for a collection's home, to read it or to write to it. */
  readonly #anchor: 'read' | 'write' | undefined;
  /** The first collection that it writes to as the decider or as a home. */
  #decided: { readonly path: ContainerPath; readonly isSerial: boolean } | undefined;
  /** See `Operation.lacking`. The snapshot may lack these writes. */
  #lacking: readonly Position[];
  /** Reads wait for it, because it moves their snapshot. */
  #catchingUp: Promise<void> | undefined;

  constructor(
    operation: Operation,
    memory: { bytes: number },
    commit: Pick<Creation, 'session' | 'sequence'>,
  ) {
    this.#startedMs = operation.startedMs;
    this.#startRevision = operation.services.engine.account.revision;
    this.#memory = memory;
    this.#lacking = operation.lacking ?? [];
    const { services } = operation;
    const isRenewed =
      operation.client.region !== undefined && clusterVersionOf(services.engine.account) >= RENEWAL_VERSION;
    this.#renewedMs = isRenewed ? operation.startedMs : Infinity;
    const id = services.runtime.uuid();
    this.#tracksReads = services.engine.account.shards !== undefined;
    this.#admission = admissionOf(services, () => {
      this.#statement?.noteProgress();
      return this.#statement?.pause();
    });
    this.creations = new Creations(admitted(services, this.#admission), id, commit);
    this.#snapshot = new Snapshot(this.creations.services, {
      id,
      lifetimeMs: TRANSACTION_LIFETIME_MS,
      isExact: operation.nested('readConcern')?.value('level') === 'snapshot',
      lost: snapshotLost,
      ...(this.#lacking.length > 0 && { catchUp: (collection) => this.#catchUp(collection) }),
    });
    const path = firstPath(operation.body);
    this.#running = path && services.forwarder?.longRequests.begin(path);
    const written = operation.anchor ?? services.nextAttempts.decidedOf(commit.session, commit.sequence);
    const anchor = written ?? path;
    const home = anchor && services.forwarder?.homeOf(anchor);
    if (home !== undefined && decidesNow(home, services.engine.region))
      this.#anchor = written ? 'write' : 'read';
    this.#advise = (advice) => {
      const { nextAttempts, runtime } = services;
      if (path)
        nextAttempts.note(commit.session, commit.sequence, { first: path, ...advice }, runtime.nowMs());
    };
  }

  /** Gives a statement, or the commit, the services of this transaction. */
  adopt(operation: Operation): void {
    const isCommit = operation.name === 'commitTransaction';
    this.#statement = operation;
    this.renew(operation.startedMs);
    operation.transaction = this;
    const decided = isCommit && this.hasWritten() ? this.#decided : undefined;
    if (decided) markCommitDecided(operation, decided.path, decided.isSerial);
    operation.services = isCommit ? admitted(operation.services, this.#admission) : this.creations.services;
  }

  /** Makes a statement read from this transaction's snapshot. */
  enter(operation: Operation): Promise<void> {
    const path = writtenPath(operation.body);
    if (path !== undefined) {
      this.#requireHome(operation, path);
      this.#running?.add(path);
    }
    return this.#snapshot.enter(operation);
  }

  /** Call it for each document that a statement has read, or found absent by its key. */
  noteRead(place: DocumentPlace): void {
    if (this.#tracksReads) this.reserve(this.#footprint.noteRead(place));
  }

  async modify(
    operation: Operation,
    place: DocumentPlace,
    modification: Modification,
    known?: Buffer | 'new',
  ): Promise<void> {
    const { collection, key } = place;
    const catchingUp = this.#catchUp(collection);
    if (catchingUp !== undefined) await catchingUp;
    const isNew = known === 'new';
    const row = isNew ? undefined : (known ?? (await this.#read(operation, place)));
    const modifying = modification(row);
    const modified = isSteps(modifying) ? operation.budget.finish(modifying) : modifying;
    const [change, document] = modified instanceof Promise ? await modified : modified;
    this.noteRead(place);
    // Only a commit after a move compares fingerprints, so an account with one shard computes none. If that
    // account gains a shard meanwhile and the documents move, the commit fails as a conflict.
    const found = this.#tracksReads ? fingerprintOf(row) : undefined;
    if (change.kind === 'keep') {
      if (change.program === undefined) return;
      this.reserve(
        change.program.instructions.reduce((sum, { operand }) => sum + operand.length, key.id.length),
      );
      const updates = this.#idleUpdates.get(nameOf(place)) ?? [];
      updates.push({ ...place, change, found });
      this.#idleUpdates.set(nameOf(place), updates);
      return;
    }
    this.#firstWrite ??= place;
    requireOneCommit(operation.services, this.#firstWrite, place);
    // Cap the size: a document's JSON can be several times its BSON, and a transaction must be able to hold
    // any document.
    this.reserve(change.kind === 'put' ? Math.min(change.body.length, BSON_BYTES_MAX) : key.id.length);
    const result = this.#resultFor(operation, place);
    if (this.#idleUpdates.size > 0) await this.#stageIdleUpdates(operation, [nameOf(place)]);
    try {
      await this.#stage(operation, { collection, key, change: { result, ...change }, found }, isNew);
    } catch (error) {
      throw asDuplicateKey(error, operation.services.catalog.find(collection.path) ?? collection, document);
    }
  }

  async #read(operation: Operation, { collection, key }: DocumentPlace): Promise<Buffer | undefined> {
    const { rows, charge } = await this.#snapshot.readMany({ path: collection.path, keys: [key] });
    operation.charge += charge;
    return rows[0];
  }

  /** Change streams take the session and the order of the writes from the commit's retry record. */
  #resultFor(operation: Operation, { collection, key }: DocumentPlace): Buffer | undefined {
    const turns = this.#turns.take(collection.record.rid);
    const encode = () => encodeResult(doc({ lsid: operation.document('lsid'), turns }), key.partitionKey);
    if (turns !== undefined || key.partitionKey[0] !== undefined) return encode();
    this.#plainResult ??= encode();
    return this.#plainResult;
  }

  /**
   * Before the first use of a collection that has lagged: waits for the writes of the client's region, and
   * moves the snapshot forward to show them. That is a conflict if a collection in use has changed meanwhile.
   */
  #catchUp(collection: Collection): Promise<void> | undefined {
    const { rid } = collection.record;
    if (!this.#lacking.some(({ containerRid }) => containerRid === rid)) return this.#catchingUp;
    const positions = this.#lacking.filter(({ containerRid }) => containerRid === rid);
    this.#lacking = this.#lacking.filter(({ containerRid }) => containerRid !== rid);
    this.#advise({ awaited: [collection.path] });
    const catchUp = async (): Promise<void> => {
      const waitMs = this.#statement?.remainingMs ?? 0;
      if (!(await this.creations.services.forwarder?.reach(positions, waitMs)))
        throw new MongoError(
          'HostUnreachable',
          "The transaction's region lacks the client's earlier writes.",
        );
      this.requireActive();
      await this.#snapshot.advance(collection);
    };
    this.#catchingUp = this.#catchingUp?.then(catchUp) ?? catchUp();
    return this.#catchingUp;
  }

  /** Sends the transaction's next attempt to the collection's home, unless it needs this region too. */
  #requireHome(operation: Operation, path: ContainerPath): void {
    const { forwarder, engine, catalog } = operation.services;
    const home = forwarder?.homeOf(path);
    if (home === undefined) {
      this.#requireDecider(operation, path);
      return;
    }
    if (decidesNow(home, engine.region)) {
      this.#isAtHome = true;
      this.#decided ??= { path, isSerial: false };
      return;
    }
    // After a move, the other collections may have the same home again.
    const revision = catalog.findAny(path)?.record.term?.revision ?? 0;
    const hasMoved = home.awaited.length > 0 || revision > this.#startRevision;
    const { message } = otherHome(`${path.database}.${path.container}`, home.region, engine.region);
    if (this.#isAtHome && !hasMoved) throw new MongoError('OperationNotSupportedInTransaction', message);
    this.#advise({ decided: path, awaited: [path] });
    throw new MongoError('WriteConflict', `${message} Retry it in this session, and it runs there.`);
  }

  /**
   * Sends the next attempt to the decider, unless the collection merges or a home keeps the transaction here.
   * A home that it has only read does not keep a statement with a condition.
   */
  #requireDecider({ services, body }: Operation, path: ContainerPath): void {
    const { forwarder } = services;
    if (forwarder?.decidesConditions(path) !== true) return;
    const isKept = (): boolean =>
      this.#isAtHome ||
      this.#anchor === 'write' ||
      (this.#anchor === 'read' && reasonIn(services, body, path) === undefined);
    if (!forwarder.isNeeded({ path, isSerial: true })) {
      if (this.#decided?.isSerial !== true) this.#decided = { path, isSerial: true };
    } else if (isKept()) {
      // Only a commit that waits for a majority has an outcome that the home's successor can tell.
      this.#decided ??= { path, isSerial: false };
    } else {
      this.#advise({ decided: path, awaited: [path] });
      const name = `${path.database}.${path.container}`;
      throw new MongoError(
        'WriteConflict',
        `Another region decides transactions on '${name}'. Retry in this session, and it runs there.`,
      );
    }
  }

  async #stage({ services: { engine, runtime } }: Operation, write: Write, isNew = false): Promise<void> {
    const target = { transaction: this.#snapshot.id, isNew, ...write.collection.target(write.key) };
    const { isSkipped } = await engine.items.stage(target, write.change);
    if (isSkipped === true) return;
    this.#footprint.writes.push(write);
    this.#preparedMs = runtime.monotonicMs();
  }

  /**
   * Stages `#idleUpdates`. It drops those that cannot commit with the first write: a no-op must not make
   * the transaction fail.
   */
  async #stageIdleUpdates(operation: Operation, names: readonly string[]): Promise<void> {
    const updates = names.flatMap((name) => this.#idleUpdates.get(name) ?? []);
    for (const name of names) this.#idleUpdates.delete(name);
    for (const update of updates) {
      const first = this.#firstWrite ?? this.#footprint.writes[0] ?? update;
      if (mayCommitTogether(operation.services.engine, first, update)) await this.#stage(operation, update);
    }
  }

  /** Whether the transaction has written to `collection`, or to any collection if none is given. */
  hasWritten(collection?: Collection): boolean {
    return this.#footprint.writes.some(
      (one) => (collection ?? one.collection).record.rid === one.collection.record.rid,
    );
  }

  get isActive(): boolean {
    return this.#isActive;
  }

  requireActive(): void {
    if (!this.#isActive) throw noSuchTransaction();
  }

  /** Idempotent: a repeated commit gets the outcome of the first. See also `Operation.isUnconfirmed`. */
  commit(operation: Operation): Promise<void> {
    this.#commit =
      this.#commit?.catch(async (error: unknown) => {
        if (!isUndecided(error)) throw error;
        if (!(await settleCommit(operation, this.#startedMs))) throw noSuchTransaction();
      }) ?? this.#commitOnce(operation);
    return this.#commit.catch((error: unknown) => {
      if (!operation.isUnconfirmed) throw error;
    });
  }

  abort(): void {
    if (!this.#isActive) return;
    this.#deactivate();
    this.#release();
    this.creations.end(false);
  }

  /** Notes that its client's region still has the transaction. */
  renew(nowMs: number): void {
    this.#renewedMs = Math.max(this.#renewedMs, nowMs);
  }

  /** Aborts the transaction if it is too old or abandoned, or else renews its locks. Call it every 2 s. */
  expire(nowMs: number): void {
    if (nowMs - this.#startedMs > TRANSACTION_LIFETIME_MS || nowMs - this.#renewedMs > SILENCE_MS)
      this.abort();
    else if (this.hasWritten()) this.#snapshot.renew();
  }

  /** Counts memory that the transaction holds until it ends. */
  reserve(bytes: number): void {
    this.requireActive();
    this.#bytes += bytes;
    this.#memory.bytes += bytes;
    if (this.#bytes > BYTES_MAX || this.#memory.bytes > memoryCap('transactions'))
      throw new MongoError(
        'TransactionTooLarge',
        `A transaction may hold ${BYTES_MAX >> 20} MiB, ` +
          `and all of a region ${memoryCap('transactions') >> 20} MiB.`,
      );
  }

  async #commitOnce(operation: Operation): Promise<void> {
    this.requireActive();
    this.#deactivate();
    let mayHaveCommitted = false;
    try {
      if (this.#idleUpdates.size > 0)
        await this.#stageIdleUpdates(operation, [...this.#idleUpdates.keys()]).catch(asConflict);
      const preparing = this.creations.prepare(this.hasWritten());
      if (preparing !== undefined) await preparing;
      mayHaveCommitted = true;
      const staged = { snapshot: this.#snapshot, footprint: this.#footprint, hasShards: this.#tracksReads };
      await commitWrites({ ...staged, preparedMs: () => this.#preparedMs }, operation);
      if (operation.isUnconfirmed) throw new MongoError('HostUnreachable', 'No majority has the commit yet.');
    } catch (error) {
      mayHaveCommitted &&= !isRefused(error);
      throw error;
    } finally {
      this.#release();
      this.creations.end(mayHaveCommitted);
    }
  }

  /** Whether the shards that it has read opened their snapshots at different moments. */
  get isSkewed(): boolean {
    return this.#snapshot.isSkewed;
  }

  /**
   * Call it before each reply while `isSkewed`. The reads form one snapshot only if none of the documents
   * read has changed since.
   */
  async validate({ services: { engine } }: Operation): Promise<void> {
    if (!this.#tracksReads) throw skewedReads();
    const { required } = this.#snapshot;
    const ask = (request: ShardReads): Promise<unknown> =>
      engine.items.validateTransaction({ ...request, transaction: this.#snapshot.id, required });
    try {
      await Promise.all(this.#footprint.readsByShard().map(ask));
    } catch (error) {
      throw error instanceof DatabaseError ? skewedReads() : error;
    }
  }

  #release(): void {
    this.#statement = undefined;
    this.#running?.end();
    this.#snapshot.end();
    this.#footprint.clear();
  }

  #deactivate(): void {
    this.#isActive = false;
    this.#memory.bytes -= this.#bytes;
    this.#bytes = 0;
  }
}

/**
 * Turns any engine error into a WriteConflict. The commit has not been sent, so the client may retry the
 * transaction.
 */
function asConflict(error: unknown): never {
  throw error instanceof DatabaseError ? writeConflict() : error;
}

function isUndecided(error: unknown): boolean {
  if (error instanceof MongoError)
    return ['HostUnreachable', 'IncompleteTransactionHistory'].includes(error.codeName);
  return isEngineError(error, 'RequestTimeout', 'ServiceUnavailable', 'PartitionKeyRangeGone');
}

/** Whether the error of a commit shows that it has written nothing. */
function isRefused(error: unknown): boolean {
  return error instanceof MongoError
    ? error.codeName === 'WriteConflict'
    : isEngineError(error, 'PreconditionFailed');
}
