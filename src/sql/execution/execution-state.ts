import type { Steps } from '../../base/index.ts';
import type { Frame } from '../binder/binder.ts';
import type { CompiledQuery } from '../binder/compiled-query.ts';
import type { ExecuteOptions } from './execute-options.ts';
import type { PageRows } from './page-rows.ts';

/**
 * The state of one page of a query, as the helpers of `Execution` see it. They use this interface because
 * `Execution` imports them.
 */
export interface ExecutionState {
  readonly compiled: CompiledQuery;
  /** The current row and the parameters, which compiled expressions read. */
  readonly frame: Frame;
  readonly options: ExecuteOptions;
  readonly source: { readonly meanItemBytes?: number | undefined };
  readonly page: PageRows;
  readonly rows: { readonly isDistinct: boolean };
  /** Set while DISTINCT reads the items of earlier pages again, only to learn their rows. */
  readonly isReplaying: boolean;
  /** The number of items that satisfied the condition. */
  hits: number;
  /** Runs a generator to its end, and lets other requests run between its steps. */
  inTurns<T>(steps: Steps<T>): Promise<T>;
}
