import {
  finish,
  type Json,
  numberOfInteger,
  StepCounter,
  type Steps,
  unreachable,
} from '../../base/index.ts';
import type { Location } from './syntax-error.ts';

/**
 * The syntax tree: immutable nodes, discriminated by `kind`. A node carries its location in the text only if
 * a later stage may report an error about it.
 */
export type Expression =
  | ConstantNode
  | ParameterNode
  | NameNode
  | MemberNode
  | ElementNode
  | UnaryNode
  | BinaryNode
  | LogicalNode
  | ConditionalNode
  | InNode
  | BetweenNode
  | LikeNode
  | CallNode
  | ArrayNode
  | ObjectNode
  | SubqueryNode;

/** A literal; `undefined` is one of them. */
export interface ConstantNode {
  readonly kind: 'constant';
  readonly value: Exclude<Json, Json[] | { [name: string]: Json }> | undefined;
}

/** `text`: decimal or hexadecimal, without a sign. */
export function numberLiteral(text: string): ConstantNode {
  const value = Number(text);
  // Only an integer beyond 53 bits needs the slower, exact conversion.
  const isRounded = value > Number.MAX_SAFE_INTEGER && /^(?:\d+|0x[\da-f]+)$/i.test(text);
  return { kind: 'constant', value: isRounded ? numberOfInteger(BigInt(text)) : value };
}

/** `name` includes the `@`. */
export interface ParameterNode {
  readonly kind: 'parameter';
  readonly name: string;
  readonly location: Location;
}

/** An identifier: an alias of FROM. */
export interface NameNode {
  readonly kind: 'name';
  readonly name: string;
  readonly location: Location;
}

/** `object.name` or `object["name"]`. */
export interface MemberNode {
  readonly kind: 'member';
  readonly object: Expression;
  readonly name: string;
  /** In `object[@parameter]`, the parameter whose value is `name`. */
  readonly parameter?: string;
}

/** `object[index]`, unless the index is a known string: that is a member. */
export interface ElementNode {
  readonly kind: 'element';
  readonly object: Expression;
  readonly index: Expression;
  /** Starts where `object` starts. */
  readonly span: Location;
}

export type UnaryOperator = '-' | '+' | '~' | 'NOT';

export interface UnaryNode {
  readonly kind: 'unary';
  readonly operator: UnaryOperator;
  readonly operand: Expression;
}

export type BinaryOperator =
  | '*'
  | '/'
  | '%'
  | '+'
  | '-'
  | '<'
  | '>'
  | '<='
  | '>='
  | '='
  | '!='
  | '<<'
  | '>>'
  | '>>>'
  | '&'
  | '^'
  | '|'
  | '||'
  | '??';

export interface BinaryNode {
  readonly kind: 'binary';
  readonly operator: BinaryOperator;
  readonly left: Expression;
  readonly right: Expression;
}

/** Two or more terms: chains are kept flat, since generated queries have thousands of terms. */
export interface LogicalNode {
  readonly kind: 'logical';
  readonly operator: 'AND' | 'OR';
  readonly terms: readonly Expression[];
}

export interface ConditionalNode {
  readonly kind: 'conditional';
  readonly condition: Expression;
  readonly whenTrue: Expression;
  readonly otherwise: Expression;
}

export interface InNode {
  readonly kind: 'in';
  readonly operand: Expression;
  readonly items: readonly Expression[];
  readonly negated: boolean;
}

export interface BetweenNode {
  readonly kind: 'between';
  readonly operand: Expression;
  readonly low: Expression;
  readonly high: Expression;
  readonly negated: boolean;
}

export interface LikeNode {
  readonly kind: 'like';
  readonly operand: Expression;
  readonly pattern: Expression;
  /** One character; undefined without ESCAPE. */
  readonly escape: string | undefined;
  readonly negated: boolean;
}

export interface CallNode {
  readonly kind: 'call';
  /** As written. */
  readonly name: string;
  /** Whether the name had the prefix `udf.`. */
  readonly isUserDefined: boolean;
  readonly operands: readonly Expression[];
  /** The location of the name. */
  readonly location: Location;
  /** The location of the whole call. */
  readonly span: Location;
}

export interface ArrayNode {
  readonly kind: 'array';
  readonly elements: readonly Expression[];
}

export interface ObjectNode {
  readonly kind: 'object';
  readonly members: readonly { readonly name: string; readonly value: Expression }[];
  /** The first name that stands a second time. */
  readonly duplicate?: { readonly name: string; readonly location: Location } | undefined;
  readonly span: Location;
}

export interface SubqueryNode {
  readonly kind: 'subquery';
  readonly form: 'scalar' | 'EXISTS' | 'ARRAY' | 'ALL' | 'FIRST' | 'LAST';
  readonly query: Query;
  readonly location: Location;
}

export type Selection =
  | { readonly kind: 'star'; readonly location: Location }
  | { readonly kind: 'value'; readonly expression: Expression }
  | { readonly kind: 'list'; readonly items: readonly SelectItem[] };

export interface SelectItem {
  readonly expression: Expression;
  readonly alias: string | undefined;
  readonly location: Location;
  /** The location of the alias or, without one, of the expression's last name or token. */
  readonly nameLocation: Location;
}

/** `collection AS alias`, or `alias IN collection` when `iterates`. */
export interface Source {
  readonly collection: Collection;
  readonly alias: string | undefined;
  readonly iterates: boolean;
  /** Includes the alias. */
  readonly location: Location;
  /** The location of the alias or, without one, of the last step of the path. */
  readonly nameLocation: Location;
}

export type Collection =
  | {
      readonly kind: 'path';
      readonly root: string;
      readonly path: readonly (string | number)[];
      readonly location: Location;
    }
  | { readonly kind: 'subquery'; readonly query: Query; readonly location: Location };

export interface OrderItem {
  readonly expression: Expression;
  readonly location: Location;
  readonly isDescending: boolean;
  /** Whether ASC or DESC was written. */
  readonly isExplicit: boolean;
  /** The name of the computed property whose definition was inlined as `expression`. */
  readonly computed?: string;
}

/** A count of TOP, OFFSET or LIMIT: a number literal or a parameter. */
export type CountNode = (ConstantNode & { readonly location: Location }) | ParameterNode;

/** Clients accept no count above 2,147,483,647, but a plan asks each range for OFFSET plus LIMIT rows. */
export const COUNT_MAX = 4_294_967_295;

export interface Query {
  readonly kind: 'query';
  readonly isDistinct: boolean;
  readonly top: CountNode | undefined;
  readonly selection: Selection;
  /** Several sources are joined. */
  readonly from: readonly Source[] | undefined;
  readonly where: Expression | undefined;
  readonly groupBy: readonly Expression[] | undefined;
  readonly orderBy: readonly OrderItem[] | undefined;
  /** `ORDER BY RANK`. */
  readonly isRanked: boolean;
  /** The location of the ORDER BY clause. */
  readonly orderLocation: Location | undefined;
  readonly offset: CountNode | undefined;
  readonly limit: CountNode | undefined;
}

/** The direct children of an expression, from left to right. A subquery has none. */
export function partsOf(expression: Expression): readonly Expression[] {
  switch (expression.kind) {
    case 'constant':
    case 'parameter':
    case 'name':
    case 'subquery':
      return [];
    case 'member':
      return [expression.object];
    case 'element':
      return [expression.object, expression.index];
    case 'unary':
      return [expression.operand];
    case 'binary':
      return [expression.left, expression.right];
    case 'logical':
      return expression.terms;
    case 'conditional':
      return [expression.condition, expression.whenTrue, expression.otherwise];
    case 'in':
      return [expression.operand, ...expression.items];
    case 'between':
      return [expression.operand, expression.low, expression.high];
    case 'like':
      return [expression.operand, expression.pattern];
    case 'call':
      return expression.operands;
    case 'array':
      return expression.elements;
    case 'object':
      return expression.members.map((member) => member.value);
    default:
      return unreachable(expression);
  }
}

/** The top-level expressions of a query's clauses. Subqueries in FROM are not included. */
export function expressionsOf(query: Query): readonly Expression[] {
  const { selection, where, groupBy, orderBy } = query;
  const selected =
    selection.kind === 'star'
      ? []
      : selection.kind === 'value'
        ? [selection.expression]
        : selection.items.map((item) => item.expression);
  const ordered = (orderBy ?? []).map((item) => item.expression);
  return [...selected, ...(where === undefined ? [] : [where]), ...(groupBy ?? []), ...ordered];
}

type Node = Expression | Collection;

/** The top-level nodes of a query: those of FROM, then those of the other clauses. */
function nodesOf(query: Query): readonly Node[] {
  return [...(query.from ?? []).map(({ collection }) => collection), ...expressionsOf(query)];
}

function partsOfNode(node: Node): readonly Node[] {
  if (node.kind === 'subquery') return nodesOf(node.query);
  return node.kind === 'path' ? [] : partsOf(node);
}

/** Visits every collection and expression of the query, including those in subqueries. */
export function forEachNode(query: Query, visit: (node: Node) => void): void {
  finish(nodeSteps(query, visit));
}

/** Visits an expression and all its descendants, including those in subqueries. */
export function forEachPart(expression: Expression, visit: (node: Node) => void): void {
  finish(partSteps(expression, visit));
}

/** Like `forEachNode`, but yields between steps. */
export function nodeSteps(query: Query, visit: (node: Node) => void): Steps<void> {
  return visitSteps(nodesOf(query), visit);
}

/** Like `forEachPart`, but yields between steps. */
export function partSteps(expression: Expression, visit: (node: Node) => void): Steps<void> {
  return visitSteps([expression], visit);
}

/** The nodes visited between two yields: a fraction of a millisecond. */
const NODES_PER_STEP = 1_024;

function* visitSteps(nodes: readonly Node[], visit: (node: Node) => void): Steps<void> {
  const steps = new StepCounter(NODES_PER_STEP);
  // A stack: the next node to visit is the last element.
  const waiting = nodes.toReversed();
  for (let node = waiting.pop(); node !== undefined; node = waiting.pop()) {
    visit(node);
    const inner = partsOfNode(node);
    for (let place = inner.length - 1; place >= 0; place--) waiting.push(inner[place] as Node);
    steps.add();
    if (steps.isDue()) yield;
  }
}
