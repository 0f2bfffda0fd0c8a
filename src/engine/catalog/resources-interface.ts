import type { ContainerRecord, DatabaseRecord } from '../../account/index.ts';
import type { JsonObject } from '../../base/index.ts';
import type { IndexFigures } from '../../index/index.ts';
import type { ContainerModel, Filter, Model, Throughput } from '../../resource/index.ts';
import type { MissingIndexes, QuerySpec } from '../../sql/index.ts';
import type { ContainerPath, ContainerUsage } from '../messages.ts';

/** Metadata as the SQL protocol shows it: complete resources with `_rid`, `_self`, `_etag`, `_ts`. */
export interface Resources {
  listDatabases(): JsonObject[];
  readDatabase(database: string): JsonObject;
  createDatabase(body: JsonObject, throughput: Throughput | undefined, model?: Model): Promise<JsonObject>;
  /** Replaces the database's model. */
  replaceDatabase(database: string, model: Model, ifMatch?: string): Promise<JsonObject>;
  /** The record, with its model and etag. @throws `NotFound` */
  databaseOf(database: string): DatabaseRecord;
  /** `ifEmpty`: fails with `PreconditionFailed` if the database has a container. */
  deleteDatabase(database: string, ifMatch?: string, ifEmpty?: boolean): Promise<void>;
  /**
   * @throws DatabaseError `PreconditionFailed` if another API has a container in it.
   */
  dropMongoDatabase(database: string): Promise<void>;
  listContainers(database: string): JsonObject[];
  readContainer(path: ContainerPath): JsonObject;
  /** With a model, the body may omit the partition key: the container is then one logical partition. */
  createContainer(
    database: string,
    body: JsonObject,
    throughput: Throughput | undefined,
    model?: ContainerModel,
  ): Promise<JsonObject>;
  /** Keeps the container's model unless `model` is given. @throws UniqueViolation of a new unique key. */
  replaceContainer(
    path: ContainerPath,
    body: JsonObject,
    ifMatch?: string,
    model?: ContainerModel,
  ): Promise<JsonObject>;
  /** From now on, the time to live of the container's items counts from their `_ts`; see `isRestored`. */
  acceptCopies(path: ContainerPath): Promise<void>;
  /**
   * Gives a container another id, and deletes the containers `deletedRids` in the same step. For a copy,
   * `filledBy` is the only region that has written to it.
   */
  renameContainer(rid: string, id: string, deletedRids: readonly string[], filledBy?: string): Promise<void>;
  /** Replaces a container by an empty one with a new rid. */
  truncateContainer(path: ContainerPath): Promise<void>;
  /**
   * A MongoDB collection or view is kept a while for its change streams. Few of them report a `view`, and
   * none a collection that was `unseen` by clients.
   */
  deleteContainer(path: ContainerPath, ifMatch?: string, kind?: 'view' | 'unseen'): Promise<void>;
  /** Defers the final deletion of a dropped MongoDB collection. A read region may call this too. */
  keepDropped(containerRid: string): Promise<void>;
  listPartitionKeyRanges(path: ContainerPath): JsonObject[];
  listOffers(): JsonObject[];
  readOffer(rid: string): JsonObject;
  /** With `migrateTo`, the offer keeps its rate if it can, and the body's is ignored. */
  replaceOffer(
    rid: string,
    body: JsonObject,
    ifMatch?: string,
    migrateTo?: Throughput['kind'],
  ): Promise<JsonObject>;
  /**
   * Resolves a database to its rid, for request signing and `x-ms-content-path`.
   *
   * @throws `OwnerNotFound` / `NotFound`.
   */
  databaseRid(database: string): string;
  /** The partition key definition, for query plans. */
  containerOf(path: ContainerPath): ContainerRecord;
  /** The indexes that a query or a scan's filter lacks; none if the query or the path is not valid. */
  missingIndexes(path: ContainerPath, query: QuerySpec | Filter): MissingIndexes;
  /** The usage of a container, or of one of its ranges. */
  usage(path: ContainerPath, rangeId?: string): ContainerUsage | Promise<ContainerUsage>;
  /** The size and use in this region of each index of the container's policy. */
  indexFigures(path: ContainerPath): Promise<IndexFigures[]>;
}
