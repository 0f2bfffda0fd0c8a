/** The conditions of a lightweight transaction, and the rows that it returns. */
import { decodeRow, metadataOf } from '../../../resource/index.ts';
import { refuse } from '../errors.ts';
import type { Request, Rows } from '../request.ts';
import type { Column, Table } from '../schema/table.ts';
import { TYPES } from '../types/cql-type.ts';
import { afterPrefix, type ItemKey, rowIdOf, STATIC_ID } from './keys.ts';
import type { PartitionWriter } from './partition-writer.ts';
import { wholeRing } from './ring.ts';
import { columnValue, parsedRow, type Row } from './row.ts';
import { readRows } from './row-reader.ts';

/** The IF clause of a statement. */
export interface Condition {
  readonly kind: 'IF EXISTS' | 'IF NOT EXISTS' | 'IF conditions';
  /** The columns that it compares. */
  readonly columns: readonly Column[];
  holds(writer: PartitionWriter, id: string): boolean;
}

/** A statement's target and condition. */
export interface Guarded {
  readonly table: Table;
  readonly key: ItemKey;
  readonly condition?: Condition | undefined;
  /** Whether the statement assigns or deletes a static column. */
  readonly writesStatics?: boolean;
}

/** What a failed transaction reports: the live rows that its conditions tested, and the static columns. */
export interface Failure {
  readonly items: readonly ItemKey[];
  readonly statics: ItemKey | undefined;
}

/** All conditions of one statement or batch, which has a single partition. */
export class Conditions {
  readonly #statements: readonly [Guarded, ...Guarded[]];
  /** The kind of condition on each tested item, by id. */
  readonly #tested = new Map<string, Condition['kind']>();

  /** Refuses different kinds of condition on one row. */
  constructor(statements: readonly [Guarded, ...Guarded[]]) {
    this.#statements = statements;
    for (const { key, condition } of statements) {
      if (condition === undefined) continue;
      const ids = condition.columns.map(({ kind }) => (kind === 'static' ? STATIC_ID : key.id));
      for (const id of ids.length > 0 ? ids : [key.id]) {
        const earlier = this.#tested.get(id) ?? condition.kind;
        if (earlier !== condition.kind)
          refuse(`Cannot mix ${earlier} and ${condition.kind} for the same row`);
        this.#tested.set(id, condition.kind);
      }
    }
  }

  /** Undefined if all conditions hold. */
  check(writer: PartitionWriter): Failure | undefined {
    if (this.#statements.every(({ key, condition }) => condition?.holds(writer, key.id) ?? true))
      return undefined;
    const ids = [...this.#tested.keys()].filter((id) => id !== STATIC_ID).sort();
    return { items: ids.flatMap((id) => writer.live(id) ?? []), statics: this.#reportedStatics(writer) };
  }

  /** The static values to report. As in Cassandra, only the compared ones, unless a statement writes any. */
  #reportedStatics(writer: PartitionWriter): ItemKey | undefined {
    const item = writer.live(STATIC_ID);
    if (item === undefined || this.#statements.some(({ writesStatics }) => writesStatics)) return item;
    const compared = this.#statements.flatMap(({ condition }) => condition?.columns ?? []);
    const statics = this.#statements[0].table.columns.filter(({ kind }) => kind === 'static');
    const reported = { ...item };
    for (const column of statics) if (!compared.includes(column)) delete reported[column.property];
    return statics.some(({ property }) => property in reported) ? reported : undefined;
  }

  /** The `[applied]` column and, after a failure, the current values. */
  async outcome(request: Request, failure: Failure | undefined, isBatch: boolean): Promise<Rows> {
    const [{ table }] = this.#statements;
    const applied = { name: '[applied]', type: TYPES.boolean, table };
    const compared = this.#statements.flatMap(({ condition }) => condition?.columns ?? []);
    const columns = [...this.#tested.values()].every((kind) => kind === 'IF conditions')
      ? [...new Set([...(isBatch ? table.primaryKey : []), ...compared])]
      : table.columns;
    const rows = failure ? await this.#reportedRows(request, failure, columns) : [];
    if (rows.length === 0) return { kind: 'rows', columns: [applied], rows: [[failure === undefined]] };
    return {
      kind: 'rows',
      columns: [applied, ...columns],
      rows: rows.map((row) => [false, ...columns.map((column) => columnValue(row, column))]),
    };
  }

  async #reportedRows(
    request: Request,
    { items, statics }: Failure,
    columns: readonly Column[],
  ): Promise<Row[]> {
    if (items.length > 0) return items.map((item) => parsedRow(item, statics));
    // If only static columns were tested, Cassandra reports the partition's first row. Skip that read if the
    // result has none of the row's columns.
    const staticsSuffice = statics !== undefined && columns.every(({ kind }) => kind === 'static');
    const needsFirstRow = this.#tested.size === 1 && this.#tested.has(STATIC_ID) && !staticsSuffice;
    const item = (needsFirstRow ? await firstRowOf(request, this.#statements) : undefined) ?? statics;
    return item ? [parsedRow(item, statics)] : [];
  }
}

/**
 * The partition's first row, as Cassandra reports it. If no statement names a row, Cassandra reads no regular
 * column: it then finds only rows with a row marker, which INSERT writes, and reports only their keys.
 */
async function firstRowOf(
  request: Request,
  statements: readonly [Guarded, ...Guarded[]],
): Promise<ItemKey | undefined> {
  const [{ table, key }] = statements;
  const seesValues = statements.some((statement) => statement.key.id !== STATIC_ID);
  // The request's consistency level is for a write, and may be invalid for a read (ANY).
  const read: Request = { ...request, options: { ...request.options, consistency: 'LOCAL_ONE' } };
  const from = rowIdOf(table, []);
  const access = {
    partitions: [key._pk],
    ring: wholeRing(table),
    slices: [{ from, to: afterPrefix(from) }],
    filter: undefined,
    withStaticRows: false,
  };
  let first: ItemKey | undefined;
  await readRows(table, read, access, {
    isReversed: false,
    expected: () => 1,
    after: undefined,
    visit({ item }) {
      if (!seesValues && !metadataOf(item).marker) return 'next row';
      first = seesValues ? item : (decodeRow(item).key as ItemKey);
      return 'stop';
    },
  });
  request.charge = read.charge;
  return first;
}
