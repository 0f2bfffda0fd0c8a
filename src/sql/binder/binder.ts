/** Name resolution: scopes, and the frame slots of aliases, parameters, group keys and aggregates. */

import { assert, StepCounter, type Steps } from '../../base/index.ts';
import type { Value } from '../../scan/index.ts';
import { type Aggregate, findAggregate } from '../eval/aggregates.ts';
import type { QueryEnvironment } from '../eval/environment.ts';
import type { LongWork } from '../eval/long-work.ts';
import { finiteOnly } from '../eval/non-finite.ts';
import type { FunctionCalls } from '../eval/user-functions.ts';
import type { BuiltInFunction } from '../functions/built-in-function.ts';
import { printExpression } from '../syntax/printer.ts';
import {
  type CallNode,
  type Expression,
  partsOf,
  type SelectItem,
  type SubqueryNode,
} from '../syntax/syntax.ts';
import type { Location, QueryFault } from '../syntax/syntax-error.ts';
import { type DocumentPath, pathOf } from './document-path.ts';
import { FrameLayout, ITEM_SLOT } from './frame-layout.ts';
import { QueryFaults } from './query-faults.ts';
import type { TouchedPaths } from './touched-paths.ts';

/** The state that evaluators read. Each execution has one frame, which is refilled for every row. */
export interface Frame {
  /** Values of aliases, group keys and aggregates, by the binder's numbering; the item is in slot 0. */
  readonly slots: Value[];
  /** Parameter values, by the binder's numbering. */
  readonly parameters: readonly Value[];
  readonly environment: QueryEnvironment;
  readonly functions: FunctionCalls;
  readonly work: LongWork;
}

export type Evaluator = (frame: Frame) => Value;

/** The expressions compiled between two yields: a fraction of a millisecond. */
const EXPRESSIONS_PER_STEP = 128;

/** `sizeOf` does not cache sizes up to this one: recomputing them is cheaper. */
const FORGOTTEN_SIZE_MAX = 8;
/** The fixed size that `sizeOf` gives a subquery. */
const SUBQUERY_SIZE = 64;

/** An aggregate call of a query: rows feed `operand` to accumulators made by `aggregate`. */
export interface AggregateCall {
  readonly aggregate: Aggregate;
  readonly operand: Evaluator;
  /** The expression that `operand` was compiled from. */
  readonly expression: Expression;
  /** Whether the call only counts rows, so that their contents need not be read. */
  readonly countsRows: boolean;
  /** The item property that is aggregated; undefined if the operand is not a plain property. */
  readonly path: DocumentPath | undefined;
  /** The frame slot that holds the aggregate's result. */
  readonly slot: number;
}

/** An expression of GROUP BY; rows with equal values are one group. */
export interface GroupKey {
  readonly evaluate: Evaluator;
  /** The frame slot that holds the key's value for the current group. */
  readonly slot: number;
}

const NESTED_AGGREGATE =
  'Cannot perform an aggregate function on an expression containing an aggregate or a subquery.';

function ungrouped(reference: string, location: Location): QueryFault {
  const message =
    `Property reference '${reference}' is invalid in the select list because it is not contained in ` +
    'either an aggregate function or the GROUP BY clause.';
  return { code: 'SC2102', message, location };
}

/** Where an expression stands, which decides what names and aggregates mean in it. */
type ExpressionContext = 'row' | 'filter' | 'group' | 'aggregate';

/** The names and aggregates that one SELECT declares. A subquery also sees the enclosing scopes. */
interface Scope {
  readonly outer: Scope | undefined;
  readonly aliases: Map<string, number>;
  readonly aggregates: AggregateCall[];
  /** The slots of the group keys by their printed text, and the keys' sizes: see `keySlotOf`. */
  keys: { readonly slots: Map<string, number>; readonly sizes: Set<number> } | undefined;
  place: ExpressionContext;
  /** The location of the aggregate whose operand is being compiled, or was compiled last. */
  aggregateSpan: Location | undefined;
  /** Whether the scope uses a name from an enclosing scope. */
  isCorrelated: boolean;
}

function scopeIn(outer: Scope | undefined): Scope {
  return {
    outer,
    aliases: new Map(),
    aggregates: [],
    keys: undefined,
    place: 'row',
    aggregateSpan: undefined,
    isCorrelated: false,
  };
}

/** Compiles subqueries in expressions; passed in, since queries and expressions contain each other. */
export type SubqueryCompiler = (node: SubqueryNode, binder: Binder) => Steps<Evaluator>;

/** Gives aliases, parameters and aggregates their slots while the expressions of one query are compiled. */
export class Binder {
  readonly layout = new FrameLayout();
  readonly faults = new QueryFaults();
  /** Counts compiled expressions, so that a caller that compiles many knows when to yield. */
  readonly steps = new StepCounter(EXPRESSIONS_PER_STEP);
  /** The calls compiled so far, except aggregates. A call that is compiled twice counts twice. */
  readonly calls: Record<BuiltInFunction['volatility'] | 'userDefined', number> = {
    immutable: 0,
    stable: 0,
    volatile: 0,
    userDefined: 0,
  };
  /** The item properties that the compiled expressions read; undefined if one needs the whole item. */
  touched: TouchedPaths = [];
  /** Whether the outermost query selects the whole item. Its text is parsed only to compare or group rows. */
  givesItems = false;
  readonly #subquerySteps: SubqueryCompiler | undefined;
  /** Whether large expressions are compiled bottom-up, with yields between their parts. */
  readonly isPiecemeal: boolean;
  /** Subexpressions that were compiled ahead of their parents. */
  readonly #prepared = new Map<Expression, Evaluator>();
  /** The cache of `sizeOf`, which is called for every node of a long expression. */
  #sizes: Map<Expression, number> | undefined;
  #scope = scopeIn(undefined);

  /** `subquerySteps` may be omitted only if the expressions contain no subquery. */
  constructor(subquerySteps?: SubqueryCompiler, isPiecemeal = false) {
    this.#subquerySteps = subquerySteps;
    this.isPiecemeal = isPiecemeal;
  }

  preparedOf(expression: Expression): Evaluator | undefined {
    return this.isPiecemeal ? this.#prepared.get(expression) : undefined;
  }

  prepare(expression: Expression, evaluator: Evaluator): void {
    this.#prepared.set(expression, evaluator);
  }

  /** Aggregates of the query being compiled, without those of its subqueries. */
  get aggregates(): readonly AggregateCall[] {
    return this.#scope.aggregates;
  }

  /** Runs `compile` in a new inner scope, and reports whether it used a name from an enclosing one. */
  *nested<T>(compile: () => Steps<T>): Steps<{ result: T; isCorrelated: boolean }> {
    const outer = this.#scope;
    const inner = scopeIn(outer);
    this.#scope = inner;
    try {
      return { result: yield* compile(), isCorrelated: inner.isCorrelated };
    } finally {
      this.#scope = outer;
    }
  }

  /** Binds an alias to a slot in the current scope. */
  declare(name: string, slot: number, location: Location): void {
    const { aliases } = this.#scope;
    if (aliases.has(name)) {
      const message = `The input set name or alias '${name}' is specified more than once in the FROM clause.`;
      this.faults.report({ code: 'SC2021', message, location });
    }
    aliases.set(name, slot);
  }

  get isOutermost(): boolean {
    return this.#scope.outer === undefined;
  }

  /** Whether the current scope itself declares the name. */
  isDeclared(name: string): boolean {
    return this.#scope.aliases.has(name);
  }

  /** Records that the whole item is selected. `touched` holds the paths that were read before that. */
  selectItem(touched: TouchedPaths): void {
    const { isOutermost } = this;
    this.givesItems ||= isOutermost;
    this.touched = isOutermost ? touched : undefined;
  }

  isKnown(name: string): boolean {
    for (let scope: Scope | undefined = this.#scope; scope !== undefined; scope = scope.outer) {
      if (scope.aliases.has(name)) return true;
    }
    return false;
  }

  /** Whether the name stands for the item itself. */
  isItem(name: string): boolean {
    for (let scope: Scope | undefined = this.#scope; scope !== undefined; scope = scope.outer) {
      const slot = scope.aliases.get(name);
      if (slot !== undefined) return slot === ITEM_SLOT;
    }
    return false;
  }

  slotOf(name: string, location: Location): number {
    let scope: Scope | undefined = this.#scope;
    for (; scope !== undefined; scope = scope.outer) {
      const slot = scope.aliases.get(name);
      if (slot === undefined) continue;
      if (scope.place === 'group') this.faults.report(ungrouped(name, location));
      this.#markCorrelated(scope);
      return slot;
    }
    this.faults.report({ code: 'SC2001', message: `Identifier '${name}' could not be resolved.`, location });
    return ITEM_SLOT;
  }

  /** In a grouped query, reports each selected property that is not covered by a group key. */
  checkGrouped(items: readonly SelectItem[]): void {
    if (this.#scope.place !== 'group') return;
    for (const { expression, location } of items) {
      if (this.#isUngrouped(expression)) this.faults.report(ungrouped(printExpression(expression), location));
    }
  }

  #isUngrouped(expression: Expression): boolean {
    let root = expression;
    while (root.kind === 'member') root = root.object;
    return root.kind === 'name' && this.isDeclared(root.name) && !this.isInGroupKey(expression);
  }

  /** Whether the expression is a group key, or a member of one. */
  isInGroupKey(expression: Expression): boolean {
    if (this.keySlotOf(expression) !== undefined) return true;
    return expression.kind === 'member' && this.isInGroupKey(expression.object);
  }

  /** Marks as correlated every scope from the current one up to, but not including, `owner`. */
  #markCorrelated(owner: Scope): void {
    for (let scope: Scope | undefined = this.#scope; scope !== owner; scope = scope?.outer) {
      assert(scope !== undefined, 'a name is found in this scope or one around it');
      scope.isCorrelated = true;
    }
  }

  /** Compiles in group context: aggregates are allowed, and aliases only inside them or in group keys. */
  inGroup<T>(compile: () => Steps<T>): Steps<T> {
    return this.within('group', compile);
  }

  *within<T>(place: ExpressionContext, compile: () => Steps<T>): Steps<T> {
    const scope = this.#scope;
    const outer = scope.place;
    scope.place = place;
    try {
      return yield* compile();
    } finally {
      scope.place = outer;
    }
  }

  /** Registers a GROUP BY expression, so that expressions compiled later can refer to it. */
  addGroupKey(expression: Expression, evaluate: Evaluator): GroupKey {
    const slot = this.layout.newSlot();
    this.#scope.keys ??= { slots: new Map(), sizes: new Set() };
    this.#scope.keys.slots.set(printExpression(expression), slot);
    this.#scope.keys.sizes.add(this.sizeOf(expression));
    return { evaluate: finiteOnly(evaluate), slot };
  }

  /** In group context, the slot of the group key that equals `expression`; otherwise undefined. */
  groupKeySlot(expression: Expression): number | undefined {
    return this.#scope.place === 'group' ? this.keySlotOf(expression) : undefined;
  }

  /** The slot of the group key that equals `expression`, in any context; undefined if there is none. */
  keySlotOf(expression: Expression): number | undefined {
    const { keys } = this.#scope;
    if (keys === undefined) return undefined;
    // Compare sizes first: this runs for every node, and printing each would take quadratic time.
    return keys.sizes.has(this.sizeOf(expression)) ? keys.slots.get(printExpression(expression)) : undefined;
  }

  /** The number of nodes in an expression, including itself. */
  sizeOf(expression: Expression): number {
    if (expression.kind === 'constant') return 1;
    if (expression.kind === 'subquery') return SUBQUERY_SIZE;
    const known = this.#sizes?.get(expression);
    if (known !== undefined) return known;
    let size = 1;
    for (const part of partsOf(expression)) size += this.sizeOf(part);
    if (size <= FORGOTTEN_SIZE_MAX) return size;
    this.#sizes ??= new Map();
    this.#sizes.set(expression, size);
    return size;
  }

  subquerySteps(node: SubqueryNode): Steps<Evaluator> {
    assert(this.#subquerySteps !== undefined, 'a binder that meets a subquery has a compiler for it');
    return this.#subquerySteps(node, this);
  }

  /** The slot of an aggregate call; undefined when `node` is another function. */
  aggregateSlot(node: CallNode, compileOperand: () => Evaluator): number | undefined {
    const aggregate = node.isUserDefined ? undefined : findAggregate(node.name);
    if (aggregate === undefined) return undefined;
    const { place, aggregateSpan } = this.#scope;
    if (place === 'aggregate') {
      this.faults.refuse({ code: 'SC2101', message: NESTED_AGGREGATE, location: aggregateSpan ?? node.span });
    }
    if (place === 'filter') {
      const message = 'Aggregates are not allowed in the WHERE clause.';
      this.faults.refuse({ code: 'SC2104', message, location: node.span });
    }
    if (place !== 'group') {
      const message = `The aggregate function ${node.name} cannot be used outside the select list.`;
      this.faults.refuse({ code: 'SC2101', message, location: node.span });
    }
    if (node.operands.length !== 1) {
      const message = `The ${node.name} function requires 1 argument(s).`;
      this.faults.refuse({ code: 'SC2050', message, location: node.span });
    }
    const [operand] = node.operands;
    // An alias from FROM is never undefined.
    const isDefined =
      operand?.kind === 'name' || (operand?.kind === 'constant' && operand.value !== undefined);
    const countsRows = aggregate.name === 'COUNT' && isDefined;
    const path = operand && pathOf(operand, { has: (name) => this.isItem(name) });
    assert(operand !== undefined, 'the number of operands was checked');
    const slot = this.layout.newSlot();
    const { aggregates } = this.#scope;
    this.#scope.aggregateSpan = node.span;
    const given = this.#at('aggregate', compileOperand);
    const isPlain = path !== undefined || aggregate.name === 'COUNT';
    const evaluate = isPlain ? given : finiteOnly(given);
    aggregates.push({ aggregate, countsRows, path, slot, expression: operand, operand: evaluate });
    return slot;
  }

  #at<T>(place: ExpressionContext, compile: () => T): T {
    const scope = this.#scope;
    const outer = scope.place;
    scope.place = place;
    try {
      return compile();
    } finally {
      scope.place = outer;
    }
  }
}
