import type { IndexedType, PathSegment } from '../../index/index.ts';
import type { IndexedPath } from '../../scan/index.ts';
import type { Evaluator } from '../binder/binder.ts';
import { type DocumentPath, isSamePath } from '../binder/document-path.ts';
import type { Predicate } from '../eval/evaluate.ts';

/**
 * What of a WHERE clause an index could answer, found once per query text. Which index there is, and what the
 * parameters are, is only known at execution: see `plan.ts`. Each condition is true for exactly the rows for
 * which its expression is true; `opaque` stands for everything that only reading the item can tell.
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
  /** Nothing beyond `narrowed` is known: rows must satisfy it and still be looked at. */
  | { readonly kind: 'opaque'; readonly narrowed?: Condition }
) & {
  /** Of one without conditions inside: it was made of literals, paths and the like, not of parameters. */
  readonly isOfText?: true;
};

/** A value is of a type, or is not: then it may be missing. */
export interface TypeCondition {
  readonly kind: 'type';
  readonly path: IndexedPath;
  readonly type: TypeCheck;
  /** Never of what is below an array. */
  readonly isNegated: boolean;
}

/** A text has all of the phrases, or any. */
export interface WordsCondition {
  readonly kind: 'words';
  /** Of the words, and of the text that they are in. */
  readonly path: IndexedPath;
  readonly property: DocumentPath;
  readonly phrases: readonly Evaluator[];
  readonly isAny: boolean;
}

/** A geometry meets another, or comes as near: where it may be. Never the whole truth. */
export interface CellsCondition {
  readonly kind: 'cells';
  readonly path: IndexedPath;
  readonly shape: Evaluator;
  /** Metres, or units of the plane; undefined when they have a place in common. */
  readonly reach: Evaluator | undefined;
}

/** Whatever it is, it looks at one property of the item and nothing else of it. */
export interface ValuesCondition {
  readonly kind: 'values';
  readonly path: IndexedPath;
  readonly property: DocumentPath;
  readonly holds: Predicate;
  /** What is known of the value beforehand. */
  readonly within: PrefixCondition | CaselessCondition | undefined;
}

export interface PrefixCondition {
  readonly kind: 'prefix';
  readonly path: IndexedPath;
  readonly value: Evaluator;
}

/** A string equals a text, or starts with it, in some case. Never the whole truth. */
export interface CaselessCondition {
  readonly kind: 'caseless';
  readonly path: IndexedPath;
  readonly value: Evaluator;
  readonly isWhole: boolean;
}

export type Comparison = '=' | '<' | '<=' | '>' | '>=';

export type TypeCheck = 'defined' | Exclude<IndexedType, 'undefined'>;

/** Whether it means the same for all parameters, as far as is known. */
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
 * How many demands on an element at `elements` must hold together, of which indexes know only each for
 * itself. Infinite where it is open whether an element is demanded at all: what holds for the item, or for
 * the elements of another array, says nothing of these.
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
