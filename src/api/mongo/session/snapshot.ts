/** Reads that see the state at the first of them. */
import { type AccountState, shardsOf } from '../../../account/index.ts';
import type { Items } from '../../../engine/index.ts';
import type { PartitionKey } from '../../../resource/index.ts';
import type { MongoError } from '../bson/index.ts';
import type { Namespace } from '../catalog/collection.ts';
import { namespaceOf } from '../catalog/namespace.ts';
import { isEngineError } from '../error-reply.ts';
import type { Operation, Services } from '../operation.ts';
import { anchorsOf, hasMovedSince } from './placement.ts';
import { requireSameCollections } from './replaced-collections.ts';
import { type ShardsOptions, SnapshotShards } from './snapshot-shards.ts';

export interface SnapshotOptions extends ShardsOptions {
  /** The error of a read once a shard has lost the snapshot. */
  readonly lost: () => MongoError;
  /** The other region that has begun the snapshot, and serves its reads. */
  readonly servedBy?: string;
}

export class Snapshot implements Pick<Items, 'scan' | 'readMany'> {
  readonly id: string;
  readonly #services: Services;
  readonly #options: SnapshotOptions;
  readonly #shards: SnapshotShards;
  /** The account at the first read, and the containers that were read since. */
  #start: AccountState | undefined;
  readonly #rids = new Set<string>();
  #isEnded = false;

  constructor(services: Services, options: SnapshotOptions) {
    this.id = options.id;
    this.#services = services;
    this.#options = options;
    this.#shards = new SnapshotShards(services, options);
  }

  /** Whether reads have seen different moments in different shards. */
  get isSkewed(): boolean {
    return this.#shards.isSkewed;
  }

  /** Makes the command read from here. The first one fixes the state, even if its collection is missing. */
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
    // The other collection may be dropped meanwhile.
    if (first !== undefined)
      await this.#begin(first.path, keys).catch((error) => own && Promise.reject(error));
    // The snapshot may have a commit that came after the command began.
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

  /** Keeps the locks of the transaction that reads here. */
  renew(): void {
    this.#shards.renew();
  }

  end(): void {
    this.#isEnded = true;
    this.#shards.end();
  }

  async #read<Request extends { readonly path: Namespace }, Result>(
    request: Request,
    keys: readonly PartitionKey[] | undefined,
    read: (request: Request) => Promise<Result>,
  ): Promise<Result> {
    const { lost, servedBy } = this.#options;
    if (this.#isEnded) throw lost();
    await this.#begin(request.path, keys);
    try {
      return await read({ ...request, transaction: this.id, servedBy });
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
    // Collections that are read in two shards only because of a move may have been written together.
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
