/** Type-checks values and selectors, and compiles them to closures. */
import type { Json } from '../../../base/index.ts';
import { jsonInteger } from '../../../resource/index.ts';
import type { Term, TermOf } from '../cql/syntax.ts';
import { termText } from '../cql/term-text.ts';
import { refuse } from '../errors.ts';
import { type ColumnSpec, nowMsOf, type Request } from '../request.ts';
import { partitionKeyOf } from '../rows/keys.ts';
import { hashToken, murmur3Token } from '../rows/ring.ts';
import { columnValue, type Row } from '../rows/row.ts';
import { type Column, resolveType, type Table } from '../schema/table.ts';
import { isInstant, isText, negate, operationOf } from '../types/arithmetic.ts';
import {
  type CqlType,
  isAssignable,
  isCollection,
  isCompatible,
  isNumeric,
  partOf,
  TYPES,
  typeName,
} from '../types/cql-type.ts';
import {
  collectionOf,
  compareValues,
  type Entry,
  elementKey,
  isNow,
  parseValue,
  readValue,
  serialize,
  sortKey,
} from '../types/values.ts';
import { type Accumulator, AGGREGATE_NAMES, aggregateOf } from './aggregates.ts';
import { type CellSelection, cellFunctionOf } from './cell-functions.ts';
import { builtinOf, castOf } from './functions.ts';
import { canHaveType, isUntyped, preferredType } from './inference.ts';
import { checkedLength, type Overload, unary, withFunctionFailure } from './overload.ts';

export type Evaluate<Value = Json> = (request: Request, row?: Row) => Value;

export interface Expression {
  readonly type: CqlType;
  readonly evaluate: Evaluate;
}

export interface Aggregate {
  readonly argument: Evaluate;
  start(): Accumulator;
}

/** The context of a term. Compilation records the bind markers, columns and calls that it meets here. */
export interface Scope {
  readonly table: Table;
  readonly variables: ColumnSpec[];
  /** The columns read so far. If absent, a term may not read columns; likewise for `aggregates`. */
  readonly columns?: Set<Column>;
  readonly aggregates?: Aggregate[] | undefined;
  /** The calls of `writetime`, `maxwritetime` and `ttl`. */
  readonly cellCalls?: Term[];
}

const HINT_ADVICE = "use type hint to disambiguate, example '(int) ?'";

/** Compiles a term that must have the type of `receiver`: the column or parameter that takes its value. */
export function compileValue(term: Term, receiver: ColumnSpec, scope: Scope): Evaluate {
  return converted(compileTerm(term, scope, receiver), receiver);
}

/** Converts to the receiver's type, if need be by reading the value's bytes as that type. */
function converted({ type, evaluate }: Expression, receiver: ColumnSpec): Evaluate {
  if (isAssignable(type, receiver.type)) return evaluate;
  if (!isCompatible(type, receiver.type))
    refuse(`Type error: cannot assign ${type.kind} to ${receiver.name} (type ${receiver.type.kind})`);
  return (request, row) => {
    const value = evaluate(request, row);
    return value === null ? null : readValue(receiver.type, serialize(type, value));
  };
}

/** Compiles a term that may have any type. */
function compileInferred(term: Term, scope: Scope): Expression {
  const type = isUntyped(term) ? preferredType(term) : undefined;
  return compileTerm(term, scope, type && { name: '[selection]', type });
}

/** Like `compileValue`, but an absent term or an unset marker gives undefined. */
export function compileOptional(
  term: Term | undefined,
  receiver: ColumnSpec,
  scope: Scope,
): Evaluate<Json | undefined> {
  if (term === undefined) return () => undefined;
  const evaluate = compileValue(term, receiver, scope);
  return term.kind === 'marker' ? ({ values }) => values[term.index] : evaluate;
}

export function compileTerm(term: Term, scope: Scope, receiver?: ColumnSpec): Expression {
  switch (term.kind) {
    case 'column': {
      if (receiver?.type.kind === 'duration' && isIsoDuration(term, scope))
        return compileTerm({ kind: 'constant', form: 'duration', text: term.name }, scope, receiver);
      const column = readColumn(term.name, scope);
      return { type: column.type, evaluate: (_, row) => columnValue(row, column) };
    }
    case 'field': {
      const { type, evaluate } = compileTerm(term.of, scope);
      const index = fieldIndex(type, term.name);
      return {
        type: partOf(type, index),
        evaluate: (request, row) => (evaluate(request, row) as Json[] | null)?.[index] ?? null,
      };
    }
    case 'element':
      return compileElement(term, scope);
    case 'slice':
      return compileSlice(term, scope);
    case 'operation':
      return compileOperation(term, scope, receiver);
    case 'negation': {
      const operand = receiver ? compileTerm(term.of, scope, receiver) : compileInferred(term.of, scope);
      const { type } = operand;
      if (!isNumeric(type)) refuse(`the '-' operation is not supported on ${termText(term.of)}`);
      return applied(
        unary(type, type === TYPES.counter ? TYPES.bigint : type, (value) => negate(type, value)),
        [operand],
      );
    }
    case 'hint': {
      const type = resolveType(term.type, scope.table.keyspace);
      return {
        type,
        evaluate: compileValue(term.of, { name: receiver?.name ?? '[selection]', type }, scope),
      };
    }
    case 'cast': {
      const type = resolveType(term.type, scope.table.keyspace);
      if (term.of.kind === 'marker') {
        const name = type.kind.replace(/^./, (letter) => letter.toUpperCase());
        refuse(`Ambiguous call to function system.castAs${name}: ${HINT_ADVICE}`);
      }
      const argument = compileInferred(term.of, scope);
      return applied(castOf(argument.type, type), [argument]);
    }
    case 'call':
      return compileCall(term, scope, receiver);
    default:
      if (term.kind === 'tuple' && term.items.length === 1 && receiver?.type.kind !== 'tuple')
        return compileTerm(term.items[0] as Term, scope, receiver);
      if (receiver === undefined) return compileComposite(term, scope);
      return { type: receiver.type, evaluate: compileLiteral(term, receiver, scope) };
  }
}

/** An ISO 8601 duration such as P1D looks like a name. */
function isIsoDuration(term: Term, { table, columns }: Scope): boolean {
  if (term.kind !== 'column' || !/^pt?\d/.test(term.name)) return false;
  return columns === undefined || !table.columns.some(({ name }) => name === term.name);
}

/** A collection or tuple of selectors, whose type follows from theirs. */
function compileComposite(term: Term, scope: Scope): Expression {
  const unknown = () =>
    refuse(
      `Cannot infer type for term ${termText(term)} in selection clause (try using a cast to force a type)`,
    );
  const compileAll = (items: readonly Term[]) => {
    const typed = items.map((item) => (isUntyped(item) ? undefined : compileTerm(item, scope)));
    const { type } = typed.find(Boolean) ?? unknown();
    const receiver = { name: '[selection]', type };
    const values = items.map((item, index) =>
      converted(typed[index] ?? compileTerm(item, scope, receiver), receiver),
    );
    return { type, values };
  };
  if (term.kind === 'tuple') {
    const parts = term.items.map((item) => compileTerm(item, scope));
    return {
      type: { kind: 'tuple', parts: parts.map(({ type }) => type) },
      evaluate: (request, row) => parts.map(({ evaluate }) => evaluate(request, row)),
    };
  }
  if (term.kind !== 'list' && term.kind !== 'set' && term.kind !== 'map') return unknown();
  const keys = compileAll(term.kind === 'map' ? term.entries.map(([key]) => key) : term.items);
  const mapped = term.kind === 'map' ? compileAll(term.entries.map(([, value]) => value)) : undefined;
  const type: CqlType = { kind: term.kind, parts: mapped ? [keys.type, mapped.type] : [keys.type] };
  const elementAt = (key: Json, value: Json = null) => (mapped ? { key, value } : key);
  return {
    type,
    evaluate: (request, row) =>
      collectionOf(
        type,
        keys.values.map((key, index) => elementAt(key(request, row), mapped?.values[index]?.(request, row))),
      ),
  };
}

function readColumn(name: string, { table, columns }: Scope): Column {
  if (columns === undefined) refuse(`Expected a value, but got the name ${name}`);
  const column = table.column(name);
  columns.add(column);
  return column;
}

function fieldIndex({ udt, kind }: CqlType, name: string): number {
  const index = udt?.fields.indexOf(name) ?? -1;
  return index < 0
    ? refuse(`Unknown field '${name}' in value of ${udt ? 'user defined ' : ''}type ${udt?.name ?? kind}`)
    : index;
}

/** Compiles the `key` of `collection[key]`. */
export function compileSubscript(key: Term, { name, type }: ColumnSpec, scope: Scope): Evaluate {
  const receiver =
    type.kind === 'list'
      ? { name: `idx(${name})`, type: TYPES.int }
      : { name: `${type.kind === 'map' ? 'key' : 'value'}(${name})`, type: partOf(type, 0) };
  const evaluate = compileValue(key, receiver, { table: scope.table, variables: scope.variables });
  return (request) => evaluate(request) ?? refuse(`Invalid null value for ${type.kind} element access`);
}

function compileElement({ of, key }: TermOf<'element'>, scope: Scope): Expression {
  const { type, evaluate } = compileTerm(of, scope);
  const name = of.kind === 'column' ? of.name : type.kind;
  if (!isCollection(type)) refuse(`Invalid element access syntax for ${name} of type ${type.kind}`);
  const subscript = compileSubscript(key, { name, type }, scope);
  return {
    type: partOf(type, -1),
    evaluate(request, row) {
      const [elements, wanted] = [evaluate(request, row) ?? [], subscript(request)];
      if (type.kind === 'list') return (elements as Json[])[wanted as number] ?? null;
      if (type.kind === 'set')
        return (
          (elements as Json[]).find((each) => compareValues(partOf(type, 0), each, wanted) === 0) ?? null
        );
      return (
        (elements as Entry[]).find((entry) => compareValues(partOf(type, 0), entry.key, wanted) === 0)
          ?.value ?? null
      );
    },
  };
}

/** Tests sort keys against the inclusive bounds of a slice. An unset bound is open. */
function compileSliceFilter(
  { of, from, to }: TermOf<'slice'>,
  type: CqlType,
  { table, variables }: Scope,
): CellSelection['filter'] {
  const name = termText(of);
  if (type.kind !== 'map' && type.kind !== 'set')
    refuse(`Slice selection is only allowed on sets and maps, but ${name} is a ${type.kind}`);
  const receiver = { name: `${type.kind === 'map' ? 'key' : 'value'}(${name})`, type: partOf(type, 0) };
  const bounds = [from, to].map((bound) => compileOptional(bound, receiver, { table, variables }));
  return (request) => {
    const [first, last] = bounds.map((bound) => {
      const value = bound(request);
      if (value === null) refuse(`Invalid null value for slice selection on ${name}`);
      return value === undefined ? undefined : sortKey(receiver.type, value);
    });
    return (key) => key >= (first ?? key) && key <= (last ?? key);
  };
}

function compileSlice(term: TermOf<'slice'>, scope: Scope): Expression {
  const { type, evaluate } = compileTerm(term.of, scope);
  const filter = compileSliceFilter(term, type, scope);
  return {
    type,
    evaluate(request, row) {
      const isWithin = filter(request);
      const elements = (evaluate(request, row) as Json[] | null)?.filter((each) =>
        isWithin(elementKey(type, each)),
      );
      return elements === undefined || (elements.length === 0 && type.isMultiCell) ? null : elements;
    },
  };
}

function compileLiteral(term: Term, receiver: ColumnSpec, scope: Scope): Evaluate {
  const { name, type } = receiver;
  if (term.kind === 'null') return () => null;
  if (term.kind === 'marker') {
    scope.variables[term.index] = { name: term.name ?? name, type, table: scope.table };
    return ({ values }) => {
      const value = values[term.index];
      return value === undefined ? refuse(`Invalid unset value for column ${name}`) : value;
    };
  }
  if (term.kind === 'constant') {
    if (!type.scalar?.forms.includes(term.form))
      refuse(`Invalid ${term.form.toUpperCase()} constant (${term.text}) for "${name}" of type ${type.kind}`);
    if (isNow(type, term.text)) return nowMsOf;
    const value = parseValue(type, term.text);
    return () => value;
  }
  const parts =
    compileParts(term, receiver, scope) ??
    refuse(`Invalid ${term.kind} literal for ${name} of type ${typeName(type)}`);
  if (type.kind === 'tuple' || type.udt)
    return (request, row) => type.parts.map((_, index) => parts[index]?.(request, row) ?? null);
  return (request, row) =>
    collectionOf(
      type,
      parts.map((part) => part(request, row)),
    );
}

/** The elements, entries or fields of a literal; undefined if it does not fit the type. */
function compileParts(term: Term, { name, type }: ColumnSpec, scope: Scope): Evaluate[] | undefined {
  const part = (item: Term, index: number, label = `value(${name})`) => {
    const expected = partOf(type, index);
    if (item.kind === 'tuple' && expected.kind === 'tuple' && item.items.length > expected.parts.length) {
      const what = isCollection(type) ? `${label.split('(')[0]} ${termText(item)}` : `component ${index}`;
      refuse(`Invalid ${type.kind} literal for ${name}: ${what} is not of type ${typeName(expected)}`);
    }
    return compileValue(item, { name: label, type: expected }, scope);
  };
  if (term.kind === 'map' && type.udt) {
    const fields: Evaluate[] = [];
    for (const [key, value] of term.entries) {
      if (key.kind !== 'column') return undefined;
      const index = fieldIndex(type, key.name);
      if (fields[index]) refuse(`Duplicate field name ${key.name}`);
      fields[index] = part(value, index, `${name}.${key.name}`);
    }
    return fields;
  }
  if (term.kind === 'set' && term.items.length === 0 && type.kind === 'map') return [];
  if (term.kind === 'list' && type.kind === 'vector') return term.items.map((item) => part(item, 0));
  if (term.kind !== type.kind) return undefined;
  if (term.kind === 'map')
    return term.entries.map((entry) => {
      const [key, value] = [part(entry[0], 0, `key(${name})`), part(entry[1], 1)];
      return (request, row) => ({ key: key(request, row), value: value(request, row) });
    });
  if (term.kind !== 'tuple') return term.items.map((item) => part(item, 0));
  if (term.items.length > type.parts.length)
    refuse(
      `Invalid tuple literal for ${name}: too many elements. ` +
        `Type ${typeName(type)} expects ${type.parts.length} but got ${term.items.length}`,
    );
  return term.items.map((item, index) => part(item, index, `${name}[${index}]`));
}

function applied(
  { parameters, returns, takesNull, apply }: Overload,
  operands: readonly Expression[],
): Expression {
  const evaluators = operands.map((operand, index) =>
    converted(operand, { name: `arg${index}`, type: parameters[index] as CqlType }),
  );
  // An empty (zero-byte) argument counts as null, unless the function returns a blob or text.
  const takesEmpty = returns.kind === 'blob' || isText(returns);
  return {
    type: returns,
    evaluate(request, row) {
      const values = evaluators.map((evaluate) => evaluate(request, row));
      const isNull = !takesNull && (values.includes(null) || (!takesEmpty && values.includes('')));
      return isNull ? null : checkedLength(apply(values, request));
    },
  };
}

function compileOperation(
  { operator, items }: TermOf<'operation'>,
  scope: Scope,
  receiver: ColumnSpec | undefined,
): Expression {
  const texts = () => items.map(termText).join(' and ');
  const isOpen = (item: Term) => isUntyped(item) || isIsoDuration(item, scope);
  const typed = items.map((item) => (isOpen(item) ? undefined : compileTerm(item, scope)));
  const [leftType, rightType] = items.map(
    (item, index) => typed[index]?.type ?? (item.kind === 'column' ? TYPES.duration : preferredType(item)),
  );
  const wanted = receiver?.type;
  const typeAt = (item: Term, index: number): CqlType => {
    const instant = [leftType, wanted].find((type) => type && isInstant(type));
    if (index === 0 && rightType === TYPES.duration) return instant ?? TYPES.timestamp;
    if (instant && (typed[0] ? isInstant(typed[0].type) : item.kind === 'marker'))
      return index === 0 ? instant : TYPES.duration;
    // A bind marker could also have any narrower type than `wanted`, and drivers would encode it wrongly.
    const isSole = wanted && (wanted === TYPES.tinyint || isText(wanted));
    if (item.kind === 'marker' && !isSole)
      return (
        typed[1 - index]?.type ??
        refuse(`Ambiguous '${operator}' operation with args ${texts()}: ${HINT_ADVICE}`)
      );
    if (wanted && (isNumeric(wanted) || isText(wanted)) && canHaveType(item, wanted)) return wanted;
    return (index === 0 ? leftType : rightType) ?? typed[1 - index]?.type ?? TYPES.int;
  };
  const [left, right] = items.map(
    (item, index) =>
      typed[index] ??
      compileTerm(item, scope, { name: receiver?.name ?? '[selection]', type: typeAt(item, index) }),
  ) as [Expression, Expression];
  const { returns, apply } =
    operationOf(operator, left.type, right.type) ??
    refuse(`the '${operator}' operation is not supported between ${texts()}`);
  const overload: Overload = {
    parameters: [left.type, right.type],
    returns,
    apply: ([a = null, b = null]) => apply(a, b),
  };
  const what = `the operation '${left.type.kind} ${operator} ${right.type.kind}'`;
  return applied(withFunctionFailure(operator, what, overload), [left, right]);
}

function compileCall(call: TermOf<'call'>, scope: Scope, receiver: ColumnSpec | undefined): Expression {
  const { name, items } = call;
  const wrongCount = () => refuse(`Invalid number of arguments in call to function ${name}`);
  const argument = () => (items.length === 1 ? (items[0] as Term) : wrongCount());
  if (AGGREGATE_NAMES.includes(name))
    return compileAggregate(name, name === 'count' && items.length === 0 ? undefined : argument(), scope);
  if (name === 'writetime' || name === 'maxwritetime' || name === 'ttl') {
    scope.cellCalls?.push(call);
    return compileCellFunction(name, argument(), scope);
  }
  const builtin = name === 'token' ? () => [tokenFunctionOf(scope.table)] : builtinOf(name, receiver?.type);
  const typed = items.map((item) => (isUntyped(item) ? undefined : compileTerm(item, scope)));
  // A vector literal takes its type from the other vector.
  const vector = typed.find((each) => each?.type.kind === 'vector');
  const first = (typed[0] ?? vector)?.type ?? (items[0] && preferredType(items[0]));
  const overload = chooseOverload(call, builtin(first), typed);
  const operands = overload.parameters.map(
    (type, index) =>
      typed[index] ?? compileTerm(items[index] as Term, scope, { name: `arg${index}(system.${name})`, type }),
  );
  return applied(overload, operands);
}

/** The first overload that fits the arguments, if possible without reading their bytes as another type. */
function chooseOverload(
  { name, items }: TermOf<'call'>,
  overloads: readonly Overload[],
  typed: readonly (Expression | undefined)[],
): Overload {
  const counted = overloads.filter(({ parameters }) => parameters.length === items.length);
  if (overloads[0] && counted.length === 0)
    refuse(
      `Invalid number of arguments in call to function system.${name}: ` +
        `${overloads[0].parameters.length} required but ${items.length} provided`,
    );
  const misfit = ({ parameters }: Overload, fits: typeof isAssignable) =>
    parameters.findIndex(
      (type, index) =>
        !(typed[index] ? fits(typed[index].type, type) : canHaveType(items[index] as Term, type)),
    );
  for (const fits of [isAssignable, isCompatible]) {
    const overload = counted.find((each) => misfit(each, fits) < 0);
    if (overload) return overload;
  }
  const [only, second] = counted;
  if (only === undefined && items[0]?.kind === 'marker')
    refuse(`Cannot infer type for the argument of ${name}() in this clause: ${HINT_ADVICE}`);
  if (only === undefined || second)
    refuse(`Invalid call to function ${name}, none of its type signatures match`);
  const index = misfit(only, isCompatible);
  return refuse(
    `Type error: ${termText(items[index] as Term)} cannot be passed as argument ${index} ` +
      `of function system.${name} of type ${typeName(only.parameters[index] as CqlType)}`,
  );
}

function tokenFunctionOf(table: Table): Overload {
  return {
    parameters: table.partitionKey.map(({ type }) => type),
    returns: TYPES.bigint,
    takesNull: true,
    apply(values) {
      if (values.includes(null)) return null;
      const key = partitionKeyOf(table, values);
      return jsonInteger(table.tokens === 'own' ? hashToken(key) : murmur3Token(table, values));
    },
  };
}

function compileAggregate(name: string, term: Term | undefined, scope: Scope): Expression {
  const aggregates =
    scope.aggregates ?? refuse(`Aggregation is not allowed here: ${name} is an aggregate function`);
  const everyRow = { type: TYPES.int, evaluate: () => 1 };
  const argument = term ? compileInferred(term, { ...scope, aggregates: undefined }) : everyRow;
  const { returns, start } = aggregateOf(name, argument.type);
  const index = aggregates.push({ argument: argument.evaluate, start }) - 1;
  return { type: returns, evaluate: (_, row) => row?.aggregates?.[index] ?? null };
}

function compileCellFunction(name: string, term: Term, scope: Scope): Expression {
  const root = term.kind === 'element' || term.kind === 'slice' || term.kind === 'field' ? term.of : term;
  const column = root.kind === 'column' ? readColumn(root.name, scope) : refuse(`${name}() takes a column`);
  const { type } = column;
  const { evaluate } = compileTerm(term, scope);
  let filter: CellSelection['filter'] = () => () => true;
  if (term.kind === 'slice') filter = compileSliceFilter(term, type, scope);
  if (term.kind === 'field') filter = () => (key) => Number(key) === fieldIndex(type, term.name);
  if (term.kind === 'element')
    filter = compileSliceFilter({ kind: 'slice', of: root, from: term.key, to: term.key }, type, scope);
  const isSingle = term.kind === 'element' || term.kind === 'field';
  return cellFunctionOf(name, scope.table, column, { isSingle, filter, evaluate });
}
