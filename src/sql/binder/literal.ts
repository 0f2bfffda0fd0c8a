/**
 * Tells whether an expression is the same for all rows, so that it can be folded or looked up in an index.
 *
 * Each expression has an *expression level*, the highest of its parts: `1 + 2` depends on nothing, `@a + 1`
 * on parameters, a call of a `stable` function on the execution, and `c.a` on the row.
 */
import { findFunction } from '../functions/function-table.ts';
import { type Expression, partsOf } from '../syntax/syntax.ts';

/** What an expression may depend on, besides literals, and still count as constant. */
export type Known = 'nothing' | 'parameters' | 'execution';

const LEVELS = { nothing: 0, parameters: 1, execution: 2 } as const satisfies Record<Known, number>;
/** The level of an expression that depends on the row. */
const NEVER = 3;

/**
 * `isLiteral` is called for every node of a possibly deep tree. To bound each walk, levels are cached at
 * every 16th depth and for nodes with many children. Most trees have no cached node.
 */
const KEPT_HEIGHTS = 16;
const KEPT_PARTS = 64;
/** Down to this depth the cache is not consulted: recomputing is faster. */
const FORGOTTEN_HEIGHTS = 3;
const kept = new WeakMap<Expression, number>();

/**
 * Whether an expression depends only on literals and on what is `known`: parameters, or also values that stay
 * the same throughout an execution.
 */
export function isLiteral(expression: Expression, known: Known = 'nothing'): boolean {
  const level = levelOf(expression);
  return level !== NEVER && level <= LEVELS[known];
}

function levelOf(expression: Expression, depth = 1): number {
  // Most expressions are properties, whose level is that of their root.
  let root = expression;
  while (root.kind === 'member') root = root.object;
  switch (root.kind) {
    case 'constant':
      return LEVELS.nothing;
    case 'parameter':
      return LEVELS.parameters;
    case 'name':
    case 'subquery':
      return NEVER;
  }
  const parts = partsOf(root);
  const seen = depth > FORGOTTEN_HEIGHTS || parts.length > KEPT_PARTS ? kept.get(root) : undefined;
  if (seen !== undefined) return seen;
  let level: number = root.kind === 'call' ? levelOfCall(root) : LEVELS.nothing;
  for (const part of parts) {
    if (level === NEVER) break;
    level = Math.max(level, levelOf(part, depth + 1));
  }
  if (depth % KEPT_HEIGHTS === 0 || parts.length > KEPT_PARTS) kept.set(root, level);
  return level;
}

function levelOfCall({
  name,
  isUserDefined,
}: {
  readonly name: string;
  readonly isUserDefined: boolean;
}): number {
  // Aggregates, user-defined functions and volatile functions count as depending on the row.
  const found = isUserDefined ? undefined : findFunction(name);
  if (found === undefined || found.volatility === 'volatile') return NEVER;
  return found.volatility === 'stable' ? LEVELS.execution : LEVELS.nothing;
}

/** Whether an optional flag argument is absent or the literal `false`. */
export function isFalse(flag: Expression | undefined): boolean {
  return flag === undefined || (flag.kind === 'constant' && flag.value === false);
}
