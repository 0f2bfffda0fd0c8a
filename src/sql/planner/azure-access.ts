/**
 * Azure's indexes answer fewer conditions than ours: none on a property within `UPPER`, `LOWER` or a
 * mathematical function, and none that compares with the current time.
 */
import type { IndexCoverage } from '../../scan/index.ts';
import { isSamePath } from '../binder/document-path.ts';
import { isLiteral } from '../binder/literal.ts';
import { MATH_FUNCTIONS } from '../functions/math-functions.ts';
import { indexedExpressions } from '../syntax/indexed-expressions.ts';
import { type Expression, forEachPart } from '../syntax/syntax.ts';
import type { Condition } from './condition.ts';

const UNINDEXED_FUNCTIONS = new Set([
  'UPPER',
  'LOWER',
  ...MATH_FUNCTIONS.functions.map(({ name }) => name.toUpperCase()),
]);

/** Whether Azure has to load an item to test this comparison or call. */
export function needsItemInAzure(expression: Expression): boolean {
  let [isWrapped, isComputed] = [false, false];
  forEachPart(expression, (node) => {
    isComputed ||= indexedExpressions.has(node);
    if (node.kind === 'call' && !node.isUserDefined && UNINDEXED_FUNCTIONS.has(node.name.toUpperCase()))
      isWrapped ||= !isLiteral(node, 'execution');
  });
  return isWrapped && !isComputed;
}

/** Whether an expression reads a clock that Azure reads for each item, unlike those that end in `Static`. */
export function readsClock(expression: Expression): boolean {
  let isFound = false;
  forEachPart(expression, (node) => {
    isFound ||=
      node.kind === 'call' &&
      !node.isUserDefined &&
      /^GetCurrent(DateTime|Ticks|Timestamp)$/i.test(node.name);
  });
  return isFound;
}

/** The condition as Azure's indexes see it; the same object if they see all of it. */
export function azureCondition(condition: Condition): Condition {
  if (condition.needsItemInAzure) return { kind: 'opaque' };
  if (!('terms' in condition)) return condition;
  const terms = condition.terms.map(azureCondition);
  return terms.every((term, at) => term === condition.terms[at])
    ? condition
    : { kind: condition.kind, terms };
}

/** Whether an index rules out some items. Without `indexes`: whether one could. */
export function isNarrowed(condition: Condition, indexes?: IndexCoverage): boolean {
  switch (condition.kind) {
    case 'and':
      return condition.terms.some((term) => isNarrowed(term, indexes));
    case 'or':
      return condition.terms.every((term) => term.kind === 'fixed' || isNarrowed(term, indexes));
    case 'opaque':
      return condition.narrowed !== undefined && isNarrowed(condition.narrowed, indexes);
    default:
      return condition.kind !== 'fixed' && (indexes?.coverage(condition.path.segments).indexed ?? true);
  }
}

function isLookupOfId(term: Condition): boolean {
  return term.kind === 'compare' && term.operator === '=' && isSamePath(term.path.segments, ['id']);
}

/** Drops the terms whose indexes would save nothing: beside a branch that has to scan, or beside an id. */
export function indexablePart(condition: Condition): Condition {
  if (!isNarrowed(condition)) return { kind: 'opaque' };
  const byId = condition.kind === 'and' && condition.terms.find(isLookupOfId);
  if (byId) return byId;
  return 'terms' in condition
    ? { kind: condition.kind, terms: condition.terms.map(indexablePart) }
    : condition;
}

/** Each value of `IN` counts. */
export function comparisonsIn(condition: Condition): number {
  if ('terms' in condition) return condition.terms.reduce((sum, term) => sum + comparisonsIn(term), 0);
  return condition.kind === 'in' ? condition.values.length : Number(condition.kind !== 'fixed');
}
