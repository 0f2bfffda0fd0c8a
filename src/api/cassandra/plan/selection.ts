/** The result columns of a SELECT. */
import type { Json } from '../../../base/index.ts';
import type { Select, Term } from '../cql/syntax.ts';
import { quoteString } from '../cql/tokens.ts';
import type { ColumnSpec } from '../request.ts';
import { type Column, typeText } from '../schema/table.ts';
import { TYPES } from '../types/cql-type.ts';
import { toJsonObject } from '../types/json.ts';
import { type Aggregate, compileTerm, type Evaluate, type Scope } from './terms.ts';

export interface Selection {
  readonly specs: readonly ColumnSpec[];
  /** The table's columns that the selectors read. */
  readonly columns: readonly Column[];
  readonly aggregates: readonly Aggregate[];
  readonly project: Evaluate<Json[]>;
}

export function compileSelection({ selectors, isJson }: Select, { table, variables }: Scope): Selection {
  const scope = { table, variables, columns: new Set<Column>(), aggregates: [] };
  const star = () =>
    table.columns.map(({ name }) => ({ term: { kind: 'column', name } as const, alias: name }));
  const specs = (selectors.length > 0 ? selectors : star()).map(({ term, alias }) => ({
    name: alias ?? nameOf(term),
    table,
    ...compileTerm(term, scope),
  }));
  const project: Selection['project'] = (request, row) => specs.map(({ evaluate }) => evaluate(request, row));
  return {
    specs: isJson ? [{ name: '[json]', type: TYPES.text, table }] : specs,
    columns: [...scope.columns],
    aggregates: scope.aggregates,
    project: isJson ? (request, row) => [toJsonObject(specs, project(request, row))] : project,
  };
}

function nameOf(term: Term): string {
  switch (term.kind) {
    case 'column':
      return term.name;
    case 'constant':
      return term.form === 'string' ? quoteString(term.text) : term.text;
    case 'field':
      return `${nameOf(term.of)}.${term.name}`;
    case 'element':
      return `${nameOf(term.of)}[${nameOf(term.key)}]`;
    case 'cast':
      return `cast(${nameOf(term.of)} as ${typeText(term.type)})`;
    case 'hint':
      return `(${typeText(term.type)})${nameOf(term.of)}`;
    case 'call': {
      if (term.name === 'count' && term.items.length === 0) return 'count';
      const keyspace = term.name === 'ttl' || term.name === 'writetime' ? '' : 'system.';
      return `${keyspace}${term.name}(${term.items.map(nameOf).join(', ')})`;
    }
    default:
      return '?';
  }
}
