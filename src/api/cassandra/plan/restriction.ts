/** One relation of a WHERE or IF clause. */

import type { Json } from '../../../base/index.ts';
import type { Operator, Relation, Term } from '../cql/syntax.ts';
import { termText } from '../cql/term-text.ts';
import { CqlError, refuse } from '../errors.ts';
import type { ColumnSpec, Request } from '../request.ts';
import { columnValue, type Row } from '../rows/row.ts';
import type { Analyzer } from '../schema/sasi.ts';
import type { StoredIndex } from '../schema/stored.ts';
import { type Column, namesOf, type Table } from '../schema/table.ts';
import { isText } from '../types/arithmetic.ts';
import { type CqlType, hasDuration, isCollection, partOf } from '../types/cql-type.ts';
import { compareValues, type Entry, sortKey } from '../types/values.ts';
import { type LikePattern, matchesLike, parseLike } from './like.ts';
import {
  compileOptional,
  compileTerm,
  compileValue,
  type Evaluate,
  type Expression,
  type Scope,
} from './terms.ts';

export interface Restriction {
  /** The kind of term on the left side. `call` means `token()`. */
  readonly form: Term['kind'];
  readonly columns: readonly [Column, ...Column[]];
  readonly operator: Operator;
  readonly left: Expression;
  /** The type of the right side or, for IN, of its elements. */
  readonly operandType: CqlType;
  /** The one value of the right side, or all values of an IN. */
  readonly operands: Evaluate<Json[]>;
  /** The index of the bind marker that is the whole right side. */
  readonly marker: number | undefined;
  /** The index of the bind marker in `map[?]`. */
  readonly keyMarker?: number;
}

export const isEquality = ({ operator }: Restriction): boolean => operator === '=' || operator === 'in';
export const isLowerBound = ({ operator }: Restriction): boolean => operator[0] === '>';
export const isBound = ({ operator }: Restriction): boolean => operator[0] === '>' || operator[0] === '<';

export function sasiIndexOf({ stored }: Table, { name }: Column): StoredIndex | undefined {
  return stored.indexes.find(({ column, isSasi }) => isSasi && column === name);
}

function columnsOf(left: Term, { table }: Scope): Restriction['columns'] {
  const named = (term?: Term) =>
    term?.kind === 'column' ? table.column(term.name) : refuse('A relation must start with a column');
  if (left.kind === 'call' && left.name === 'token' && left.items.length < table.partitionKey.length)
    refuse('The token() function must be applied to all partition key components or none of them');
  if (left.kind === 'tuple' || (left.kind === 'call' && left.name === 'token'))
    return [named(left.items[0]), ...left.items.slice(1).map(named)];
  return [named(left.kind === 'element' || left.kind === 'field' ? left.of : left)];
}

function receiverOf(
  { left, operator }: Relation,
  columns: Restriction['columns'],
  type: CqlType,
): ColumnSpec {
  const [{ name }] = columns;
  if (
    operator.startsWith('contains') &&
    !isCollection(type) &&
    (left.kind === 'element' || left.kind === 'field')
  )
    throw new CqlError('syntax', `CONTAINS needs a collection, which ${termText(left)} is not`);
  if (operator === 'contains key')
    return type.kind === 'map'
      ? { name: `key(${name})`, type: partOf(type, 0) }
      : refuse(`Cannot use CONTAINS KEY on non-map column ${name}`);
  if (operator === 'contains')
    return isCollection(type)
      ? { name: `value(${name})`, type: partOf(type, -1) }
      : refuse(`Cannot use CONTAINS on non-collection column ${name}`);
  if (left.kind === 'call') return { name: 'partition key token', type };
  if (left.kind === 'tuple') return { name: `(${columns.map((column) => column.name).join()})`, type };
  if (left.kind === 'field') return { name: `${name}.${left.name}`, type };
  return { name: left.kind === 'element' ? `value(${name})` : name, type };
}

/** `isCondition`: the relation is in an IF clause, where IN and CONTAINS ignore unset values. */
export function compileRestriction(relation: Relation, scope: Scope, isCondition = false): Restriction {
  const {
    operator,
    right,
    left: { kind: form },
  } = relation;
  const columns = columnsOf(relation.left, scope);
  if (operator === 'like' && isCondition) throw new CqlError('syntax', 'LIKE is not allowed in a condition');
  if (
    operator === 'like' &&
    (form !== 'column' || !isText(columns[0].type) || !sasiIndexOf(scope.table, columns[0]))
  )
    refuse(
      `LIKE restriction is only supported on properly indexed columns. ` +
        `${termText(relation.left)} has no SASI index on text`,
    );
  const left: Expression =
    form === 'tuple'
      ? {
          type: { kind: 'tuple', parts: columns.map(({ type }) => type) },
          evaluate: (_, row) => columns.map((column) => columnValue(row, column)),
        }
      : compileTerm(relation.left, { ...scope, columns: new Set() });
  const receiver = receiverOf(relation, columns, left.type);
  let operands: Evaluate<Json[]>;
  if (operator === 'in' && right.kind !== 'list') {
    const name = form === 'tuple' ? `in${receiver.name}` : `in(${receiver.name})`;
    const list = compileValue(right, { name, type: { kind: 'list', parts: [receiver.type] } }, scope);
    operands = (request) =>
      (list(request) as Json[] | null) ?? refuse(`Invalid null value for column ${namesOf(columns)}`);
  } else {
    const terms = operator === 'in' && right.kind === 'list' ? right.items : [right];
    if (form === 'tuple') for (const term of terms) checkTupleSize(term, columns.length, operator);
    const skipsUnset = isCondition && (operator === 'in' || operator.startsWith('contains'));
    const values = terms.map((term) =>
      form === 'tuple' && term.kind === 'tuple'
        ? compileColumnValues(term.items, columns, scope)
        : (skipsUnset ? compileOptional : compileValue)(term, receiver, scope),
    );
    operands = (request) => values.map((value) => value(request)).filter((value) => value !== undefined);
  }
  const marker = right.kind === 'marker' ? right.index : undefined;
  const key = relation.left.kind === 'element' ? relation.left.key : undefined;
  const restriction = {
    form,
    columns,
    operator,
    left,
    operandType: receiver.type,
    operands,
    marker,
    ...(key?.kind === 'marker' && { keyMarker: key.index }),
  };
  if (isBound(restriction) && hasDuration(left.type))
    refuse('Slice restrictions are not supported on duration columns');
  return form === 'tuple' && columns.length === 1 && columns[0].kind === 'clustering'
    ? unwrapped(restriction)
    : restriction;
}

/** The right side of `(a, b) > (?, ?)`. Each bind marker has the name of its column. */
function compileColumnValues(terms: readonly Term[], columns: readonly Column[], scope: Scope): Evaluate {
  const values = terms.map((term, index) => compileValue(term, columns[index] as Column, scope));
  return (request) => values.map((value) => value(request));
}

function checkTupleSize(term: Term, size: number, operator: Operator): void {
  if (term.kind !== 'tuple' || term.items.length === size) return;
  const literal = operator === 'in' && term.items.length > size ? 'Invalid list literal for in(): ' : '';
  refuse(
    `${literal}Expected ${size} elements in value tuple, but got ${term.items.length}: ${termText(term)}`,
  );
}

/** Turns `(c) = (1)` into `c = 1`, which an index can serve. */
function unwrapped(restriction: Restriction): Restriction {
  const [column] = restriction.columns;
  return {
    ...restriction,
    form: 'column',
    left: { type: column.type, evaluate: (_, row) => columnValue(row, column) },
    operandType: column.type,
    operands: (request) =>
      restriction.operands(request).map((tuple) => (tuple as Json[] | null)?.[0] ?? null),
    marker: undefined,
  };
}

/** The operands in a WHERE clause, where null is an error. */
export function requiredOperands({ operands, form, columns }: Restriction, request: Request): Json[] {
  const values = operands(request);
  if (values.some((value) => value === null || (form === 'tuple' && (value as Json[]).includes(null))))
    refuse(`Invalid null value in condition for column ${namesOf(columns)}`);
  return values;
}

/** The operands of a restriction that filters rows. Refuses bad ones even if there is no row to test. */
export function filterOperands(restriction: Restriction, request: Request): Json[] {
  const { form, operator, columns, marker, keyMarker, operands } = restriction;
  if (form === 'tuple' || operator === 'in') return requiredOperands(restriction, request);
  const check = (value: Json | undefined, role: string) =>
    value ??
    refuse(`Unsupported ${value === null ? 'null' : 'unset'} ${role} for column ${namesOf(columns)}`);
  if (keyMarker !== undefined) check(request.values[keyMarker], 'map key');
  return [
    check(
      marker === undefined ? operands(request)[0] : request.values[marker],
      form === 'element' ? 'map value' : 'value',
    ),
  ];
}

export function predicateOf(
  restriction: Restriction,
  operands: Json[],
  request: Request,
  analyze?: Analyzer,
): (row: Row | undefined) => boolean {
  const { operator, left, operandType: type } = restriction;
  if (operator.startsWith('contains') && operands.includes(null))
    refuse(`Invalid comparison with null for operator "${operator.toUpperCase()}"`);
  // An empty collection that is not frozen is the same as null.
  const isEmpty = (value: Json) => type.isMultiCell && (value as Json[] | null)?.length === 0;
  if (isBound(restriction)) {
    const bound = operands[0] ?? refuse(`Invalid comparison with null for operator "${operator}"`);
    if (isEmpty(bound)) refuse(`Invalid comparison with an empty ${type.kind} for operator "${operator}"`);
    return (row) => {
      const value = left.evaluate(request, row);
      if (value === null) return false;
      const order = compareValues(type, value, bound);
      return order === 0 ? operator.endsWith('=') : order > 0 === isLowerBound(restriction);
    };
  }
  if (operator === 'like') {
    const termsOf: Analyzer = analyze ?? ((text) => [text]);
    const { text, place } = parseLike(operands[0] as string);
    const patterns = termsOf(text).map((part) => ({ text: part, place }));
    return (row) => {
      const value = left.evaluate(request, row);
      const terms = value === null ? [] : termsOf(value as string);
      const isFound = (pattern: LikePattern) => terms.some((term) => matchesLike(pattern, term));
      return patterns.length > 0 && patterns.every(isFound);
    };
  }
  const keyOf = (value: Json) =>
    sortKey(type, analyze && typeof value === 'string' ? (analyze(value)[0] ?? '') : value);
  const keys = new Set(operands.map((value) => keyOf(isEmpty(value) ? null : value)));
  const matches = (value: Json) => keys.has(keyOf(value));
  if (!operator.startsWith('contains'))
    return (row) => matches(left.evaluate(request, row)) !== (operator === '!=');
  const side = operator === 'contains' ? 'value' : 'key';
  return (row) =>
    ((left.evaluate(request, row) ?? []) as Json[]).some((element) =>
      matches(left.type.kind === 'map' ? (element as Entry)[side] : element),
    );
}
