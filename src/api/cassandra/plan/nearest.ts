/** `ORDER BY v ANN OF`: an exact search, which scores every row that the WHERE clause selects. */
import type { Json } from '../../../base/index.ts';
import type { Select } from '../cql/syntax.ts';
import { refuse } from '../errors.ts';
import type { Request } from '../request.ts';
import { columnValue, type Row } from '../rows/row.ts';
import { isFloatVector, SIMILARITIES, type Similarity } from '../types/vector.ts';
import type { Selection } from './selection.ts';
import { compileValue, type Scope } from './terms.ts';

const LIMIT_MAX = 1000;

/** Keeps the best rows of one search. */
export class NearestRows {
  readonly #best: { row: Row; score: number }[] = [];
  readonly #scoreOf: (row: Row) => number;
  readonly #limit: number;

  constructor(scoreOf: (row: Row) => number, limit: number) {
    if (limit > LIMIT_MAX)
      refuse(`Use of ANN OF in an ORDER BY clause requires a LIMIT of at most ${LIMIT_MAX}`);
    this.#scoreOf = scoreOf;
    this.#limit = limit;
  }

  /** Ignores a row whose score is NaN. */
  add(row: Row): void {
    const score = this.#scoreOf(row);
    if (Number.isNaN(score)) return;
    this.#best.splice(this.#best.findLastIndex((other) => other.score >= score) + 1, 0, { row, score });
    if (this.#best.length > this.#limit) this.#best.pop();
  }

  /** The rows kept so far, nearest first. */
  get rows(): Row[] {
    return this.#best.map(({ row }) => row);
  }
}

/** Undefined for a statement without ANN OF. */
export function compileNearest(
  select: Select,
  selection: Selection,
  scope: Scope,
): ((request: Request, limit: number) => NearestRows) | undefined {
  const { name = '', nearest } = select.orderBy.find((ordering) => ordering.nearest) ?? {};
  if (nearest === undefined) return undefined;
  if (select.orderBy.length > 1) refuse('ANN ordering does not support any other ordering');
  if (selection.aggregates.length + select.groupBy.length > 0 || select.isDistinct || select.partitionLimit)
    refuse('ANN ordering takes no aggregate, GROUP BY, DISTINCT or PER PARTITION LIMIT');
  const column = scope.table.column(name);
  if (!isFloatVector(column.type)) refuse('ANN ordering is only supported on float vector indexes');
  const options =
    scope.table.stored.indexes.find((index) => index.column === name && index.attached)?.attached ??
    refuse('ANN ordering by vector requires the column to be indexed');
  const similarity = SIMILARITIES.get(options.similarity_function?.toLowerCase() ?? 'cosine') as Similarity;
  const evaluate = compileValue(nearest, column, scope);
  return (request, limit) => {
    const wanted = (evaluate(request) ?? refuse(`Invalid null value for column ${name}`)) as Json[];
    if (Number.isNaN(similarity(wanted, wanted)))
      refuse('Zero and non-finite vectors cannot be searched for');
    return new NearestRows((row) => {
      const vector = columnValue(row, column) as Json[] | null;
      return vector === null ? Number.NaN : similarity(wanted, vector);
    }, limit);
  };
}
