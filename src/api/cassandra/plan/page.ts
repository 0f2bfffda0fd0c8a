/** Builds one page of a SELECT from rows in order: groups, limits and the paging state. */
import type { Json } from '../../../base/index.ts';
import { CqlError, refuse } from '../errors.ts';
import type { Request, Rows } from '../request.ts';
import type { RowAddress, Verdict } from '../rows/read-options.ts';
import { parsedRow, type Row } from '../rows/row.ts';
import type { RowTranscoder } from '../rows/row-transcoder.ts';
import { sizeOf } from '../types/values.ts';
import type { Accumulator } from './aggregates.ts';
import type { Selection } from './selection.ts';

/** What a paging state holds: the last row read, and the results so far, in total and from its partition. */
interface Position {
  last: RowAddress;
  total: number;
  inPartition: number;
}

export interface PageRules {
  readonly selection: Selection;
  readonly limit: number;
  readonly partitionLimit: number;
  /** If set, it encodes rows for the wire directly, and `selection.project` is not called. */
  readonly transcoder?: RowTranscoder | undefined;
  /** With GROUP BY: returns a key that is equal for the rows of one group. */
  readonly groupKey: ((request: Request, row: Row) => string) | undefined;
}

const PAGE_BYTES = 16 << 20;
const UNPAGED_BYTES_MAX = 128 << 20;
const NO_ROW = parsedRow({ id: '', _pk: '' });

/** The state starts with `@` and the partition's `_token` if the rows were read with one. */
function parsePosition(state: Buffer): Position {
  const [, _token, total, inPartition, id = '', _pk] =
    /^(?:@(\w+) )?(\d{1,15}) (\d{1,15}) (\w+) (.+)$/s.exec(state.toString()) ?? [];
  if (_pk === undefined) throw new CqlError('protocol', 'Invalid value for the paging state');
  return { last: { _pk, _token, id }, total: Number(total), inPartition: Number(inPartition) };
}

function pagingStateOf({ last: { _pk, _token, id }, total, inPartition }: Position): Buffer {
  return Buffer.from(`${_token === undefined ? '' : `@${_token} `}${total} ${inPartition} ${id} ${_pk}`);
}

function checkUnpagedSize(bytes: number): void {
  if (bytes > UNPAGED_BYTES_MAX) refuse('The result exceeds 128 MiB: use paging or a LIMIT');
}

export class Page {
  /** Where the previous page ended. */
  readonly after: RowAddress | undefined;
  readonly #request: Request;
  readonly #rules: PageRules;
  readonly #size: number;
  readonly #position: Position;
  /** Aggregates without GROUP BY: all rows make one result, and PER PARTITION LIMIT counts rows. */
  readonly #isOneGroup: boolean;
  readonly #rows: (Json[] | Buffer)[] = [];
  #group: { key: string; first: Row; accumulators: Accumulator[] } | undefined;
  #bytes = 0;
  #hasMore = false;

  constructor(request: Request, rules: PageRules) {
    const { pagingState, pageSize = Number.POSITIVE_INFINITY } = request.options;
    const start = pagingState && parsePosition(pagingState);
    this.after = start?.last;
    this.#request = request;
    this.#rules = rules;
    this.#size = pageSize;
    this.#position = start ?? { last: NO_ROW.item, total: 0, inPartition: 0 };
    this.#isOneGroup = rules.groupKey === undefined && rules.selection.aggregates.length > 0;
  }

  /** How many more rows to fetch. One more than the page holds shows whether another page follows. */
  get expected(): number {
    const { limit, partitionLimit } = this.#rules;
    if (this.#isOneGroup) return partitionLimit;
    return Math.max(
      1,
      Math.min(this.#size + 1 - this.#rows.length, limit - this.#position.total, partitionLimit),
    );
  }

  add(row: Row): Verdict {
    const position = this.#position;
    const { limit, partitionLimit, groupKey } = this.#rules;
    const key = this.#isOneGroup ? '' : groupKey?.(this.#request, row);
    const startsResult = key === undefined || key !== this.#group?.key;
    const counts = startsResult || this.#isOneGroup;
    const inPartition = (row.item._pk === position.last._pk ? position.inPartition : 0) + Number(counts);
    if (inPartition > partitionLimit) return 'next partition';
    if (startsResult && !this.#startResult()) return 'stop';
    position.last = row.item;
    position.inPartition = inPartition;
    if (key !== undefined) {
      this.#accumulate(key, row);
      return 'next row';
    }
    this.#emit(row);
    if (position.total >= limit) return 'stop';
    return inPartition === partitionLimit ? 'next partition' : 'next row';
  }

  /** Counts one more result. Returns false if the page is full or the LIMIT is reached. */
  #startResult(): boolean {
    this.#closeGroup();
    if (this.#position.total >= this.#rules.limit) return false;
    this.#hasMore =
      this.#rows.length >= this.#size || (this.#bytes > PAGE_BYTES && Number.isFinite(this.#size));
    if (!this.#hasMore) this.#position.total++;
    return !this.#hasMore;
  }

  #openGroup(key: string, first: Row): Accumulator[] {
    this.#group ??= {
      key,
      first,
      accumulators: this.#rules.selection.aggregates.map(({ start }) => start()),
    };
    return this.#group.accumulators;
  }

  #accumulate(key: string, row: Row): void {
    const accumulators = this.#openGroup(key, row);
    for (const [index, { argument }] of this.#rules.selection.aggregates.entries()) {
      const value = argument(this.#request, row);
      if (value !== null) accumulators[index]?.add(value);
    }
  }

  #closeGroup(): void {
    if (this.#group === undefined) return;
    this.#emit({ ...this.#group.first, aggregates: this.#group.accumulators.map((each) => each.result()) });
    this.#group = undefined;
  }

  #emit(row: Row): void {
    const { selection, transcoder } = this.#rules;
    const values = transcoder?.encode(row) ?? selection.project(this.#request, row);
    this.#rows.push(values);
    this.#bytes += Array.isArray(values) ? sizeOf(values) : 32 + values.length;
    checkUnpagedSize(this.#bytes);
  }

  finish(): Rows {
    if (this.#isOneGroup) this.#openGroup('', NO_ROW);
    this.#closeGroup();
    const { total } = this.#position;
    // Cassandra gives every full page a paging state, and some applications page until one is short.
    const isFull = this.#rows.length >= this.#size && total < this.#rules.limit && !this.#isOneGroup;
    const continues = this.#hasMore || (isFull && !this.#request.options.avoidsEmptyPage);
    const pagingState = continues ? pagingStateOf(this.#position) : undefined;
    return { kind: 'rows', columns: this.#rules.selection.specs, rows: this.#rows, pagingState };
  }
}
