import { isJsonObject, type Json, type JsonObject } from '../../base/index.ts';
import { objectAt, objectsAt, plainPath, refuse, stringAt, withPhrase, wordAt } from '../body-shape.ts';
import { checkTtl, SYSTEM_PROPERTIES } from '../item-text.ts';
import { splitPath } from '../partition-key.ts';
import type { ConflictResolutionPolicy, ContainerDefinition, PartitionKeyDefinition } from '../types.ts';
import { checkEmbeddings, checkFullText } from './search-policies.ts';
import { checkUniqueKeys } from './unique-keys.ts';

/**
 * Checks of the container policies that are kept as the user wrote them. All throw DatabaseError
 * `BadRequest`.
 */

const COMPUTED_PROPERTIES_MAX = 20;
const DEFAULT_CONFLICT_PATH = '/_ts';

/** Defaults to last-writer-wins by `_ts`, which is also the documented fallback for an invalid path. */
export function parseConflictPolicy(body: JsonObject = {}): ConflictResolutionPolicy {
  const modes = ['LastWriterWins', 'Custom'] as const;
  const mode = body.mode === undefined ? 'LastWriterWins' : wordAt(body, 'mode', modes);
  const path = body.conflictResolutionPath ?? '';
  const procedure = body.conflictResolutionProcedure ?? '';
  if (typeof path !== 'string') throw refuse("'conflictResolutionPath' must be a string.");
  if (typeof procedure !== 'string') throw refuse("'conflictResolutionProcedure' must be a string.");
  const retention = body.loserRetentionSeconds ?? undefined;
  if (mode === 'Custom') {
    if (retention !== undefined) throw refuse("'loserRetentionSeconds' needs the mode 'LastWriterWins'.");
    return { mode, conflictResolutionPath: '', conflictResolutionProcedure: procedure };
  }
  if (procedure !== '')
    throw refuse("'conflictResolutionProcedure' needs conflict resolution mode 'Custom'.");
  const isPath = path.startsWith('/') && splitPath(path).every((name) => name !== '');
  return {
    mode,
    conflictResolutionPath: isPath ? path : DEFAULT_CONFLICT_PATH,
    conflictResolutionProcedure: '',
    ...(retention === undefined ? {} : { loserRetentionSeconds: checkLoserRetention(retention) }),
  };
}

const LOSER_RETENTION_SECONDS_MAX = 30 * 86_400;

function checkLoserRetention(value: Json): number {
  const seconds = Number.isInteger(value) ? Number(value) : 0;
  if (seconds >= 1 && seconds <= LOSER_RETENTION_SECONDS_MAX) return seconds;
  throw refuse(`'loserRetentionSeconds' must be a whole number from 1 to ${LOSER_RETENTION_SECONDS_MAX}.`);
}

export function parseGeospatialConfig(body: JsonObject = {}): { type: 'Geography' | 'Geometry' } {
  if (body.type === undefined) return { type: 'Geography' };
  return { type: wordAt(body, 'type', ['Geography', 'Geometry']) };
}

/** For `checkOthers`: what a policy must agree with. */
export interface PolicyContext {
  readonly partitionKey: PartitionKeyDefinition;
  /** Ids of the client encryption keys of the database. */
  readonly encryptionKeyIds: ReadonlySet<string>;
}

/** The check of each optional policy, in the order in which the policies are returned. */
const CHECKS: Readonly<Record<string, (value: Json, context: PolicyContext) => void>> = {
  uniqueKeyPolicy: checkUniqueKeys,
  ttlPropertyPath: (value) => plainPath(value, "'ttlPropertyPath'"),
  analyticalStorageTtl: (value) => {
    if (value !== 0) checkTtl(value, 'analyticalStorageTtl');
  },
  changeFeedPolicy: checkChangeFeed,
  clientEncryptionPolicy: checkEncryption,
  computedProperties: checkComputedProperties,
  vectorEmbeddingPolicy: checkEmbeddings,
  fullTextPolicy: checkFullText,
};

/** Policies that are not implemented. They are refused, because ignoring them would mislead the user. */
const UNSUPPORTED = ['dataMaskingPolicy'];

/** Checks the known optional policies in a container's body, and returns them as they were given. */
export function checkOthers(body: JsonObject, context: PolicyContext): JsonObject {
  for (const name of UNSUPPORTED) {
    if (body[name] !== undefined && body[name] !== null) throw refuse(`'${name}' is not supported yet.`);
  }
  const others: JsonObject = {};
  for (const [name, check] of Object.entries(CHECKS)) {
    const value = body[name];
    // Clients send null for what their user left out.
    if (value === undefined || value === null) continue;
    check(value, context);
    others[name] = value;
  }
  return others;
}

function asObject(value: Json, name: string): JsonObject {
  if (!isJsonObject(value)) throw refuse(`'${name}' must be an object.`);
  return value;
}

/** Clients send the definition of a global secondary index under its former name too, or only under that. */
const INDEX_NAMES = ['globalSecondaryIndexDefinition', 'materializedViewDefinition'];
const INDEX_FIELDS = [
  ...['sourceCollectionId', 'sourceCollectionRid', 'definition', 'throughputBucketForBuild'],
  // Clients send back what they have read.
  ...['status', 'progressPercent', 'lagSeconds'],
];
/** The rows of an index stand for its source's items, so none may expire, collide or be encrypted apart. */
const NOT_FOR_INDEXES = ['defaultTtl', 'clientEncryptionPolicy'];

/** The definition of a global secondary index. A replacement keeps that of `previous`. */
export function parseSecondaryIndex(
  body: JsonObject,
  previous: ContainerDefinition | undefined,
): ContainerDefinition['secondaryIndex'] {
  const given = INDEX_NAMES.map((name) => objectAt(body, name))
    .filter((fields) => fields !== undefined)
    .map((fields) => {
      const unknown = Object.keys(fields).find((name) => !INDEX_FIELDS.includes(name));
      if (unknown !== undefined) throw refuse(`A global secondary index has no field '${unknown}'.`);
      const rid = fields.sourceCollectionRid ? { sourceRid: stringAt(fields, 'sourceCollectionRid') } : {};
      return {
        sourceId: stringAt(fields, 'sourceCollectionId'),
        query: stringAt(fields, 'definition'),
        ...rid,
      };
    });
  const index = previous === undefined ? given[0] : previous.secondaryIndex;
  if (given.some(({ sourceId, query }) => sourceId !== index?.sourceId || query !== index.query))
    throw refuse('The source and the definition of a global secondary index cannot be changed.');
  if (index === undefined) return undefined;
  const hasKeys = objectsAt(objectAt(body, 'uniqueKeyPolicy') ?? {}, 'uniqueKeys')?.length;
  const other = hasKeys ? 'uniqueKeyPolicy' : NOT_FOR_INDEXES.find((name) => (body[name] ?? null) !== null);
  if (other !== undefined) throw refuse(`A global secondary index cannot have a '${other}'.`);
  return index;
}

/** The builder of an index follows all versions. If it is further behind, it has to read every item. */
const INDEX_HISTORY_MINUTES = 60;

/** How many minutes a container keeps all versions of its items, for any reader; 0 for none. */
export function historyMinutes({
  others,
  accountHistoryMinutes = 0,
  secondaryIndex,
  indexedBy,
}: Pick<ContainerDefinition, 'others' | 'accountHistoryMinutes' | 'secondaryIndex' | 'indexedBy'>): number {
  const { changeFeedPolicy } = others;
  const minutes = isJsonObject(changeFeedPolicy) ? changeFeedPolicy.retentionDuration : 0;
  const forIndexes = secondaryIndex !== undefined || indexedBy?.length ? INDEX_HISTORY_MINUTES : 0;
  return Math.max(typeof minutes === 'number' ? minutes : 0, accountHistoryMinutes, forIndexes);
}

/** The property from which the time to live of items counts; undefined for their last write. */
export function ttlPathOf({ others, restoredAtMs, holdsCopies }: ContainerDefinition): string | undefined {
  if (typeof others.ttlPropertyPath === 'string') return others.ttlPropertyPath;
  return restoredAtMs !== undefined || holdsCopies ? RESTORED_TTL_PATH : undefined;
}

/** Stands for an item's last write: for a restored or copied item, the one in its `_ts`. No user's path. */
export const RESTORED_TTL_PATH = '_ts';

function checkChangeFeed(value: Json): void {
  const minutes = asObject(value, 'changeFeedPolicy').retentionDuration ?? 0;
  if (typeof minutes !== 'number' || !Number.isInteger(minutes) || minutes < 0) {
    throw refuse("'retentionDuration' must be a whole number of minutes, 0 or more.");
  }
}

function checkComputedProperties(value: Json): void {
  const properties = objectsAt({ computedProperties: value }, 'computedProperties') ?? [];
  if (properties.length > COMPUTED_PROPERTIES_MAX) {
    throw refuse(`More than ${COMPUTED_PROPERTIES_MAX} computed properties.`);
  }
  const names = new Set<string>();
  for (const property of properties) {
    const required = (field: string) =>
      withPhrase(`Computed property '${field}' is either empty or unspecified`, () =>
        stringAt(property, field),
      );
    const name = required('name');
    if (names.has(name))
      throw refuse(`Computed property name '${name}' cannot be used in multiple definitions.`);
    names.add(name);
    if (name === 'id' || (SYSTEM_PROPERTIES as readonly string[]).includes(name)) {
      throw refuse(`The system property name '${name}' cannot be used as a computed property name.`);
    }
    const query = required('query');
    if (!/^\s*select\s+value\s/i.test(query)) {
      throw refuse(
        `Required VALUE expression missing from computed property query '${query}'. ` +
          `The query of '${name}' must start with SELECT VALUE.`,
      );
    }
  }
}

function checkEncryption(value: Json, { partitionKey, encryptionKeyIds }: PolicyContext): void {
  const policy = asObject(value, 'clientEncryptionPolicy');
  const version = policy.policyFormatVersion ?? 1;
  if (version !== 1 && version !== 2) throw refuse("'policyFormatVersion' must be 1 or 2.");
  const paths = new Set<string>();
  for (const included of objectsAt(policy, 'includedPaths') ?? []) {
    const path = plainPath(included.path, 'the client encryption policy');
    const [top = '', ...deeper] = splitPath(path);
    if (deeper.length > 0) throw refuse(`Only top-level paths can be encrypted, not '${path}'.`);
    if (paths.has(path)) throw refuse(`The client encryption policy has the path '${path}' twice.`);
    paths.add(path);
    const type = wordAt(included, 'encryptionType', ['Deterministic', 'Randomized']);
    wordAt(included, 'encryptionAlgorithm', ['AEAD_AES_256_CBC_HMAC_SHA256']);
    const isKey = top === 'id' || partitionKey.paths.some((each) => splitPath(each)[0] === top);
    if (isKey && (version !== 2 || type !== 'Deterministic')) {
      throw refuse(`'${path}' can only be encrypted deterministically, with policy format version 2.`);
    }
    const keyId = stringAt(included, 'clientEncryptionKeyId');
    if (!encryptionKeyIds.has(keyId))
      throw refuse(`There is no client encryption key '${keyId}' in the database.`);
  }
}
