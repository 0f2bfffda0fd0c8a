/** The inputs of an execution, and the page that it returns. */

import type { EpkRange } from '../../resource/index.ts';
import type { Access, IndexCoverage, QuerySource, SourceItem } from '../../scan/index.ts';
import type { QueryEnvironment } from '../eval/environment.ts';
import type { PartialGroup } from '../eval/grouping.ts';
import type { FunctionCaller } from '../eval/user-functions.ts';
import type { QueryTrace } from '../explain/query-trace.ts';
import type { QuerySpec } from '../query-spec.ts';
import type { CarryOvers } from './carry-over.ts';
import type { PageLimits } from './page-rows.ts';

export interface ExecuteOptions extends PageLimits {
  readonly parameters: QuerySpec['parameters'];
  readonly environment: QueryEnvironment;
  /** The execution reads it but never closes it. */
  readonly source: QuerySource;
  readonly indexer: IndexCoverage;
  /**
   * Set if the indexes may list items that `source.load` leaves out, or values that it removes. They then
   * give only candidates: every item is loaded and tested, even for a count.
   */
  readonly isIndexApproximate?: boolean;
  /** Whether to apply `withImpliedOrder`. */
  readonly impliesOrder?: boolean;
  /** Restricts the query to items whose effective partition key is in this range. */
  readonly epkRange?: EpkRange;
  /**
   * The previous page's token, for the same `placeText`. It is trusted, so a caller that sends tokens to
   * clients must authenticate them.
   */
  readonly continuation?: string;
  /** If there is also a continuation, the later of the two positions applies. */
  readonly resumeFilter?: QuerySpec['resumeFilter'];
  /** Polled between chunks of work: true ends the page early, with a continuation. Aggregates ignore it. */
  readonly isOverdue?: () => boolean;
  /** Polled during optional index reads: true abandons the read. */
  readonly isLate?: () => boolean;
  /**
   * Called after each small piece of work. Yields to the event loop if the time slice is used up, and rejects
   * if the request has been abandoned.
   */
  readonly pause?: () => Promise<void>;
  /** Receives the request units of computation as it goes on. `priceOf` leaves them out. */
  readonly onWork?: (units: number) => void;
  /** Runs user-defined functions; without it they are refused. */
  readonly callFunctions?: FunctionCaller;
  /** The cache in which a page may leave state for the next one. */
  readonly carryOvers?: CarryOvers;
  /** The wall clock, for the age of carry-overs: `environment.nowMs` stands still during a long page. */
  readonly nowMs?: () => number;
  /**
   * A name for the query once one of its pages was slow. Its groups and distinct rows then survive writes.
   */
  readonly runName?: () => string | undefined;
  /**
   * Runs `executePartial` on each partition of the source, whose item numbers start at `firstNumber`.
   * Undefined if a partition has too many groups.
   */
  readonly groupPartitions?: (
    spec: QuerySpec,
    environment: QueryEnvironment,
  ) => Promise<(PartialGroups & { readonly firstNumber: number })[] | undefined>;
  /** Records what the execution does; see `tracedPage`. */
  readonly trace?: QueryTrace;
}

export interface QueryPage {
  /** JSON texts. */
  readonly rows: (Buffer | string)[];
  /** The total size of the rows. */
  readonly bytes: number;
  /** Undefined if no rows remain. A full page has a token even then, unless it looked ahead. */
  readonly continuation: string | undefined;
  /** The number of items loaded, and their total size. */
  readonly retrievedCount: number;
  readonly retrievedBytes: number;
  /** Loaded items that satisfied the condition. */
  readonly indexHits: number;
  /** The index entries read. */
  readonly postings?: number;
  /** Set for a ranking. */
  readonly vectors?: ComparedVectors;
  /** Undefined for a fused ranking, and for a query that reads no items. */
  readonly matches?: PageMatches | undefined;
}

/** The entries of a vector index that a page pays for, and their total size. */
export interface ComparedVectors {
  readonly count: number;
  readonly bytes: number;
}

/** What a page has found, whichever strategy it took. */
export interface PageMatches {
  readonly access: Access;
  /** The matching items, with those that OFFSET has skipped. */
  readonly count: number;
  /** The items behind the offset: their number, their size, the first and the last. */
  readonly returned: number;
  readonly returnedBytes: number;
  readonly first: SourceItem | undefined;
  readonly last: SourceItem | undefined;
  /** Whether TOP or LIMIT has ended the query. */
  readonly isLimited: boolean;
}

/** The groups of one partition, and the cost of finding them. */
export interface PartialGroups extends Pick<QueryPage, 'retrievedCount' | 'retrievedBytes' | 'indexHits'> {
  readonly groups: readonly PartialGroup[];
  readonly postings: number;
  /** Request units of computation. */
  readonly computed: number;
}
