/** The index of a computed property gives only candidates: see binder/computed-index.ts. */
import { DERIVED_NAME } from '../../index/index.ts';
import type { Value } from '../../scan/index.ts';
import type { Evaluator } from '../binder/binder.ts';
import type { Condition } from './condition.ts';

export function isOfComputed(condition: Condition): boolean {
  return leavesOf(condition).some(
    (leaf) => 'path' in leaf && String(leaf.path.segments[0]).startsWith(DERIVED_NAME),
  );
}

/** The index holds no infinity, so a lookup that could tell it from the largest number admits every item. */
export function candidatesOf(condition: Condition): Condition {
  const operands = leavesOf(condition).flatMap(operandsOf);
  const isBeyond: Evaluator = (frame) => operands.some((operand) => hasExtreme(operand(frame)));
  return { kind: 'opaque', narrowed: { kind: 'or', terms: [{ kind: 'fixed', value: isBeyond }, condition] } };
}

function leavesOf(condition: Condition): Condition[] {
  if ('terms' in condition) return condition.terms.flatMap(leavesOf);
  return condition.kind === 'opaque' && condition.narrowed ? leavesOf(condition.narrowed) : [condition];
}

function operandsOf(leaf: Condition): readonly Evaluator[] {
  if (leaf.kind === 'in') return leaf.values;
  if (leaf.kind === 'among') return [leaf.array];
  return leaf.kind === 'compare' ? [leaf.value] : [];
}

function hasExtreme(value: Value): boolean {
  if (Array.isArray(value)) return value.some(hasExtreme);
  return typeof value === 'number' && !(Math.abs(value) < Number.MAX_VALUE);
}
