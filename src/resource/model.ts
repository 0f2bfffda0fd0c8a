import type { JsonObject } from '../base/index.ts';
import type { Filter } from './filter.ts';

/** What an API other than SQL stores with a database or container. The SQL API cannot change it. */
export interface Model {
  readonly api: 'table' | 'mongo' | 'cassandra' | 'gremlin';
  /** The API's own metadata: columns, types, index definitions, validators. Opaque to the engine. */
  readonly schema?: JsonObject;
}

export interface ContainerModel extends Model {
  /** Items are `CellRow`s, whose concurrent versions are joined. The SQL API can only read them. */
  readonly mergeRule?: 'cells';
  /** Unlike the SQL API's `uniqueKeyPolicy`, these may change after the container is created. */
  readonly uniqueKeys?: readonly ModelUniqueKey[];
}

/**
 * The conflict priority of every write under the `cells` rule. No JSON number has this value, so a write
 * carries its rule through the log, the store and replication.
 */
export const CELLS_PRIORITY = Number.POSITIVE_INFINITY;

/** Values that no two items of one logical partition may share. */
export interface ModelUniqueKey {
  /** Reported by `UniqueViolation`. */
  readonly name: string;
  /** Arrays along a path are traversed, and each element is a value of its own. A missing value is null. */
  readonly paths: readonly (readonly string[])[];
  /** Exempts items that have none of the paths. */
  readonly isSparse?: boolean;
  /** Exempts items that do not match. */
  readonly where?: Filter;
}
