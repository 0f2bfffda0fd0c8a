/** The tree that both scripts and bytecode decode into. */

import { fail } from '../errors.ts';
import { comparisonOf, Predicate } from './predicate.ts';
import { TypedNumber } from './typed-number.ts';
import { CardinalityValue, Element, Token, textOf, type Value, ValueMap } from './values.ts';

export type Argument = Value | Predicate | Traversal | Strategy;

export interface Call {
  readonly name: string;
  readonly args: readonly Argument[];
  /** The offset in the script; bytecode has none. */
  readonly position?: number | undefined;
}

export class Traversal {
  readonly calls: readonly Call[];

  constructor(calls: readonly Call[]) {
    this.calls = calls;
  }
}

export class Strategy {
  readonly name: string;
  readonly options: ValueMap<Argument>;

  constructor(className: string, options: ValueMap<Argument>) {
    this.name = className.slice(className.lastIndexOf('.') + 1);
    this.options = options;
  }
}

const ENUMS = {
  T: 'id label key value',
  Order: 'asc desc incr decr shuffle',
  Scope: 'local global',
  Pop: 'first last all mixed',
  Cardinality: 'single list set',
  Column: 'keys values',
  Direction: 'OUT IN BOTH',
  Operator: 'sum sumLong minus mult div min max assign and or addAll',
  Pick: 'any none',
  Barrier: 'normSack',
  Merge: 'onCreate onMatch outV inV',
  DT: 'second minute hour day',
};

/** Static names, both bare and qualified. */
export const CONSTANTS = new Map<string, Value>([
  ['true', true],
  ['false', false],
  ['null', null],
  ['NaN', Number.NaN],
  ['Infinity', Infinity],
  ['WithOptions.tokens', '~tinkerpop.valueMap.tokens'],
  ['WithOptions.indexer', '~tinkerpop.index.indexer'],
]);
export const WITH_OPTIONS = { none: 0, ids: 1, labels: 2, keys: 4, values: 8, all: 15, list: 0, map: 1 };
for (const [name, bits] of Object.entries(WITH_OPTIONS)) CONSTANTS.set(`WithOptions.${name}`, bits);
for (const [type, names] of Object.entries(ENUMS)) {
  for (const name of names.split(' ')) {
    const constant = new Token(type, name);
    CONSTANTS.set(name, constant).set(`${type}.${name}`, constant);
  }
}
for (const prefix of ['', 'Direction.'])
  CONSTANTS.set(`${prefix}from`, token('OUT')).set(`${prefix}to`, token('IN'));

const LOCAL = token('local');

export function token(name: string): Token {
  const found = CONSTANTS.get(name);
  return found instanceof Token ? found : fail('malformed', `Unknown constant '${name}'.`);
}

export function isEnumType(name: string): boolean {
  return Object.hasOwn(ENUMS, name);
}

/** The name of an argument's type, as step signatures and error messages spell it. */
export function typeOf(argument: Argument): string {
  if (typeof argument === 'string') return 'String';
  if (typeof argument === 'number' || typeof argument === 'bigint' || argument instanceof TypedNumber)
    return 'Number';
  if (typeof argument === 'boolean') return 'Boolean';
  if (argument instanceof Token) return argument.type;
  if (argument instanceof Date) return 'Date';
  if (argument instanceof Traversal) return 'GraphTraversal';
  if (argument instanceof Predicate) return 'P';
  if (argument instanceof Strategy) return 'Strategy';
  if (argument instanceof Element) return 'Element';
  if (argument instanceof ValueMap) return 'Map';
  return argument === null ? 'Null' : 'List';
}

export function cannotBind({ name, args, position }: Call): never {
  fail(
    'compile',
    `Unable to bind to method '${name}', with arguments of type: (${args.map(typeOf)})`,
    position,
  );
}

export function unknownMethod({ name, position }: Call): never {
  fail('compile', `Unable to find any method '${name}'`, position);
}

/** Refuses an argument that is no plain value. */
export function literal(argument: Argument | undefined): Value {
  if (argument instanceof Traversal || argument instanceof Predicate || argument instanceof Strategy)
    fail('compile', `Expected a value, but found a ${typeOf(argument)}.`);
  return argument ?? null;
}

/** `single(value)`, `list(value)` or `set(value)`. */
export function createCardinalityValue(call: Call): CardinalityValue {
  if (call.args.length !== 1) cannotBind(call);
  return new CardinalityValue([[token(`Cardinality.${call.name}`), literal(call.args[0])]]);
}

/** Drivers send `Cardinality.single(value)` as bytecode with one call. */
export function fromBytecode(calls: readonly Call[]): Traversal | CardinalityValue {
  const [first] = calls;
  if (first?.name !== 'CardinalityValueTraversal' || calls.length > 1) return new Traversal(calls);
  const [cardinality, ...args] = first.args;
  return createCardinalityValue({ name: textOf(literal(cardinality)), args });
}

export function createPredicate(call: Call): Predicate {
  const { name, args } = call;
  if (['and', 'or', 'not'].includes(name) && args.length > 0 && args.every((arg) => arg instanceof Predicate))
    return new Predicate(name, null, args);
  return comparisonOf(name, args.map(literal)) ?? cannotBind(call);
}

/** A plain value stands for `eq(value)`. */
export function asPredicate(argument: Argument | undefined): Predicate {
  return argument instanceof Predicate ? argument : new Predicate('eq', literal(argument));
}

/** The calls of the traversals among `args`, at any depth. */
export function allCalls(args: readonly Argument[], found: Call[] = []): Call[] {
  for (const arg of args) {
    for (const call of arg instanceof Traversal ? arg.calls : []) {
      found.push(call);
      allCalls(call.args, found);
    }
  }
  return found;
}

/** The names of the steps that change the graph. */
export const WRITING = /^(addV|addE|mergeV|mergeE|property|drop)$/;
/** The steps that can *record*: add to a side effect, which is a named collection of the traversal. */
export const RECORDING = /^(aggregate|store|group|groupCount|tree)$/;

/** Whether a call adds to a side effect. Without a name as argument, `group()` and the like only reduce. */
export function isRecording({ name, args }: Call): boolean {
  return RECORDING.test(name) && args.some((arg) => typeof arg === 'string');
}

/** Whether a call has `Scope.local`. */
export function isLocal({ args }: Call): boolean {
  return args[0] === LOCAL;
}

/** Whether a child traversal among the arguments has one of the steps, at any depth. */
export function uses(args: readonly Argument[], steps: RegExp): boolean {
  return allCalls(args).some(({ name }) => steps.test(name));
}

/** A call with the calls that modulate it, such as `by()` and `option()`. */
export interface Step extends Call {
  readonly modulators: Call[];
  /** How many modulators came before the step; only `repeat()` has any. */
  readonly leading: number;
}
