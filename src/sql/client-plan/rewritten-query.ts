import { assert } from '../../base/index.ts';
import { itemAliases } from '../binder/block.ts';
import type { CompiledQuery } from '../binder/compiled-query.ts';
import { isLiteral } from '../binder/literal.ts';
import { outputNames } from '../eval/projection.ts';
import { printExpression, printFrom, quote } from '../syntax/printer.ts';
import type { Expression } from '../syntax/syntax.ts';

/** Parts of the texts that clients send to each range in place of the query. */

/** Where a client writes what it knows already when it goes on with an order. */
export const FILTER_PLACEHOLDER = '{documentdb-formattableorderbyquery-filter}';

/** Stands in for a score that a row does not have: behind all others, and a number that JSON can hold. */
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

/** A name of the item in the query: the one that was given, rather than `root`, which it may always have. */
export function rowAlias({ tree }: CompiledQuery): string {
  const names = [...itemAliases(tree)];
  const alias = names.find((name) => name !== 'root') ?? names[0];
  assert(alias !== undefined, 'what is ordered by a property of the item has a name for it');
  return alias;
}

/** What the row of the original query was, as one expression; and when there was no row without a value. */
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
