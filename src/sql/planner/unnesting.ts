/**
 * Restates a query's filter without the subqueries and aliases that hide it, so that the planner finds the
 * same index conditions however the filter was written. Both of
 *
 *   FROM (SELECT c.tags AS list FROM c) x JOIN t IN x.list WHERE t.name = 'a'
 *   FROM c JOIN (SELECT VALUE t FROM t IN c.tags WHERE t.name = 'a')
 *
 * become `FROM item JOIN element IN item.tags WHERE element.name = 'a'`.
 *
 * The result is only for planning, and never runs. It may admit more items than the query, since it forgets
 * DISTINCT, undefined rows and the values of aggregates. A filter on a group's keys admits all items of that
 * group, so the groups that pass it stay whole.
 */
import type { Steps } from '../../base/index.ts';
import { aliasOf, isAggregating, isWholeItem, itemAliases } from '../binder/block.ts';
import { isAggregateName } from '../eval/aggregates.ts';
import { selectedRow } from '../eval/projection.ts';
import { indexedExpressions } from '../syntax/indexed-expressions.ts';
import {
  type CallNode,
  type Expression,
  type NameNode,
  partSteps,
  type Query,
  type Source,
  type SubqueryNode,
} from '../syntax/syntax.ts';
import { mapParts } from '../syntax/syntax-rewriter.ts';

const NOWHERE = { start: 0, end: 0 };
/** No query can spell these names, or those of elements, so nothing shadows them. */
const ITEM: NameNode = { kind: 'name', name: '#item', location: NOWHERE };
const UNKNOWN: NameNode = { kind: 'name', name: '#unknown', location: NOWHERE };

/** Aliases that use each other twice double the filter at each step. Beyond these sizes they stay unknown. */
const INLINED_NODES_MAX = { each: 1024, all: 65_536 };
const DEPTH_MAX = 256;

/** What an alias stands for. */
interface Meaning {
  readonly expression: Expression;
  readonly nodes: number;
}

interface Scope {
  readonly meanings: ReadonlyMap<string, Meaning>;
  /** What replaces an aggregate in a select list. */
  readonly aggregate?: (call: CallNode) => Expression;
}

/** The arrays that a query iterates, and what it demands of their elements and of the item. */
interface Demands {
  readonly sources: Source[];
  readonly terms: Expression[];
}

/** Undefined if the query's filter is the WHERE of its innermost query, as it stands. */
export function* unnestedSteps(query: Query): Steps<Query | undefined> {
  if (!(yield* hidesFilter(query))) return undefined;
  const demands: Demands = { sources: [sourceOf(ITEM.name, [], ITEM.name, false)], terms: [] };
  new Unnesting().addRows(query, { meanings: new Map() }, demands, true);
  return queryOf(demands, ITEM);
}

function* hidesFilter({ from = [], where }: Query): Steps<boolean> {
  const [first, ...joins] = from;
  if (first === undefined) return false;
  if (!joins.every(iteratesPath)) return true;
  if (first.collection.kind === 'subquery')
    return where !== undefined || (yield* hidesFilter(first.collection.query));
  if (where === undefined) return false;
  let isHidden = !first.iterates && !isWholeItem(first);
  yield* partSteps(where, (node) => {
    if (node.kind === 'member') isHidden ||= node.object.kind === 'object';
    else if (node.kind === 'subquery')
      isHidden ||= !('form' in node && node.form === 'EXISTS' && node.query.from?.every(iteratesPath));
  });
  return isHidden;
}

export function iteratesPath({ collection, iterates }: Source): boolean {
  return iterates && collection.kind === 'path';
}

class Unnesting {
  #elementCount = 0;
  /** The nodes of the result so far, and how many of them came from aliases. */
  #nodes = 0;
  #inlinedNodes = 0;

  /** Adds what must hold for the query to have a row, and returns that row. */
  addRows(query: Query, outer: Scope, demands: Demands, readsItem: boolean): Meaning {
    const { from = [], where, groupBy } = query;
    // An aggregate has its one row whatever the filter finds. Only on the items themselves does that narrow.
    const isTotal = !readsItem && groupBy === undefined && isAggregating(query);
    const own: Demands = isTotal ? { sources: [], terms: [] } : demands;
    const meanings = new Map(outer.meanings);
    const start = this.#nodes;
    let first: Meaning | undefined;
    for (const source of from) {
      const isOutermost = readsItem && first === undefined;
      const meaning = this.#addSource(source, { meanings }, own, isOutermost);
      if (isOutermost) for (const name of itemAliases(query)) meanings.set(name, leaf(ITEM));
      first ??= meaning;
      meanings.set(aliasOf(source) ?? '', meaning);
    }
    if (where !== undefined) own.terms.push(this.#inlined(where, { meanings }));
    const demandNodes = this.#nodes - start;
    const aggregate = (call: CallNode): Expression => {
      if (!isTotal || call.name.toUpperCase() !== 'COUNT') return UNKNOWN;
      this.#nodes += demandNodes;
      if (!this.#mayInline(demandNodes)) return UNKNOWN;
      // The number of rows is at least the count, which suffices to tell what a count above 0 demands.
      const rows: Expression = { kind: 'subquery', form: 'ARRAY', query: queryOf(own), location: NOWHERE };
      return { ...call, name: 'ARRAY_LENGTH', operands: [rows] };
    };
    const row = selectedRow(query);
    return row === undefined ? (first ?? leaf(UNKNOWN)) : this.#meaningOf(row, { meanings, aggregate });
  }

  #addSource({ collection, iterates }: Source, scope: Scope, demands: Demands, readsItem: boolean): Meaning {
    let value: Meaning;
    if (collection.kind === 'subquery') value = this.addRows(collection.query, scope, demands, readsItem);
    else {
      // The first name in FROM is the container, whatever its spelling.
      const meanings = readsItem ? new Map([[collection.root, leaf(ITEM)]]) : scope.meanings;
      value = this.#meaningOf(expressionOf(collection.root, collection.path), { meanings });
    }
    return iterates ? this.#addElements(value, demands) : value;
  }

  #addElements({ expression, nodes }: Meaning, { sources, terms }: Demands): Meaning {
    if (expression.kind === 'subquery' && expression.form === 'ARRAY') {
      const { from = [], where } = expression.query;
      for (const source of from) sources.push(source);
      if (where !== undefined) terms.push(where);
      return { expression: selectedRow(expression.query) ?? UNKNOWN, nodes };
    }
    const path: string[] = [];
    let root = expression;
    for (; root.kind === 'member'; root = root.object) path.push(root.name);
    if (root.kind !== 'name') return leaf(UNKNOWN);
    const name = `#${this.#elementCount++}`;
    sources.push(sourceOf(root.name, path.reverse(), name, true));
    return leaf({ ...ITEM, name });
  }

  #meaningOf(written: Expression, scope: Scope): Meaning {
    const start = this.#nodes;
    const expression = this.#inlined(written, scope);
    return { expression, nodes: this.#nodes - start };
  }

  #mayInline(nodes: number): boolean {
    if (nodes === 1) return true;
    if (nodes > INLINED_NODES_MAX.each) return false;
    this.#inlinedNodes += nodes;
    return this.#inlinedNodes <= INLINED_NODES_MAX.all;
  }

  /** The expression with each alias replaced by its meaning. */
  #inlined(node: Expression, scope: Scope, depth = 0): Expression {
    if (node.kind === 'name') {
      const meaning = scope.meanings.get(node.name);
      const { expression, nodes } = meaning && this.#mayInline(meaning.nodes) ? meaning : leaf(UNKNOWN);
      this.#nodes += nodes;
      return expression;
    }
    this.#nodes++;
    if (depth > DEPTH_MAX) return UNKNOWN;
    if (node.kind === 'subquery') return this.#subquery(node, scope);
    if (node.kind === 'call' && !node.isUserDefined && isAggregateName(node.name))
      return scope.aggregate?.(node) ?? UNKNOWN;
    const copy = mapParts(node, (part) => this.#inlined(part, scope, depth + 1));
    const computed = indexedExpressions.get(node);
    if (computed !== undefined && copy !== node && scope.meanings.get(computed.alias)?.expression === ITEM)
      indexedExpressions.set(copy, { ...computed, alias: ITEM.name });
    if (copy.kind !== 'member' || copy.object.kind !== 'object') return copy;
    // Among duplicate members the last defined one wins, which is known only at run time.
    const [member, another] = copy.object.members.filter(({ name }) => name === copy.name);
    return member === undefined || another !== undefined ? copy : member.value;
  }

  #subquery(node: SubqueryNode, scope: Scope): Expression {
    const demands: Demands = { sources: [], terms: [] };
    const row = this.addRows(node.query, scope, demands, false).expression;
    const { from, where, groupBy } = node.query;
    const hasOneRow = groupBy === undefined && (isAggregating(node.query) || (from ?? where) === undefined);
    return node.form === 'scalar' && hasOneRow ? row : { ...node, query: queryOf(demands, row) };
  }
}

function leaf(expression: NameNode): Meaning {
  return { expression, nodes: 1 };
}

function expressionOf(root: string, path: readonly (string | number)[]): Expression {
  return path.reduce<Expression>(
    (object, step) =>
      typeof step === 'string'
        ? { kind: 'member', object, name: step }
        : { kind: 'element', object, index: { kind: 'constant', value: step }, span: NOWHERE },
    { ...ITEM, name: root },
  );
}

function sourceOf(root: string, path: readonly string[], alias: string, iterates: boolean): Source {
  const collection = { kind: 'path', root, path, location: NOWHERE } as const;
  return { collection, alias, iterates, location: NOWHERE, nameLocation: NOWHERE };
}

function queryOf({ sources, terms }: Demands, row: Expression = UNKNOWN): Query {
  return {
    kind: 'query',
    isDistinct: false,
    top: undefined,
    selection: { kind: 'value', expression: row },
    from: sources,
    where: terms.length < 2 ? terms[0] : { kind: 'logical', operator: 'AND', terms },
    groupBy: undefined,
    orderBy: undefined,
    isRanked: false,
    orderLocation: undefined,
    offset: undefined,
    limit: undefined,
  };
}
