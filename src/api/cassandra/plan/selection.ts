/** The result columns of a SELECT. */
import type { Json } from '../../../base/index.ts';
import type { Select, Term } from '../cql/syntax.ts';
import { termText, typeText } from '../cql/term-text.ts';
import type { ColumnSpec } from '../request.ts';
import type { Column, Table } from '../schema/table.ts';
import { TYPES } from '../types/cql-type.ts';
import { toJsonObject } from '../types/json.ts';
import { type Aggregate, compileTerm, type Evaluate, type Scope } from './terms.ts';

export interface Selection {
  readonly specs: readonly ColumnSpec[];
  /** The table's columns that the selectors read. */
  readonly columns: readonly Column[];
  /** Whether a selector reads the timestamps or expiries of cells. */
  readonly readsCells: boolean;
  /** The selected columns, if every selector is a bare column and the result is not JSON. */
  readonly plain: readonly Column[] | undefined;
  readonly aggregates: readonly Aggregate[];
  readonly project: Evaluate<Json[]>;
}

export function compileSelection({ selectors, isJson }: Select, { table, variables }: Scope): Selection {
  const scope = { table, variables, columns: new Set<Column>(), cellCalls: [], aggregates: [] };
  const star = () =>
    table.columns.map(({ name }) => ({ term: { kind: 'column', name } as const, alias: name }));
  const selected = selectors.length > 0 ? selectors : star();
  const specs = selected.map(({ term, alias }) => ({
    name: alias ?? nameOf(term, table),
    table,
    ...compileTerm(term, scope),
  }));
  const project: Selection['project'] = (request, row) => specs.map(({ evaluate }) => evaluate(request, row));
  const plain = selected.flatMap(({ term }) => (term.kind === 'column' ? table.column(term.name) : []));
  return {
    specs: isJson ? [{ name: '[json]', type: TYPES.text, table }] : specs,
    columns: [...scope.columns],
    readsCells: scope.cellCalls.length > 0,
    plain: isJson || plain.length < selected.length ? undefined : plain,
    aggregates: scope.aggregates,
    project: isJson ? (request, row) => [toJsonObject(specs, project(request, row))] : project,
  };
}

/** The name of a result column. A cast of a column to its own type keeps the column's name. */
function nameOf(term: Term, table: Table): string {
  const isIdle =
    term.kind === 'cast' &&
    term.of.kind === 'column' &&
    table.column(term.of.name).typeText === typeText(term.type);
  return termText(isIdle ? term.of : term);
}
