import { assert, finish, type Json, stringifyWithLongs } from '../../base/index.ts';
import type { Value } from '../../scan/index.ts';
import type { Frame } from '../binder/binder.ts';
import { effortOf, jsonSteps } from './long-values.ts';
import { EFFORT_AT_ONCE } from './long-work.ts';

/**
 * Serializes a value. Returns undefined for undefined, because such a row or member is omitted.
 * @throws DatabaseError `BadRequest` for a value that is too large for a row.
 */
export function valueText(value: Value): string | undefined {
  if (value === undefined) return undefined;
  if (effortOf(value) <= EFFORT_AT_ONCE) return stringifyWithLongs(value);
  return finish(jsonSteps(value));
}

/** Like `valueText`, but defers the work for a large value. `site`: see `FrameLayout.newSite`. */
export function rowText(value: undefined, site: number, frame: Frame): undefined;
export function rowText(value: Json, site: number, frame: Frame): string;
export function rowText(value: Value, site: number, frame: Frame): string | undefined;
export function rowText(value: Value, site: number, frame: Frame): string | undefined {
  if (value === undefined) return undefined;
  const effort = effortOf(value);
  if (effort <= EFFORT_AT_ONCE) {
    frame.work.effort += effort;
    return stringifyWithLongs(value);
  }
  const steps = () => jsonSteps(value);
  const text = frame.work.valueOf(site, effort, () => finish(steps()), steps);
  assert(typeof text === 'string', 'only undefined has no JSON text');
  return text;
}
