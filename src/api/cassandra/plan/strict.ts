/** `--strict` refuses the CQL that Azure Cosmos DB lacks. Azure follows Cassandra 3.11. */
import type {
  BatchType,
  CqlStatement,
  Definition,
  Modification,
  Select,
  Term,
  TypeSyntax,
} from '../cql/syntax.ts';
import { subterms } from '../cql/term-text.ts';
import { refuse } from '../errors.ts';
import { type Mutation, partitionOf } from '../rows/mutations.ts';
import type { Table } from '../schema/table.ts';

const FUNCTIONS = new Set(
  `avg count max min sum token ttl writetime uuid now mintimeuuid maxtimeuuid dateof unixtimestampof todate
  totimestamp tounixtimestamp cosmos_changefeed_start_time`.split(/\s+/),
);

function lacking(feature: string): never {
  return refuse(`${feature} is not supported by Azure Cosmos DB, so --strict refuses it`);
}

function checkTerm(term: Term, isSelector = false): void {
  if (term.kind === 'operation' || term.kind === 'negation') lacking('Arithmetic');
  if (term.kind === 'slice' || (term.kind === 'element' && isSelector))
    lacking('Selecting part of a collection');
  if (term.kind === 'call' && !FUNCTIONS.has(term.name) && !/^blobas|asblob$/.test(term.name))
    lacking(`The function ${term.name}`);
  if (term.kind === 'cast' && (!isSelector || term.of.kind === 'cast'))
    lacking('A nested cast, or one outside SELECT');
  for (const part of subterms(term)) checkTerm(part, isSelector);
}

function checkSelect({ selectors, where, groupBy, orderBy, isDistinct }: Select, table: Table): void {
  const columnOf = (term: Term | undefined) =>
    term?.kind === 'column' ? table.column(term.name) : undefined;
  if (isDistinct) lacking('DISTINCT');
  if (orderBy.some(({ nearest }) => nearest)) lacking('ANN OF');
  for (const { term } of selectors) {
    checkTerm(term, true);
    const readsCells = term.kind === 'call' && (term.name === 'ttl' || term.name === 'writetime');
    if (readsCells && columnOf(term.items[0])?.type.isMultiCell) lacking(`${term.name}() of a collection`);
  }
  for (const term of groupBy) checkTerm(term);
  for (const { left, operator, right } of where) {
    checkTerm(right);
    if (operator === 'like') lacking('LIKE');
    if (operator === 'in' && columnOf(left)?.isKey === false)
      lacking('IN on a column outside the primary key');
  }
}

function checkModification({ assignments, where, condition }: Modification): void {
  for (const { value } of assignments) checkTerm(value);
  for (const { right } of [...where, ...(typeof condition === 'object' ? condition : [])]) checkTerm(right);
}

const hasVector = ({ dimension, parts }: TypeSyntax): boolean =>
  dimension !== undefined || parts.some(hasVector);

function checkDefinition(definition: Definition): void {
  const { kind, object, isOptional, isChangeOptional, added, index, isCompact } = definition;
  if (isCompact !== undefined || index?.using !== undefined || added.some(({ type }) => hasVector(type)))
    lacking('A vector, a custom index or COMPACT STORAGE');
  if (kind === 'alter' && object === 'type') lacking('ALTER TYPE');
  if (kind === 'alter' && (isOptional || isChangeOptional)) lacking('IF [NOT] EXISTS in ALTER');
}

/** `table` is the table that the statement reads, if it is a SELECT. */
export function checkStrictStatement(statement: CqlStatement, table: Table | undefined): void {
  if (statement.kind === 'select' && table) checkSelect(statement, table);
  else if ('assignments' in statement) checkModification(statement);
  else if ('added' in statement) checkDefinition(statement);
  else if (statement.kind === 'batch') for (const part of statement.statements) checkModification(part);
}

/** Allows a logged batch within one partition: drivers send those by default, and they need no batch log. */
export function checkStrictBatch(type: BatchType, mutations: readonly Mutation[]): void {
  if (type === 'logged' && new Set(mutations.map(partitionOf)).size > 1)
    lacking('A logged batch over several partitions');
}
