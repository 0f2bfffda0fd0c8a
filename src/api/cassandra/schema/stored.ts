/** The schema as it is stored in the `model` of databases and containers. */
import type { TypeSyntax } from '../cql/syntax.ts';

export type StoredOptions = Record<string, string | Record<string, string>>;

export interface StoredType {
  name: string;
  fields: { name: string; type: TypeSyntax }[];
}

export interface StoredKeyspace {
  replication: Record<string, string>;
  durableWrites: boolean;
  types: StoredType[];
}

export interface StoredColumn {
  name: string;
  /** The item property that holds the value. It survives a rename and is never reused. */
  property: string;
  type: TypeSyntax;
  kind: 'partition_key' | 'clustering' | 'static' | 'regular';
  isDescending?: boolean;
}

export interface StoredIndex {
  name: string;
  column: string;
  /** `keys`, `values`, `entries` or `full` for a collection, otherwise empty. */
  part: string;
  /** The options of a storage-attached index or a SASI index. */
  attached?: Record<string, string>;
  /** From cluster version 2 on. */
  isSasi?: true;
}

export interface StoredTable {
  /** Key columns come in key order. */
  columns: StoredColumn[];
  droppedProperties: string[];
  indexes: StoredIndex[];
  /**
   * When TTL was switched off, in Unix seconds. Cells that were live then do not expire, until
   * `default_time_to_live` is set again.
   */
  ttlDisabledAt?: number;
  /**
   * The table's rows store their tokens (see `rows/ring.ts`). Set only at creation, from cluster version 2
   * on.
   */
  hasTokenIndex?: true;
  /** WITH COMPACT STORAGE. */
  isCompact?: true;
  options: StoredOptions;
}
