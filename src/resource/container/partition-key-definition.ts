import { isDeepStrictEqual } from 'node:util';
import type { Json, JsonObject } from '../../base/index.ts';
import { listAt, PLAIN_PATH, refuse, wordAt } from '../body-shape.ts';
import { SYSTEM_PROPERTIES } from '../item-text.ts';
import { splitPath } from '../partition-key.ts';
import type { PartitionKeyDefinition } from '../types.ts';

const LEVELS_MAX = 3;

/** The definition that partition-aware clients must see for a container that was created without a key. */
export const LEGACY_DEFINITION: PartitionKeyDefinition = {
  paths: ['/_partitionKey'],
  kind: 'Hash',
  version: 1,
  implicitVersion: true,
  systemKey: true,
};

/** The `partitionKey` of a request that creates such a container. */
export const KEYLESS_BODY = partitionKeyDefinitionBody(LEGACY_DEFINITION);

/** @throws DatabaseError `BadRequest` when it breaks the published rules. */
export function parsePartitionKeyDefinition(body: JsonObject): PartitionKeyDefinition {
  const kind = wordAt({ kind: body.kind || 'Hash' }, 'kind', ['Hash', 'MultiHash']);
  const given = listAt(body, 'paths') ?? [];
  const paths = given.map((path) => keyPath(withDoubleQuotes(path)));
  const version = versionOf(body.version);
  if (version !== undefined && version !== 1 && version !== 2) {
    throw refuse(`The partition key version ${JSON.stringify(version)} is not valid: expected 1 or 2.`);
  }
  if (kind === 'MultiHash' && version !== 2) throw refuse("Partition key kind 'MultiHash' needs version 2.");
  checkCount(kind, paths);
  return {
    paths,
    ...(isDeepStrictEqual(given, paths) ? {} : { spelling: given.map(String) }),
    kind,
    version: version ?? 1,
    ...(version === undefined ? { implicitVersion: true as const } : {}),
    ...(body.systemKey === true && paths[0] === LEGACY_DEFINITION.paths[0]
      ? { systemKey: true as const }
      : {}),
  };
}

function checkCount(kind: PartitionKeyDefinition['kind'], paths: readonly string[]): void {
  const countMax = kind === 'MultiHash' ? LEVELS_MAX : 1;
  if (paths.length < 1 || paths.length > countMax) {
    const fault = `Too ${paths.length < 1 ? 'few' : 'many'} partition key paths.`;
    throw refuse(`${fault} Partition key kind '${kind}' takes 1 to ${countMax} paths, not ${paths.length}.`);
  }
  if (new Set(paths.map((path) => JSON.stringify(splitPath(path)))).size < paths.length) {
    throw refuse('Partition key paths must differ from each other.');
  }
}

/** The Java client sends the name of its constant, `V2`. */
function versionOf(value: Json | undefined): Json | undefined {
  return typeof value === 'string' && /^v?\d$/i.test(value) ? Number(value.at(-1)) : (value ?? undefined);
}

/** Respells `/'a/b'` as `/"a/b"`. */
function withDoubleQuotes(path: Json): Json {
  if (typeof path !== 'string') return path;
  return path.replace(/\/"(?:[^"\\]|\\.)+"|\/'([^']+)'(?=\/|$)/gs, (step, name?: string) =>
    name === undefined ? step : `/"${name.replace(/["\\]/g, '\\$&')}"`,
  );
}

/** The error for an invalid path, in the words that applications match on. */
export function invalidKeyPath(path: string): Error {
  return refuse(
    `The partition key component definition path '${path}' could not be accepted. ` +
      'Partition key paths must contain only valid characters and not contain a trailing slash ' +
      'or wildcard character.',
  );
}

function keyPath(path: unknown): string {
  if (typeof path !== 'string') throw invalidKeyPath(typeof path);
  if (!PLAIN_PATH.test(path)) throw invalidKeyPath(path);
  const [first = ''] = splitPath(path);
  if ((SYSTEM_PROPERTIES as readonly string[]).includes(first)) {
    throw refuse(
      `The partition key component definition path '${path}' could not be accepted: the server sets it.`,
    );
  }
  return path;
}

/** The definition as the hosted service returns it. */
export function partitionKeyDefinitionBody(definition: PartitionKeyDefinition): JsonObject {
  return {
    paths: [...(definition.spelling ?? definition.paths)],
    kind: definition.kind,
    ...(definition.implicitVersion === true ? {} : { version: definition.version }),
    ...(definition.systemKey === true ? { systemKey: true } : {}),
  };
}

/** Whether a replacement leaves the key as it was; a version that is left out is the old one. */
export function samePartitionKeyDefinition(
  old: PartitionKeyDefinition,
  changed: PartitionKeyDefinition,
): boolean {
  const sameVersion = changed.implicitVersion === true || changed.version === old.version;
  const samePaths = isDeepStrictEqual(old.spelling ?? old.paths, changed.spelling ?? changed.paths);
  return sameVersion && samePaths && old.kind === changed.kind;
}
