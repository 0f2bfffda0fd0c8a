/**
 * Aggregates a table of *columns*, the values of some properties as read from their indexes, without building
 * an item for each row.
 *
 * Many rows have the same values. The general evaluator handles the first such row, and `learn` memoizes its
 * filter result, its group and the operands of its aggregates. `addKnown` adds later rows from those memos.
 * An *opaque* row, whose exact values the indexes lack, always needs the evaluator. Rows keep their order, so
 * sums round as in a scan of the items.
 */
import { type Column, RowMemo, type Value } from '../../../scan/index.ts';
import type { AggregateCall } from '../../binder/binder.ts';
import type { ColumnPaths } from '../../binder/column-paths.ts';
import type { CompiledQuery } from '../../binder/compiled-query.ts';
import { type DocumentPath, isSamePath } from '../../binder/document-path.ts';
import type { Accumulator } from '../../eval/aggregates.ts';
import type { Group, Groups } from '../../eval/grouping.ts';
import type { Expression } from '../../syntax/syntax.ts';
import { type ColumnRows, ROWS_PER_PAUSE } from '../column-scan.ts';

/** The total capacity of the memos of all computed operands. */
const OPERAND_SLOTS_MAX = 65_536;
/** Longer strings, arrays and objects are evaluated for each row, which accounts for their memory. */
const OPERAND_LENGTH_MAX = 64;

/** The argument of an aggregate: a property, or else an expression with a memo. */
interface Operand {
  readonly column: Column | undefined;
  readonly memo: RowMemo<{ readonly value: Value }> | undefined;
}

export class ColumnAggregator {
  /** The rows that `addKnown` has added to a group. */
  addedCount = 0;
  readonly rowsPerPause: number;
  readonly #isOpaque: Uint8Array;
  readonly #groups: Groups;
  /** Undefined if all rows satisfy the condition. */
  readonly #verdicts: RowMemo<boolean> | undefined;
  readonly #groupOf: RowMemo<Group>;
  readonly #operands: readonly Operand[];
  readonly #values: Value[] = [];

  constructor(compiled: CompiledQuery, table: ColumnRows, groups: Groups) {
    const { where, groupBy = [] } = compiled.tree;
    const { pathsIn } = compiled.columns() as ColumnPaths;
    const aggregates = compiled.block.grouping?.aggregates ?? [];
    const columnAt = (path: DocumentPath) => table.columns.find((column) => isSamePath(column.path, path));
    const columnsIn = (expressions: readonly Expression[]) =>
      pathsIn(expressions).flatMap((path) => columnAt(path) ?? []);
    const operandOf = ({ path, expression }: AggregateCall): Operand => {
      const column = path && columnAt(path);
      const slots = Math.ceil(OPERAND_SLOTS_MAX / aggregates.length);
      return { column, memo: column ? undefined : new RowMemo(columnsIn([expression]), slots) };
    };
    this.rowsPerPause = Math.ceil(ROWS_PER_PAUSE / Math.max(1, aggregates.length));
    this.#isOpaque = table.isOpaque;
    this.#groups = groups;
    this.#verdicts = table.isExact || where === undefined ? undefined : new RowMemo(columnsIn([where]));
    this.#groupOf = new RowMemo(columnsIn(groupBy));
    this.#operands = aggregates.map(operandOf);
  }

  /** Adds rows up to the first that needs the evaluator, and returns that one, or else `to`. */
  addKnown(from: number, to: number): number {
    const values = this.#values;
    for (let row = from; row < to; row++) {
      if (this.#isOpaque[row] === 1) return row;
      const verdict = this.#verdicts === undefined || this.#verdicts.get(row);
      if (verdict === false) continue;
      const group = verdict && this.#groupOf.get(row);
      if (group === undefined || !this.#readOperands(row)) return row;
      const { accumulators } = group;
      for (let at = 0; at < accumulators.length; at++) (accumulators[at] as Accumulator).add(values[at]);
      this.addedCount++;
    }
    return to;
  }

  #readOperands(row: number): boolean {
    for (let at = 0; at < this.#operands.length; at++) {
      const { column, memo } = this.#operands[at] as Operand;
      if (column !== undefined) this.#values[at] = column.values[column.codes[row] as number];
      else {
        const known = memo?.get(row);
        if (known === undefined) return false;
        this.#values[at] = known.value;
      }
    }
    return true;
  }

  /** Memoizes the filter result, group and operands that the evaluator has just computed for a row. */
  learn(row: number, isAdmitted: boolean): void {
    if (this.#isOpaque[row] === 1) return;
    this.#verdicts?.set(row, isAdmitted);
    if (!isAdmitted) return;
    const { lastGroup, lastOperands } = this.#groups;
    this.#groupOf.set(row, lastGroup as Group);
    this.#operands.forEach(({ memo }, at) => {
      const value = lastOperands[at];
      if (isSmall(value)) memo?.set(row, { value });
    });
  }
}

function isSmall(value: Value): boolean {
  return typeof value === 'string'
    ? value.length <= OPERAND_LENGTH_MAX
    : typeof value !== 'object' || value === null;
}
