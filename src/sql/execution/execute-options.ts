/** What an execution is given, and the page that it makes. */

import type { EpkRange } from '../../resource/index.ts';
import type { IndexCoverage, QuerySource } from '../../scan/index.ts';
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
  /** Read from, never closed. */
  readonly source: QuerySource;
  readonly indexer: IndexCoverage;
  /** Only items with a partition key in it. */
  readonly epkRange?: EpkRange;
  /**
   * Of the page before, with the same `placeText`. It is believed: whoever lets one out of the process has to
   * know it again.
   */
  readonly continuation?: string;
  /** With a continuation too, the later position counts. */
  readonly resumeFilter?: QuerySpec['resumeFilter'];
  /** Asked between chunks of work: true ends the page early, with a continuation. Not for aggregates. */
  readonly isOverdue?: () => boolean;
  /** Asked while an index is read for something that the page could do without: true gives that up. */
  readonly isLate?: () => boolean;
  /**
   * Called after each small piece of long work; lets other work of the process run if that has waited for
   * long enough. Rejects when nobody waits for the page any more.
   */
  readonly pause?: () => Promise<void>;
  /** Runs user-defined functions; without it they are refused. */
  readonly callFunctions?: FunctionCaller;
  /** Where a page may leave what spares the next one work. */
  readonly carryOvers?: CarryOvers;
  /** The wall clock, for the age of carry-overs: `environment.nowMs` stands still during a long page. */
  readonly nowMs?: () => number;
  /** The name of a query with a page that took long. Its groups and distinct rows then survive writes. */
  readonly runName?: () => string | undefined;
  /**
   * Runs `executePartial` on each partition of the source, whose item numbers start at `firstNumber`.
   * Undefined if a partition has too many groups.
   */
  readonly groupPartitions?: (
    spec: QuerySpec,
    environment: QueryEnvironment,
  ) => Promise<(PartialGroups & { readonly firstNumber: number })[] | undefined>;
  /** Takes note of what is done; see `tracedPage`. */
  readonly trace?: QueryTrace;
}

export interface QueryPage {
  /** JSON texts. */
  readonly rows: (Buffer | string)[];
  /** Length of all rows. */
  readonly bytes: number;
  /** Undefined when there is nothing more; a page that is full has one even so, unless it looked ahead. */
  readonly continuation: string | undefined;
  /** Items loaded, and the bytes of them. */
  readonly retrievedCount: number;
  readonly retrievedBytes: number;
  /** Loaded items that satisfied the condition. */
  readonly indexHits: number;
  /** Request units. */
  readonly charge: number;
}

/** The groups of one partition, and the cost of finding them. */
export interface PartialGroups extends Pick<QueryPage, 'retrievedCount' | 'retrievedBytes' | 'indexHits'> {
  readonly groups: readonly PartialGroup[];
  readonly postings: number;
}
