/** Parses the subset of Groovy in which Gremlin is written. No part of a script runs as code. */

import { fail } from '../errors.ts';
import { LIMITS } from '../limits.ts';
import { subtract } from './arithmetic.ts';
import { parseDate } from './dates.ts';
import { isPredicateName, Predicate } from './predicate.ts';
import { Scanner } from './scanner.ts';
import {
  type Argument,
  type Call,
  CONSTANTS,
  cannotBind,
  createCardinalityValue,
  createPredicate,
  literal,
  Strategy,
  Traversal,
  typeOf,
  unknownMethod,
} from './syntax.ts';
import { checkValueSize, type Value, ValueMap, weigh } from './values.ts';

const CARDINALITY_VALUE = /^((VertexProperty\.)?Cardinality)?\.(single|list|set)$/;

interface Dialect {
  /** Called for each `datetime()`. Gives the current time, or undefined if that function does not exist. */
  readonly datetimeMs: () => number | undefined;
}

/** One traversal per statement, with the bindings filled in. */
export function parseScript(
  text: string,
  bindings: ValueMap<Argument> | undefined,
  dialect: Dialect,
): Traversal[] {
  return new Parser(text, bindings ?? new ValueMap(), dialect).script();
}

/**
 * Normalizes a step name. Azure ignores the case of the first letter; some clients append `_` to keywords.
 */
function methodName(name: string): string {
  if (name.length === 1) return name.toUpperCase();
  return name.charAt(0).toLowerCase() + name.slice(1, name.endsWith('_') ? -1 : undefined);
}

function chainPredicates(first: Call, rest: readonly Call[]): Predicate {
  return rest.reduce(
    (left, call) =>
      createPredicate({
        ...call,
        name: call.name === 'negate' ? 'not' : call.name,
        args: [left, ...call.args],
      }),
    createPredicate(first),
  );
}

/** `X.build().option(value).create()`. An option that is given twice collects its values. */
function buildStrategy(className: string, calls: readonly Call[]): Strategy {
  const options = new ValueMap<Argument>();
  for (const { name, args } of calls) {
    const key = name === 'addReadPartition' ? 'readPartitions' : name;
    const values = [options.get(key) ?? [], ...args].flat();
    if (args.length > 0) options.set(key, values.length === 1 ? (values[0] ?? null) : values.map(literal));
  }
  return new Strategy(className, options);
}

class Parser {
  readonly #scanner: Scanner;
  readonly #bindings: ValueMap<Argument>;
  readonly #dialect: Dialect;
  #depth = 0;
  #calls = 0;
  #boundBytes = 0;

  constructor(text: string, bindings: ValueMap<Argument>, dialect: Dialect) {
    this.#dialect = dialect;
    this.#scanner = new Scanner(text);
    this.#bindings = bindings;
  }

  script(): Traversal[] {
    const statements: Traversal[] = [];
    for (;;) {
      const value = this.#expression();
      statements.push(
        value instanceof Traversal ? value : new Traversal([{ name: 'inject', args: [value].flat() }]),
      );
      const isTerminated = this.#scanner.accept(';');
      if (this.#scanner.next === undefined) return statements;
      if (!isTerminated && this.#scanner.next !== 'g') this.#scanner.unexpected('the end of the statement');
    }
  }

  #expression(): Argument {
    if (++this.#depth > LIMITS.nesting)
      fail('syntax', 'The script is nested too deeply', this.#scanner.position);
    const value = this.#term();
    this.#depth--;
    return value;
  }

  #term(): Argument {
    const scanner = this.#scanner;
    if (scanner.accept('[')) return this.#collection();
    if (scanner.accept('(')) {
      const value = this.#expression();
      scanner.expect(')');
      return value;
    }
    if (scanner.accept('-')) {
      const number = scanner.number('-');
      if (number !== undefined) return number;
      const value = this.#expression();
      return typeOf(value) === 'Number' ? subtract(0, literal(value)) : scanner.unexpected('a number');
    }
    scanner.accept('+');
    return scanner.string() ?? scanner.number() ?? this.#chain();
  }

  #separated<T>(end: string, read: () => T): T[] {
    const members: T[] = [];
    while (!this.#scanner.accept(end)) {
      members.push(read());
      if (this.#scanner.next !== end && !this.#scanner.accept(','))
        this.#scanner.unexpected(`',' or '${end}'`);
    }
    return members;
  }

  /** A list member, or a map entry. A bare name before a colon is a string. */
  #member(): { key?: Value; value: Argument } {
    const scanner = this.#scanner;
    const start = scanner.position;
    const name = scanner.name();
    if (name !== undefined && scanner.accept(':')) return { key: name, value: this.#expression() };
    scanner.position = start;
    const value = this.#expression();
    return scanner.accept(':') ? { key: literal(value), value: this.#expression() } : { value };
  }

  #collection(): Value {
    if (this.#scanner.accept(':')) {
      this.#scanner.expect(']');
      return new ValueMap();
    }
    const members = this.#separated(']', () => this.#member());
    if (members.every(({ key }) => key === undefined)) return members.map(({ value }) => literal(value));
    return new ValueMap(
      members.map(({ key = this.#scanner.unexpected('a key for each entry'), value }) => [
        key,
        literal(value),
      ]),
    );
  }

  #newStrategy(): Strategy {
    const name = this.#scanner.name() ?? this.#scanner.unexpected('a strategy');
    this.#scanner.expect('(');
    const members = this.#separated(')', () => this.#member());
    return new Strategy(name, new ValueMap(members.map(({ key = null, value }) => [key, value])));
  }

  /** Parses a dotted chain of names followed by calls, such as `g.V().out()` or `P.gt(1)`. */
  #chain(): Argument {
    const scanner = this.#scanner;
    const start = scanner.position;
    const names: string[] = [];
    const calls: Call[] = [];
    do {
      const { position } = scanner;
      const name = scanner.name() ?? scanner.unexpected('a name or a value');
      if (name === 'new' && position === start) return this.#newStrategy();
      if (calls.length === 0 && scanner.next !== '(') names.push(name);
      else {
        if (++this.#calls > 5 * LIMITS.steps) fail('compile', 'The script has too many steps', position);
        scanner.expect('(');
        calls.push({
          name: methodName(name),
          args: this.#separated(')', () => this.#expression()),
          position,
        });
      }
    } while (scanner.accept('.'));
    const receiver = names.slice(-2).join('.');
    const value = this.#resolve(receiver, calls);
    if (value !== undefined) return value;
    if (scanner.next === '{') scanner.unexpected('arguments');
    return fail('compile', `Unable to resolve symbol '${receiver}' in the current context.`, start);
  }

  #resolve(receiver: string, calls: Call[]): Argument | undefined {
    const [first] = calls;
    const bound = first === undefined ? this.#bindings.get(receiver) : undefined;
    if (bound !== undefined) {
      // Count each use of a binding: a short script could otherwise repeat a large one without limit.
      for (const value of asOperands(bound)) this.#boundBytes += weigh(value);
      checkValueSize(this.#boundBytes);
      return bound;
    }
    if (receiver.endsWith('Strategy')) return buildStrategy(receiver, calls);
    if (first === undefined) return CONSTANTS.get(receiver);
    if (receiver === '' && /^date[tT]ime$/.test(first.name) && calls.length === 1) {
      const nowMs = this.#dialect.datetimeMs() ?? unknownMethod(first);
      const [text = Math.floor(nowMs), ...more] = first.args;
      return more.length > 0 ? cannotBind(first) : parseDate(literal(text));
    }
    if (CARDINALITY_VALUE.test(`${receiver}.${first.name}`) && calls.length === 1)
      return createCardinalityValue(first);
    const isPredicate =
      isPredicateName(first.name) || (first.name === 'not' && first.args[0] instanceof Predicate);
    if (receiver === 'P' || receiver === 'TextP' || (receiver === '' && isPredicate))
      return chainPredicates(first, calls.slice(1));
    return ['g', '__', ''].includes(receiver) ? new Traversal(calls) : undefined;
  }
}

function asOperands(binding: Argument): Value[] {
  return binding instanceof Predicate ? binding.operands : [literal(binding)];
}
