/**
 * Every API stores its data in the same containers. A *model* is what MongoDB, Cassandra, Gremlin or Table
 * adds to one: its own schema, and the unique keys and sorted indexes that the engine must keep for it. All
 * of it is plain data in the account, so that every region builds the same indexes. That includes the
 * *collation table*, a stored copy of a locale's order of characters, which does not change with the ICU
 * version of a process.
 */
import type { JsonObject } from '../base/index.ts';
import type { Filter } from './filter.ts';

/** What an API other than SQL stores with a database or container. The SQL API cannot change it. */
export interface Model {
  readonly api: 'table' | 'mongo' | 'cassandra' | 'gremlin';
  /** The API's own metadata: columns, types, index definitions, validators. Opaque to the engine. */
  readonly schema?: JsonObject;
}

/** What the core does differently for a model's containers. The core tests these, and not the API's name. */
interface ModelTraits {
  /** A read region passes a change of the catalog on to the write region, instead of refusing it. */
  readonly forwardsCatalogChanges?: true;
  /** Change streams read the logs, also across drops and renames, so logs and former names are kept. */
  readonly hasChangeStreams?: true;
  /** Transactions commit over several partitions. */
  readonly hasJointCommits?: true;
  /** Items may exceed the limits of the NoSQL API. */
  readonly hasLargeItems?: true;
  /**
   * Partition keys have Murmur3 tokens, which a table of data format 4 or earlier gets from a derived index.
   */
  readonly hasPartitionTokens?: true;
  /** A container can be renamed, so a name may come to mean another container. */
  readonly isRenamable?: true;
  /** A container with a system partition key is one logical partition, kept in its database's shard. */
  readonly mayBeUnsharded?: true;
  /** The API derives the vector policy from indexes that users can drop and change. */
  readonly ownsVectors?: true;
  /** Clients see the time in an item's etag as its timestamp, so a restore keeps the etag in its text. */
  readonly showsEtagTime?: true;
  /** The containers that share a database's throughput are placed in one shard. */
  readonly staysWithDatabase?: true;
}

const NO_TRAITS: ModelTraits = {};
const TRAITS: Readonly<Record<Model['api'], ModelTraits>> = {
  table: { forwardsCatalogChanges: true, showsEtagTime: true },
  mongo: {
    hasChangeStreams: true,
    hasJointCommits: true,
    hasLargeItems: true,
    isRenamable: true,
    mayBeUnsharded: true,
    ownsVectors: true,
  },
  cassandra: {
    hasJointCommits: true,
    hasLargeItems: true,
    hasPartitionTokens: true,
    staysWithDatabase: true,
  },
  gremlin: NO_TRAITS,
};

/** A container of the NoSQL API has no model, and none of the traits. */
export function traitsOf(model: Pick<Model, 'api'> | undefined): ModelTraits {
  return model === undefined ? NO_TRAITS : TRAITS[model.api];
}

export interface ContainerModel extends Model {
  /** Items are `CellRow`s, whose concurrent versions are joined. The SQL API can only read them. */
  readonly mergeRule?: 'cells';
  /** Unlike the SQL API's `uniqueKeyPolicy`, these may change after the container is created. */
  readonly uniqueKeys?: readonly ModelUniqueKey[];
  /** If set, item numbers rise with the time since then, so that they order the inserts of all regions. */
  readonly numberedFromMs?: number;
  /** Indexes beside those of the indexing policy. */
  readonly sortedIndexes?: readonly SortedIndexDefinition[];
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
  /** Refuses new duplicates in each region's writes, but tolerates old ones. */
  readonly isPrepared?: true;
  /** If set, the values are the keys of this index, and the three fields above only describe it. */
  readonly sorted?: SortedIndexDefinition;
}

/** An index of annotated values in BSON order. Arrays along a path give a key for each element. */
export interface SortedIndexDefinition {
  readonly parts: readonly { readonly path: readonly string[]; readonly isDescending: boolean }[];
  /** Leaves out the items that have none of the paths. */
  readonly isSparse?: boolean;
  /** Leaves out the items that do not match. */
  readonly where?: KeyCondition;
  readonly collation?: CollationTable;
  /**
   * Since cluster version 3: the first part has the strings that an API derives from an item by this rule. It
   * reads the top-level `members`, or else all. An item without such a string is left out.
   */
  readonly derived?: {
    readonly api: Model['api'];
    readonly rule: string;
    readonly members?: readonly string[];
  };
}

/** Sort keys from the first (inclusive) to the second (exclusive), one character for each byte. */
export type KeyInterval = readonly [from: string, to: string];

/**
 * The condition of a partial index. Data format 4 and earlier store only conditions on an item's sort keys.
 */
export type KeyCondition =
  | { readonly kind: 'and' | 'or'; readonly terms: readonly KeyCondition[] }
  | { readonly kind: 'defined'; readonly path: readonly string[] }
  /** A filter that its API evaluates. It reads only the top-level `members`. */
  | {
      readonly kind: 'filter';
      readonly api: Model['api'];
      readonly filter: string;
      readonly members: readonly string[];
    }
  | { readonly kind: 'keys'; readonly path: readonly string[]; readonly intervals: readonly KeyInterval[] };

/** A collation's order of characters, as it was when an index was defined. */
export interface CollationTable {
  /** The locale and options. */
  readonly name: string;
  /** The characters and contractions that have a primary weight, ascending. */
  readonly letters: string;
  /**
   * For each character of `letters`, the level (1, 2 or 3) at which it exceeds the one before. `=` is equal
   * to it, and `+` ends a contraction with it.
   */
  readonly steps: string;
  /** A character that sorts as several, with its ranks at levels 2 and 3 where it differs from them. */
  readonly expansions: readonly (readonly [character: string, as: string, second: number, third: number])[];
  /** Classes of equal characters that have no primary weight. */
  readonly marks: readonly string[];
  readonly ignored: string;
  /** Letters whose order depends on their neighbours. */
  readonly unordered: readonly string[];
  /** Ranges, as in a regular expression, of further characters that equal only themselves. */
  readonly distinct: string;
  readonly unlisted?: UnlistedCharacters;
  /** Only in a unique key, from cluster version 2 on. It decides which values are duplicates. */
  readonly equals?: EqualCharacters;
  /** Whether forms of a letter differ, such as a circled and a plain one. */
  readonly hasVariants: boolean;
  readonly isNumeric: boolean;
  /** Whether accents compare from the end of a string. */
  readonly isBackwards: boolean;
  /** Whether code points break the remaining ties. */
  readonly isIdentical?: true;
}

/** What every character beyond ASCII equals, so that a unique index finds all duplicates. */
export interface EqualCharacters extends UnlistedCharacters {
  /** Ranges of the characters that Unicode had assigned, and whose normal forms are therefore stable. */
  readonly assigned: string;
  /** Decompositions that do not equal the sum of their parts, each with the character that it equals. */
  readonly contractions: readonly (readonly [text: string, character: string])[];
  /** Characters that equal a text other than their decomposition. */
  readonly spellings: readonly (readonly [character: string, text: string])[];
}

/** What the letters and digits outside a collation table equal. */
export interface UnlistedCharacters {
  /** Ranges, as in a regular expression, of those that equal their compatibility decomposition. */
  readonly decomposed: string;
  /** Ranges of those that equal the empty string. */
  readonly ignored: string;
  /** Runs of code points, each of which equals the code point `offset` further on. */
  readonly runs: readonly (readonly [first: number, count: number, stride: number, offset: number])[];
}
