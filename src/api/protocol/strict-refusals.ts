/** The checks of `--strict`. Without that flag, what they would refuse is noted for `orrery report`. */
import type { CostApi, CostPlace } from '../../monitor/index.ts';
import type { ApiContext } from './protocol.ts';

export type StrictContext = Pick<ApiContext, 'strict' | 'slowLog'>;

/**
 * Call it for a request that only Orrery accepts. Returns whether to refuse it.
 * `reason` may name containers, properties and features, but no value.
 */
export function refusesStrictly(
  { strict, slowLog }: StrictContext,
  api: CostApi,
  reason: string,
  place?: CostPlace,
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
  api: CostApi,
  place: CostPlace | undefined,
  check: () => void,
): void {
  if (!runsStrictChecks(context)) return;
  try {
    check();
  } catch (error) {
    if (refusesStrictly(context, api, (error as Error).message, place)) throw error;
  }
}
