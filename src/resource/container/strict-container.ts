/**
 * The checks that `--strict` adds to a container's definition. By default, Orrery accepts some definitions
 * that Azure Cosmos DB (the *hosted service*) refuses, or that have settings which Orrery ignores.
 */
import type { JsonObject } from '../../base/index.ts';
import { listAt, objectAt, objectsAt, refuse } from '../body-shape.ts';
import { invalidKeyPath } from './partition-key-definition.ts';
import { parseVectorIndexes, vectorDimensions } from './search-policies.ts';

/** Each name is quoted, or consists of letters, digits and underscores. */
const KEY_PATH = /^(?:\/(?:"(?:[^"\\]|\\.)+"|'[^']+'|\w+))+$/s;

/** @throws DatabaseError `BadRequest` for a container that Orrery accepts and the hosted service refuses. */
export function checkContainerStrictly(body: JsonObject): void {
  for (const path of listAt(objectAt(body, 'partitionKey') ?? {}, 'paths') ?? []) {
    if (typeof path === 'string' && !KEY_PATH.test(path)) throw invalidKeyPath(path);
  }
  const textPolicy = objectAt(body, 'fullTextPolicy') ?? {};
  const defaultLanguage = objectAt(textPolicy, 'defaultSpec')?.language ?? textPolicy.defaultLanguage;
  for (const { language = defaultLanguage } of objectsAt(textPolicy, 'fullTextPaths') ?? []) {
    if (!language)
      throw refuse("The Full Text Policy contains invalid syntax: each path needs a 'language'.");
  }
  for (const index of objectsAt(objectAt(body, 'indexingPolicy') ?? {}, 'spatialIndexes') ?? []) {
    if (listAt(index, 'types')?.length !== 0) continue;
    throw refuse(
      "The spatial data types array cannot be empty. Assign at least one spatial type for the 'types' " +
        `array for the path '${String(index.path)}'.`,
    );
  }
  if (body.ttlPropertyPath && body.defaultTtl === undefined)
    throw refuse("'ttlPropertyPath' needs a 'defaultTtl'.");
  const mode = objectAt(body, 'indexingPolicy')?.indexingMode;
  if (typeof body.defaultTtl === 'number' && typeof mode === 'string' && mode.toLowerCase() === 'none')
    throw refuse("A container with the indexing mode 'none' cannot have a 'defaultTtl'.");
  // A replacement does not inherit the embeddings that its vector indexes need.
  for (const index of parseVectorIndexes(objectAt(body, 'indexingPolicy') ?? {}, vectorDimensions(body)) ??
    []) {
    const { length } = listAt(index, 'vectorIndexShardKey') ?? [];
    if (length <= 1) continue;
    throw refuse(
      `The number of shard paths defined in the Vector Indexing Policy: ${length} exceeds the maximum: 1.`,
    );
  }
}
