/** Calls the user-defined functions of a query. One run of the sandbox calls a function for many rows. */
import type { ContainerRecord, Directory } from '../../account/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { Runtime } from '../../runtime/index.ts';
import { SCRIPT_LIMITS, type ScriptRun, type ScriptRunner, ThreadWaits } from '../../script/index.ts';
import type { FunctionCall, FunctionCaller } from '../../sql/index.ts';
import { scriptFailure } from './script-failure.ts';
import { fairlyBlamed, scriptsEndAfterMs } from './script-time.ts';

export interface FunctionCallerOptions {
  readonly directory: Directory;
  readonly runner: ScriptRunner;
}

/** The deadline of the calling query, and its count of the time spent waiting for threads. */
type Terms = Pick<ScriptRun, 'endMs' | 'waits' | 'onWork'>;

type Value = FunctionCall['operands'][number];

/** @throws DatabaseError `BadRequest` if a function does not exist in the container, or throws. */
export function functionCaller(
  options: FunctionCallerOptions,
  container: ContainerRecord,
  terms: Terms,
): FunctionCaller {
  return async (calls) => {
    const places = new Map<string, number[]>();
    for (const [place, { name }] of calls.entries()) {
      const others = places.get(name);
      if (others === undefined) places.set(name, [place]);
      else others.push(place);
    }
    const values: Value[] = new Array(calls.length);
    for (const [name, own] of places) {
      const rows = own.map((place) => (calls[place] as FunctionCall).text);
      const results = await callOne(options, container, name, rows, terms);
      for (const [index, place] of own.entries()) values[place] = results[index];
    }
    return values;
  };
}

/** `functionCaller` for a query outside a script, which began at `startMs` on the monotonic clock. */
export function timedFunctionCaller(
  options: FunctionCallerOptions & { readonly runtime: Runtime; readonly operationTimeoutMs: number },
  container: ContainerRecord,
  startMs: number,
  onWork?: ScriptRun['onWork'],
): FunctionCaller {
  const { runtime, operationTimeoutMs } = options;
  const endMs = startMs + scriptsEndAfterMs(operationTimeoutMs);
  return async (calls) => {
    const leftMs = endMs - runtime.monotonicMs();
    const waits = new ThreadWaits(runtime);
    try {
      return await functionCaller(options, container, { endMs, waits, onWork })(calls);
    } catch (error) {
      throw fairlyBlamed(error, { hadMs: leftMs - waits.ms, operationTimeoutMs });
    }
  };
}

async function callOne(
  { directory, runner }: FunctionCallerOptions,
  container: ContainerRecord,
  name: string,
  rows: readonly string[],
  terms: Terms,
): Promise<Value[]> {
  const script = directory.findScript(container.rid, 'userDefinedFunction', name);
  if (script === undefined) {
    throw new DatabaseError(
      'BadRequest',
      `The container has no user-defined function '${name}'. The input user defined function '${name}' ` +
        'is not present in the collection. Ensure to pass a valid function identifier.',
    );
  }
  const outcome = await runner.run(
    {
      kind: 'function',
      source: script.definition.body,
      arguments: [],
      argumentsText: `[${rows.join()}]`,
      limits: SCRIPT_LIMITS,
      ...terms,
    },
    async () => [],
  );
  if (outcome.kind !== 'done') throw scriptFailure(outcome);
  const results = Array.isArray(outcome.body) ? outcome.body : [];
  return rows.map((_, index) => {
    const result = results[index];
    return Array.isArray(result) ? result[0] : undefined;
  });
}
