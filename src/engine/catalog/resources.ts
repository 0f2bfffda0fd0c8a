/** Databases, containers, ranges and offers as clients see them, and the commands that change them. */

import {
  type AccountState,
  accessOf,
  bucketsField,
  type Command,
  type CommandResult,
  type ContainerRecord,
  type DatabaseRecord,
  type Directory,
  demandProvisioned,
  demandWriteRole,
  isHiddenDatabase,
  keepsDroppedViews,
  rangeById,
  rangesOf,
  secondaryIndexFields,
  writeRegionFor,
} from '../../account/index.ts';
import { isJsonObject, type JsonObject } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { IndexFigures } from '../../index/index.ts';
import { conversionPercent } from '../../partition/index.ts';
import {
  type ContainerModel,
  checkReplacement,
  checkResourceId,
  childRid,
  childSelfLink,
  containerBody,
  type Filter,
  type Model,
  migratedThroughput,
  normalizeContainer,
  parseBuckets,
  refuseIgnoredSettings,
  selfLink,
  type Throughput,
  throughputOfOffer,
  traitsOf,
} from '../../resource/index.ts';
import type { Runtime } from '../../runtime/index.ts';
import { type MissingIndexes, projectedPaths, type QuerySpec } from '../../sql/index.ts';
import type { ContainerPath, ContainerUsage } from '../messages.ts';
import { computedPropertiesOf } from './container-handle.ts';
import type { Containers } from './containers.ts';
import { indexFigures, type Sampling } from './index-figures.ts';
import { missingIndexes } from './missing-indexes.ts';
import { findOffer, offerBody } from './offers.ts';
import { ownerNotFound, type RegionPartitions } from './region-partitions.ts';
import type { Resources } from './resources-interface.ts';
import { type ProposalOptions, withUniqueKeys } from './unique-key-proposal.ts';

export interface ResourcesOptions extends ProposalOptions, Sampling {
  readonly runtime: Runtime;
  /** The region that this engine serves. */
  readonly region: string;
  readonly directory: Directory;
  readonly containers: Containers;
  readonly partitions: Pick<RegionPartitions, 'openAll' | 'servingOf'>;
}

export function createResources(options: ResourcesOptions): Resources {
  return new AccountResources(options);
}

class AccountResources implements Resources {
  readonly #runtime: Runtime;
  readonly #region: string;
  readonly #directory: Directory;
  readonly #containers: Containers;
  readonly #partitions: ResourcesOptions['partitions'];
  readonly #sampling: Sampling;
  readonly #proposing: ProposalOptions;

  constructor(options: ResourcesOptions) {
    this.#runtime = options.runtime;
    this.#region = options.region;
    this.#directory = options.directory;
    this.#containers = options.containers;
    this.#sampling = options;
    this.#partitions = options.partitions;
    this.#proposing = options;
  }

  #resourceOf(record: ContainerRecord): JsonObject {
    const reading = { state: this.#state, nowMs: this.#runtime.nowMs(), region: this.#region };
    return containerResource(record, secondaryIndexFields(record, reading));
  }

  get #state(): AccountState {
    return this.#directory.state;
  }

  /**
   * A change of metadata is a write, so it needs a write region. Only the Table API may make one in any
   * region.
   */
  async #execute<C extends Command>(command: C, model?: Pick<Model, 'api'>): Promise<CommandResult<C>> {
    const region = traitsOf(model).forwardsCatalogChanges
      ? writeRegionFor(this.#state, this.#region)
      : this.#region;
    demandWriteRole(this.#state, region);
    return this.#directory.execute(command);
  }

  // --- databases ---------------------------------------------------------------------------------------

  listDatabases(): JsonObject[] {
    return Object.values(this.#state.databases)
      .filter(({ rid }) => !isHiddenDatabase(rid))
      .map(databaseBody);
  }

  readDatabase(database: string): JsonObject {
    return databaseBody(this.#containers.database(database));
  }

  async createDatabase(
    body: JsonObject,
    throughput: Throughput | undefined,
    model?: Model,
  ): Promise<JsonObject> {
    const id = checkResourceId(body.id);
    return databaseBody(
      await this.#execute(
        {
          kind: 'createDatabase',
          id,
          model,
          throughput,
          timeMs: this.#runtime.nowMs(),
        },
        model,
      ),
    );
  }

  async replaceDatabase(database: string, model: Model, ifMatch?: string): Promise<JsonObject> {
    const { rid } = this.#containers.database(database);
    const timeMs = this.#runtime.nowMs();
    return databaseBody(await this.#execute({ kind: 'replaceDatabase', rid, model, ifMatch, timeMs }));
  }

  databaseOf(database: string): DatabaseRecord {
    return this.#containers.database(database);
  }

  async deleteDatabase(database: string, ifMatch?: string, ifEmpty?: boolean): Promise<void> {
    const { rid } = this.#containers.database(database);
    await this.#execute({ kind: 'deleteDatabase', rid, ifMatch, ifEmpty, timeMs: this.#runtime.nowMs() });
  }

  async dropMongoDatabase(database: string): Promise<void> {
    const { rid } = this.#containers.database(database);
    await this.#execute({ kind: 'deleteDatabase', rid, isMongoDrop: true, timeMs: this.#runtime.nowMs() });
  }

  databaseRid(database: string): string {
    return this.#containers.database(database).rid;
  }

  // --- containers --------------------------------------------------------------------------------------

  listContainers(database: string): JsonObject[] {
    const { rid } = this.#owner(database);
    return this.#directory.containersOf(rid).map((record) => this.#resourceOf(record));
  }

  readContainer(path: ContainerPath): JsonObject {
    return this.#resourceOf(this.#containers.container(path));
  }

  missingIndexes(path: ContainerPath, query: QuerySpec | Filter): MissingIndexes {
    return missingIndexes({ containers: this.#containers, runtime: this.#runtime }, path, query);
  }

  containerOf(path: ContainerPath): ContainerRecord {
    return this.#containers.owner(path).record;
  }

  async createContainer(
    database: string,
    body: JsonObject,
    throughput: Throughput | undefined,
    model?: ContainerModel,
  ): Promise<JsonObject> {
    const { rid: databaseRid } = this.#owner(database);
    const definition = normalizeContainer(body, {
      model,
      encryptionKeyIds: keyIdsOf(this.#state, databaseRid),
      allowMissingKey: model !== undefined,
    });
    refuseIgnoredSettings(body);
    if (definition.secondaryIndex !== undefined) projectedPaths(definition.secondaryIndex.query);
    computedPropertiesOf(definition);
    const timeMs = this.#runtime.nowMs();
    const record = await this.#execute(
      {
        kind: 'createContainer',
        databaseRid,
        definition,
        throughput,
        timeMs,
      },
      model,
    );
    // Open the partitions first, so that the client can use the container as soon as it has the response.
    await this.#partitions.openAll(record, () => this.#containers.policiesNow(record));
    return this.#resourceOf(record);
  }

  async replaceContainer(
    path: ContainerPath,
    body: JsonObject,
    ifMatch?: string,
    model?: ContainerModel,
  ): Promise<JsonObject> {
    const old = this.#containers.container(path);
    const definition = normalizeContainer(body, {
      model,
      encryptionKeyIds: keyIdsOf(this.#state, old.databaseRid),
      previous: old.definition,
    });
    checkReplacement(old.definition, definition);
    refuseIgnoredSettings(body, this.#resourceOf(old));
    computedPropertiesOf(definition);
    const timeMs = this.#runtime.nowMs();
    demandWriteRole(this.#state, this.#region);
    return withUniqueKeys(this.#proposing, old, model?.uniqueKeys ?? [], async () => {
      const record = await this.#execute({
        kind: 'replaceContainer',
        rid: old.rid,
        definition,
        ifMatch,
        timeMs,
      });
      // Start reindexing before the response, so that a client that reads the new policy sees its progress.
      await this.#partitions.openAll(record, () => this.#containers.policiesNow(record));
      return this.#resourceOf(record);
    });
  }

  async acceptCopies(path: ContainerPath): Promise<void> {
    const { rid, etag: ifMatch, definition: old } = this.#containers.container(path);
    if (old.holdsCopies) return;
    const definition = { ...old, holdsCopies: true } as const;
    await this.#execute({
      kind: 'replaceContainer',
      rid,
      definition,
      ifMatch,
      timeMs: this.#runtime.nowMs(),
    });
  }

  async renameContainer(
    rid: string,
    id: string,
    deletedRids: readonly string[],
    filledBy?: string,
  ): Promise<void> {
    const timeMs = this.#runtime.nowMs();
    await this.#execute({ kind: 'renameContainer', rid, id, deletedRids, filledBy, timeMs });
  }

  async truncateContainer(path: ContainerPath): Promise<void> {
    const { rid } = this.#containers.container(path);
    await this.#execute({ kind: 'truncateContainer', rid, timeMs: this.#runtime.nowMs() });
  }

  async deleteContainer(path: ContainerPath, ifMatch?: string, kind?: 'view' | 'unseen'): Promise<void> {
    const { rid, definition } = this.#containers.container(path);
    const isView = kind === 'view';
    const isKept = isView ? keepsDroppedViews(this.#state) : kind !== 'unseen';
    const timeMs = isKept ? this.#runtime.nowMs() : undefined;
    const command = { kind: 'deleteContainer', rid, ifMatch, timeMs, ...(isView && { isView }) } as const;
    await this.#execute(command, definition.model);
  }

  keepDropped(containerRid: string): Promise<void> {
    return this.#directory.execute({ kind: 'keepDropped', containerRid, timeMs: this.#runtime.nowMs() });
  }

  listPartitionKeyRanges(path: ContainerPath): JsonObject[] {
    const { record } = this.#containers.owner(path);
    const self = selfLink(record.rid);
    const ranges = rangesOf(record);
    return ranges.map(({ id, range, parents }) => {
      const rid = childRid('partitionKeyRange', record.rid, Number(id) + 1);
      return {
        _rid: rid,
        id,
        _etag: record.etag,
        minInclusive: range.min,
        maxExclusive: range.max,
        ridPrefix: Number(id),
        _self: childSelfLink('partitionKeyRange', self, rid),
        throughputFraction: 1 / ranges.length,
        status: 'online',
        parents: [...parents],
        _ts: record.ts,
      };
    });
  }

  usage(path: ContainerPath, rangeId?: string): ContainerUsage {
    const { record, indexer } = this.#containers.owner(path);
    let itemCount = 0;
    let itemBytes = 0;
    let indexPercent = 100;
    const { partitions } = rangeId === undefined ? record : rangeById(record, rangeId);
    for (const partition of this.#partitions.servingOf({ ...record, partitions })) {
      itemCount += partition.applied.usage.itemCount;
      itemBytes += partition.applied.usage.itemBytes;
      // A partition gets its indexer shortly after the region has learned of a new definition.
      const isCurrent = partition.indexes.indexer.rules === indexer.rules;
      indexPercent = Math.min(indexPercent, isCurrent ? conversionPercent(partition) : 0);
    }
    return { itemCount, itemBytes, indexPercent };
  }

  async indexFigures(path: ContainerPath): Promise<IndexFigures[]> {
    const handle = this.#containers.owner(path);
    return indexFigures(this.#sampling, handle, [...this.#partitions.servingOf(handle.record)]);
  }

  #owner(database: string): DatabaseRecord {
    const record = this.#directory.findDatabase(database);
    if (record === undefined || isHiddenDatabase(record.rid)) throw ownerNotFound();
    return record;
  }

  // --- offers ------------------------------------------------------------------------------------------

  listOffers(): JsonObject[] {
    demandProvisioned(this.#state);
    return Object.values(this.#state.offers).map((offer) => offerBody(this.#state, offer));
  }

  readOffer(rid: string): JsonObject {
    demandProvisioned(this.#state);
    return offerBody(this.#state, findOffer(this.#state, rid));
  }

  async replaceOffer(
    rid: string,
    body: JsonObject,
    ifMatch?: string,
    migrateTo?: Throughput['kind'],
  ): Promise<JsonObject> {
    demandProvisioned(this.#state);
    const offer = findOffer(this.#state, rid);
    if (body._rid !== undefined && body._rid !== offer.rid) {
      throw new DatabaseError(
        'BadRequest',
        'The rid in the body of the offer does not match the rid in the path.',
      );
    }
    const throughput =
      migrateTo === undefined
        ? throughputOfOffer(body)
        : migratedThroughput(offer.throughput, migrateTo, offer.maxThroughputEverProvisioned);
    // The account directory checks the buckets too, but that of an older release would drop them in silence.
    const buckets = bucketsField(
      this.#state,
      offer,
      parseBuckets(isJsonObject(body.content) ? body.content : {}),
    );
    const change = { rid: offer.rid, throughput, ...buckets, ifMatch, timeMs: this.#runtime.nowMs() };
    const record = await this.#execute({ kind: 'replaceOffer', ...change });
    return offerBody(this.#state, record);
  }
}

function databaseBody(database: DatabaseRecord): JsonObject {
  const { id, rid, etag, ts } = database;
  return { id, _rid: rid, _self: selfLink(rid), _etag: etag, _colls: 'colls/', _users: 'users/', _ts: ts };
}

function containerResource(record: ContainerRecord, indexFields: JsonObject): JsonObject {
  return {
    ...containerBody(record.definition),
    ...indexFields,
    _rid: record.rid,
    _ts: record.ts,
    _self: selfLink(record.rid),
    _etag: record.etag,
    _docs: 'docs/',
    _sprocs: 'sprocs/',
    _triggers: 'triggers/',
    _udfs: 'udfs/',
    _conflicts: 'conflicts/',
  };
}

function keyIdsOf(state: AccountState, databaseRid: string): ReadonlySet<string> {
  return new Set(accessOf(state, databaseRid, 'clientencryptionkeys').map(({ id }) => id));
}
