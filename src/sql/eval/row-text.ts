import { assert, finish, type Json, type Steps, stringifyWithLongs } from '../../base/index.ts';
import type { Value } from '../../scan/index.ts';
import type { Frame } from '../binder/binder.ts';
import { effortOf, jsonSteps, plainParts } from './long-values.ts';
import { EFFORT_AT_ONCE } from './long-work.ts';
import { demandFinite } from './non-finite.ts';

/**
 * Serializes a value. Returns undefined for undefined: such a row or member is omitted.
 * @throws DatabaseError `BadRequest` for a value that is too large for a row, and as `demandFinite`.
 */
export function valueText(value: Value): string | undefined {
  if (value === undefined) return undefined;
  if (effortOf(value) <= EFFORT_AT_ONCE) return shortText(value);
  return finish(longTextSteps(value));
}

/** Like `valueText`, but defers the work for a large value. `site`: see `FrameLayout.newSite`. */
export function rowText(value: Value, site: number, frame: Frame): string | undefined {
  if (value === undefined) return undefined;
  const effort = effortOf(value);
  if (effort <= EFFORT_AT_ONCE) {
    frame.work.effort += effort;
    return shortText(value);
  }
  const steps = () => longTextSteps(value);
  const text = frame.work.valueOf(site, effort, () => finish(steps()), steps);
  assert(typeof text === 'string', 'a large value has a JSON text');
  return text;
}

function shortText(value: Json): string {
  const text = stringifyWithLongs(value);
  // Infinity and NaN serialize as `null`, so most texts show that their value has neither.
  if (text.includes('null')) demandFinite(value);
  return text;
}

function* longTextSteps(value: Json): Steps<string> {
  const text = yield* jsonSteps(value);
  if (text.includes('null')) yield* plainParts(value, demandFinite);
  return text;
}
