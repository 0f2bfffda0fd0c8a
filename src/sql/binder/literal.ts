import { findFunction } from '../functions/function-table.ts';
import { type Expression, partsOf } from '../syntax/syntax.ts';

/** What is known, besides literals, when an expression is asked for its value. */
export type Known = 'nothing' | 'parameters' | 'execution';

const LEVELS = { nothing: 0, parameters: 1, execution: 2 } as const satisfies Record<Known, number>;
/** It looks at rows. */
const NEVER = 3;

/**
 * Trees are asked at every height, and can be high. What is known of every so many heights is kept, so that
 * no question goes further down, and what is known of nodes with many parts; of most trees nothing is.
 */
const KEPT_HEIGHTS = 16;
const KEPT_PARTS = 64;
/** So far down nothing is looked up: it would take longer than to find out again. */
const FORGOTTEN_HEIGHTS = 3;
const kept = new WeakMap<Expression, number>();

/**
 * Whether an expression depends on nothing but literals and what is `known`: parameters, or parameters and
 * what stays the same throughout an execution.
 */
export function isLiteral(expression: Expression, known: Known = 'nothing'): boolean {
  const level = levelOf(expression);
  return level !== NEVER && level <= LEVELS[known];
}

function levelOf(expression: Expression, depth = 1): number {
  // Most of what is asked about is a property, which is known as soon as its root is.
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
  // Aggregates and user-defined functions look at rows.
  const found = isUserDefined ? undefined : findFunction(name);
  if (found === undefined || found.volatility === 'volatile') return NEVER;
  return found.volatility === 'stable' ? LEVELS.execution : LEVELS.nothing;
}

/** Whether the last operand of a function, a flag that may be left out, is left out or says `false`. */
export function isFalse(flag: Expression | undefined): boolean {
  return flag === undefined || (flag.kind === 'constant' && flag.value === false);
}
