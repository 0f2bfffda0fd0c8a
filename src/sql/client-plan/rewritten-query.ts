import { assert } from '../../base/index.ts';
import { itemAliases } from '../binder/block.ts';
import type { CompiledQuery } from '../binder/compiled-query.ts';
import { isLiteral } from '../binder/literal.ts';
import { outputNames } from '../eval/projection.ts';
import { printExpression, printFrom, quote } from '../syntax/printer.ts';
import type { Expression } from '../syntax/syntax.ts';

/** Fragments of the rewritten queries that clients send to each range in place of the original. */

/** A client replaces this with a filter on its position when it resumes an ordered query. */
export const FILTER_PLACEHOLDER = '{documentdb-formattableorderbyquery-filter}';

/** The substitute for a missing score: it sorts after all real ones, and JSON can represent it. */
export const FAR = 1e300;

/**
 * What a client sorts by when the lowest distance comes first. Clients put undefined below all numbers, which
 * is the place of a vector of another length; an item without a vector belongs last.
 */
export function distanceText(score: Expression): string {
  assert(score.kind === 'call', 'a score is a call');
  const stored = score.operands.slice(0, 2).find((operand) => !isLiteral(operand, 'parameters'));
  const text = printExpression(score);
  if (stored === undefined) return text;
  return `(${text} ?? (IS_NUMBER((${printExpression(stored)})[0]) ? ${-FAR} : ${FAR}))`;
}

export function fromText({ tree }: CompiledQuery): string {
  return tree.from === undefined ? '' : ` FROM ${printFrom(tree.from)}`;
}

export function whereText(where: Expression | undefined): string {
  return where === undefined ? '' : ` WHERE ${printExpression(where)}`;
}

/** The item's alias in the query. Prefers the declared alias to the implicit `root`. */
export function rowAlias({ tree }: CompiledQuery): string {
  const names = [...itemAliases(tree)];
  const alias = names.find((name) => name !== 'root') ?? names[0];
  assert(alias !== undefined, 'a query that is ordered by a property has an alias for the item');
  return alias;
}

/** The original query's row as one expression and, for SELECT VALUE, a condition that the row is defined. */
export function payloadText(
  { tree }: CompiledQuery,
  alias: string,
): { payload: string; definedness: string | undefined } {
  const { selection } = tree;
  switch (selection.kind) {
    case 'star':
      return { payload: alias, definedness: undefined };
    case 'value': {
      const payload = printExpression(selection.expression);
      return { payload, definedness: `IS_DEFINED(${payload})` };
    }
    case 'list': {
      const names = outputNames(selection.items);
      const members = selection.items.map(
        ({ expression }, index) => `${quote(names[index] ?? '')}: ${printExpression(expression)}`,
      );
      return { payload: `{${members.join(', ')}}`, definedness: undefined };
    }
  }
}
