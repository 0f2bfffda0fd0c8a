/**
 * Recognizes conditions that imply a case-insensitive equality or prefix match on a property, such as
 * `LOWER(c.name) = 'ann'`. The index is case-sensitive, but a scan can still skip to each spelling of the
 * text (`ANN`, `ANn`, …). That gives only candidates: the query still tests its own condition.
 */
import { anchoredText } from '../../index/index.ts';
import type { IndexedPath } from '../../scan/index.ts';
import type { Binder, Evaluator } from '../binder/binder.ts';
import { isLiteral } from '../binder/literal.ts';
import { compileExpression } from '../eval/evaluate.ts';
import { likePrefix } from '../eval/like-pattern.ts';
import type { Expression } from '../syntax/syntax.ts';
import type { CaselessCondition } from './condition.ts';

type PathFinder = (expression: Expression) => IndexedPath | undefined;

/** `STRINGEQUALS`, `STARTSWITH` and `RegexMatch`, and `=` and `LIKE` of `LOWER` or `UPPER`. */
export function findCaseless(
  node: Expression,
  pathOf: PathFinder,
  binder: Binder,
): CaselessCondition | undefined {
  const found = (property: Expression, literal: Expression, isWhole: boolean) => {
    const path = pathOf(withinCase(property) ?? property);
    if (path === undefined || !isLiteral(literal, 'execution')) return undefined;
    return { kind: 'caseless', path, value: compileExpression(literal, binder), isWhole } as const;
  };
  const equal = (a: Expression, b: Expression) => found(a, b, true) ?? found(b, a, true);
  if (node.kind === 'binary')
    return node.operator === '=' && (withinCase(node.left) ?? withinCase(node.right))
      ? equal(node.left, node.right)
      : undefined;
  if (node.kind === 'like' && !node.negated)
    return withText(found(node.operand, node.pattern, false), (text) => likePrefix(text, node.escape).prefix);
  if (node.kind !== 'call' || node.isUserDefined) return undefined;
  const [first, second, third] = node.operands;
  if (first === undefined || second === undefined) return undefined;
  const name = node.name.toUpperCase();
  if (name === 'STRINGEQUALS') return equal(first, second);
  if (name === 'STARTSWITH') return found(first, second, false);
  const flags = third === undefined ? '' : third.kind === 'constant' && third.value;
  if (name !== 'REGEXMATCH' || typeof flags !== 'string') return undefined;
  return withText(found(first, second, false), (pattern) => anchoredText(pattern, flags) ?? '');
}

/** The operand of `LOWER` or `UPPER`. */
function withinCase(node: Expression): Expression | undefined {
  const isCase = node.kind === 'call' && !node.isUserDefined && /^(LOWER|UPPER)$/i.test(node.name);
  return isCase ? node.operands[0] : undefined;
}

/** Replaces the condition's pattern by the pattern's literal prefix. */
function withText(
  condition: CaselessCondition | undefined,
  startOf: (pattern: string) => string,
): CaselessCondition | undefined {
  const value: Evaluator = (frame) => {
    const pattern = condition?.value(frame);
    return typeof pattern === 'string' ? startOf(pattern) : undefined;
  };
  return condition && { ...condition, value };
}
