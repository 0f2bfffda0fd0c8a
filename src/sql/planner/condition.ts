import type { IndexedType, PathSegment } from '../../index/index.ts';
import type { IndexedPath } from '../../scan/index.ts';
import type { Evaluator } from '../binder/binder.ts';
import { type DocumentPath, isSamePath } from '../binder/document-path.ts';
import type { Predicate } from '../eval/evaluate.ts';

/**
 * The parts of a WHERE clause that an index could answer, found once per query text. The indexes and
 * parameter values are known only at execution: see `plan.ts`. A condition holds for exactly the rows for
 * which its expression is true; `opaque` stands for whatever requires reading the item.
 */
export type Condition = (
  | { readonly kind: 'and' | 'or'; readonly terms: readonly Condition[] }
  | {
      readonly kind: 'compare';
      readonly path: IndexedPath;
      readonly operator: Comparison;
      readonly value: Evaluator;
    }
  | { readonly kind: 'in'; readonly path: IndexedPath; readonly values: readonly Evaluator[] }
  /** Equal to an element of an array that only the execution knows. */
  | { readonly kind: 'among'; readonly path: IndexedPath; readonly array: Evaluator }
  | PrefixCondition
  | CaselessCondition
  | TypeCondition
  | WordsCondition
  | CellsCondition
  | ValuesCondition
  /** Holds for all rows or for none. */
  | { readonly kind: 'fixed'; readonly value: Evaluator }
  /** Rows must satisfy `narrowed`, if it is present, and must still be tested against the expression. */
  | { readonly kind: 'opaque'; readonly narrowed?: Condition }
) & {
  /** Set on a leaf condition that follows from the query's text alone: its expression has no parameters. */
  readonly isOfText?: true;
  /** See azure-access.ts. */
  readonly needsItemInAzure?: true;
};

/** A type check. When negated, it also holds for a missing property. */
export interface TypeCondition {
  readonly kind: 'type';
  readonly path: IndexedPath;
  readonly type: TypeCheck;
  /** Never set for a path below an array. */
  readonly isNegated: boolean;
}

/** A text contains all of the phrases or, if `isAny` is set, any of them. */
export interface WordsCondition {
  readonly kind: 'words';
  /** `path` is that of the full-text index; `property` is that of the text in the item. */
  readonly path: IndexedPath;
  readonly property: DocumentPath;
  readonly phrases: readonly Evaluator[];
  readonly isAny: boolean;
}

/** A geometry intersects `shape`, or lies within `reach` of it. The index gives only a superset. */
export interface CellsCondition {
  readonly kind: 'cells';
  readonly path: IndexedPath;
  readonly shape: Evaluator;
  /** In metres, or units of the plane; undefined if the geometries must share a point. */
  readonly reach: Evaluator | undefined;
}

/** An arbitrary predicate that reads exactly one property of the item. */
export interface ValuesCondition {
  readonly kind: 'values';
  readonly path: IndexedPath;
  readonly property: DocumentPath;
  readonly holds: Predicate;
  /** A weaker condition that limits which index values need to be tested. */
  readonly within: PrefixCondition | CaselessCondition | undefined;
}

export interface PrefixCondition {
  readonly kind: 'prefix';
  readonly path: IndexedPath;
  readonly value: Evaluator;
}

/** A string equals a text, or starts with it, ignoring case. The index gives only a superset. */
export interface CaselessCondition {
  readonly kind: 'caseless';
  readonly path: IndexedPath;
  readonly value: Evaluator;
  readonly isWhole: boolean;
}

export type Comparison = '=' | '<' | '<=' | '>' | '>=';

export type TypeCheck = 'defined' | Exclude<IndexedType, 'undefined'>;

/** Whether the condition is known to be independent of the parameters. */
export function isConstant(condition: Condition): boolean {
  if (condition.isOfText === true) return true;
  switch (condition.kind) {
    case 'and':
    case 'or':
      return condition.terms.every(isConstant);
    case 'opaque':
      return condition.narrowed === undefined || isConstant(condition.narrowed);
    default:
      return condition.kind === 'type';
  }
}

/**
 * Counts the terms that one element at the path `elements` must satisfy together; an index checks each term
 * separately. Infinite if an OR can hold without any such element, through a term on the item or on another
 * array.
 */
export function elementDemands(condition: Condition, elements: readonly PathSegment[]): number {
  switch (condition.kind) {
    case 'and':
      return condition.terms.reduce((sum, term) => sum + elementDemands(term, elements), 0);
    case 'or': {
      const demands = condition.terms.map((term) => elementDemands(term, elements));
      const isOpen = demands.includes(0) && demands.some((demand) => demand > 0);
      return isOpen ? Number.POSITIVE_INFINITY : demands.reduce((most, demand) => Math.max(most, demand), 0);
    }
    case 'opaque':
      return condition.narrowed === undefined ? 0 : elementDemands(condition.narrowed, elements);
    case 'fixed':
      return 0;
    default:
      return isSamePath(condition.path.segments.slice(0, elements.length), elements) ? 1 : 0;
  }
}
