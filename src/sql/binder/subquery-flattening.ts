/**
 * ORDER BY needs paths of the item, which a subquery in FROM hides. Entity Framework writes such queries, so
 * a subquery that only filters, joins and projects is merged into the ordered query around it:
 *
 *   SELECT s.id FROM (SELECT * FROM c WHERE c.n > 1) s ORDER BY s.n
 *   SELECT s.id FROM c s WHERE s.n > 1 ORDER BY s.n
 *
 * If the subquery's row is not just one of its aliases, its projection becomes a JOIN without FROM, and is
 * also inlined into ORDER BY. So does a part of the item:
 *
 *   SELECT x.a FROM c.o x ORDER BY x.a
 *   SELECT x.a FROM c _1 JOIN _1.o x ORDER BY _1.o.a
 */
import { selectedRow } from '../eval/projection.ts';
import type { Expression, Query, Selection, Source } from '../syntax/syntax.ts';
import { mapParts } from '../syntax/syntax-rewriter.ts';
import { aliasOf, isAggregating, isWholeItem, itemAliases } from './block.ts';
import { pathOf } from './document-path.ts';
import { type OrderPath, orderPathOf } from './order-key.ts';

/** A name for the item that no query can declare. */
const NO_ALIAS = '';

/** An equivalent query that reads the items directly; `query` itself if it needs or allows no flattening. */
export function flattenForOrder(query: Query, text: string): Query {
  const [source] = query.from ?? [];
  if (query.orderBy === undefined || source === undefined || isWholeItem(source) || isGrouping(query))
    return query;
  const taken = new Set(text.match(/\b_\d+\b/g));
  let number = 0;
  const freshName = (): string => {
    do number++;
    while (taken.has(`_${number}`));
    return `_${number}`;
  };
  return withWholeItem(flatten(query, freshName) ?? query, freshName());
}

/** If the first source is one part of the item, gives the item the alias `item`, and joins that part. */
function withWholeItem(query: Query, item: string): Query {
  const [source, ...joins] = query.from ?? [];
  const part = source && partOf(source, item);
  if (source?.collection.kind !== 'path' || part === undefined || query.isRanked) return query;
  const { collection } = source;
  return {
    ...query,
    selection: spelledSelection(query, part.alias),
    from: [
      { ...source, alias: item, collection: { ...collection, path: [] } },
      { ...source, collection: { ...collection, root: item } },
      ...joins,
    ],
    orderBy: query.orderBy?.map((term) => ({ ...term, expression: inlined(term.expression, part) })),
  };
}

interface Aliased {
  readonly alias: string;
  readonly value: Expression;
}

/** For a source such as `c.o x`: its alias, and its value as a path from the name `item`. */
function partOf(source: Source, item: string): Aliased | undefined {
  const { collection, iterates, location } = source;
  const alias = aliasOf(source);
  if (collection.kind !== 'path' || iterates || isWholeItem(source) || alias === undefined) return undefined;
  const value = collection.path.reduce<Expression>(
    (object, step) =>
      typeof step === 'string'
        ? { kind: 'member', object, name: step }
        : { kind: 'element', object, index: { kind: 'constant', value: step }, span: location },
    { kind: 'name', name: item, location },
  );
  return { alias, value };
}

function inlined(expression: Expression, aliased: Aliased): Expression {
  if (expression.kind === 'name' && expression.name === aliased.alias) return aliased.value;
  return mapParts(expression, (part) => inlined(part, aliased));
}

/** Replaces `*` by the alias of the only source, so that the query may get further sources. */
function spelledSelection({ selection, from = [] }: Query, alias: string): Selection {
  const [source, joined] = from;
  if (selection.kind !== 'star' || source === undefined || joined !== undefined) return selection;
  return { kind: 'value', expression: { kind: 'name', name: alias, location: source.location } };
}

/** The item's property that a sort term shows, also as a column of subqueries in FROM that may group. */
export function columnPathOf(term: Expression, query: Query): OrderPath | undefined {
  const [source] = query.from ?? [];
  const part = source && partOf(source, NO_ALIAS);
  if (part !== undefined) return orderPathOf(inlined(term, part), itemAliases(query).add(NO_ALIAS));
  if (source?.collection.kind !== 'subquery') return orderPathOf(term, itemAliases(query));
  const inner = source.collection.query;
  const row = source.iterates || inner.isDistinct ? undefined : rowOf(inner, source);
  const names = pathOf(term, { has: (name) => name === source.alias });
  if (row === undefined || names === undefined) return undefined;
  const column = names.reduce<Expression>((object, name) => ({ kind: 'member', object, name }), row);
  return columnPathOf(column, inner);
}

function isGrouping(query: Query): boolean {
  return query.groupBy !== undefined || isAggregating(query);
}

function flatten(outer: Query, freshName: () => string): Query | undefined {
  const [source, ...joins] = outer.from ?? [];
  if (source?.collection.kind !== 'subquery') return outer;
  const { alias, collection, iterates } = source;
  let inner = collection.query;
  if (alias === undefined || iterates || inner.from === undefined || inner.isDistinct || isGrouping(inner))
    return undefined;
  // Rename the inner aliases, so that they neither clash with the outer ones nor become visible there.
  for (const name of [alias, ...inner.from.flatMap((each) => aliasOf(each) ?? [])])
    inner = renamed(inner, name, freshName());
  const row = rowOf(inner, source);
  if (row === undefined) return undefined;
  let { orderBy } = outer;
  const selection = spelledSelection(outer, alias);
  if (row.kind === 'name' && inner.from?.some((each) => aliasOf(each) === row.name)) {
    inner = renamed(inner, row.name, alias);
  } else {
    joins.unshift({
      ...source,
      collection: { ...collection, query: { ...inner, from: undefined, where: undefined } },
    });
    const aliased = { alias, value: row };
    orderBy = orderBy?.map((item) => ({ ...item, expression: inlined(item.expression, aliased) }));
  }
  const terms = [inner.where, outer.where].filter((term) => term !== undefined);
  const where: Query['where'] = terms.length < 2 ? terms[0] : { kind: 'logical', operator: 'AND', terms };
  return flatten({ ...outer, selection, from: [...(inner.from ?? []), ...joins], where, orderBy }, freshName);
}

/** A row of the query as one expression. */
function rowOf(query: Query, { location }: Source): Expression | undefined {
  const alias = query.from?.length === 1 ? query.from.map(aliasOf)[0] : undefined;
  return selectedRow(query) ?? (alias === undefined ? undefined : { kind: 'name', name: alias, location });
}

/** Renames every declaration and use of an alias at any depth. `to` must not occur in the query. */
function renamed(query: Query, from: string, to: string): Query {
  const change = (part: Expression): Expression => {
    if (part.kind === 'subquery') return { ...part, query: renamed(part.query, from, to) };
    return part.kind === 'name' && part.name === from ? { ...part, name: to } : mapParts(part, change);
  };
  const changeSource = (source: Source): Source => {
    const { collection } = source;
    return {
      ...source,
      alias: aliasOf(source) === from ? to : source.alias,
      collection:
        collection.kind === 'subquery'
          ? { ...collection, query: renamed(collection.query, from, to) }
          : { ...collection, root: collection.root === from ? to : collection.root },
    };
  };
  return {
    ...query,
    selection: changedSelection(query.selection, change),
    from: query.from?.map(changeSource),
    where: query.where && change(query.where),
    groupBy: query.groupBy?.map(change),
  };
}

/** A selected alias keeps its output name. */
function changedSelection(selection: Selection, change: (part: Expression) => Expression): Selection {
  if (selection.kind === 'star') return selection;
  if (selection.kind === 'value') return { ...selection, expression: change(selection.expression) };
  const items = selection.items.map(({ alias, expression, ...item }) => ({
    ...item,
    alias: alias ?? (expression.kind === 'name' ? expression.name : undefined),
    expression: change(expression),
  }));
  return { ...selection, items };
}
