/**
 * A snapshot for transactions, snapshot sessions and `validate`: all reads see the data as of the first read.
 *
 * The shards keep the data of the snapshot, under its `id`. This class opens it in each shard that a read
 * needs (*enters* the shard), and sends the reads there. The snapshot is *lost* if a shard no longer has it,
 * or cannot show the same moment as the others although the client demands that (`isExact`).
 */
import { type AccountState, shardsOf } from '../../../account/index.ts';
import type { Items } from '../../../engine/index.ts';
import type { PartitionKey } from '../../../resource/index.ts';
import { type ShardsOptions, SnapshotShards } from '../../protocol/index.ts';
import type { MongoError } from '../bson/index.ts';
import type { Collection, Namespace } from '../catalog/collection.ts';
import { namespaceOf } from '../catalog/namespace.ts';
import { isEngineError } from '../error-reply.ts';
import type { Operation, Services } from '../operation.ts';
import { anchorsOf, hasMovedSince } from './placement.ts';
import { requireSameCollections } from './replaced-collections.ts';
import { companyOf } from './snapshot-company.ts';

export interface SnapshotOptions extends ShardsOptions {
  /** Whether the client has asked for the read concern `snapshot`. */
  readonly isExact: boolean;
  /** Creates the error that a read throws once a shard has lost the snapshot. */
  readonly lost: () => MongoError;
  /** Set if another region opened the snapshot: that region serves its reads. */
  readonly servedBy?: string;
  /** Each read of a collection first waits for this. */
  readonly catchUp?: (collection: Collection) => Promise<void> | undefined;
}

export class Snapshot implements Pick<Items, 'scan' | 'readMany'> {
  readonly id: string;
  readonly #services: Services;
  readonly #options: SnapshotOptions;
  readonly #shards: SnapshotShards;
  /** `#start` is the account state at the first read; `#rids` are the containers that were read since. */
  #start: AccountState | undefined;
  readonly #rids = new Set<string>();
  #isEnded = false;

  constructor(services: Services, options: SnapshotOptions) {
    this.id = options.id;
    this.#services = services;
    this.#options = options;
    this.#shards = new SnapshotShards(services, options, companyOf(services, options.isExact));
  }

  /** Whether reads have seen different moments in different shards. */
  get isSkewed(): boolean {
    return this.#shards.isSkewed;
  }

  /** See `SnapshotShards.required`. */
  get required(): SnapshotShards['required'] {
    return this.#shards.required;
  }

  /**
   * Makes the command read from this snapshot. The first command fixes the snapshot's moment, even if its
   * collection does not exist.
   */
  async enter(operation: Operation): Promise<void> {
    operation.snapshot = this;
    if (this.#start !== undefined) requireSameCollections(operation, this.#start);
    if (this.#shards.count > 0) return;
    const { catalog } = this.#services;
    const { database } = operation;
    const name = operation.value(operation.name);
    const named = typeof name === 'string' ? catalog.findAny(namespaceOf(database, name)) : undefined;
    const own = named?.view === undefined ? named : undefined;
    const first = own ?? catalog.list(database)[0];
    // The command may need only one shard of a collection that spans several.
    const keys = first && shardsOf(first.record).length > 1 ? [] : undefined;
    // Ignore an error from a collection that the command did not name: it may have been dropped meanwhile.
    if (first !== undefined)
      await this.#begin(first.path, keys).catch((error) => own && Promise.reject(error));
    // The snapshot may include a commit, and its new collections, from after the command began.
    await this.#services.provisionals.reveal(database);
  }

  readonly scan: Items['scan'] = (request) =>
    this.#read(request, request.partitionKey && [request.partitionKey], this.#services.engine.items.scan);

  readonly readMany: Items['readMany'] = (request) =>
    this.#read(
      request,
      request.keys.map(({ partitionKey }) => partitionKey),
      this.#services.engine.items.readMany,
    );

  /** See `SnapshotShards.advance`. */
  advance(collection: Collection): Promise<void> {
    return this.#shards.advance(anchorsOf(collection));
  }

  /** Renews the locks of the transaction that uses this snapshot. */
  renew(): void {
    this.#shards.renew();
  }

  /** See `SnapshotShards.end`. */
  end(freed?: ReadonlySet<number>): void {
    this.#isEnded = true;
    this.#shards.end(this.#hasMoved() ? undefined : freed);
  }

  async #read<Request extends { readonly path: Namespace }, Result>(
    request: Request,
    keys: readonly PartitionKey[] | undefined,
    read: (request: Request) => Promise<Result>,
  ): Promise<Result> {
    const { lost, servedBy, catchUp } = this.#options;
    const catchingUp = catchUp?.(this.#services.catalog.require(request.path));
    if (catchingUp !== undefined) await catchingUp;
    if (this.#isEnded) throw lost();
    await this.#begin(request.path, keys);
    try {
      return await read(Object.assign({}, request, { transaction: this.id, servedBy }));
    } catch (error) {
      throw isEngineError(error, 'PreconditionFailed') ? lost() : error;
    }
  }

  /** Enters the shards of these shard key values, or of the whole collection. */
  async #begin(path: Namespace, keys: readonly PartitionKey[] | undefined): Promise<void> {
    const { catalog, engine } = this.#services;
    const { isExact, lost, servedBy } = this.#options;
    if (servedBy !== undefined) return;
    const collection = catalog.require(path);
    const { rid } = collection.record;
    this.#start ??= engine.account;
    this.#rids.add(rid);
    const needed = anchorsOf(collection, keys);
    await this.#shards.enter(needed);
    if (this.#isEnded) this.#shards.end();
    // After a move, two shards may hold data that was written atomically, and their snapshots could show half
    // of it.
    if (this.#shards.count > 1 && this.#hasMoved()) throw lost();
    // A new collection may lie in a shard that had none when the snapshot was opened.
    const wasThere = rid in this.#start.containers;
    const agrees = (shard: number) => this.#shards.agreesWithFirst(shard);
    if (isExact && wasThere && ![...needed.keys()].every(agrees)) throw lost();
  }

  #hasMoved(): boolean {
    const [before, now] = [this.#start?.containers ?? {}, this.#services.engine.account.containers];
    return [...this.#rids].some((rid) => now[rid]?.partitions.some((one) => hasMovedSince(before[rid], one)));
  }
}
