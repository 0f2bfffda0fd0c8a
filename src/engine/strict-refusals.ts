/**
 * The only reader of `--strict` for the engine and the data APIs. Each check runs with and without that flag:
 * with it the request is refused, and without it the reason is noted for `orrery report`. So the report
 * cannot miss a check.
 */
import type { Settings } from '../base/index.ts';
import type { ContainerPath } from './messages.ts';

type Api = 'nosql' | 'mongo' | 'cassandra' | 'gremlin' | 'table';

/** The part of a process's log of operations that the engine feeds. `costs` is absent without `--report`. */
export interface RefusalLog {
  readonly costs?:
    | {
        noteRefusal(api: Api, place: ContainerPath | undefined, reason: string): void;
        noteIndexed(place: ContainerPath, name: string, requestUnits: number): void;
        noteSearched(place: ContainerPath, name: string): void;
      }
    | undefined;
}

export interface StrictContext {
  readonly strict: boolean;
  readonly slowLog?: RefusalLog | undefined;
}

export function strictContextOf(options: {
  readonly settings?: Settings | undefined;
  readonly slowLog?: RefusalLog | undefined;
}): StrictContext {
  return { strict: options.settings?.strict === true, slowLog: options.slowLog };
}

/**
 * Call it for a request that only Orrery accepts. Returns whether to refuse it.
 * `reason` may name containers, properties and features, but no value.
 */
export function refusesStrictly(
  { strict, slowLog }: StrictContext,
  api: Api,
  reason: string,
  place?: ContainerPath,
): boolean {
  if (!strict) slowLog?.costs?.noteRefusal(api, place, reason);
  return strict;
}

/** Whether the checks of `--strict` have any effect: a refusal, or a line of the report. */
export function runsStrictChecks({ strict, slowLog }: StrictContext): boolean {
  return strict || slowLog?.costs !== undefined;
}

/** Like `refusesStrictly`, for a check that throws its refusal. */
export function checkStrictly(
  context: StrictContext,
  api: Api,
  place: ContainerPath | undefined,
  check: () => void,
): void {
  const reason = strictRefusalOf(context, check);
  if (reason !== undefined) refusesStrictly(context, api, reason, place);
}

/**
 * For a check that also fails on requests that are wrong anyway. Under `--strict` it throws the check's
 * error. Otherwise it returns the message, which the caller gives to `refusesStrictly` if the request
 * succeeds.
 */
export function strictRefusalOf(context: StrictContext, check: () => void): string | undefined {
  if (!runsStrictChecks(context)) return undefined;
  try {
    check();
    return undefined;
  } catch (error) {
    if (context.strict) throw error;
    return (error as Error).message;
  }
}

/** For what `--strict` changes without refusing, such as a version that the server announces, or a charge. */
export function imitatesAzure({ strict }: StrictContext): boolean {
  return strict;
}
