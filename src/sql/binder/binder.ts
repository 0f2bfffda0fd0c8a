import { assert, StepCounter, type Steps } from '../../base/index.ts';
import type { Value } from '../../scan/index.ts';
import { type Aggregate, findAggregate } from '../eval/aggregates.ts';
import type { QueryEnvironment } from '../eval/environment.ts';
import type { LongWork } from '../eval/long-work.ts';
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
import { type Location, type QueryFault, queryErrors } from '../syntax/syntax-error.ts';
import { type DocumentPath, pathOf } from './document-path.ts';
import type { TouchedPaths } from './touched-paths.ts';

/** What evaluators read from: one is made for an execution and refilled for every row. */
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

export const ITEM_SLOT = 0;

/** Expressions compiled before others are asked whether they have waited: a fraction of a millisecond. */
const EXPRESSIONS_PER_STEP = 128;

/** Sizes up to this one are worked out again whenever they are asked for: cheaper than keeping them. */
const FORGOTTEN_SIZE_MAX = 8;
/** As many parts as a subquery counts for, whatever is in it. */
const SUBQUERY_SIZE = 64;

/** An aggregate call of a query: rows feed `operand` to accumulators made by `aggregate`. */
export interface AggregateCall {
  readonly aggregate: Aggregate;
  readonly operand: Evaluator;
  /** What `operand` was made of. */
  readonly expression: Expression;
  /** It counts rows, whatever is in them: the rows need not be read. */
  readonly countsRows: boolean;
  /** The property of the item that it is of; undefined when it is of something else. */
  readonly path: DocumentPath | undefined;
  /** Where its result is read from. */
  readonly slot: number;
}

/** An expression of GROUP BY; rows with equal values are one group. */
export interface GroupKey {
  readonly evaluate: Evaluator;
  /** Where the group's value is read from. */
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
type ExpressionContext = 'row' | 'group' | 'aggregate';

/** What one SELECT with its clauses names; subqueries see the scopes around them. */
interface Scope {
  readonly outer: Scope | undefined;
  readonly aliases: Map<string, number>;
  readonly aggregates: AggregateCall[];
  /** Slots of group keys by their text, and the sizes that keys have: see `sizeOf`. */
  keys: { readonly slots: Map<string, number>; readonly sizes: Set<number> } | undefined;
  place: ExpressionContext;
  /** The aggregate whose operand is compiled, or was compiled last. */
  aggregateSpan: Location | undefined;
  /** A name of a scope further out was used. */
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
  /** Of expressions compiled; for those who compile many. */
  readonly steps = new StepCounter(EXPRESSIONS_PER_STEP);
  /** Calls compiled so far, but for aggregates; one that is compiled twice counts twice. */
  readonly calls: Record<BuiltInFunction['volatility'] | 'userDefined', number> = {
    immutable: 0,
    stable: 0,
    volatile: 0,
    userDefined: 0,
  };
  /** Properties of the item that compiled expressions look at; undefined when one looks at more. */
  touched: TouchedPaths = [];
  /** Rows hold the texts of items, which are looked at only where rows are compared or gathered. */
  givesItems = false;
  readonly #subquerySteps: SubqueryCompiler | undefined;
  /** Large expressions are compiled part by part. */
  readonly isPiecemeal: boolean;
  /** Parts that were compiled, for those that they are parts of. */
  readonly #prepared = new Map<Expression, Evaluator>();
  /** See `sizeOf`: all parts of a long expression are asked for theirs. */
  #sizes: Map<Expression, number> | undefined;
  /** Of what was compiled, by code and place. */
  readonly #faults = new Map<string, QueryFault>();
  readonly #parameters = new Map<string, number>();
  #scope = scopeIn(undefined);
  #slotCount = ITEM_SLOT + 1;
  #siteCount = 0;

  /** Without a compiler of subqueries there must be none. */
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

  /**
   * Notes a fault and lets compilation go on, so that others are found as well. What is compiled in its place
   * does not matter: `check` refuses the query. One that stands where another does is not noted.
   */
  report(fault: QueryFault): void {
    const key = `${fault.code} ${fault.location?.start}`;
    if (!this.#faults.has(key)) this.#faults.set(key, fault);
  }

  /** Notes a fault behind which nothing can be compiled. @throws DatabaseError `BadRequest` with all. */
  refuse(fault: QueryFault): never {
    this.report(fault);
    throw queryErrors([...this.#faults.values()]);
  }

  /** To be called before what was compiled is run. @throws DatabaseError `BadRequest` with all faults. */
  check(): void {
    if (this.#faults.size > 0) throw queryErrors([...this.#faults.values()]);
  }

  /** Names of all parameters met, in the order of their numbers. */
  get parameterNames(): string[] {
    return [...this.#parameters.keys()];
  }

  /** Their numbers, by name. */
  get parameterSlots(): ReadonlyMap<string, number> {
    return this.#parameters;
  }

  /** Slots that a frame needs. */
  get slotCount(): number {
    return this.#slotCount;
  }

  /** Aggregates of the query being compiled, without those of its subqueries. */
  get aggregates(): readonly AggregateCall[] {
    return this.#scope.aggregates;
  }

  /** Numbers a place in the text whose calls may take long. */
  newSite(): number {
    return this.#siteCount++;
  }

  newSlot(): number {
    return this.#slotCount++;
  }

  parameterSlot(name: string): number {
    const known = this.#parameters.get(name);
    if (known !== undefined) return known;
    const slot = this.#parameters.size;
    this.#parameters.set(name, slot);
    return slot;
  }

  /** Compiles in a scope of its own, which sees the names around it; tells whether it made use of any. */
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

  /** Names a slot in the query being compiled. */
  declare(name: string, slot: number, location: Location): void {
    const { aliases } = this.#scope;
    if (aliases.has(name)) {
      const message = `The input set name or alias '${name}' is specified more than once in the FROM clause.`;
      this.report({ code: 'SC2021', message, location });
    }
    aliases.set(name, slot);
  }

  /** Whether the query being compiled, not one around it, has the name. */
  isDeclared(name: string): boolean {
    return this.#scope.aliases.has(name);
  }

  /** The item itself is selected; `touched` is what was looked at before that. */
  selectItem(touched: TouchedPaths): void {
    const isOutermost = this.#scope.outer === undefined;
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
      if (scope.place === 'group') this.report(ungrouped(name, location));
      this.#markCorrelated(scope);
      return slot;
    }
    this.report({ code: 'SC2001', message: `Identifier '${name}' could not be resolved.`, location });
    return ITEM_SLOT;
  }

  /** Reports all outputs that are properties of rows, where only groups are left. */
  checkGrouped(items: readonly SelectItem[]): void {
    if (this.#scope.place !== 'group') return;
    for (const { expression, location } of items) {
      if (this.#isUngrouped(expression)) this.report(ungrouped(printExpression(expression), location));
    }
  }

  #isUngrouped(expression: Expression): boolean {
    let root = expression;
    while (root.kind === 'member') root = root.object;
    return root.kind === 'name' && this.isDeclared(root.name) && !this.isInGroupKey(expression);
  }

  /** Whether it is what groups are made by, or a part of that. */
  isInGroupKey(expression: Expression): boolean {
    if (this.keySlotOf(expression) !== undefined) return true;
    return expression.kind === 'member' && this.isInGroupKey(expression.object);
  }

  /** Every scope between here and the one that has the name depends on something outside it. */
  #markCorrelated(owner: Scope): void {
    for (let scope: Scope | undefined = this.#scope; scope !== owner; scope = scope?.outer) {
      assert(scope !== undefined, 'a name is found in this scope or one around it');
      scope.isCorrelated = true;
    }
  }

  /** Compiles with aggregates allowed, and with names allowed inside them and in group keys only. */
  *inGroup<T>(compile: () => Steps<T>): Steps<T> {
    const scope = this.#scope;
    const outer = scope.place;
    scope.place = 'group';
    try {
      return yield* compile();
    } finally {
      scope.place = outer;
    }
  }

  /** Makes an expression of GROUP BY known to what is compiled next. */
  addGroupKey(expression: Expression, evaluate: Evaluator): GroupKey {
    const slot = this.newSlot();
    this.#scope.keys ??= { slots: new Map(), sizes: new Set() };
    this.#scope.keys.slots.set(printExpression(expression), slot);
    this.#scope.keys.sizes.add(this.sizeOf(expression));
    return { evaluate, slot };
  }

  /** The slot from which what is made of groups reads `expression`; undefined when it is no group key. */
  groupKeySlot(expression: Expression): number | undefined {
    return this.#scope.place === 'group' ? this.keySlotOf(expression) : undefined;
  }

  /** The slot of a group key that `expression` spells again, wherever it stands; undefined if it is none. */
  keySlotOf(expression: Expression): number | undefined {
    const { keys } = this.#scope;
    if (keys === undefined) return undefined;
    // All parts of a long expression are asked about: to print each of them would take its length squared.
    return keys.sizes.has(this.sizeOf(expression)) ? keys.slots.get(printExpression(expression)) : undefined;
  }

  /** How many parts an expression has, itself counted. */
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
    assert(this.#subquerySteps !== undefined, 'whoever compiles subqueries brings their compiler');
    return this.#subquerySteps(node, this);
  }

  /** The slot of an aggregate call; undefined when `node` is another function. */
  aggregateSlot(node: CallNode, compileOperand: () => Evaluator): number | undefined {
    const aggregate = node.isUserDefined ? undefined : findAggregate(node.name);
    if (aggregate === undefined) return undefined;
    const { place, aggregateSpan } = this.#scope;
    if (place === 'aggregate') {
      this.refuse({ code: 'SC2101', message: NESTED_AGGREGATE, location: aggregateSpan ?? node.span });
    }
    if (place !== 'group') {
      const message = `The aggregate function ${node.name} cannot be used outside the select list.`;
      this.refuse({ code: 'SC2101', message, location: node.span });
    }
    if (node.operands.length !== 1) {
      const message = `The ${node.name} function requires 1 argument(s).`;
      this.refuse({ code: 'SC2050', message, location: node.span });
    }
    const [operand] = node.operands;
    // What stands in FROM is always there.
    const isDefined =
      operand?.kind === 'name' || (operand?.kind === 'constant' && operand.value !== undefined);
    const countsRows = aggregate.name === 'COUNT' && isDefined;
    const path = operand && pathOf(operand, { has: (name) => this.isItem(name) });
    assert(operand !== undefined, 'the number of operands was checked');
    const slot = this.newSlot();
    const { aggregates } = this.#scope;
    this.#scope.aggregateSpan = node.span;
    const evaluate = this.#at('aggregate', compileOperand);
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
