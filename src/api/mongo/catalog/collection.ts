/** A collection is a container whose model holds its options and index specifications. */
import { createHash } from 'node:crypto';
import type { ContainerRecord } from '../../../account/index.ts';
import { type JsonObject, plainScalar } from '../../../base/index.ts';
import type { ModifyTarget, RetryKey } from '../../../engine/index.ts';
import type { PartitionKey } from '../../../resource/index.ts';
import {
  Binary,
  type Doc,
  decodeDocument,
  doc,
  encodeDocument,
  isDoc,
  itemIdOf,
  jsonOf,
  keyOf,
  type MaybeValue,
  MongoError,
} from '../bson/index.ts';
import { Fields } from '../fields.ts';
import { type DefinitionChange, decodeHistory } from './definition-change.ts';
import { ID_INDEX, type Index, parseIndex } from './index-definition.ts';
import { collectionNameOf, type Namespace } from './namespace.ts';
import { type TimeSeries, timeSeriesOf } from './time-series.ts';

export { type Namespace, nameOf } from './namespace.ts';

export interface DocumentKey {
  readonly partitionKey: PartitionKey;
  readonly id: string;
}

export interface Schema {
  /** As `listCollections` shows them: validator, collation and so on. */
  readonly options: Doc;
  readonly indexes: readonly Index[];
  readonly shardKey: string | undefined;
  /**
   * The catalog sets `createdMs` and `history`. An older definition has `createdMs` only after a schema
   * change.
   */
  readonly createdMs?: number;
  readonly history?: readonly DefinitionChange[];
  /** Set while the collection is provisional; see session/provisionals.ts. */
  readonly creation?: Creation | undefined;
}

/** The transaction that created a provisional collection, and the stage of its commit. */
export interface Creation {
  /** Names the transaction and the process that runs it. */
  readonly owner: string;
  /** `session` and `sequence` form the key of the retry record that the transaction's commit stores. */
  readonly session: string;
  readonly sequence: number;
  /**
   * `writing`: the collection is committed if and only if the transaction's writes commit. `committed`: the
   * transaction has no writes, and has begun to commit.
   */
  readonly stage: 'open' | 'writing' | 'committed';
}

/** The limits of a capped collection. */
export interface Cap {
  /** Total BSON size. */
  readonly bytes: number;
  readonly count: number;
}

export interface ViewDefinition {
  readonly viewOn: string;
  readonly pipeline: readonly Doc[];
}

export const DEFAULT_SCHEMA: Schema = { options: new Map(), indexes: [ID_INDEX], shardKey: undefined };
export const UNSHARDED: PartitionKey = [undefined];

/** Stored as BSON, because validators and key patterns depend on types and field order. */
export function encodeSchema(schema: Schema): JsonObject {
  const { options, indexes, shardKey, createdMs, history = [], creation } = schema;
  const stored = doc({ options, indexes: indexes.map(({ spec }) => spec), shardKey, createdMs });
  if (history.length > 0)
    stored.set(
      'history',
      history.map((change) => doc({ ...change })),
    );
  // Makes a region load this API at once, so that it deletes expired and excess documents before a client
  // connects.
  const hasTtlIndex =
    options.has('capped') ||
    options.has('expireAfterSeconds') ||
    indexes.some(({ expireAfterSeconds }) => expireAfterSeconds !== undefined);
  return {
    bson: encodeDocument(stored).toString('base64'),
    hasTtlIndex,
    ...(creation && { creation: { ...creation } }),
  };
}

/** A text that changes with the options, indexes or shard key. */
export const schemaTextOf = ({ options, indexes, shardKey }: Schema): string =>
  keyOf([options, indexes.map(({ spec }) => spec), shardKey ?? null]);

export function viewDefinitionOf(options: Doc): ViewDefinition | undefined {
  const fields = new Fields('options', options);
  const viewOn = fields.string('viewOn');
  return viewOn === undefined ? undefined : { viewOn, pipeline: fields.documents('pipeline') ?? [] };
}

/** One immutable revision of a collection's definition. */
export class Collection implements Schema {
  readonly path: Namespace;
  readonly record: ContainerRecord;
  readonly options: Doc;
  readonly indexes: readonly Index[];
  readonly shardKey: string | undefined;
  readonly createdMs: number;
  readonly history: readonly DefinitionChange[];
  readonly creation: Creation | undefined;
  readonly collation: Doc | undefined;
  readonly textIndex: Index | undefined;
  readonly view: ViewDefinition | undefined;
  readonly cap: Cap | undefined;
  readonly timeSeries: TimeSeries | undefined;
  /** For a time series or clustered collection: documents expire this long after the date in `field`. */
  readonly expiry: { readonly field: string; readonly seconds: number } | undefined;
  #uuid: Binary | undefined;

  constructor(path: Namespace, record: ContainerRecord) {
    this.path = path;
    this.record = record;
    const bytes = Buffer.from(String(record.definition.model?.schema?.bson), 'base64');
    const stored = new Fields('schema', decodeDocument(bytes));
    this.options = stored.document('options') ?? new Map();
    this.indexes = (stored.documents('indexes') ?? []).map(parseIndex);
    this.shardKey = stored.string('shardKey');
    this.createdMs = stored.count('createdMs') ?? record.ts * 1000;
    this.history = decodeHistory(stored.documents('history') ?? []);
    this.creation = record.definition.model?.schema?.creation as Creation | undefined;
    this.collation = stored.nested('options')?.document('collation');
    this.textIndex = this.indexes.find(({ weights }) => weights !== undefined);
    const options = new Fields('options', this.options);
    const [size, seconds] = [options.count('size'), options.count('expireAfterSeconds')];
    const series = options.nested('timeseries');
    this.view = viewDefinitionOf(this.options);
    this.cap = size === undefined ? undefined : { bytes: size, count: options.count('max') ?? Infinity };
    this.timeSeries = series && timeSeriesOf(series);
    this.expiry = seconds === undefined ? undefined : { field: this.timeSeries?.timeField ?? '_id', seconds };
  }

  /** The collection's name as clients see it. */
  get name(): string {
    return collectionNameOf(this.path.container);
  }

  /** When the collection was created, or its definition last changed. */
  get changedMs(): number {
    return this.history.at(-1)?.timeMs ?? this.createdMs;
  }

  get uuid(): Binary {
    this.#uuid ??= new Binary(createHash('md5').update(this.record.rid).digest(), 4);
    return this.#uuid;
  }

  /** Undefined if the value cannot be a shard key. A missing shard key differs from null. */
  partitionKeyFor(value: MaybeValue): PartitionKey | undefined {
    if (this.shardKey === undefined || value === undefined) return UNSHARDED;
    const scalar = plainScalar(jsonOf(value));
    return scalar === undefined ? undefined : [scalar];
  }

  /** The value at the shard key's path, or the first array on that path. */
  shardValueOf(document: Doc): MaybeValue {
    if (this.shardKey === undefined) return undefined;
    let value: MaybeValue = document;
    for (const part of this.shardKey.split('.')) {
      if (!Array.isArray(value)) value = isDoc(value) ? value.get(part) : undefined;
    }
    return value;
  }

  keyOf(document: Doc): DocumentKey {
    const partitionKey = this.partitionKeyFor(this.shardValueOf(document));
    if (partitionKey === undefined)
      throw new MongoError('ShardKeyNotFound', `The shard key ${this.shardKey} must hold a scalar value`);
    return { partitionKey, id: itemIdOf(document.get('_id') ?? null) };
  }

  target({ partitionKey, id }: DocumentKey, retry?: RetryKey): ModifyTarget {
    return { path: this.path, partitionKey, id, intendedContainerRid: this.record.rid, retry };
  }
}
