/**
 * `paced` bounds a batch by the values of its traversers. A step that also gets a value for each from a child
 * traversal, a label or a side effect has no such bound, so it offers to yield between them.
 */
import { Path, type Value, ValueMap } from '../language/values.ts';

const LONG_TEXT = 1_000;

/** Weighing a collection would cost about as much as the offer. */
export function mayBeLarge(value: Value | undefined): boolean {
  if (typeof value === 'string') return value.length > LONG_TEXT;
  return Array.isArray(value) || value instanceof ValueMap || value instanceof Path;
}
