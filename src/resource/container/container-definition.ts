import { isDeepStrictEqual } from 'node:util';
import { isJsonObject, type JsonObject } from '../../base/index.ts';
import { objectAt, objectsAt, refuse } from '../body-shape.ts';
import { checkTtl } from '../item-text.ts';
import { type ContainerModel, traitsOf } from '../model.ts';
import { checkResourceId } from '../resource-id.ts';
import type { ContainerDefinition, PartitionKeyDefinition } from '../types.ts';
import {
  checkOthers,
  parseConflictPolicy,
  parseGeospatialConfig,
  parseSecondaryIndex,
} from './container-policies.ts';
import { indexingPolicyBody, parseIndexingPolicy } from './indexing-policy.ts';
import {
  LEGACY_DEFINITION,
  parsePartitionKeyDefinition,
  partitionKeyDefinitionBody,
  samePartitionKeyDefinition,
} from './partition-key-definition.ts';
import { fullTextPaths, vectorDimensions } from './search-policies.ts';
import { uniqueKeysOf } from './unique-keys.ts';

export interface NormalizeOptions {
  /**
   * Set for protocol versions before 2018-12-31, which have no partition keys, so that one may be missing.
   */
  readonly allowMissingKey?: boolean;
  /** For a replacement: the current definition. Immutable policies that the body omits are kept from it. */
  readonly previous?: ContainerDefinition;
  readonly model?: ContainerModel | undefined;
  /** Ids of the client encryption keys of the database; none unless given. */
  readonly encryptionKeyIds?: ReadonlySet<string>;
}

/** The policies in `others` that a replacement must not change, each with its error message. */
const IMMUTABLE_OTHERS = {
  // The hosted service's wording.
  uniqueKeyPolicy:
    'The unique index cannot be modified. ' +
    'To change the unique index, remove the collection and re-create a new one.',
  clientEncryptionPolicy: "'clientEncryptionPolicy' of a container cannot be changed.",
} as const;

/**
 * The policies that a replacement inherits if it omits them: the immutable ones, and the vector embeddings.
 */
const INHERITED_OTHERS = [...Object.keys(IMMUTABLE_OTHERS), 'vectorEmbeddingPolicy'];

/**
 * A container as its user defined it, checked, with every default filled in.
 * @throws DatabaseError `BadRequest` when anything breaks the published rules.
 */
export function normalizeContainer(body: JsonObject, options: NormalizeOptions = {}): ContainerDefinition {
  const { previous, model } = options;
  const id = checkResourceId(body.id);
  const partitionKey = parseKey(body, options);
  const inherited: JsonObject = {};
  for (const name of traitsOf(model).ownsVectors ? Object.keys(IMMUTABLE_OTHERS) : INHERITED_OTHERS) {
    const old = previous?.others[name];
    if (old !== undefined && body[name] === undefined) inherited[name] = old;
  }
  const others = {
    ...inherited,
    ...checkOthers(body, { partitionKey, encryptionKeyIds: options.encryptionKeyIds ?? new Set() }),
  };
  if (model?.uniqueKeys?.length && uniqueKeysOf({ others }) !== undefined)
    throw refuse("A container with a 'uniqueKeyPolicy' cannot have further unique keys.");
  const conflictBody = objectAt(body, 'conflictResolutionPolicy');
  const geospatialConfig = parseGeospatialConfig(
    objectAt(body, 'geospatialConfig') ?? previous?.geospatialConfig,
  );
  const ttl = body.defaultTtl;
  const secondaryIndex = parseSecondaryIndex(body, previous);
  return {
    id,
    partitionKey,
    indexingPolicy: parseIndexingPolicy(objectAt(body, 'indexingPolicy'), {
      geospatialType: geospatialConfig.type,
      computedNames: objectsAt(others, 'computedProperties')?.map(({ name }) => String(name)),
      vectorDimensions: vectorDimensions(others),
      fullTextPaths: fullTextPaths(others),
      isManual:
        previous?.indexingPolicy.automatic === false && previous.indexingPolicy.indexingMode !== 'none',
    }),
    conflictResolutionPolicy:
      conflictBody === undefined && previous !== undefined
        ? previous.conflictResolutionPolicy
        : parseConflictPolicy(conflictBody),
    geospatialConfig,
    ...(ttl === undefined ? {} : { defaultTtl: checkTtl(ttl, 'defaultTtl') }),
    others,
    ...(model === undefined ? {} : { model }),
    ...(secondaryIndex && { secondaryIndex }),
  };
}

function parseKey(body: JsonObject, { allowMissingKey, previous }: NormalizeOptions): PartitionKeyDefinition {
  const keyBody = objectAt(body, 'partitionKey');
  if (keyBody !== undefined) {
    const parsed = parsePartitionKeyDefinition(keyBody);
    // Keeps the version and the legacy mark, which clients may leave out when they send the definition back.
    return previous !== undefined && samePartitionKeyDefinition(previous.partitionKey, parsed)
      ? previous.partitionKey
      : parsed;
  }
  if (previous?.partitionKey.systemKey === true) return previous.partitionKey;
  if (allowMissingKey === true && previous === undefined) return LEGACY_DEFINITION;
  throw refuse(
    "The input content is invalid because the required properties - 'partitionKey; ' - are missing",
  );
}

/** The definition as the hosted service returns it, in its order. The system properties follow it. */
export function containerBody(definition: ContainerDefinition): JsonObject {
  const { uniqueKeyPolicy, ...others } = definition.others;
  return {
    id: definition.id,
    indexingPolicy: indexingPolicyBody(definition.indexingPolicy),
    partitionKey: partitionKeyDefinitionBody(definition.partitionKey),
    ...(definition.defaultTtl === undefined ? {} : { defaultTtl: definition.defaultTtl }),
    ...(uniqueKeyPolicy === undefined ? {} : { uniqueKeyPolicy }),
    conflictResolutionPolicy: { ...definition.conflictResolutionPolicy },
    geospatialConfig: definition.geospatialConfig,
    ...others,
  };
}

/** The fields of a definition that no client sets, and that therefore outlast a replacement. */
export function lastingFields(old: ContainerDefinition): Partial<ContainerDefinition> {
  const { indexedBy, restoredAtMs, holdsCopies } = old;
  return {
    ...(indexedBy && { indexedBy }),
    ...(restoredAtMs && { restoredAtMs }),
    ...(holdsCopies && { holdsCopies }),
  };
}

/**
 * Checks that a replacement changes only what may change.
 * @throws DatabaseError `BadRequest` naming the first immutable part that differs.
 */
export function checkReplacement(old: ContainerDefinition, changed: ContainerDefinition): void {
  if (old.id !== changed.id) throw refuse('The id of a container cannot be changed.');
  if (!samePartitionKeyDefinition(old.partitionKey, changed.partitionKey)) {
    throw refuse('The partition key definition of a container cannot be changed.');
  }
  if (!isDeepStrictEqual(old.conflictResolutionPolicy, changed.conflictResolutionPolicy)) {
    throw refuse('The conflict resolution policy of a container cannot be changed.');
  }
  for (const [name, message] of Object.entries(IMMUTABLE_OTHERS)) {
    if (!isDeepStrictEqual(shown(old.others, name), shown(changed.others, name))) throw refuse(message);
  }
  if (!traitsOf(changed.model).ownsVectors) checkVectorReplacement(old, changed);
}

/** A policy's value for comparison. A unique key policy without keys equals no policy at all. */
function shown(others: JsonObject, name: string): unknown {
  const value = others[name];
  const isEmpty =
    name === 'uniqueKeyPolicy' && isJsonObject(value) && (objectsAt(value, 'uniqueKeys') ?? []).length === 0;
  return isEmpty ? undefined : value;
}

/**
 * Existing embeddings must not change, since vectors and indexes were built for them. New ones may be added.
 */
function checkVectorReplacement(old: ContainerDefinition, changed: ContainerDefinition): void {
  const embeddings = (definition: ContainerDefinition) =>
    objectsAt(objectAt(definition.others, 'vectorEmbeddingPolicy') ?? {}, 'vectorEmbeddings') ?? [];
  const now = new Map(embeddings(changed).map((each) => [each.path, each]));
  for (const each of embeddings(old)) {
    if (!isDeepStrictEqual(now.get(each.path ?? null), each)) {
      throw refuse(
        'Paths in existing embedding policy cannot be modified in Collection Replace. ' +
          `The vector embedding with path '${String(each.path)}' cannot be changed or removed.`,
      );
    }
  }
  const types = new Map((changed.indexingPolicy.vectorIndexes ?? []).map((each) => [each.path, each.type]));
  for (const { path = null, type } of old.indexingPolicy.vectorIndexes ?? []) {
    if (types.has(path) && types.get(path) !== type) {
      throw refuse(
        'Paths in existing vector indexing policy cannot be modified in Collection Replace. ' +
          'They can only be added or removed. ' +
          `The type of the vector index on '${String(path)}' cannot be changed.`,
      );
    }
  }
}
