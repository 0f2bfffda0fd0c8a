/**
 * Computed properties: values that a container derives from its items and does not store. Before a query is
 * bound, each reference to one is replaced in the tree by its defining expression. `SELECT *` returns only
 * what is stored, including any stored property of the same name.
 *
 * So conditions, groups, joins and client plans need no knowledge of computed properties, and a definition
 * that is only a path uses that path's index. Others can have their own (computed-index.ts). A container with
 * such properties has its own cache of compiled queries. A definition must be deterministic, and read only
 * one item.
 *
 * Adding the values to each item that is read would parse and serialize every item again.
 */

import { finish, finishInTurns, type Steps, WeightedCache } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { DERIVED_NAME } from '../../index/index.ts';
import { isAggregateName } from '../eval/aggregates.ts';
import { impliedName } from '../eval/projection.ts';
import { findFunction } from '../functions/function-table.ts';
import type { QuerySpec } from '../query-spec.ts';
import { indexedExpressions } from '../syntax/indexed-expressions.ts';
import { cacheKeyOf, nameParametersOf } from '../syntax/name-parameters.ts';
import { type ItemFilter, parseInTurns, parseQuery } from '../syntax/parser.ts';
import { printExpression, printQuery } from '../syntax/printer.ts';
import {
  type Collection,
  type Expression,
  forEachNode,
  forEachPart,
  type OrderItem,
  type Query,
  type Selection,
  type Source,
} from '../syntax/syntax.ts';
import { mapParts } from '../syntax/syntax-rewriter.ts';
import { aliasOf, itemAliases } from './block.ts';
import { type CompiledQuery, compileSteps, compileTree } from './compiled-query.ts';

export interface ComputedProperty {
  readonly name: string;
  /** `SELECT VALUE expression FROM c` */
  readonly query: string;
}

/** The computed properties of one container. */
export interface ComputedProperties {
  /** The derived names of those that have an index. */
  readonly indexed: readonly string[];
  /** The same names, by the name of their property. */
  readonly derivedNames: ReadonlyMap<string, string>;
  /** Like `compileQuery`, with the properties inlined. @throws DatabaseError `BadRequest` */
  compile(text: string, parameters?: QuerySpec['parameters']): CompiledQuery;
  /** As `prepareQuery`. */
  prepare(
    text: string,
    turn: () => Promise<void>,
    parameters?: QuerySpec['parameters'],
  ): Promise<void> | undefined;
  /** Inlines the properties into the condition of a partial update, and counts the characters added. */
  inFilter(filter: ItemFilter): ItemFilter & { readonly insertedLength: number };
}

interface Definition {
  readonly expression: Expression;
  /** The item's alias in the expression. */
  readonly alias: string;
  /** The length of the definition's text. */
  readonly length: number;
  /** Set if it has an index. */
  readonly derivedName: string | undefined;
}

/** These depend on the container's other policies. */
const UNINDEXED_FUNCTION = /^(ST_|FULLTEXT|VECTOR)/i;
/** Marks a query that a client's plan has rewritten. The plan has inlined the definitions already. */
const PLAN_PART = /orderByItems|groupByItems|\{"item":| OFFSET 0 LIMIT /;
const MATCHED_LENGTH_MAX = 8192;
const CACHE_WEIGHT_MAX = 600_000;
/** The total length of the definitions inlined into one query. Every mention counts, since each is a copy. */
const INSERTED_LENGTH_MAX = 1_048_576;

/** @throws DatabaseError `BadRequest` for an invalid definition; the message names the property. */
export function compileComputedProperties(
  properties: readonly ComputedProperty[],
  includedNames: readonly unknown[] = [],
): ComputedProperties {
  const definitions = new Map(
    properties.map((property) => [property.name, define(property, includedNames.includes(property.name))]),
  );
  const cache = new WeightedCache<string, CompiledQuery>(CACHE_WEIGHT_MAX);
  const compileParsed = function* (key: string, text: string, tree: Query): Steps<CompiledQuery> {
    const rewriter = new Rewriter(definitions);
    const rewritten = rewriter.query(tree);
    if (text.length < MATCHED_LENGTH_MAX && PLAN_PART.test(text))
      findIndexed(rewritten, definitions.values());
    yield;
    const compiled = yield* compileSteps(text, rewritten);
    // `prepare` compiles a long text ahead of time and relies on finding it here, so the weight is capped.
    cache.set(key, compiled, Math.min(CACHE_WEIGHT_MAX, key.length + rewriter.insertedLength + 200));
    return compiled;
  };
  const derivedNames = new Map<string, string>();
  for (const [name, { derivedName }] of definitions) if (derivedName) derivedNames.set(name, derivedName);
  return {
    indexed: [...new Set(derivedNames.values())],
    derivedNames,
    compile(text, parameters = []) {
      const names = nameParametersOf(text, parameters);
      const key = cacheKeyOf(text, names);
      return cache.get(key) ?? finish(compileParsed(key, text, parseQuery(text, names)));
    },
    prepare(text, turn, parameters = []) {
      const names = nameParametersOf(text, parameters);
      const key = cacheKeyOf(text, names);
      if (cache.get(key) !== undefined) return undefined;
      return parseInTurns(text, turn, names)?.then(async (tree) => {
        await finishInTurns(compileParsed(key, text, tree), turn);
      });
    },
    inFilter(filter) {
      const rewriter = new Rewriter(definitions);
      const { from, where } = rewriter.filter(filter);
      return { from, where, insertedLength: rewriter.insertedLength };
    },
  };
}

function define({ name, query: text }: ComputedProperty, isIncluded: boolean): Definition {
  const refuse = (why: string): DatabaseError =>
    new DatabaseError('BadRequest', `The query of the computed property '${name}' ${why}.`);
  let query: Query;
  try {
    query = parseQuery(text);
    compileTree(text, query);
  } catch (error) {
    if (!(error instanceof DatabaseError)) throw error;
    throw refuse(`is not valid: ${error.message}`);
  }
  const [source, ...others] = query.from ?? [];
  if (query.selection.kind !== 'value') throw refuse('must select a VALUE');
  if (source === undefined || others.length > 0 || !isItem(source)) throw refuse('must read FROM the item');
  const clauses = [query.where, query.groupBy, query.orderBy, query.top, query.offset];
  if (query.isDistinct || clauses.some((clause) => clause !== undefined))
    throw refuse('must have no clause but SELECT VALUE and FROM');
  let isIndexed = isIncluded;
  forEachNode(query, (node) => {
    if (node.kind === 'subquery') throw refuse('must have no subquery');
    if (node.kind === 'parameter') throw refuse('must have no parameter');
    if (node.kind !== 'call') return;
    isIndexed &&= !UNINDEXED_FUNCTION.test(node.name);
    const isAllowed = !node.isUserDefined && findFunction(node.name)?.volatility === 'immutable';
    if (isAggregateName(node.name) || !isAllowed) throw refuse(`must not call ${node.name.toUpperCase()}`);
  });
  const derivedName = isIndexed ? DERIVED_NAME + printQuery(query) : undefined;
  return {
    expression: query.selection.expression,
    alias: aliasOf(source) ?? '',
    length: text.length,
    derivedName,
  };
}

/** Notes the parts of the query's condition that equal an indexed definition. */
function findIndexed(query: Query, definitions: Iterable<Definition>): void {
  for (const definition of definitions) {
    const { derivedName: name, expression } = definition;
    if (name === undefined || query.where === undefined) continue;
    for (const alias of itemAliases(query)) {
      const text = printExpression(renamed(definition, alias, { start: 0, end: 0 }));
      forEachPart(query.where, (node) => {
        if (node.kind === expression.kind && printExpression(node as Expression) === text)
          indexedExpressions.set(node, { alias, name });
      });
    }
  }
}

function isItem({ collection, iterates }: Source): boolean {
  return collection.kind === 'path' && collection.path.length === 0 && !iterates;
}

/** The aliases that refer to the item at some point in a query. */
type ItemNames = ReadonlySet<string>;

class Rewriter {
  /** The total length of the definitions inlined so far. */
  insertedLength = 0;
  readonly #definitions: ReadonlyMap<string, Definition>;

  constructor(definitions: ReadonlyMap<string, Definition>) {
    this.#definitions = definitions;
  }

  /** Rewrites a query whose FROM starts at the container. */
  query(query: Query): Query {
    return this.#clauses(query, itemAliases(query), true);
  }

  /** Rewrites the condition of a partial update, whose only source is the item. */
  filter({ from, where }: ItemFilter): ItemFilter {
    return { from, where: where && this.#expression(where, itemAliases({ from })) };
  }

  /** `readsItem`: the first name in FROM is the container. */
  #clauses(query: Query, names: ItemNames, readsItem: boolean): Query {
    const change = (expression: Expression): Expression => this.#expression(expression, names);
    return {
      ...query,
      selection: this.#selection(query.selection, names),
      from: query.from?.map((source, place) => this.#source(source, names, readsItem && place === 0)),
      where: query.where && change(query.where),
      groupBy: query.groupBy?.map(change),
      orderBy: query.orderBy?.map((item) => this.#orderItem(item, names)),
    };
  }

  #selection(selection: Selection, names: ItemNames): Selection {
    if (selection.kind === 'star') return selection;
    if (selection.kind === 'value')
      return { ...selection, expression: this.#expression(selection.expression, names) };
    const items = selection.items.map((item) => {
      const name = this.#nameOf(item.expression, names) && impliedName(item.expression);
      const expression = this.#expression(item.expression, names);
      return { ...item, expression, alias: item.alias ?? name };
    });
    return { ...selection, items };
  }

  #orderItem(item: OrderItem, names: ItemNames): OrderItem {
    const name = this.#nameOf(item.expression, names);
    const expression = this.#expression(item.expression, names);
    return name === undefined ? { ...item, expression } : { ...item, expression, computed: name };
  }

  #source(source: Source, names: ItemNames, isOutermost: boolean): Source {
    const { collection } = source;
    if (collection.kind === 'subquery') {
      const query = isOutermost ? this.query(collection.query) : this.#nested(collection.query, names);
      return { ...source, collection: { ...collection, query } };
    }
    const [first, ...rest] = collection.path;
    const definition = typeof first === 'string' ? this.#definitions.get(first) : undefined;
    if (definition === undefined || !(isOutermost || names.has(collection.root))) return source;
    const value = rest.reduce<Expression>(
      (object, step) =>
        typeof step === 'string'
          ? { kind: 'member', object, name: step }
          : { kind: 'element', object, index: { kind: 'constant', value: step }, span: collection.location },
      this.#inserted(definition, collection.root, collection.location),
    );
    const from = isOutermost
      ? [
          {
            collection: { ...collection, path: [] },
            alias: undefined,
            iterates: false,
            location: source.location,
            nameLocation: source.nameLocation,
          },
        ]
      : undefined;
    return { ...source, alias: aliasOf(source), collection: queryOf(value, from, collection) };
  }

  /** Rewrites a subquery in an expression or a JOIN. Its own aliases may shadow those of the item. */
  #nested(query: Query, names: ItemNames): Query {
    const inner = new Set(names);
    for (const source of query.from ?? []) inner.delete(aliasOf(source) ?? '');
    return this.#clauses(query, inner, false);
  }

  #expression(expression: Expression, names: ItemNames): Expression {
    const name = this.#nameOf(expression, names);
    const definition = name === undefined ? undefined : this.#definitions.get(name);
    if (definition !== undefined && expression.kind === 'member' && expression.object.kind === 'name')
      return this.#inserted(definition, expression.object.name, expression.object.location);
    if (expression.kind === 'subquery')
      return { ...expression, query: this.#nested(expression.query, names) };
    return mapParts(expression, (part) => this.#expression(part, names));
  }

  #inserted(definition: Definition, name: string, location: Collection['location']): Expression {
    this.insertedLength += definition.length;
    if (this.insertedLength <= INSERTED_LENGTH_MAX) {
      const inlined = renamed(definition, name, location);
      if (definition.derivedName !== undefined)
        indexedExpressions.set(inlined, { alias: name, name: definition.derivedName });
      return inlined;
    }
    const message =
      'The query names computed properties too often: written out, they have more than ' +
      `${INSERTED_LENGTH_MAX} characters.`;
    throw new DatabaseError('BadRequest', message);
  }

  /** The name of the computed property that the expression refers to; undefined for any other expression. */
  #nameOf(expression: Expression, names: ItemNames): string | undefined {
    if (expression.kind !== 'member' || expression.object.kind !== 'name') return undefined;
    const isComputed = names.has(expression.object.name) && this.#definitions.has(expression.name);
    return isComputed ? expression.name : undefined;
  }
}

/** The definition's expression, with the item's alias replaced by `name`. */
function renamed(
  { expression, alias }: Definition,
  name: string,
  location: Collection['location'],
): Expression {
  const change = (part: Expression): Expression => {
    if (part.kind === 'name')
      return part.name === alias || part.name === 'root' ? { ...part, name, location } : part;
    return mapParts(part, change);
  };
  return change(expression);
}

function queryOf(
  value: Expression,
  from: readonly Source[] | undefined,
  { location }: Pick<Collection, 'location'>,
): Collection {
  const query: Query = {
    kind: 'query',
    isDistinct: false,
    top: undefined,
    selection: { kind: 'value', expression: value },
    from,
    where: undefined,
    groupBy: undefined,
    orderBy: undefined,
    isRanked: false,
    orderLocation: undefined,
    offset: undefined,
    limit: undefined,
  };
  return { kind: 'subquery', query, location };
}
