import { isJsonObject, type Json, type JsonObject } from '../../base/index.ts';
import { checkIndexDepth, listAt, objectAt, objectsAt, plainPath, refuse, wordAt } from '../body-shape.ts';
import { splitPath } from '../partition-key.ts';
import type { IncludedPath, IndexingPolicy } from '../types.ts';
import { parseFullTextIndexes, parseVectorIndexes } from './search-policies.ts';

/** The other parts of the container's definition to which an indexing policy refers. */
export interface IndexingContext {
  /** `Geometry` has a flat space, which needs bounds. */
  readonly geospatialType: 'Geography' | 'Geometry';
  readonly computedNames?: readonly string[] | undefined;
  /** The dimensions of each vector embedding, and the full-text paths: see search-policies.ts. */
  readonly vectorDimensions: ReadonlyMap<string, number>;
  readonly fullTextPaths: ReadonlySet<string>;
  /** Whether the policy being replaced has `automatic: false`. Only then may the new one keep that. */
  readonly isManual?: boolean;
}

const PATHS_MAX = 1500;
/**
 * The limit on spatial and full-text indexes together. The hosted service publishes none. Orrery uses that of
 * other paths, since every path step takes memory in every region, and a request can name a million steps.
 */
const SPECIAL_INDEXES_MAX = 1500;
const COMPOSITES_MAX = 100;
const COMPOSITE_PATHS_MIN = 2;
const COMPOSITE_PATHS_MAX = 8;
const SPATIAL_TYPES = ['Point', 'LineString', 'Polygon', 'MultiPolygon'] as const;
const ETAG_PATH = '/"_etag"/?';

/**
 * The policy with every default filled in: all paths indexed, except the etag.
 * @throws DatabaseError `BadRequest` when it breaks the published rules.
 */
export function parseIndexingPolicy(body: JsonObject = {}, context: IndexingContext): IndexingPolicy {
  const modes = ['consistent', 'lazy', 'none'] as const;
  const indexingMode = body.indexingMode === undefined ? 'consistent' : wordAt(body, 'indexingMode', modes);
  const automatic = body.automatic ?? indexingMode !== 'none';
  if (typeof automatic !== 'boolean') throw refuse("'automatic' must be true or false.");
  if (indexingMode === 'none') {
    if (automatic) throw refuse("Indexing mode 'none' needs 'automatic' to be false.");
    return { indexingMode, automatic, includedPaths: [], excludedPaths: [] };
  }
  checkSpecialCount(body);
  return {
    indexingMode,
    // Azure ignores `false`, which the Go and Rust clients send when the application sets nothing.
    automatic: automatic || context.isManual !== true,
    ...parsePaths(body),
    ...optional('compositeIndexes', parseComposites(body)),
    ...optional('spatialIndexes', parseSpatials(body, context)),
    ...optional('vectorIndexes', parseVectorIndexes(body, context.vectorDimensions)),
    ...optional('fullTextIndexes', parseFullTextIndexes(body, context.fullTextPaths)),
  };
}

function checkSpecialCount(body: JsonObject): void {
  const countOf = (name: string) => listAt(body, name)?.length ?? 0;
  if (countOf('spatialIndexes') + countOf('fullTextIndexes') > SPECIAL_INDEXES_MAX)
    throw refuse(`More than ${SPECIAL_INDEXES_MAX} spatial and full-text indexes.`);
}

function optional<K extends string, V>(name: K, value: V | undefined): { [name in K]?: V } {
  return value === undefined ? {} : ({ [name]: value } as { [name in K]: V });
}

function parsePaths(body: JsonObject): Pick<IndexingPolicy, 'includedPaths' | 'excludedPaths'> {
  const given = objectsAt(body, 'includedPaths')?.map(includedPath);
  const excluded = (objectsAt(body, 'excludedPaths') ?? []).map(({ path }) => ({ path: indexPath(path) }));
  const isRoot = ({ path }: IncludedPath) => path === '/*' || path === '/';
  // Typed clients serialize a default policy with two empty lists.
  const isEmpty = given?.length === 0 && excluded.length === 0;
  const included = (isEmpty ? undefined : given) ?? (excluded.some(isRoot) ? [] : [{ path: '/*' }]);
  if (![...included, ...excluded].some(isRoot)) {
    throw refuse("The special mandatory indexing path '/' is not provided in any of the path type sets.");
  }
  const both = excluded.find(({ path }) => included.some((each) => each.path === path));
  if (both !== undefined) throw refuse(`The indexing path '${both.path}' is both included and excluded.`);
  if (included.length + excluded.length > PATHS_MAX) throw refuse(`More than ${PATHS_MAX} indexing paths.`);
  // The etag changes with every write and is not searched by value, so it is excluded by default.
  const isEtag = ({ path }: IncludedPath) => path === ETAG_PATH || path === '/_etag/?';
  if (![...included, ...excluded].some(isEtag)) excluded.push({ path: ETAG_PATH });
  return { includedPaths: included, excludedPaths: excluded };
}

function includedPath(given: JsonObject): IncludedPath {
  const path = indexPath(given.path);
  const indexes = objectsAt(given, 'indexes');
  for (const index of indexes ?? []) {
    wordAt(index, 'kind', ['Range', 'Hash', 'Spatial']);
    wordAt(index, 'dataType', ['String', 'Number', 'Point', 'LineString', 'Polygon', 'MultiPolygon']);
    const precision = index.precision;
    if (precision !== undefined && !Number.isInteger(precision))
      throw refuse("'precision' must be a whole number.");
  }
  // The list is obsolete: every path has a range index.
  return { path };
}

/**
 * Steps by name, by quoted name or over array elements, then `?` for the value itself or `*` for all below.
 */
const INDEX_PATH = /^(?:\/|(?:\/(?:"(?:[^"\\]|\\.)+"|\[\]|[^/"?*[\]]+))*\/[?*])$/s;

function indexPath(path: Json | undefined): string {
  if (typeof path === 'string' && INDEX_PATH.test(path) && path !== '/?') {
    // The final `?` or `*` does not count as a step.
    checkIndexDepth(splitPath(path).length - 1);
    return path;
  }
  throw refuse(
    `The indexing path ${JSON.stringify(path)} could not be accepted. It must start with '/' and ` +
      "end with '/?' or '/*'; names with special characters need double quotes.",
  );
}

function parseComposites(body: JsonObject): JsonObject[][] | undefined {
  const composites = listAt(body, 'compositeIndexes');
  if (composites === undefined) return undefined;
  if (composites.length > COMPOSITES_MAX) throw refuse(`More than ${COMPOSITES_MAX} composite indexes.`);
  return composites.map((composite) => {
    if (!Array.isArray(composite) || !composite.every(isJsonObject))
      throw refuse('A composite index is a list of paths.');
    if (composite.length < COMPOSITE_PATHS_MIN || composite.length > COMPOSITE_PATHS_MAX) {
      throw refuse(`A composite index has ${COMPOSITE_PATHS_MIN} to ${COMPOSITE_PATHS_MAX} paths.`);
    }
    const parts = composite.map((part) => ({
      path: plainPath(part.path, 'a composite index'),
      order: part.order === undefined ? 'ascending' : wordAt(part, 'order', ['ascending', 'descending']),
    }));
    if (new Set(parts.map(({ path }) => JSON.stringify(splitPath(path)))).size < parts.length) {
      throw refuse('The paths of a composite index must differ from each other.');
    }
    return parts;
  });
}

function parseSpatials(body: JsonObject, context: IndexingContext): JsonObject[] | undefined {
  const { geospatialType: type, computedNames = [] } = context;
  return objectsAt(body, 'spatialIndexes')?.map((given) => {
    const path = indexPath(given.path);
    if (computedNames.includes(splitPath(path)[0] ?? ''))
      throw refuse(`The spatial index on '${path}' names a computed property, which cannot have one.`);
    // As in Azure, an index covers all types, whichever of them the policy lists. Templates compare their
    // order.
    const listed = (listAt(given, 'types') ?? []).map((each) =>
      wordAt({ types: each }, 'types', SPATIAL_TYPES),
    );
    const box = objectAt(given, 'boundingBox');
    if (type === 'Geography' && box !== undefined) {
      throw refuse(`The spatial index on '${path}' has a bounding box, which only Geometry containers take.`);
    }
    if (type === 'Geometry') checkBox(path, box);
    return {
      path,
      types: [...new Set([...listed, ...SPATIAL_TYPES])],
      ...(box === undefined ? {} : { boundingBox: box }),
    };
  });
}

function checkBox(path: string, box: JsonObject | undefined): void {
  if (box === undefined)
    throw refuse(`The spatial index on '${path}' of a Geometry container needs a bounding box.`);
  const [xmin, ymin, xmax, ymax] = ['xmin', 'ymin', 'xmax', 'ymax'].map((name) => {
    const value = box[name];
    // The account is stored and sent as JSON, in which an infinite number becomes null.
    if (!Number.isFinite(value)) throw refuse(`'${name}' of a bounding box must be a finite number.`);
    return value;
  }) as [number, number, number, number];
  if (xmin >= xmax || ymin >= ymax)
    throw refuse(`The bounding box of the spatial index on '${path}' is empty.`);
}

/** The policy as the hosted service returns it. */
export function indexingPolicyBody(policy: IndexingPolicy): JsonObject {
  return { ...policy } as unknown as JsonObject;
}
