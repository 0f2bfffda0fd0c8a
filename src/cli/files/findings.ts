/** What the readers find out about a file. The console shows it beside the options that overrule it. */
import type { DecimalMark } from './csv/csv-values.ts';

export type Format = 'json' | 'jsonl' | 'csv';

export interface FoundColumn {
  readonly heading: string;
  /** Where an item has the column's value. */
  readonly path: readonly (string | number)[];
  /** The column gives an id or a key that its API needs as text. */
  readonly isAlwaysText: boolean;
}

export interface Findings {
  /** Of text that has no byte order mark. */
  readonly encoding?: string;
  /** Of text, unless only one API has its format. */
  readonly format?: Format;
  /** Of a workbook: the sheets that have cells, and the one that is read. */
  readonly sheets?: readonly string[];
  readonly sheet?: string;
  readonly delimiter?: string;
  /** 0 in a file without a header. */
  readonly headerLine?: number;
  readonly decimal?: DecimalMark | undefined;
  /** Absent where a Cassandra table or the headings of a graph give the types. */
  readonly columns?: readonly FoundColumn[];
  /** The properties of a lone JSON object that could hold the items. */
  readonly lists?: readonly string[];
}

export interface FindingOptions {
  /** A reader calls it as soon as it knows a fact, so the caller has the facts even of a refused file. */
  readonly found?: ((findings: Findings) => void) | undefined;
}
