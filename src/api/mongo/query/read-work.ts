/** What a command and its queries have read, for `explain`, the profiler and the report of a slow command. */
import type { Collection } from '../catalog/collection.ts';
import type { Index } from '../catalog/index-definition.ts';
import type { IndexAccess } from './planning/index-access.ts';
import type { Plan, QueryOptions } from './planning/plan.ts';

/** What the engine did for one query. */
export class QueryStats {
  examined = 0;
  /** The examined documents that passed the filter. */
  matched = 0;
  /** For the report: the first rows that were tested. */
  sample: readonly Buffer[] | undefined;
  examinedKeys = 0;
  /** Set if sorted indexes found the documents. */
  access: IndexAccess | undefined;
  isCovered = false;
  isBackward = false;
  /** Whether the inverted index found the documents. */
  usesIndex = false;
  /** The name of the index of a vector search. */
  vectorIndex: string | undefined;
  sortsInMemory = false;
  sortField: string | undefined;
  sortLimit: number | undefined;
}

/** A query, without the means to run it. */
export interface QueryRecord {
  readonly collection: Collection | undefined;
  readonly options: QueryOptions;
  readonly plan: Plan | undefined;
  readonly stats: QueryStats;
}

export class ReadWork {
  /** The request units of what stages and expressions have computed since the last reply. */
  computed = 0;
  /** The documents that were loaded so far. */
  examined = 0;
  /** The index entries that were read so far. */
  examinedKeys = 0;
  /** The size of the stored documents that matched so far. */
  matchedBytes = 0;
  /** Whether the command runs only to be explained. */
  isExplained = false;
  /** The indexes whose use by this command `$indexStats` has counted. */
  readonly usedIndexes: Index[] = [];
  /** The first query on each collection, and a few more that filter by other fields. */
  readonly queries: QueryRecord[] = [];
}

/** Whether the query has found its documents without any index. */
export function isCollectionScan({ plan, stats }: QueryRecord): boolean {
  return (
    plan !== undefined && plan.key === undefined && !(stats.access || stats.usesIndex || stats.vectorIndex)
  );
}
