/** Type-checks values and selectors, and compiles them to closures. */
import type { Json } from '../../../base/index.ts';
import { decodeRow, jsonInteger } from '../../../resource/index.ts';
import type { Term, TermOf } from '../cql/syntax.ts';
import { refuse } from '../errors.ts';
import type { ColumnSpec, Request } from '../request.ts';
import { partitionKeyOf, tokenOf } from '../rows/keys.ts';
import { columnValue, itemOf, type Row } from '../rows/row.ts';
import { type Column, resolveType, type Table } from '../schema/table.ts';
import { type CqlType, isAssignable, partOf, TYPES } from '../types/cql-type.ts';
import { fromJson, parseJson, toJson } from '../types/json.ts';
import { collectionOf, compareValues, type Entry, parseValue } from '../types/values.ts';
import { type Accumulator, AGGREGATE_NAMES, aggregateOf } from './aggregates.ts';
import { castOf, type Overload, overloadsOf } from './functions.ts';

export type Evaluate<Value = Json> = (request: Request, row?: Row) => Value;

export interface Expression {
  readonly type: CqlType;
  readonly evaluate: Evaluate;
}

export interface Aggregate {
  readonly argument: Evaluate;
  start(): Accumulator;
}

/** Where a term stands. Compilation adds to the collections. */
export interface Scope {
  readonly table: Table;
  readonly variables: ColumnSpec[];
  /** The columns that were read. Without it, a term may read none; likewise for aggregates. */
  readonly columns?: Set<Column>;
  readonly aggregates?: Aggregate[] | undefined;
}

/** Compiles a term that must have the receiver's type. */
export function compileValue(term: Term, receiver: ColumnSpec, scope: Scope): Evaluate {
  const { type, evaluate } = compileTerm(term, scope, receiver);
  if (!isAssignable(type, receiver.type))
    refuse(`Type error: cannot assign ${type.kind} to ${receiver.name} (type ${receiver.type.kind})`);
  return evaluate;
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
      // An ISO 8601 duration such as P1D looks like a name.
      if (receiver?.type.kind === 'duration' && scope.columns === undefined)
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
    case 'hint': {
      const type = resolveType(term.type, scope.table.keyspace);
      return {
        type,
        evaluate: compileValue(term.of, { name: receiver?.name ?? '[selection]', type }, scope),
      };
    }
    case 'cast': {
      const argument = compileTerm(term.of, scope);
      return applied(castOf(argument.type, resolveType(term.type, scope.table.keyspace)), argument);
    }
    case 'call':
      return compileCall(term, scope, receiver);
    default:
      if (receiver === undefined) refuse('Cannot infer type for term (try using a cast to force a type)');
      return { type: receiver.type, evaluate: compileLiteral(term, receiver, scope) };
  }
}

function readColumn(name: string, { table, columns }: Scope): Column {
  if (columns === undefined) refuse(`Expected a value, but got the name ${name}`);
  const column = table.column(name);
  columns.add(column);
  return column;
}

export function fieldIndex({ udt, kind }: CqlType, name: string): number {
  const index = udt?.fields.indexOf(name) ?? -1;
  return index < 0 ? refuse(`Unknown field '${name}' in value of type ${udt?.name ?? kind}`) : index;
}

/** Compiles the `key` of `collection[key]`. */
export function compileSubscript(key: Term, { name, type }: ColumnSpec, scope: Scope): Evaluate {
  const receiver =
    type.kind === 'list'
      ? { name: `idx(${name})`, type: TYPES.int }
      : { name: `key(${name})`, type: partOf(type, 0) };
  const evaluate = compileValue(key, receiver, { table: scope.table, variables: scope.variables });
  return (request) => evaluate(request) ?? refuse(`Invalid null value for ${type.kind} element access`);
}

function compileElement({ of, key }: TermOf<'element'>, scope: Scope): Expression {
  const { type, evaluate } = compileTerm(of, scope);
  const name = of.kind === 'column' ? of.name : type.kind;
  if (type.kind !== 'map' && type.kind !== 'list')
    refuse(`Invalid element access syntax for ${name} of type ${type.kind}`);
  const subscript = compileSubscript(key, { name, type }, scope);
  return {
    type: partOf(type, -1),
    evaluate(request, row) {
      const [elements, wanted] = [evaluate(request, row) ?? [], subscript(request)];
      if (type.kind === 'list') return (elements as Json[])[wanted as number] ?? null;
      return (
        (elements as Entry[]).find((entry) => compareValues(partOf(type, 0), entry.key, wanted) === 0)
          ?.value ?? null
      );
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
    const value = parseValue(type, term.text);
    return () => value;
  }
  const parts =
    compileParts(term, receiver, scope) ??
    refuse(`Invalid ${term.kind} literal for ${name} of type ${type.kind}`);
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
  const part = (item: Term, index: number, label = `value(${name})`) =>
    compileValue(item, { name: label, type: partOf(type, index) }, scope);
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
  if (term.kind !== type.kind) return undefined;
  if (term.kind === 'map')
    return term.entries.map((entry) => {
      const [key, value] = [part(entry[0], 0, `key(${name})`), part(entry[1], 1)];
      return (request, row) => ({ key: key(request, row), value: value(request, row) });
    });
  if (term.kind !== 'tuple') return term.items.map((item) => part(item, 0));
  return term.items.length > type.parts.length
    ? undefined
    : term.items.map((item, index) => part(item, index, `${name}[${index}]`));
}

function applied({ returns, apply }: Overload, argument: Expression): Expression {
  const takesEmpty = returns.kind === 'blob' || returns.kind === 'text';
  return {
    type: returns,
    evaluate(request, row) {
      const value = argument.evaluate(request, row);
      return value === null || (value === '' && !takesEmpty) ? null : apply(value, request);
    },
  };
}

function compileCall(call: TermOf<'call'>, scope: Scope, receiver: ColumnSpec | undefined): Expression {
  const { name, items } = call;
  if (name === 'token') return compileToken(items, scope);
  const wrongCount = () => refuse(`Invalid number of arguments in call to function ${name}`);
  if (items.length > 1) wrongCount();
  const argument = () => items[0] ?? wrongCount();
  if (AGGREGATE_NAMES.includes(name))
    return compileAggregate(name, name === 'count' ? items[0] : argument(), scope);
  if (name === 'writetime' || name === 'ttl') return compileCellProperty(name, argument(), scope);
  if (name === 'tojson') {
    const { type, evaluate } = compileTerm(argument(), scope);
    return { type: TYPES.text, evaluate: (request, row) => toJson(type, evaluate(request, row)) };
  }
  if (name !== 'fromjson') return compileOverloaded(call, overloadsOf(name), scope);
  const returns =
    receiver?.type ?? refuse('fromJson() cannot be used in the selection clause of a SELECT statement');
  return compileOverloaded(
    call,
    [{ parameter: TYPES.text, returns, apply: (text) => fromJson(returns, parseJson(text as string)) }],
    scope,
  );
}

function compileOverloaded(
  { name, items: [term] }: TermOf<'call'>,
  overloads: Overload[],
  scope: Scope,
): Expression {
  const mismatch = () => refuse(`Invalid call to function ${name}, none of its type signatures match`);
  if (term === undefined) {
    const { returns, apply } = overloads.find(({ parameter }) => parameter === undefined) ?? mismatch();
    return { type: returns, evaluate: (request) => apply(null, request) };
  }
  const likely = overloads.find(
    ({ parameter }) => term.kind !== 'constant' || parameter?.scalar?.forms.includes(term.form),
  );
  const argument = compileTerm(term, scope, {
    name: `arg0(system.${name})`,
    type: likely?.parameter ?? mismatch(),
  });
  return applied(
    overloads.find(({ parameter }) => parameter && isAssignable(argument.type, parameter)) ?? mismatch(),
    argument,
  );
}

function compileToken(items: readonly Term[], scope: Scope): Expression {
  const { table } = scope;
  if (items.length !== table.partitionKey.length)
    refuse('The token() function must be applied to all partition key components or none of them');
  const parts = table.partitionKey.map((column, index) => compileValue(items[index] as Term, column, scope));
  return {
    type: TYPES.bigint,
    evaluate(request, row) {
      const values = parts.map((part) => part(request, row));
      return values.includes(null) ? null : jsonInteger(tokenOf(partitionKeyOf(table, values)));
    },
  };
}

function compileAggregate(name: string, term: Term | undefined, scope: Scope): Expression {
  const aggregates = scope.aggregates ?? refuse(`The aggregate function ${name} cannot be used here`);
  const everyRow = { type: TYPES.int, evaluate: () => 1 };
  const argument = term ? compileTerm(term, { ...scope, aggregates: undefined }) : everyRow;
  const { returns, start } = aggregateOf(name, argument.type);
  const index = aggregates.push({ argument: argument.evaluate, start }) - 1;
  return { type: returns, evaluate: (_, row) => row?.aggregates?.[index] ?? null };
}

function compileCellProperty(name: 'writetime' | 'ttl', term: Term, scope: Scope): Expression {
  const column = term.kind === 'column' ? readColumn(term.name, scope) : refuse(`${name}() takes a column`);
  if (column.isKey) refuse(`Cannot use selection function ${name} on PRIMARY KEY part ${column.name}`);
  if (column.type.isMultiCell || column.type.kind === 'counter')
    refuse(`Cannot use selection function ${name} on collections or counters`);
  return {
    type: name === 'ttl' ? TYPES.int : TYPES.bigint,
    evaluate({ nowSeconds }, row) {
      const item = columnValue(row, column) === null ? undefined : itemOf(row, column);
      const cell = item && decodeRow(item).cells.get(column.property);
      if (cell === undefined) return null;
      if (name === 'writetime') return jsonInteger(BigInt(cell.time));
      const expires = cell.expiry !== 0 && scope.table.stored.ttlDisabledAt === undefined;
      return expires ? cell.expiry - nowSeconds : null;
    },
  };
}
