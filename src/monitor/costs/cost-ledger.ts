/** Adds up the requests of one process by shape and by partition key, in bounded memory. */

import { cut, NAME_LENGTH_MAX, type OperationReport, SHAPE_LENGTH_MAX } from '../operation-report.ts';
import type { CostApi, Finding, KeyCosts, OperationCosts } from './cost-report.ts';
import { type ContainerKeys, KeyTally } from './key-tally.ts';
import { type PathCosts, PathTally } from './path-tally.ts';

export interface CostPlace {
  readonly database: string;
  readonly container: string;
}

export type CostOutcome = 'throttled' | 'conflict' | undefined;

/** What the ledger needs of a request beyond its OperationReport. */
export interface CostFacts {
  readonly outcome: CostOutcome;
  /** For a bulk request, whose first failure is `outcome`: its other failures. */
  readonly furtherOutcomes?: readonly CostOutcome[] | undefined;
  /** The partition keys that the request names. They share its charge evenly. */
  readonly keys: readonly (readonly unknown[])[];
  /** The account's revision. While it stays the same, so do the indexes that a shape lacks. */
  readonly revision: number;
  /** Set if the request has scanned, or would in Azure, even if no index would help. */
  readonly scan?: 'here' | 'azure' | undefined;
  /** Set if the missing indexes would spare too few items to be advised. */
  readonly isUnselective?: boolean | undefined;
  /** Whether the request has used some index, so that these further ones would only narrow its reads. */
  readonly isIndexed?: (missing: readonly string[]) => boolean;
}

/** A ledger as plain data. */
export interface RecordedCosts {
  readonly operations: readonly OperationCosts[];
  readonly keys: readonly KeyCosts[];
  readonly refusals: readonly Finding[];
  /** Absent from a node of cluster version 3. */
  readonly decided?: readonly Finding[];
  readonly faults: readonly Finding[];
  readonly paths: readonly PathCosts[];
}

export type LedgerMode = 'read' | 'reset' | 'pause' | 'resume';

/**
 * `CostFacts.scan` of a request that has loaded far more items than it kept. Reading ahead explains a few.
 */
export function scanByReads(read: number, kept: number): 'here' | undefined {
  return read > 2 * kept + 100 ? 'here' : undefined;
}

/** `CostFacts.isUnselective`, from the items that were read and that the indexable terms matched. */
export function keepsMost(read: number, matched: number): boolean {
  return read === 0 || 2 * matched > read;
}

type Mutable<T> = { -readonly [K in keyof T]: T[K] };

interface Row {
  readonly costs: Mutable<OperationCosts>;
  /** Those of the row's container. */
  readonly keys: ContainerKeys | undefined;
  revision: number;
  /** The missing indexes at `revision`: for a request that read little in vain, or much. */
  advice: [frugal?: readonly string[], wasteful?: readonly string[]];
}

/**
 * A node of the tree in which a request finds its row. The levels are the API, the database, the container,
 * the operation and the shape. Joining these names would cost more than all the rest of a note.
 */
interface Branch {
  readonly children: Map<string, Branch>;
  keys?: ContainerKeys;
  row?: Row;
}

export const SHAPES_MAX = 5000;
export const OTHER_SHAPES = '(other shapes)';
/** The keys of a request with more items than this are not counted. */
export const KEYS_PER_REQUEST_MAX = 100;
const FINDINGS_MAX = 500;
const INDEXES_MAX = 8;

export class CostLedger {
  readonly #tree: Branch = { children: new Map() };
  readonly #rows: Row[] = [];
  #keys = new KeyTally();
  #paths = new PathTally();
  #isPaused = false;
  readonly #refusals = new Map<string, Mutable<Finding>>();
  readonly #decided = new Map<string, Mutable<Finding>>();
  readonly #faults = new Map<string, Mutable<Finding>>();

  /** Calls `describe(true)`, which may plan a query, only once for each shape and revision. */
  note(describe: (isAdvised: boolean) => OperationReport, facts: CostFacts): void {
    if (this.#isPaused) return;
    const report = describe(false);
    const { outcome, keys } = facts;
    const row = this.#findRow(report) ?? this.#addRow(report);
    const { costs } = row;
    const charge = outcome === 'throttled' ? 0 : report.charge;
    costs.requests++;
    costs.requestUnits += charge;
    costs.itemsRead += report.itemsRead ?? 0;
    costs.itemsReturned += report.itemsReturned;
    for (const further of facts.furtherOutcomes ?? [])
      if (further !== undefined) costs[further === 'conflict' ? 'conflicts' : 'throttled']++;
    if (outcome === 'throttled') costs.throttled++;
    else if (outcome === 'conflict') costs.conflicts++;
    else if (report.failed) costs.failed++;
    else if (costs.shape !== OTHER_SHAPES) noteScan(row, report, describe, facts);
    if (row.keys !== undefined && keys.length <= KEYS_PER_REQUEST_MAX)
      for (const key of keys) this.#keys.add(row.keys, key, charge / keys.length);
  }

  /** Counts a request that `--strict` would refuse. */
  noteRefusal(api: CostApi, place: CostPlace | undefined, reason: string): void {
    if (!this.#isPaused) count(this.#refusals, api, place, reason);
  }

  /** Counts a request that one region has decided, and that would race in Azure. */
  noteDecided(api: CostApi, place: CostPlace, reason: string): void {
    if (!this.#isPaused) count(this.#decided, api, place, reason);
  }

  /** Counts a request that an injected fault has struck. */
  noteFault(api: CostApi, place: CostPlace, text: string): void {
    count(this.#faults, api, place, text);
  }

  /** Adds what a write has paid for the index of a top-level property. */
  noteIndexed(place: CostPlace, name: string, requestUnits: number): void {
    if (!this.#isPaused) this.#paths.noteWritten(nameOf(place), name, requestUnits);
  }

  noteSearched(place: CostPlace, name: string): void {
    this.#paths.noteSearched(nameOf(place), name);
  }

  /** The costs so far. With `reset`, the ledger then starts again. */
  take(mode: LedgerMode): RecordedCosts {
    const recorded = {
      operations: this.#rows.map(({ costs }) => ({ ...costs })),
      keys: this.#keys.hottest(),
      refusals: [...this.#refusals.values()].map((finding) => ({ ...finding })),
      decided: [...this.#decided.values()].map((finding) => ({ ...finding })),
      faults: [...this.#faults.values()].map((finding) => ({ ...finding })),
      paths: this.#paths.all(),
    };
    if (mode !== 'read') this.#isPaused = mode === 'pause';
    if (mode === 'reset') {
      this.#paths = new PathTally();
      for (const map of [this.#tree.children, this.#refusals, this.#decided, this.#faults]) map.clear();
      this.#rows.length = 0;
      this.#keys = new KeyTally();
    }
    return recorded;
  }

  #findRow({ api, database, container, operation, shape }: OperationReport): Row | undefined {
    const ofContainer = childOf(childOf(childOf(this.#tree, api), database), container);
    return childOf(childOf(ofContainer, operation), shape)?.row;
  }

  /** Beyond SHAPES_MAX, the new shapes of an API share one row, so that the totals stay right. */
  #addRow(report: OperationReport): Row {
    const api = report.api === 'sql' ? 'nosql' : report.api;
    const isFull = this.#rows.length >= SHAPES_MAX;
    const container = isFull ? '' : cut(nameOf(report), 2 * NAME_LENGTH_MAX);
    const ofApi = grown(this.#tree, report.api);
    const ofContainer = isFull ? ofApi : grown(grown(ofApi, report.database), report.container);
    const leaf = isFull ? ofApi : grown(grown(ofContainer, report.operation), report.shape);
    if (leaf.row !== undefined) return leaf.row;
    if (!isFull) ofContainer.keys ??= this.#keys.open(api, container);
    leaf.row = {
      costs: {
        api,
        container,
        operation: isFull ? '' : cut(report.operation, NAME_LENGTH_MAX),
        shape: isFull ? OTHER_SHAPES : cut(report.shape, SHAPE_LENGTH_MAX),
        requests: 0,
        requestUnits: 0,
        throttled: 0,
        conflicts: 0,
        failed: 0,
        itemsRead: 0,
        itemsReturned: 0,
        scans: 0,
        azureScans: 0,
        indexes: [],
      },
      keys: ofContainer.keys,
      revision: -1,
      advice: [],
    };
    this.#rows.push(leaf.row);
    return leaf.row;
  }
}

function childOf(branch: Branch | undefined, name: string): Branch | undefined {
  return branch?.children.get(name.length > SHAPE_LENGTH_MAX ? name.slice(0, SHAPE_LENGTH_MAX) : name);
}

/** The child of that name, which is added if it is missing. */
function grown(branch: Branch, name: string): Branch {
  const child = childOf(branch, name) ?? { children: new Map() };
  // A copy, because a slice of a string keeps the whole request in memory.
  branch.children.set(structuredClone(name.slice(0, SHAPE_LENGTH_MAX)), child);
  return child;
}

function noteScan(
  row: Row,
  { itemsRead, itemsReturned }: OperationReport,
  describe: (isAdvised: boolean) => OperationReport,
  { revision, isIndexed, isUnselective, scan }: CostFacts,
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
  if (indexes.length === 0 && scan === undefined) return;
  row.costs.scans++;
  if (scan === 'azure') row.costs.azureScans++;
  if (indexes.length > 0 && !isUnselective) row.costs.indexes = indexes;
}

function nameOf({ database, container }: CostPlace): string {
  if (container === '') return '';
  return `${database.slice(0, NAME_LENGTH_MAX)}/${container.slice(0, NAME_LENGTH_MAX)}`;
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
