/** Reads that see one state of each shard: that of the first read in it. */
import { type AccountState, type ContainerRecord, shardsOf } from '../../../account/index.ts';
import type { Items } from '../../../engine/index.ts';
import { DatabaseError } from '../../../errors/index.ts';
import type { MongoError } from '../bson/index.ts';
import type { Collection, Namespace } from '../catalog/collection.ts';
import { namespaceOf } from '../catalog/namespace.ts';
import { isEngineError } from '../error-reply.ts';
import type { Operation, Services } from '../operation.ts';
import { requireSameCollections } from './replaced-collections.ts';

export interface SnapshotOptions {
  /** The id of the engine's open transaction. */
  readonly id: string;
  readonly lifetimeMs: number;
  /** The error of a read once a shard has lost the snapshot. */
  readonly lost: () => MongoError;
  /** The other region that has begun the snapshot, and serves its reads. */
  readonly servedBy?: string;
}

/** All ranges of a collection are in one shard. */
export function shardOfCollection({ record }: Pick<Collection, 'record'>): number {
  return shardsOf(record)[0] ?? 0;
}

export function moveCountOf(record: ContainerRecord | undefined): number {
  return record?.partitions[0]?.formerLineages?.length ?? 0;
}

export class Snapshot implements Pick<Items, 'scan' | 'readMany'> {
  readonly id: string;
  readonly #services: Services;
  readonly #options: SnapshotOptions;
  readonly #shards = new Map<number, { readonly path: Namespace; readonly begun: Promise<unknown> }>();
  /** The account at the first read, and the containers that were read since. */
  #start: AccountState | undefined;
  readonly #rids = new Set<string>();
  #isEnded = false;

  constructor(services: Services, options: SnapshotOptions) {
    this.id = options.id;
    this.#services = services;
    this.#options = options;
  }

  /** Makes the command read from here. The first one fixes the state, even if its collection is missing. */
  async enter(operation: Operation): Promise<void> {
    operation.snapshot = this;
    if (this.#start !== undefined) requireSameCollections(operation, this.#start);
    if (this.#shards.size > 0) return;
    const { catalog } = this.#services;
    const { database } = operation;
    const name = operation.value(operation.name);
    const named = typeof name === 'string' ? catalog.findAny(namespaceOf(database, name)) : undefined;
    const own = named?.view === undefined ? named : undefined;
    const path = (own ?? catalog.list(database)[0])?.path;
    // The other collection may be dropped meanwhile.
    if (path !== undefined) await this.#begin(path).catch((error) => own && Promise.reject(error));
    // The snapshot may have a commit that came after the command began.
    await this.#services.provisionals.reveal(database);
  }

  readonly scan: Items['scan'] = (request) => this.#read(request, this.#services.engine.items.scan);

  readonly readMany: Items['readMany'] = (request) =>
    this.#read(request, this.#services.engine.items.readMany);

  /** Frees the snapshot in its shards. One that does not hear of it forgets it after its lifetime. */
  end(): void {
    this.#isEnded = true;
    const { engine, onFault } = this.#services;
    for (const [shard, { path, begun }] of this.#shards)
      begun
        .then(() => engine.items.endTransaction({ path, shard, transaction: this.id }))
        .catch((error: unknown) => error instanceof DatabaseError || onFault(error));
    this.#shards.clear();
  }

  async #read<Request extends { readonly path: Namespace }, Result>(
    request: Request,
    read: (request: Request) => Promise<Result>,
  ): Promise<Result> {
    const { lost, servedBy } = this.#options;
    if (this.#isEnded) throw lost();
    await this.#begin(request.path);
    try {
      return await read({ ...request, transaction: this.id, servedBy });
    } catch (error) {
      throw isEngineError(error, 'PreconditionFailed') ? lost() : error;
    }
  }

  async #begin(path: Namespace): Promise<void> {
    const { catalog, engine } = this.#services;
    const { lifetimeMs, servedBy } = this.#options;
    if (servedBy !== undefined) return;
    const collection = catalog.require(path);
    const shard = shardOfCollection(collection);
    this.#start ??= engine.account;
    this.#rids.add(collection.record.rid);
    let known = this.#shards.get(shard);
    if (known === undefined) {
      known = { path, begun: engine.items.beginTransaction({ path, transaction: this.id, lifetimeMs }) };
      this.#shards.set(shard, known);
      known.begun.catch(() => this.#shards.delete(shard));
    }
    await known.begun;
    // Collections that are read in two shards only because of a move may have been written together.
    if (this.#shards.size > 1 && this.#hasMoved()) throw this.#options.lost();
  }

  #hasMoved(): boolean {
    const [before, now] = [this.#start?.containers ?? {}, this.#services.engine.account.containers];
    return [...this.#rids].some((rid) => moveCountOf(before[rid]) !== moveCountOf(now[rid]));
  }
}
