import { type Expression, expressionsOf, partsOf, type Query } from './syntax.ts';
import { unsupported } from './syntax-error.ts';

/**
 * Limits the nesting that a query adds to items and parameters: values are compared and serialized
 * recursively.
 */
const ADDED_DEPTH_MAX = 512;

/**
 * The parser limits how deeply one expression nests a value, but each subquery in FROM can nest the result of
 * the previous one as deeply again.
 * @throws DatabaseError `BadRequest` if values could become too deep in that way.
 */
export function checkValueDepth(query: Query): void {
  if (query.from?.some(({ collection }) => collection.kind === 'subquery') !== true) return;
  if (depthOfQuery(query) <= ADDED_DEPTH_MAX) return;
  throw unsupported(
    `nesting arrays, objects and calls more than ${ADDED_DEPTH_MAX} deep through queries in FROM`,
  );
}

function depthOfQuery(query: Query): number {
  // A select list wraps its values in an object, which adds one level.
  let depth = 1 + deepestOf(expressionsOf(query));
  for (const { collection } of query.from ?? []) {
    if (collection.kind === 'subquery') depth += depthOfQuery(collection.query);
  }
  return depth;
}

function deepestOf(expressions: readonly Expression[]): number {
  let deepest = 0;
  for (const expression of expressions) deepest = Math.max(deepest, depthOf(expression));
  return deepest;
}

function depthOf(expression: Expression): number {
  const { kind } = expression;
  if (kind === 'constant') return 0;
  if (kind === 'subquery') return 1 + depthOfQuery(expression.query);
  const mayNest = kind === 'array' || kind === 'object' || kind === 'call';
  return (mayNest ? 1 : 0) + deepestOf(partsOf(expression));
}
