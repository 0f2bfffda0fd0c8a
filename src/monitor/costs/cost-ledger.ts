/** Adds up the requests of one process by shape and by partition key, in bounded memory. */
import { cut, NAME_LENGTH_MAX, type OperationReport, SHAPE_LENGTH_MAX } from '../operation-report.ts';
import type { CostApi, Finding, KeyCosts, OperationCosts } from './cost-report.ts';

export interface CostPlace {
  readonly database: string;
  readonly container: string;
}

export type CostOutcome = 'throttled' | 'conflict' | undefined;

/** What the ledger needs of a request beyond its OperationReport. */
export interface CostFacts {
  readonly outcome: CostOutcome;
  /** The partition keys that the request names. They share its charge evenly. */
  readonly keys: readonly (readonly unknown[])[];
  /** The account's revision. While it stays the same, so do the indexes that a shape lacks. */
  readonly revision: number;
  /** Whether the request has used some index, so that these further ones would only narrow its reads. */
  readonly isIndexed?: (missing: readonly string[]) => boolean;
}

/** A ledger as plain data. */
export interface RecordedCosts {
  readonly operations: readonly OperationCosts[];
  readonly keys: readonly KeyCosts[];
  readonly refusals: readonly Finding[];
  readonly faults: readonly Finding[];
}

type Mutable<T> = { -readonly [K in keyof T]: T[K] };

interface Row {
  readonly costs: Mutable<OperationCosts>;
  revision: number;
  /** The missing indexes at `revision`: for a request that read little in vain, or much. */
  advice: [frugal?: readonly string[], wasteful?: readonly string[]];
}

export const SHAPES_MAX = 5000;
export const OTHER_SHAPES = '(other shapes)';
/** The keys of a request with more items than this are not counted. */
export const KEYS_PER_REQUEST_MAX = 100;
const KEYS_MAX = 4096;
const KEYS_SENT_MAX = 200;
const FINDINGS_MAX = 500;
const INDEXES_MAX = 4;

export class CostLedger {
  readonly #rows = new Map<string, Row>();
  /** By API, container and key, joined by U+0000, which a key's JSON text cannot hold. */
  readonly #keys = new Map<string, { requests: number; requestUnits: number }>();
  readonly #refusals = new Map<string, Mutable<Finding>>();
  readonly #faults = new Map<string, Mutable<Finding>>();

  /** Calls `describe(true)`, which may plan a query, only once for each shape and revision. */
  note(describe: (isAdvised: boolean) => OperationReport, facts: CostFacts): void {
    const report = describe(false);
    const { outcome, keys } = facts;
    const api = report.api === 'sql' ? 'nosql' : report.api;
    const prefix = `${api}\0${nameOf(report)}\0`;
    const shape = report.shape.slice(0, SHAPE_LENGTH_MAX);
    const id = `${prefix}${report.operation.slice(0, NAME_LENGTH_MAX)}\0${shape}`;
    const row = this.#rows.get(id) ?? this.#addRow(id, api, report);
    const { costs } = row;
    const charge = outcome === 'throttled' ? 0 : report.charge;
    costs.requests++;
    costs.requestUnits += charge;
    costs.itemsRead += report.itemsRead ?? 0;
    costs.itemsReturned += report.itemsReturned;
    if (outcome === 'throttled') costs.throttled++;
    else if (outcome === 'conflict') costs.conflicts++;
    else if (report.failed) costs.failed++;
    else if (costs.shape !== OTHER_SHAPES) noteScan(row, report, describe, facts);
    if (keys.length <= KEYS_PER_REQUEST_MAX)
      for (const key of keys) this.#noteKey(prefix, key, charge / keys.length);
  }

  /** Counts a request that `--strict` would refuse. */
  noteRefusal(api: CostApi, place: CostPlace | undefined, reason: string): void {
    count(this.#refusals, api, place, reason);
  }

  /** Counts a request that an injected fault has struck. */
  noteFault(api: CostApi, place: CostPlace, text: string): void {
    count(this.#faults, api, place, text);
  }

  /** The costs so far. With `reset`, the ledger then starts again. */
  take(mode: 'read' | 'reset'): RecordedCosts {
    const hottest = [...this.#keys].sort(([, a], [, b]) => b.requestUnits - a.requestUnits);
    const recorded = {
      operations: [...this.#rows.values()].map(({ costs }) => ({ ...costs })),
      keys: hottest.slice(0, KEYS_SENT_MAX).map(([id, figures]) => ({ ...keyNamed(id), ...figures })),
      refusals: [...this.#refusals.values()].map((finding) => ({ ...finding })),
      faults: [...this.#faults.values()].map((finding) => ({ ...finding })),
    };
    if (mode === 'reset')
      for (const map of [this.#rows, this.#keys, this.#refusals, this.#faults]) map.clear();
    return recorded;
  }

  /** Beyond SHAPES_MAX, the new shapes of an API share one row, so that the totals stay right. */
  #addRow(id: string, api: CostApi, report: OperationReport): Row {
    const isFull = this.#rows.size >= SHAPES_MAX;
    const row = (isFull ? this.#rows.get(api) : undefined) ?? {
      costs: {
        api,
        container: isFull ? '' : cut(nameOf(report), 2 * NAME_LENGTH_MAX),
        operation: isFull ? '' : cut(report.operation, NAME_LENGTH_MAX),
        shape: isFull ? OTHER_SHAPES : cut(report.shape, SHAPE_LENGTH_MAX),
        ...{ requests: 0, requestUnits: 0, throttled: 0, conflicts: 0, failed: 0 },
        ...{ itemsRead: 0, itemsReturned: 0, scans: 0, indexes: [] },
      },
      revision: -1,
      advice: [],
    };
    this.#rows.set(isFull ? api : id, row);
    return row;
  }

  #noteKey(prefix: string, key: readonly unknown[], charge: number): void {
    const text = JSON.stringify(key.length === 1 ? (key[0] ?? null) : key);
    const id = prefix + (text.length > NAME_LENGTH_MAX ? cut(text, NAME_LENGTH_MAX) : text);
    const known = this.#keys.get(id);
    if (known !== undefined) {
      known.requests++;
      known.requestUnits += charge;
      return;
    }
    if (this.#keys.size >= KEYS_MAX) this.#forgetColdKeys();
    this.#keys.set(id, { requests: 1, requestUnits: charge });
  }

  /** At most half of the keys can exceed twice the mean, so each pass makes room for as many new ones. */
  #forgetColdKeys(): void {
    let total = 0;
    for (const { requestUnits } of this.#keys.values()) total += requestUnits;
    const bound = (2 * total) / this.#keys.size;
    const kept = [...this.#keys].filter(([, { requestUnits }]) => requestUnits > bound);
    this.#keys.clear();
    for (const [id, figures] of kept) this.#keys.set(id, figures);
  }
}

function noteScan(
  row: Row,
  { itemsRead, itemsReturned }: OperationReport,
  describe: (isAdvised: boolean) => OperationReport,
  { revision, isIndexed }: CostFacts,
): void {
  if (itemsRead === null) return;
  if (row.revision !== revision) Object.assign(row, { revision, advice: [] });
  const isWasteful = itemsRead > 2 * (itemsReturned + 1);
  let indexes = row.advice[Number(isWasteful)];
  if (indexes === undefined) {
    const missing = describe(true).suggestedIndexes.slice(0, INDEXES_MAX);
    // A test has little data, so a request without any index counts as a scan however little it has read.
    indexes = isWasteful || !isIndexed?.(missing) ? missing.map((index) => cut(index, SHAPE_LENGTH_MAX)) : [];
    row.advice[Number(isWasteful)] = indexes;
  }
  if (indexes.length === 0) return;
  row.costs.scans++;
  row.costs.indexes = indexes;
}

function nameOf({ database, container }: CostPlace): string {
  if (container === '') return '';
  return `${database.slice(0, NAME_LENGTH_MAX)}/${container.slice(0, NAME_LENGTH_MAX)}`;
}

function keyNamed(id: string): Pick<KeyCosts, 'api' | 'container' | 'partitionKey'> {
  const [first, last] = [id.indexOf('\0'), id.lastIndexOf('\0')];
  const container = cut(id.slice(first + 1, last), 2 * NAME_LENGTH_MAX);
  return { api: id.slice(0, first) as CostApi, container, partitionKey: id.slice(last + 1) };
}

/** Beyond FINDINGS_MAX, the new findings of an API share one entry. */
function count(
  findings: Map<string, Mutable<Finding>>,
  api: CostApi,
  place: CostPlace | undefined,
  text: string,
): void {
  const container = place === undefined ? '' : nameOf(place);
  const own = `${api}\0${container}\0${text.slice(0, SHAPE_LENGTH_MAX)}`;
  const id = findings.has(own) || findings.size < FINDINGS_MAX ? own : api;
  const finding = findings.get(id) ?? {
    api,
    container: id === own ? cut(container, 2 * NAME_LENGTH_MAX) : '',
    text: id === own ? cut(text, SHAPE_LENGTH_MAX) : '(others)',
    requests: 0,
  };
  finding.requests++;
  findings.set(id, finding);
}
