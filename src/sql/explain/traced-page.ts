import type { CompiledQuery } from '../binder/compiled-query.ts';
import type { Block } from '../eval/compiled-block.ts';
import { executePage } from '../execution/execute.ts';
import type { ExecuteOptions, QueryPage } from '../execution/execute-options.ts';
import { type Explanation, explain } from './explanation.ts';
import { MeteredSource } from './metered-source.ts';
import type { OperatorTimes } from './operator-times.ts';
import { QueryTrace } from './query-trace.ts';

/**
 * How much to report about a page: its read times, the indexes it used, or its whole plan. Only the plan
 * costs time for each row.
 */
export type TraceDetail = 'times' | 'indexes' | 'plan';

export interface TracedPage {
  readonly page: QueryPage;
  /** The time spent waiting for indexes, and for items, in milliseconds. */
  readonly indexLookupMs: number;
  readonly documentLoadMs: number;
  /** Undefined when only times are wanted. */
  readonly explanation: Explanation | undefined;
}

/** Like `executePage`, but also reports what the page did. `nowMs` must be monotonic. */
export async function tracedPage(
  compiled: CompiledQuery,
  options: ExecuteOptions,
  { nowMs, detail }: { readonly nowMs: () => number; readonly detail: TraceDetail },
): Promise<TracedPage> {
  const trace = new QueryTrace(nowMs, { measuresOperators: detail === 'plan' });
  const source = new MeteredSource(options.source, trace);
  const { operators } = trace;
  const execute = (also: Partial<ExecuteOptions> = {}) =>
    executePage(compiled, { ...options, ...also, source, trace });
  const page = await (operators === undefined ? execute() : measured(compiled, options, operators, execute));
  if (operators !== undefined && trace.gatheredCount !== undefined)
    operators.count(gatheringOf(compiled), trace.gatheredCount);
  let indexLookupMs = 0;
  let documentLoadMs = 0;
  for (const { kind, ms } of trace.reads) {
    // Listing all items also reads their texts.
    if (kind === 'item load' || kind === 'item list') documentLoadMs += ms;
    else indexLookupMs += ms;
  }
  const explanation = detail === 'times' ? undefined : explain(compiled, options, trace);
  return { page, indexLookupMs, documentLoadMs, explanation };
}

/** Executes the page, and measures the time outside the execution: pauses and user-defined functions. */
function measured(
  compiled: CompiledQuery,
  { pause, callFunctions }: ExecuteOptions,
  operators: OperatorTimes,
  execute: (also: Partial<ExecuteOptions>) => Promise<QueryPage>,
): Promise<QueryPage> {
  const also: Partial<ExecuteOptions> = {
    ...(pause && { pause: () => operators.waiting('turns of others', pause) }),
    ...(callFunctions && {
      callFunctions: (calls) => {
        operators.count('user-defined functions', calls.length);
        return operators.waiting('user-defined functions', () => callFunctions(calls));
      },
    }),
  };
  // A blocking query's operator is charged for all time that no other part takes.
  return compiled.isGathering ? operators.waiting(gatheringOf(compiled), () => execute(also)) : execute(also);
}

/** The operator that makes a query blocking. */
function gatheringOf({ block }: CompiledQuery): 'group' | 'distinct' {
  for (let at: Block | undefined = block; at !== undefined; at = at.inner?.block)
    if (at.grouping !== undefined) return 'group';
  return 'distinct';
}
