import type { Json } from '../../../base/index.ts';
import type { OtherApi } from '../item-ids.ts';
import type { Cell } from './csv-records.ts';

/** Undefined gives no property. @throws RowError */
export type CellReader = (cell: Cell) => Json | undefined;

/** What one program's CSV adds to plain CSV. */
export interface CsvDialect {
  /** The program; undefined for plain CSV. */
  readonly maker?: string | undefined;
  /** The API whose items the rows are. */
  readonly api?: OtherApi;
  /** By column. A column without one is typed by its cells. */
  readonly readers: readonly (CellReader | undefined)[];
  /** The JSON text of a row, from its headings and values. @throws RowError */
  textOf(entries: readonly (readonly [string, Json])[]): string;
}
