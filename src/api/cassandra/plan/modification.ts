import type { Json } from '../../../base/index.ts';
import { type CellTime, cellTimeOf, deleteCells, putCell, ROW_MARKER } from '../../../resource/index.ts';
import type { Modification, Relation, Term } from '../cql/syntax.ts';
import { refuse } from '../errors.ts';
import { nowMsOf, type Request } from '../request.ts';
import type { Condition } from '../rows/conditions.ts';
import { itemKeyOf, STATIC_ID } from '../rows/keys.ts';
import type { Mutation } from '../rows/mutations.ts';
import { checkModifiable } from '../schema/catalog.ts';
import { TTL_MAX } from '../schema/options.ts';
import { type Column, namesOf, type Table } from '../schema/table.ts';
import { TYPES } from '../types/cql-type.ts';
import { fromJson, namedMembers, parseJson } from '../types/json.ts';
import { serialize, sizeOf } from '../types/values.ts';
import { type ColumnWrite, cellOf, compileAssignments, setterOf } from './assignments.ts';
import { checkKeyCount, combinationsOf, slicesOf } from './key-ranges.ts';
import { compileRestriction, predicateOf, type Restriction } from './restriction.ts';
import { compileOptional, compileValue, type Evaluate, type Scope } from './terms.ts';
import { checkClusteringOrder, compileWhere, routingMarkers, type Where } from './where.ts';

export interface CompiledModification {
  readonly routing: readonly number[];
  readonly mutations: Evaluate<Mutation[]>;
}

/** A statement's clauses with their bound values. */
interface Bound {
  readonly kind: Modification['kind'];
  readonly table: Table;
  readonly request: Request;
  readonly writes: readonly ColumnWrite[];
  readonly timestamp: CellTime | undefined;
  readonly expiry: number;
  readonly condition: Condition | undefined;
}

type Bind = (request: Request, writes: readonly ColumnWrite[]) => Bound;

const RESERVED_TIMESTAMP = String(-(2n ** 63n));
/**
 * A write of a larger value gets a dry run, because its row may become too large. A smaller value exceeds the
 * limit only if the row is almost full already.
 */
const LARGE_VALUE_BYTES = 64 << 10;

const isStatic = ({ kind }: Column) => kind === 'static';

export function compileModification(statement: Modification, scope: Scope): CompiledModification {
  const { table } = scope;
  const { kind, using, condition, json } = statement;
  checkModifiable(table.keyspace.name);
  if (table.hasCounters) checkCounterStatement(statement);
  const tests =
    typeof condition === 'object' ? condition.map((relation) => compileTest(relation, scope)) : [];
  const timestamp = compileTimestamp(using.timestamp, scope);
  const expiry = compileExpiry(using.ttl, scope);
  const bind: Bind = (request, writes) => ({
    kind,
    table,
    request,
    writes,
    timestamp: timestamp(request),
    expiry: expiry(request),
    condition: condition && bindCondition(typeof condition === 'string' ? condition : tests, request),
  });
  return json
    ? compileJsonInsert(json, bind, scope)
    : compileKeyed(withKeyInWhere(statement, table), tests, bind, scope);
}

function checkCounterStatement({ kind, using, condition }: Modification): void {
  if (kind === 'insert') refuse('INSERT statements are not allowed on counter tables, use UPDATE instead');
  if (using.ttl || using.timestamp)
    refuse(`Cannot provide custom ${using.ttl ? 'TTL' : 'timestamp'} for counter updates`);
  if (condition) refuse('Conditional updates are not supported on counter tables');
}

function compileTimestamp(term: Term | undefined, scope: Scope): Evaluate<CellTime | undefined> {
  const evaluate = compileOptional(term, { name: '[timestamp]', type: TYPES.bigint }, scope);
  return (request) => {
    const value = evaluate(request);
    if (value === null || value === '') refuse('Invalid null value of timestamp');
    if (value === RESERVED_TIMESTAMP)
      refuse(`Out of bounds: a timestamp must be greater than ${RESERVED_TIMESTAMP}`);
    return value === undefined ? undefined : cellTimeOf(value as number | string);
  };
}

function compileExpiry(term: Term | undefined, scope: Scope): Evaluate<number> {
  const evaluate = compileOptional(term, { name: '[ttl]', type: TYPES.int }, scope);
  return (request) => {
    const value = evaluate(request);
    const ttl = value === undefined ? scope.table.defaultTtl : Number(value);
    if (ttl < 0) refuse(`A TTL must be greater or equal to 0, but was ${ttl}`);
    if (ttl > TTL_MAX) refuse(`ttl is too large. requested (${ttl}) maximum (${TTL_MAX})`);
    return ttl === 0 ? 0 : request.nowSeconds + ttl;
  };
}

function compileTest(relation: Relation, scope: Scope): Restriction {
  const test = compileRestriction(relation, scope, true);
  const key = test.columns.find(({ isKey }) => isKey);
  return key ? refuse(`PRIMARY KEY column '${key.name}' cannot have IF conditions`) : test;
}

function bindCondition(tests: 'exists' | 'not exists' | Restriction[], request: Request): Condition {
  if (typeof tests === 'string')
    return {
      kind: tests === 'exists' ? 'IF EXISTS' : 'IF NOT EXISTS',
      columns: [],
      holds: (writer, id) => (writer.live(id) !== undefined) === (tests === 'exists'),
    };
  const predicates = tests.map((test) => predicateOf(test, test.operands(request), request));
  return {
    kind: 'IF conditions',
    // A failed condition reports the static columns last.
    columns: tests
      .flatMap(({ columns }) => columns)
      .sort((a, b) => Number(isStatic(a)) - Number(isStatic(b))),
    holds: (writer, id) => predicates.every((holds) => holds(writer.row(id))),
  };
}

/** Moves the key columns of an INSERT into a WHERE clause, so that it compiles like an UPDATE. */
function withKeyInWhere(statement: Modification, table: Table): Modification {
  if (statement.kind !== 'insert') return statement;
  const keys = statement.assignments.filter(
    ({ target }) => target.kind === 'column' && table.column(target.name).isKey,
  );
  return {
    ...statement,
    where: keys.map(({ target, value }) => ({ left: target, operator: '=', right: value })),
    assignments: statement.assignments.filter((assignment) => !keys.includes(assignment)),
  };
}

function checkKeyRestrictions(
  table: Table,
  where: Where,
  { kind, condition }: Modification,
): readonly Restriction[] {
  if (where.tokens.length > 0)
    refuse('The token function cannot be used in WHERE clauses for UPDATE and DELETE statements');
  const restricted = where.all.flatMap(({ columns }) => columns);
  const missing = table.partitionKey.filter((column) => !restricted.includes(column));
  if (missing.length > 0) refuse(`Some partition key parts are missing: ${namesOf(missing)}`);
  const others = restricted.filter(({ isKey }) => !isKey);
  if (others.length > 0) refuse(`Non PRIMARY KEY columns found in where clause: ${namesOf(others)}`);
  const listed = condition && where.all.find(({ operator }) => operator === 'in');
  if (listed)
    refuse(
      `IN on the ${listed.columns[0].kind === 'clustering' ? 'clustering key columns' : 'partition key'} ` +
        `is not supported with conditional ${kind === 'delete' ? 'deletions' : 'updates'}`,
    );
  return (
    where.partition ??
    refuse(
      'Only EQ and IN relation are supported on the partition key ' +
        '(unless you use the token() function in SELECT)',
    )
  );
}

/** What a statement changes in each partition: single rows, only static columns, or slices of rows. */
function targetOf(
  table: Table,
  { kind, condition }: Modification,
  where: Where,
  written: Column[],
  tested: Column[],
): 'rows' | 'statics' | 'slices' {
  const restricted = where.all
    .flatMap(({ columns }) => columns)
    .filter((column) => column.kind === 'clustering');
  if (written.length > 0 && [...written, ...tested].every(isStatic)) {
    if (restricted.length === 0) return 'statics';
    if (kind !== 'insert')
      refuse(
        `Invalid restrictions on clustering columns ` +
          `since the ${kind.toUpperCase()} statement modifies only static columns`,
      );
  }
  if (where.open.length === 0) return 'rows';
  // In a COMPACT STORAGE table, a row may omit its last clustering values.
  const isPrefix = where.prefix.length > 0 && where.bounds.length + where.residual.length === 0;
  if (kind !== 'delete' && table.stored.isCompact && isPrefix) return 'rows';
  if (kind !== 'delete') {
    if (table.stored.isCompact) checkClusteringOrder(where);
    const missing = where.open.filter((column) => !restricted.includes(column));
    refuse(
      missing.length > 0
        ? `Some clustering keys are missing: ${namesOf(missing)}`
        : 'Slice restrictions are not supported on the clustering columns in UPDATE statements',
    );
  }
  checkClusteringOrder(where);
  if (written.length > 0)
    refuse('Range deletions are not supported for specific columns: restrict the whole primary key');
  if (condition === 'exists' || !tested.every(isStatic))
    refuse('DELETE statements must restrict all PRIMARY KEY columns with equality relations to use IF');
  return 'slices';
}

function compileKeyed(
  statement: Modification,
  tests: Restriction[],
  bind: Bind,
  scope: Scope,
): CompiledModification {
  const writes = compileAssignments(statement.assignments, scope);
  const where = compileWhere(statement.where, scope);
  const partitionKey = checkKeyRestrictions(scope.table, where, statement);
  const target = targetOf(
    scope.table,
    statement,
    where,
    writes.map(({ column }) => column),
    tests.flatMap(({ columns }) => columns),
  );
  const mutations = (request: Request) => {
    const bound = bind(request, writes);
    const partitions = combinationsOf(partitionKey, request);
    const prefixes = combinationsOf(where.prefix, request);
    checkKeyCount(partitions.length * prefixes.length);
    if (target === 'slices')
      return partitions.map((partition) => rangeDeletion(bound, partition, prefixes, where));
    if (target === 'statics') return partitions.map((partition) => rowMutation(bound, partition, undefined));
    return partitions.flatMap((partition) =>
      prefixes.map((clustering) => rowMutation(bound, partition, clustering)),
    );
  };
  return { routing: routingMarkers(where), mutations };
}

function compileJsonInsert(
  { text, keepsOmitted }: NonNullable<Modification['json']>,
  bind: Bind,
  scope: Scope,
): CompiledModification {
  const { columns, partitionKey, clustering } = scope.table;
  const evaluate = compileValue(text, { name: '[json]', type: TYPES.text }, scope);
  const names = columns.map(({ name }) => name);
  const mutations = (request: Request) => {
    const json = parseJson(String(evaluate(request))) ?? refuse('Got null for INSERT JSON values');
    const members = namedMembers(json, names);
    const valueIn = (column: Column) =>
      fromJson(column.type, members[columns.indexOf(column)], nowMsOf(request));
    const keyPart = (column: Column) =>
      valueIn(column) ?? refuse(`Invalid null value in condition for column ${column.name}`);
    const writes = columns
      .filter(({ isKey }, index) => !isKey && !(keepsOmitted && members[index] === undefined))
      .map((column) => ({ column, value: () => valueIn(column), apply: setterOf(column) }));
    return [rowMutation(bind(request, writes), partitionKey.map(keyPart), clustering.map(keyPart))];
  };
  return { routing: [], mutations };
}

function compactClustering({ clustering }: Table, values: readonly Json[] = []): Json[] {
  if (clustering.length === 1 && serialize((clustering[0] as Column).type, values[0] ?? null).length === 0)
    refuse(`Invalid empty or null value for column ${namesOf(clustering)}`);
  return clustering.map((_, index) => values[index] ?? null);
}

function rowMutation(bound: Bound, partition: Json[], clustering: Json[] | undefined): Mutation {
  const { kind, table, request, writes, timestamp, condition } = bound;
  const { isCompact } = table.stored;
  const key = itemKeyOf(table, partition, isCompact ? compactClustering(table, clustering) : clustering);
  // INSERT writes a row marker, a cell that keeps the row alive without values. A COMPACT STORAGE table uses
  // markers only if it has no non-key columns.
  const hasMarker =
    kind === 'insert' && key.id !== STATIC_ID && !(isCompact && table.columns.at(-1)?.isKey === false);
  if (isCompact && kind === 'insert' && !hasMarker && writes.length === 0 && table.clustering.length > 0)
    refuse(`Column ${table.columns.at(-1)?.name} is mandatory for this COMPACT STORAGE table`);
  // Evaluated now, so that a bad value refuses a whole batch before any of it is written.
  const values = writes.map(({ value }) => value(request));
  const row = { key, partition, hasMarker, values };
  const apply: Mutation['apply'] = (writer, time) => rowSteps(bound, row, writer, time);
  const mayBeRefused = () =>
    values.some(
      (value, index) =>
        value !== undefined && (writes[index]?.mayRefuse?.(value) || sizeOf(value) > LARGE_VALUE_BYTES),
    );
  const writesStatics = writes.some(({ column }) => isStatic(column));
  const valueBytes = values.reduce<number>((sum, value) => sum + sizeOf(value ?? null), 0);
  return { table, key, timestamp, condition, writesStatics, valueBytes, mayBeRefused, apply };
}

interface WrittenRow {
  readonly key: Mutation['key'];
  readonly partition: Json[];
  readonly hasMarker: boolean;
  /** One for each write of the statement; undefined if it is unset. */
  readonly values: readonly (Json | undefined)[];
}

function* rowSteps(
  { kind, table, request, writes, expiry }: Bound,
  { key, partition, hasMarker, values }: WrittenRow,
  ...[writer, time]: Parameters<Mutation['apply']>
): ReturnType<Mutation['apply']> {
  yield* writer.load(key);
  const edit = { request, writer, row: writer.edit(key), time, expiry, listWrites: [] };
  if (hasMarker) putCell(edit.row, ROW_MARKER, cellOf(edit, true));
  if (kind === 'delete' && writes.length === 0) deleteCells(edit.row, time);
  for (const [index, write] of writes.entries()) {
    const value = values[index];
    if (value === undefined) continue;
    const steps = write.apply(
      isStatic(write.column) ? { ...edit, row: writer.edit(itemKeyOf(table, partition)) } : edit,
      value,
    );
    if (steps) yield* steps;
  }
}

function rangeDeletion(
  { table, request, timestamp, condition }: Bound,
  partition: Json[],
  prefixes: Json[][],
  { prefix, bounds }: Where,
): Mutation {
  const key = itemKeyOf(table, partition);
  const writtenAt = Math.floor(nowMsOf(request) / 1000);
  const deletedSlices = slicesOf(table, prefixes, bounds, request);
  const apply: Mutation['apply'] = function* (writer, time) {
    yield* writer.load(key);
    const row = writer.edit(key);
    if (prefix.length === 0 && bounds.length === 0) deleteCells(row, time);
    for (const { from, to } of deletedSlices) writer.deleteRange(key, { from, to, time, writtenAt });
  };
  return { table, key, timestamp, condition, deletedSlices, apply };
}
