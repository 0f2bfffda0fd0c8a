/** The query that defines a global secondary index: `SELECT *`, or a list of properties. */
import { DatabaseError } from '../../errors/index.ts';
import { parseQuery } from '../syntax/parser.ts';
import type { Expression } from '../syntax/syntax.ts';
import { compileTree } from './compiled-query.ts';

const refuse = (why: string): DatabaseError =>
  new DatabaseError('BadRequest', `The definition of a global secondary index ${why}.`);

/**
 * The paths of the selected properties; undefined for all of them.
 * @throws DatabaseError `BadRequest` for any other query.
 */
export function projectedPaths(text: string): string[][] | undefined {
  const query = parseQuery(text);
  compileTree(text, query);
  const { selection, from: [source, ...joins] = [] } = query;
  const clauses = [query.where, query.groupBy, query.orderBy, query.top, query.offset, ...joins];
  if (query.isDistinct || clauses.some((clause) => clause !== undefined))
    throw refuse('must have no clause but SELECT and FROM');
  if (source?.collection.kind !== 'path' || source.collection.path.length > 0 || source.iterates)
    throw refuse('must read FROM the item');
  if (selection.kind === 'star') return undefined;
  if (selection.kind === 'value') throw refuse('must not select a VALUE');
  return selection.items.map(({ expression, alias }) => {
    const path = pathOf(expression);
    if (alias !== undefined || path.length === 0) throw refuse('must select properties, without AS');
    return path;
  });
}

function pathOf(expression: Expression): string[] {
  if (expression.kind === 'name') return [];
  if (expression.kind === 'member') return [...pathOf(expression.object), expression.name];
  const index = expression.kind === 'element' && expression.index;
  if (index && index.kind === 'constant' && typeof index.value === 'string')
    return [...pathOf(expression.object), index.value];
  throw refuse('must select only properties');
}
