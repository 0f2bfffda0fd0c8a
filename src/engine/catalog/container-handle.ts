import type { ContainerRecord, DatabaseRecord, PartitionRecord } from '../../account/index.ts';
import { type AccountState, isHiddenDatabase, isInShard } from '../../account/index.ts';
import { isJsonObject, isSharedDouble, type Json, parseWithLongs } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { compileIndexingPolicy, type Indexer, parseIndexPath, TermCounter } from '../../index/index.ts';
import { withComputed, withDerivedTokens } from '../../partition/index.ts';
import {
  type ContainerDefinition,
  derivedTokenColumns,
  type EffectivePartitionKey,
  type EpkRange,
  effectivePartitionKey,
  type IndexingPolicy,
  type KeyColumn,
  type KeyspaceTypes,
  MODEL_ID_BYTES_MAX,
  type PartitionKey,
  partitionKeyRange,
  type ReadItem,
  requireKey,
  type SearchPolicies,
  searchPolicies,
  selfLink,
  splitPath,
  TOKEN_PROPERTY,
  type TokenSchema,
  tokenAdder,
  traitsOf,
  type WantedMembers,
  wantedMembers,
} from '../../resource/index.ts';
import {
  type ComputedProperties,
  type ComputedProperty,
  compileComputedProperties,
} from '../../sql/index.ts';
import { imitatesAzure, refusesStrictly, type StrictContext } from '../strict-refusals.ts';
import { IndexUse } from './index-use.ts';
import { hasDefaultPolicy } from './merge-policy.ts';

/** A container prepared for requests: caches what each request would otherwise derive from the definition. */
export interface ContainerHandle {
  readonly record: ContainerRecord;
  readonly database: DatabaseRecord;
  /** `dbs/d/colls/c` */
  readonly path: string;
  /** The container's `_self`, which is the prefix of its items' `_self`. */
  readonly selfLink: string;
  readonly keyPaths: readonly (readonly string[])[];
  /** The path of the number that ranks concurrent writes; undefined if the hybrid time ranks them. */
  readonly priorityPath: readonly string[] | undefined;
  /** Call it for a write with an invalid `ttl`. Returns whether to refuse that write. */
  readonly refusesInvalidTtl: () => boolean;
  /**
   * The properties that a write extracts from its item's text: `id`, `ttl`, the partition key and the
   * priority.
   */
  readonly wanted: WantedMembers;
  /** Undefined for the SQL API's limit. */
  readonly idBytesMax: number | undefined;
  /** Set if the losers among concurrent writes are kept as conflicts, rather than discarded. */
  readonly keepsConflicts: true | undefined;
  /** Set if a write that loses to a concurrent delete is a conflict too. */
  readonly contestsDeletes: true | undefined;
  /**
   * Whether a write also passes on its update operators (its *program*), so that regions can merge concurrent
   * updates by running them again. The partition logs the program only if `replaysUpdates` holds.
   */
  readonly mayReplay: boolean;
  /** The stored procedure that resolves conflicts, as the policy names it; undefined if there is none. */
  readonly mergeProcedure: string | undefined;
  /** The members that clients encrypt; undefined without such a policy. */
  readonly encryptedNames: readonly string[] | undefined;
  readonly indexer: Indexer;
  /** Set for a NoSQL container under `--report`. */
  readonly indexUse: IndexUse | undefined;
  readonly termCounter: TermCounter | undefined;
  /** Set for a Cassandra table whose rows are indexed with a `_token` that they do not store. */
  readonly addToken: ((text: Buffer) => Buffer) | undefined;
  /** `chosen` indexes only the items whose write says `Include`; `automatic` indexes all. */
  readonly indexing: 'chosen' | 'automatic' | 'none';
  /** Whether the spatial functions treat coordinates as points on the globe or in a plane. */
  readonly geospatialType: 'Geography' | 'Geometry';
  /** Whether scripts fail where Azure's do (`--strict`). */
  readonly isStrict: boolean;
  /** The full-text and vector embedding policies. */
  readonly search: SearchPolicies;
  /** Undefined if the container has no computed properties, which is the common case. */
  readonly computed: ComputedProperties | undefined;
}

/** Compiled policies, shared by containers with the same text: most have the default one. */
const indexers = new Map<string, Indexer>();
const INDEXERS_MAX = 1000;

function indexerFor(
  record: ContainerRecord,
  key: readonly KeyColumn[] | undefined,
  computed: readonly string[] = [],
): Indexer {
  const search = searchPolicies(record.definition);
  const sorted = record.definition.model?.sortedIndexes;
  const text = JSON.stringify([record.definition.indexingPolicy, search, sorted, key, computed]);
  let indexer = indexers.get(text);
  if (indexer === undefined) {
    if (indexers.size >= INDEXERS_MAX) indexers.clear();
    const { indexingPolicy } = record.definition;
    indexer =
      key === undefined
        ? withComputed(compileIndexingPolicy(withNames(indexingPolicy, computed), search, sorted), computed)
        : withDerivedTokens(compileIndexingPolicy(withTablePaths(indexingPolicy), search), key);
    indexers.set(text, indexer);
  }
  return indexer;
}

function withNames(policy: IndexingPolicy, names: readonly string[]): IndexingPolicy {
  const added = names
    .map((name) => `/"${name.replaceAll(/["\\]/g, '\\$&')}"`)
    .flatMap((path) => [`${path}/?`, `${path}/[]/?`]);
  return { ...policy, includedPaths: [...policy.includedPaths, ...added.map((path) => ({ path }))] };
}

/** Adds the paths that a Cassandra table's own policy has from cluster version 2 on. */
function withTablePaths(policy: IndexingPolicy): IndexingPolicy {
  const added = [`/${TOKEN_PROPERTY}/?`, ...(policy.includedPaths.length > 0 ? ['/_cql/firstExpiry/*'] : [])];
  return { ...policy, includedPaths: [...policy.includedPaths, ...added.map((path) => ({ path }))] };
}

/** What a handle depends on beside its container. */
export interface AccountTraits {
  /** The account has a single write region. */
  readonly hasOneWriter: boolean;
  readonly hasOneRegion: boolean;
  readonly strictness: StrictContext | undefined;
}

export function prepareContainer(
  database: DatabaseRecord,
  record: ContainerRecord,
  { hasOneWriter, hasOneRegion, strictness }: AccountTraits,
): ContainerHandle {
  const { definition } = record;
  const { conflictResolutionPath: priority, conflictResolutionProcedure: procedure } =
    definition.conflictResolutionPolicy;
  const retainsLosers = definition.conflictResolutionPolicy.loserRetentionSeconds !== undefined;
  const keyPaths = definition.partitionKey.paths.map(splitPath);
  const priorityPath = priority === '' || priority === '/_ts' ? undefined : splitPath(priority);
  const tokenColumns =
    traitsOf(definition.model).hasPartitionTokens && definition.model?.schema !== undefined
      ? derivedTokenColumns(
          definition.model.schema as unknown as TokenSchema,
          database.model?.schema as unknown as KeyspaceTypes | undefined,
        )
      : undefined;
  const encrypted: readonly { path: string }[] | undefined = Object(
    definition.others.clientEncryptionPolicy,
  ).includedPaths;
  const encryptedPaths = encrypted?.map(({ path }) => splitPath(path));
  const isPlain = definition.model === undefined && definition.indexingPolicy.indexingMode !== 'none';
  const computed = computedPropertiesOf(definition, isPlain);
  const costs = isPlain && !isHiddenDatabase(database.rid) ? strictness?.slowLog?.costs : undefined;
  return {
    record,
    database,
    path: `dbs/${database.id}/colls/${definition.id}`,
    selfLink: selfLink(record.rid),
    keyPaths,
    priorityPath,
    refusesInvalidTtl: () =>
      definition.defaultTtl !== undefined ||
      (strictness !== undefined &&
        definition.model === undefined &&
        refusesStrictly(strictness, 'nosql', 'An item has an invalid ttl', {
          database: database.id,
          container: definition.id,
        })),
    idBytesMax: definition.model === undefined ? undefined : MODEL_ID_BYTES_MAX,
    wanted: wantedMembers([...keyPaths, priorityPath ?? [], ...(encryptedPaths ?? [])]),
    encryptedNames: encryptedPaths?.flat(),
    // With a single write region, conflicts arise only when a failover leaves unreplicated writes behind. The
    // user chose no policy for that case, so the losers are kept rather than silently discarded.
    keepsConflicts:
      hasOneWriter || retainsLosers || definition.conflictResolutionPolicy.mode === 'Custom'
        ? true
        : undefined,
    contestsDeletes: hasOneWriter || retainsLosers || procedure !== '' ? true : undefined,
    mayReplay: !hasOneWriter && !hasOneRegion && hasDefaultPolicy(definition),
    mergeProcedure: procedure === '' ? undefined : procedure,
    indexer: indexerFor(record, tokenColumns, computed?.indexed),
    indexUse: costs && new IndexUse(costs, { database: database.id, container: definition.id }, keyPaths),
    termCounter: TermCounter.of(definition.indexingPolicy, searchPolicies(definition).embeddings),
    addToken: tokenColumns && tokenAdder(tokenColumns),
    indexing: indexingOf(definition),
    search: searchPolicies(definition),
    computed,
    isStrict: strictness !== undefined && imitatesAzure(strictness),
    geospatialType: definition.geospatialConfig.type === 'Geometry' ? 'Geometry' : 'Geography',
  };
}

function indexingOf({ indexingPolicy }: ContainerDefinition): ContainerHandle['indexing'] {
  if (indexingPolicy.indexingMode === 'none') return 'none';
  return indexingPolicy.automatic ? 'automatic' : 'chosen';
}

/**
 * The properties that the container computes from its items; undefined when there are none.
 * @throws DatabaseError `BadRequest` for a definition that is not valid, or has the name of a partition key.
 */
export function computedPropertiesOf(
  definition: ContainerDefinition,
  mayIndex = false,
): ComputedProperties | undefined {
  const { computedProperties = [] } = definition.others;
  if (!Array.isArray(computedProperties) || computedProperties.length === 0) return undefined;
  const properties = computedProperties as unknown as readonly ComputedProperty[];
  const keys = new Set(definition.partitionKey.paths.map((path) => splitPath(path)[0]));
  const taken = properties.find(({ name }) => keys.has(name));
  if (taken !== undefined) {
    const message = `The computed property '${taken.name}' has the name of a property of the partition key.`;
    throw new DatabaseError('BadRequest', message);
  }
  const included = mayIndex ? definition.indexingPolicy.includedPaths : [];
  return compileComputedProperties(
    properties,
    included.map(({ path }) => parseIndexPath(path).segments[0]),
  );
}

/** The number, which may be a long, that ranks this item among concurrent writes; undefined for none. */
export function priorityOf(
  handle: ContainerHandle,
  { members, text }: ReadItem,
): number | bigint | undefined {
  const { priorityPath: path } = handle;
  if (path === undefined) return undefined;
  const value = memberAt(members, path);
  if (typeof value !== 'number' || !Number.isFinite(value)) return undefined;
  if (!isSharedDouble(value)) return value;
  return memberAt(parseWithLongs(text.toString()), path) as number;
}

function memberAt(item: Json, path: readonly string[]): Json | undefined {
  let value: Json | undefined = item;
  for (const segment of path) value = isJsonObject(value) ? value[segment] : undefined;
  return value;
}

/** The effective key of the logical partition that a request names. */
export function effectiveKeyOf(
  { record }: ContainerHandle,
  key: PartitionKey | undefined,
): EffectivePartitionKey {
  const definition = record.definition.partitionKey;
  return effectivePartitionKey(definition, requireKey(definition, key));
}

export function partitionFor(handle: ContainerHandle, epk: EffectivePartitionKey): PartitionRecord {
  for (const partition of handle.record.partitions) {
    if (epk >= partition.range.min && epk < partition.range.max) return partition;
  }
  throw new DatabaseError('InternalServerError', `No partition key range holds the effective key ${epk}.`);
}

/** As `partitionFor`, for a caller that has only the container's record. */
export function partitionAt({ partitions }: ContainerRecord, epk: EffectivePartitionKey): PartitionRecord {
  return partitions.find(({ range }) => epk < range.max) as PartitionRecord;
}

export function partitionOfKey(record: ContainerRecord, key: PartitionKey): PartitionRecord {
  const isWhole = record.partitions.length === 1;
  return partitionAt(record, isWhole ? '' : partitionKeyRange(record.definition.partitionKey, key).min);
}

/** The partitions that overlap `range`, in key order. */
export function partitionsOverlapping(handle: ContainerHandle, range: EpkRange): readonly PartitionRecord[] {
  return handle.record.partitions.filter(
    (partition) => partition.range.min < range.max && range.min < partition.range.max,
  );
}

/** @throws DatabaseError `Forbidden` if the container is a global secondary index. */
export function refuseIndexWrite({ record }: ContainerHandle): void {
  if (record.definition.secondaryIndex !== undefined)
    throw new DatabaseError('Forbidden', 'A global secondary index is read-only. Write to its source.');
}

/** The partitions that this shard opens itself. The first is always among them, so its shard coordinates. */
export function ownRecords(
  state: AccountState,
  handle: ContainerHandle,
  records: readonly PartitionRecord[],
): PartitionRecord[] {
  return records.filter((record, place) => place === 0 || isInShard(state, handle.record, record));
}

export const EVERYTHING: EpkRange = { min: '', max: 'FF' };
