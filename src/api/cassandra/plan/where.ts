/** Checks a WHERE clause by Cassandra's rules and sorts its relations by how they are served. */
import type { Relation, Term } from '../cql/syntax.ts';
import { termText } from '../cql/term-text.ts';
import { refuse } from '../errors.ts';
import { type Column, namesOf, type Table } from '../schema/table.ts';
import { compileRestriction, isBound, isEquality, isLowerBound, type Restriction } from './restriction.ts';
import type { Scope } from './terms.ts';

export interface Where {
  /** All restrictions on columns. Those on `token()` are in `tokens`. */
  readonly all: readonly Restriction[];
  readonly tokens: readonly Restriction[];
  /** An `=` or IN for each partition key column; undefined unless all have one. */
  readonly partition: readonly Restriction[] | undefined;
  /**
   * The `=` and IN restrictions on the leading clustering columns. `bounds` has the inequalities on the next.
   */
  readonly prefix: readonly Restriction[];
  readonly bounds: readonly Restriction[];
  /** The clustering columns after the prefix. */
  readonly open: readonly Column[];
  /** The restrictions that the primary key does not serve. */
  readonly residual: readonly Restriction[];
}

const RELATIONS_MAX = 500;

export function compileWhere(relations: readonly Relation[], scope: Scope): Where {
  const { table } = scope;
  if (relations.length > RELATIONS_MAX) refuse(`A WHERE clause has at most ${RELATIONS_MAX} relations`);
  const restrictions = relations.map((relation) => compileRestriction(simplified(relation, table), scope));
  for (const [index, restriction] of restrictions.entries()) {
    checkRestriction(table, restriction);
    for (const earlier of restrictions.slice(0, index)) checkPair(earlier, restriction);
  }
  const all = restrictions.filter(({ form }) => form !== 'call');
  const startingAt = (column: Column | undefined) => all.filter(({ columns }) => columns[0] === column);
  const equalities = table.partitionKey.flatMap(startingAt).filter(isEquality);
  const partition = equalities.length === table.partitionKey.length ? equalities : undefined;
  const prefix: Restriction[] = [];
  let open = table.clustering;
  for (;;) {
    const next = startingAt(open[0]).find(isEquality);
    if (next === undefined) break;
    prefix.push(next);
    open = open.slice(next.columns.length);
  }
  const bounds = startingAt(open[0]).filter(isBound);
  const served = [...(partition ?? []), ...prefix, ...bounds];
  const residual = all.filter((restriction) => !served.includes(restriction));
  return {
    all,
    tokens: restrictions.filter(({ form }) => form === 'call'),
    partition,
    prefix,
    bounds,
    open,
    residual,
  };
}

/** Refuses `!=`, and turns an IN of one value into `=`. */
function simplified(relation: Relation, table: Table): Relation {
  const { left, operator, right } = relation;
  if (operator === '!=') refuse(`Unsupported "!=" relation: ${termText(left)} != ${termText(right)}`);
  const isSingle =
    operator === 'in' && left.kind !== 'call' && right.kind === 'list' && right.items.length === 1;
  const isComparable = left.kind !== 'column' || !table.column(left.name).type.isMultiCell;
  return isSingle && isComparable ? { left, operator: '=', right: right.items[0] as Term } : relation;
}

function checkRestriction(table: Table, restriction: Restriction): void {
  const { form, columns, operator } = restriction;
  const [{ name, type, typeText }] = columns;
  if (form === 'field') refuse(`Fields of the user-defined column ${name} cannot be restricted`);
  if (form === 'tuple') checkTuple(table, columns);
  if (form === 'call' && new Set(columns).size < columns.length)
    refuse('The token() function contains duplicate partition key components');
  if (
    form === 'call' &&
    (operator === 'in' || columns.some((column, index) => column !== table.partitionKey[index]))
  )
    refuse(
      `The token function takes no IN, and its arguments ` +
        `must be in the partition key order: ${namesOf(table.partitionKey)}`,
    );
  if (form === 'element' && type.kind === 'map' && !type.isMultiCell)
    refuse(`Map-entry equality predicates on frozen map column ${name} are not supported`);
  if (form === 'element' && !(type.kind === 'map' && type.isMultiCell && operator === '='))
    refuse(`Only entries of non-frozen maps can be restricted, and only by "=" (not ${name})`);
  if (form === 'column' && type.isMultiCell && !operator.startsWith('contains'))
    refuse(
      `Collection column '${name}' (${typeText}) ` +
        `cannot be restricted by a '${operator.toUpperCase()}' relation`,
    );
}

function checkTuple({ clustering }: Table, columns: Restriction['columns']): void {
  for (const [index, column] of columns.entries()) {
    if (column.kind !== 'clustering')
      refuse(
        `Multi-column relations can only be applied to clustering columns but was applied to: ${column.name}`,
      );
    if (clustering.indexOf(column) !== clustering.indexOf(columns[0]) + index)
      refuse('Clustering columns must appear in the PRIMARY KEY order in multi-column relations');
  }
}

function checkPair(a: Restriction, b: Restriction): void {
  const shared = a.columns.find((column) => b.columns.includes(column));
  if (!shared || (a.form === 'call') !== (b.form === 'call') || shared.type.isMultiCell) return;
  const equality = [a, b].find(isEquality);
  if (equality)
    refuse(
      `${shared.name} cannot be restricted by more than one relation ` +
        `if it includes ${equality.operator === '=' ? 'an Equal' : 'a IN'}`,
    );
  if (isBound(a) && isBound(b) && isLowerBound(a) === isLowerBound(b))
    refuse(
      `More than one restriction was found for the ` +
        `${isLowerBound(a) ? 'start' : 'end'} bound on ${shared.name}`,
    );
}

/** Refuses restrictions on clustering columns that are not a prefix followed by at most one slice. */
export function checkClusteringOrder({ residual, bounds, open: [preceding] }: Where): void {
  const restriction = residual.find(({ columns }) => columns[0].kind === 'clustering');
  if (restriction === undefined) return;
  const [column] = restriction.columns;
  if (column === preceding || (restriction.operator.startsWith('contains') && bounds.length === 0))
    refuse('Clustering columns can only be restricted with CONTAINS with a secondary index or filtering');
  if (bounds.length > 0)
    refuse(
      `Clustering column "${column.name}" cannot be restricted ` +
        `(preceding column "${preceding?.name}" is restricted by a non-EQ relation)`,
    );
  refuse(
    `PRIMARY KEY column "${column.name}" cannot be restricted ` +
      `as preceding column "${preceding?.name}" is not restricted`,
  );
}

/** The bind markers that make up the partition key. Drivers use them to route a request to a replica. */
export function routingMarkers({ partition = [] }: Where): number[] {
  const markers = partition.flatMap(({ operator, marker }) => (operator === '=' ? (marker ?? []) : []));
  return markers.length === partition.length ? markers : [];
}
