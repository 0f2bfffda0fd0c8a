/**
 * Compiles the SET clause of an UPDATE, and the columns of an INSERT or DELETE, to edits of cells. A cell is
 * a value with a write timestamp and an expiry. A column has one cell, or one for each element if it is a
 * collection or user-defined type that is not frozen. A cell with a null value is a tombstone.
 */
import { forEachSteps, type Json, type Steps } from '../../../base/index.ts';
import {
  type Cell,
  type CellGroup,
  type CellRow,
  type CellTime,
  cellTimeOf,
  deleteCells,
  groupOf,
  jsonInteger,
  NEVER_DELETED,
  putCell,
} from '../../../resource/index.ts';
import type { Assignment, Term } from '../cql/syntax.ts';
import { termText } from '../cql/term-text.ts';
import { refuse } from '../errors.ts';
import type { ColumnSpec, Request } from '../request.ts';
import type { ItemKey } from '../rows/keys.ts';
import type { PartitionWriter } from '../rows/partition-writer.ts';
import type { Column } from '../schema/table.ts';
import { isCollection, partOf } from '../types/cql-type.ts';
import { hexOf } from '../types/scalar.ts';
import { compareText, ELEMENT_WORK, elementKey, sortKey } from '../types/values.ts';
import { compileOptional, compileSubscript, type Evaluate, type Scope } from './terms.ts';

/** The row that a statement is changing. */
export interface Edit {
  readonly request: Request;
  readonly writer: PartitionWriter;
  readonly row: CellRow;
  readonly time: CellTime;
  readonly expiry: number;
  /** The list elements that the statement has written so far. Its later assignments must see them. */
  readonly listWrites: [column: Column, key: string, cell: Cell][];
}

/** For many elements, it returns the steps that write them. */
type Apply = (edit: Edit, value: Json) => Steps<void> | void;

export interface ColumnWrite {
  readonly column: Column;
  /** Gives undefined for an unset bind marker, which leaves the column as it is. */
  readonly value: Evaluate<Json | undefined>;
  readonly apply: Apply;
  /** Whether `apply` may throw for this value. A write to several partitions then does a dry run first. */
  readonly mayRefuse?: ((value: Json) => boolean) | undefined;
}

interface Operation extends Pick<ColumnWrite, 'apply' | 'mayRefuse'> {
  readonly receiver: ColumnSpec;
  /** Evaluates the subscript, so that a bad one is refused before anything is written. */
  readonly checkKey?: Evaluate;
}

export function cellOf({ time, expiry, request }: Edit, value: Json): Cell {
  return { time, expiry: value === null ? request.nowSeconds : expiry, value };
}

function groupIn({ row }: Edit, { property, type }: Column): CellGroup {
  if (type.kind === 'counter') return groupOf(row, property, 'sum');
  return groupOf(row, property, type.udt ? 'fields' : 'elements');
}

function putElement(edit: Edit, column: Column, key: string, value: Json): void {
  const cell = cellOf(edit, value);
  putCell(groupIn(edit, column), key, cell);
  if (column.type.kind === 'list') edit.listWrites.push([column, key, cell]);
}

/** The region's replica id. It is unique among regions, and a region that loses its disk gets a new one. */
function originOf({ request }: Edit): number {
  const { account, region } = request.node.context.engine;
  return account.regions.find(({ name }) => name === region)?.origin ?? refuse('The region was removed');
}

/**
 * Writes one cell for each element. The key of a list element is made of the time, the region and its
 * position in `value`. Prepending counts the time backwards, so that later elements sort first.
 */
function addElements(edit: Edit, column: Column, value: Json, isPrepended = false): Steps<void> {
  const { type } = column;
  let keyOf = (element: Json, index: number) => (type.udt ? String(index) : elementKey(type, element));
  if (type.kind === 'list') {
    const prefix = edit.writer.chooseListKey(() => freePrefix(edit, column, isPrepended));
    keyOf = (_, index) => prefix + hexOf(index, 5);
  }
  return forEachSteps(((value ?? []) as Json[]).entries(), ELEMENT_WORK, ([index, element]) => {
    if (element !== null) putElement(edit, column, keyOf(element, index), element);
  });
}

function freePrefix(edit: Edit, column: Column, isPrepended: boolean): string {
  const { cells } = groupIn(edit, column);
  // Another node of this region may have used the same microsecond, so retry until the key is free.
  for (;;) {
    const now = edit.request.clock.tick();
    const time = isPrepended ? `a${hexOf(Number.MAX_SAFE_INTEGER - now, 14)}` : `b${hexOf(now, 14)}`;
    const prefix = `${time}.${originOf(edit)}.`;
    if (!cells.has(prefix + hexOf(0, 5))) return prefix;
  }
}

/** The live elements of a list, in order. It shows this statement's writes, but not the rest of its batch. */
function listCells({ writer, row, listWrites }: Edit, column: Column): [string, Cell][] {
  const item = writer.live((row.key as ItemKey).id);
  const stored = item && writer.cellsOf(item).groups.get(column.property)?.cells;
  const own = listWrites.filter(([written]) => written === column);
  // Other requests share the stored cells.
  const cells = (own.length === 0 && stored) || new Map(stored);
  for (const [, key, cell] of own) putCell({ deletedAt: NEVER_DELETED, cells }, key, cell);
  return [...cells].filter((entry) => entry[1].value !== null).sort((a, b) => compareText(a[0], b[0]));
}

/** Replaces a column's value. */
export function setterOf(column: Column): Apply {
  if (!column.type.isMultiCell)
    return (edit, value) => putCell(edit.row, column.property, cellOf(edit, value));
  return (edit, value) => {
    // The tombstone for the old elements is one microsecond earlier, so that it does not delete the new ones.
    deleteCells(groupIn(edit, column), cellTimeOf(jsonInteger(BigInt(edit.time) - 1n)));
    return addElements(edit, column, value);
  };
}

/** A counter is the sum of one cell for each region, so increments in different regions never conflict. */
function incrementOf(column: Column, sign: bigint): Apply {
  return (edit, value) => {
    if (value === null) refuse('Invalid null value for counter increment');
    const { cells, deletedAt } = groupIn(edit, column);
    const origin = String(originOf(edit));
    const total = BigInt((cells.get(origin)?.value ?? 0) as string) + sign * BigInt(value as string);
    if (edit.time > deletedAt) cells.set(origin, cellOf(edit, jsonInteger(total)));
  };
}

function removalOf(column: Column): Operation {
  const { name, type } = column;
  const element = partOf(type, 0);
  return {
    receiver: type.kind === 'map' ? { name, type: { kind: 'set', parts: [element] } } : column,
    *apply(edit, value) {
      const removed = new Set<string>();
      yield* forEachSteps((value ?? []) as Json[], ELEMENT_WORK, (each) =>
        removed.add(sortKey(element, each)),
      );
      const keys =
        type.kind === 'list'
          ? listCells(edit, column)
              .filter(([, cell]) => removed.has(sortKey(element, cell.value)))
              .map(([key]) => key)
          : removed;
      yield* forEachSteps(keys, ELEMENT_WORK, (key) => putElement(edit, column, key, null));
    },
  };
}

/** Refuses an operator that the column does not support. `kind` describes the column in the message. */
function refuseOperation({ target, operator, value }: Assignment, kind: string, { name }: Column): never {
  const [left, right] = [termText(target), termText(value)];
  if (operator === 'delete') refuse(`Invalid deletion operation for ${kind} column ${name}`);
  const sources = {
    set: right,
    add: `${left} + ${right}`,
    subtract: `${left} - ${right}`,
    prepend: `${right} + ${left}`,
  };
  return refuse(`Invalid operation (${left} = ${sources[operator]}) for ${kind} column ${name}`);
}

function columnOperation(column: Column, assignment: Assignment): Operation {
  const { name, type } = column;
  const { operator } = assignment;
  const on = (apply: Apply) => ({ receiver: column, apply });
  if (operator === 'delete' && (type.isMultiCell || type.kind === 'counter'))
    return on((edit) => deleteCells(groupIn(edit, column), edit.time));
  if (operator === 'prepend' && type.kind !== 'list') refuseOperation(assignment, 'non list', column);
  if (type.kind === 'counter') {
    if (operator === 'set')
      refuse(
        `Cannot set the value of counter column ${name} ` +
          `(counters can only be incremented/decremented, not set)`,
      );
    return {
      ...on(incrementOf(column, operator === 'add' ? 1n : -1n)),
      mayRefuse: (value) => value === null,
    };
  }
  if (operator === 'set' || operator === 'delete') return on(setterOf(column));
  if (!isCollection(type))
    refuseOperation(assignment, type.kind === 'tuple' ? 'tuple' : 'non counter', column);
  if (!type.isMultiCell) refuseOperation(assignment, 'frozen collection', column);
  return operator === 'subtract'
    ? removalOf(column)
    : on((edit, value) => addElements(edit, column, value, operator === 'prepend'));
}

function elementOperation(column: Column, keyTerm: Term, isDeletion: boolean, scope: Scope): Operation {
  const { name, type } = column;
  const subscript = compileSubscript(keyTerm, column, scope);
  const setByKey: Apply = (edit, value) => {
    const key = subscript(edit.request);
    putElement(edit, column, sortKey(partOf(type, 0), key), value === null ? null : { key, value });
  };
  const keyAtIndex = (edit: Edit): string => {
    const [cells, index] = [listCells(edit, column), Number(subscript(edit.request))];
    if (cells.length === 0)
      refuse(
        `Attempted to ${isDeletion ? 'delete an element from' : 'set an element on'} a list which is null`,
      );
    return cells[index]?.[0] ?? refuse(`List index ${index} out of bound, list has size ${cells.length}`);
  };
  const setByIndex: Apply = (edit, value) => {
    if (isDeletion && keyTerm.kind === 'marker' && edit.request.values[keyTerm.index] === undefined) return;
    putElement(
      edit,
      column,
      edit.writer.chooseListKey(() => keyAtIndex(edit)),
      value,
    );
  };
  const receiver = { name: `value(${name})`, type: partOf(type, -1) };
  if (type.kind === 'list') return { receiver, apply: setByIndex, mayRefuse: () => true };
  return { receiver, apply: setByKey, checkKey: subscript };
}

function operationOf(column: Column, assignment: Assignment, scope: Scope): Operation {
  const { target, operator } = assignment;
  const { name, type } = column;
  if (target.kind !== 'element' && target.kind !== 'field') return columnOperation(column, assignment);
  if (operator !== 'set' && operator !== 'delete') refuseOperation(assignment, 'a part of', column);
  if (target.kind === 'element') {
    if (!isCollection(type)) refuseOperation(assignment, 'non collection', column);
    if (!type.isMultiCell) refuseOperation(assignment, 'frozen collection', column);
    if (type.kind === 'set' && operator === 'set') refuseOperation(assignment, 'set', column);
    return elementOperation(column, target.key, operator === 'delete', scope);
  }
  if (!type.udt) refuseOperation(assignment, 'non-UDT', column);
  if (!type.isMultiCell && operator === 'delete')
    refuse(`Frozen UDT column ${name} does not support field deletions`);
  if (!type.isMultiCell) refuseOperation(assignment, 'frozen UDT', column);
  const index = type.udt.fields.indexOf(target.name);
  if (index < 0) refuse(`UDT column ${name} does not have a field named ${target.name}`);
  return {
    receiver: { name: `${column.name}.${target.name}`, type: partOf(column.type, index) },
    apply: (edit, value) => putElement(edit, column, String(index), value),
  };
}

export function compileAssignments(assignments: readonly Assignment[], scope: Scope): ColumnWrite[] {
  const wasReplaced = new Map<Column, boolean>();
  return assignments.map((assignment) => {
    const { target, operator } = assignment;
    const root = target.kind === 'element' || target.kind === 'field' ? target.of : target;
    const column =
      root.kind === 'column'
        ? scope.table.column(root.name)
        : refuse('Only a column, an element or a field can be changed');
    if (column.isKey)
      refuse(`PRIMARY KEY part ${column.name} found in ${operator === 'delete' ? 'DELETE' : 'SET'} part`);
    const replaces = operator === 'set' && root === target;
    if (wasReplaced.get(column) || (replaces && wasReplaced.has(column)))
      refuse(`Multiple incompatible setting of column ${column.name}`);
    wasReplaced.set(column, replaces);
    const { receiver, apply, mayRefuse, checkKey } = operationOf(column, assignment, scope);
    const evaluate = compileOptional(assignment.value, receiver, scope);
    const value = (request: Request) => {
      const bound = evaluate(request);
      if (bound !== undefined) checkKey?.(request);
      return bound;
    };
    return { column, apply, mayRefuse, value };
  });
}
