/**
 * `paced` bounds a batch by the values of its traversers. A step that also gets a value for each from a child
 * traversal, a label or a side effect has no such bound, so it offers to yield between them.
 */

import { mapSteps, type Steps } from '../../../base/index.ts';
import { isLongList, keySteps, Path, type Value, ValueMap } from '../language/values.ts';
import type { Budget } from './budget.ts';

const LONG_TEXT = 1_000;
const MEMBER_WORK = 256;

/** Weighing a collection would cost about as much as the offer. */
export function mayBeLarge(value: Value | undefined): boolean {
  if (typeof value === 'string') return value.length > LONG_TEXT;
  return Array.isArray(value) || value instanceof ValueMap || value instanceof Path;
}

/** `map` for the members of one value, which may be millions. */
export function mapMembers<T, R>(members: readonly T[], change: (member: T) => R): Steps<R[]> {
  return mapSteps(members, MEMBER_WORK, change);
}

/** Offers to yield before a large value serves as a key, and computes that of a long list in steps. */
export async function beforeKeying(value: Value | undefined, budget: Budget): Promise<void> {
  await budget.turn();
  if (isLongList(value)) await budget.finish(keySteps(value));
}
