/** Passes over a large nested value in steps. Its small parts are left to the caller's synchronous code. */
import type { Steps } from '../work-budget.ts';

/** The weight of one step. A value weighs 1, plus its members or a share of its characters. */
const STEP_WEIGHT = 1_024;
/** A pass over a value of this weight takes a few milliseconds. */
const HEAVY_WEIGHT = 16 * STEP_WEIGHT;
const CHARACTERS_PER_WEIGHT = 128;
/** Deeper members are not weighed, so that the stack stays small. */
const DEPTH_MAX = 256;

type Container<T> = readonly T[] | ReadonlyMap<string, T> | { readonly [name: string]: T };

/** Stops counting soon after `limit`. Instances of classes other than `Map` count as scalars. */
function weightOf(value: unknown, limit: number, depth: number): number {
  if (typeof value === 'string') return 1 + Math.floor(value.length / CHARACTERS_PER_WEIGHT);
  if (typeof value !== 'object' || value === null || depth > DEPTH_MAX) return 1;
  let weight = 1;
  if (Array.isArray(value)) {
    for (let at = 0; at < value.length && weight <= limit; at++)
      weight += weightOf(value[at], limit - weight, depth + 1);
  } else if (value instanceof Map) {
    for (const member of value.values()) {
      weight += weightOf(member, limit - weight, depth + 1);
      if (weight > limit) break;
    }
  } else if (Object.getPrototypeOf(value) === Object.prototype) {
    for (const name in value) {
      weight += weightOf((value as Record<string, unknown>)[name], limit - weight, depth + 1);
      if (weight > limit) break;
    }
  }
  return weight;
}

/** Whether the value is an array, map or object that is worth passing in steps. */
export function isHeavy(value: unknown): boolean {
  return typeof value === 'object' && weightOf(value, HEAVY_WEIGHT, 0) > HEAVY_WEIGHT;
}

/**
 * Visits the members in order. `enter` gets the containers that are too large for a step, and `visit` all
 * other members. An array's elements have the name ''.
 */
export function* memberSteps<T>(
  container: Container<T>,
  visit: (member: T, name: string) => unknown,
  enter: (member: T, name: string) => Steps<unknown>,
): Steps<void> {
  const [isArray, isMap] = [Array.isArray(container), container instanceof Map];
  const names: string[] = isArray
    ? []
    : isMap
      ? [...(container as Map<string, T>).keys()]
      : Object.keys(container);
  const members = isMap
    ? [...(container as Map<string, T>).values()]
    : isArray
      ? (container as T[])
      : undefined;
  for (let at = 0, sinceYield = 0; at < (members ?? names).length; at++) {
    const name = isArray ? '' : (names[at] as string);
    const member = (members ? members[at] : (container as Record<string, T>)[name]) as T;
    const weight = weightOf(member, STEP_WEIGHT, 0);
    sinceYield += weight;
    if (sinceYield > STEP_WEIGHT) {
      sinceYield = weight;
      yield;
    }
    if (weight > STEP_WEIGHT && typeof member === 'object') yield* enter(member, name);
    else visit(member, name);
  }
}
