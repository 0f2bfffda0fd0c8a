import { assert, finish, type Json, type Steps, stringifyWithLongs } from '../../base/index.ts';
import type { Value } from '../../scan/index.ts';
import type { Frame } from '../binder/binder.ts';
import type { QueryEnvironment } from './environment.ts';
import { effortOf, jsonSteps, plainParts } from './long-values.ts';
import { EFFORT_AT_ONCE } from './long-work.ts';
import { holdsNonFinite, isNonFinite, representable } from './non-finite.ts';

/**
 * Serializes a value. Returns undefined for undefined, infinity and NaN: such a row or member is omitted.
 * @throws DatabaseError `BadRequest` for a value that is too large for a row, and as `representable`.
 */
export function valueText(value: Value, environment: QueryEnvironment): string | undefined {
  if (value === undefined) return undefined;
  if (effortOf(value) <= EFFORT_AT_ONCE) return shortText(value, environment);
  return finish(longTextSteps(value, environment));
}

/** Like `valueText`, but defers the work for a large value. `site`: see `FrameLayout.newSite`. */
export function rowText(value: Value, site: number, frame: Frame): string | undefined {
  if (value === undefined) return undefined;
  const effort = effortOf(value);
  if (effort <= EFFORT_AT_ONCE) {
    frame.work.effort += effort;
    return shortText(value, frame.environment);
  }
  const steps = () => longTextSteps(value, frame.environment);
  const text = frame.work.valueOf(site, effort, () => finish(steps()), steps);
  assert(typeof text === 'string', 'a large value has a JSON text');
  return text;
}

/** Infinity and NaN serialize as `null`, so most texts show that their value has neither. */
function mayHoldNonFinite(value: Json, text: string): boolean {
  return typeof value === 'object' ? text.includes('null') : isNonFinite(value);
}

function shortText(value: Json, environment: QueryEnvironment): string | undefined {
  const text = stringifyWithLongs(value);
  if (!mayHoldNonFinite(value, text) || !holdsNonFinite(value)) return text;
  return valueText(representable(value, environment), environment);
}

function* longTextSteps(value: Json, environment: QueryEnvironment): Steps<string> {
  const text = yield* jsonSteps(value);
  if (!mayHoldNonFinite(value, text)) return text;
  let isPlain = true;
  yield* plainParts(value, (part) => {
    if (isNonFinite(part)) isPlain = false;
  });
  return isPlain ? text : yield* jsonSteps(representable(value, environment) as Json);
}
