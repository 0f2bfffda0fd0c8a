import { type Expression, expressionsOf, partsOf, type Query } from './syntax.ts';
import { unsupported } from './syntax-error.ts';

/** Values are compared and written by recursion; items and parameters bring a depth of their own. */
const ADDED_DEPTH_MAX = 512;

/**
 * The parser bounds what one expression puts around a value, but each query in FROM may put as much around
 * what the one before it gave. @throws DatabaseError `BadRequest` when values may get too deep that way.
 */
export function checkValueDepth(query: Query): void {
  if (query.from?.some(({ collection }) => collection.kind === 'subquery') !== true) return;
  if (depthOfQuery(query) <= ADDED_DEPTH_MAX) return;
  throw unsupported(
    `nesting arrays, objects and calls more than ${ADDED_DEPTH_MAX} deep through queries in FROM`,
  );
}

function depthOfQuery(query: Query): number {
  // A list of outputs makes an object.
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
