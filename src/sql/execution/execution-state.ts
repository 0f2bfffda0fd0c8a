import type { Steps } from '../../base/index.ts';
import type { Frame } from '../binder/binder.ts';
import type { CompiledQuery } from '../binder/compiled-query.ts';
import type { ExecuteOptions } from './execute-options.ts';
import type { PageRows } from './page-rows.ts';

/** An `Execution`, as its parts see it. */
export interface ExecutionState {
  readonly compiled: CompiledQuery;
  readonly frame: Frame;
  readonly options: ExecuteOptions;
  readonly page: PageRows;
  readonly rows: { readonly isDistinct: boolean };
  readonly isReplaying: boolean;
  hits: number;
  inTurns<T>(steps: Steps<T>): Promise<T>;
}
