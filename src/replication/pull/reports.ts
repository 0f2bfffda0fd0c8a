import { type Origin, VersionVector } from '../../causality/index.ts';
import type { PartitionNumber } from '../../log/index.ts';

/** This region's lag behind another region's own writes in one partition, as far as it knows of them. */
export interface Lag {
  readonly operations: number;
  /** How long this region has known of the oldest missing write. */
  readonly ms: number;
}

interface Mark {
  readonly n: number;
  readonly atMs: number;
}

/** More marks would only make the age of a large backlog finer. */
const MARKS_MAX = 32;

/**
 * The writes that each other region is known to have durably applied, per partition: this region's rows of
 * the matrix clock (Wuu and Bernstein). A row only grows, so a report may be repeated, late or relayed. A row
 * is valid in one membership epoch, but it stays true that its region once held those writes (see `known`).
 */
export class Reports {
  readonly #rows = new Map<PartitionNumber, Map<Origin, VersionVector>>();
  /** Rows that `retain` has invalidated, kept for `known`. */
  readonly #past = new Map<PartitionNumber, Map<Origin, VersionVector>>();
  /** When this region learned of other regions' writes that it may not have yet, oldest first. */
  readonly #marks = new Map<PartitionNumber, Map<Origin, Mark[]>>();

  /** Learns that `origin` has applied at least `vector`. False when that is nothing new. */
  learn(partition: PartitionNumber, origin: Origin, vector: VersionVector, nowMs: number): boolean {
    const rows = of(this.#rows, partition);
    const known = rows.get(origin);
    if (known?.coversAll(vector)) return false;
    if (known === undefined) rows.set(origin, vector.clone());
    else known.join(vector);
    this.hear(partition, { origin, n: vector.get(origin) }, nowMs);
    return true;
  }

  /** Learns that the n-th write of `origin` exists. */
  hear(partition: PartitionNumber, { origin, n }: { origin: Origin; n: number }, nowMs: number): void {
    if (n === 0) return;
    const marks = listOf(of(this.#marks, partition), origin);
    if (n <= (marks.at(-1)?.n ?? 0)) return;
    if (marks.length >= MARKS_MAX) marks.pop();
    marks.push({ n, atMs: nowMs });
  }

  rows(partition: PartitionNumber): ReadonlyMap<Origin, VersionVector> {
    return this.#rows.get(partition) ?? NO_ROWS;
  }

  /** The writes that `origin` has ever reported. If it now has fewer, its disk is an older copy. */
  known(partition: PartitionNumber, origin: Origin): VersionVector {
    const known = this.#past.get(partition)?.get(origin)?.clone() ?? new VersionVector();
    const row = this.#rows.get(partition)?.get(origin);
    if (row !== undefined) known.join(row);
    return known;
  }

  /** Like `known` for the writes of `writer` alone, without a copy: it is called for each write. */
  knownCount(partition: PartitionNumber, origin: Origin, writer: Origin): number {
    const past = this.#past.get(partition)?.get(origin)?.get(writer) ?? 0;
    return Math.max(past, this.#rows.get(partition)?.get(origin)?.get(writer) ?? 0);
  }

  /** `applied` is this region's vector of the partition. */
  lag(partition: PartitionNumber, origin: Origin, applied: VersionVector, nowMs: number): Lag {
    const marks = this.#marks.get(partition)?.get(origin);
    const own = applied.get(origin);
    // Marks of writes that this region has are no longer needed.
    while (marks?.[0] !== undefined && marks[0].n <= own) marks.shift();
    const oldest = marks?.[0];
    const newest = marks?.at(-1);
    if (oldest === undefined || newest === undefined) return { operations: 0, ms: 0 };
    return { operations: newest.n - own, ms: nowMs - oldest.atMs };
  }

  /** Copies the parent's rows to a split child, whose log contains all of the parent's. */
  inherit(partition: PartitionNumber, parent: PartitionNumber): void {
    const clone = (vector: VersionVector) => vector.clone();
    copyRows(this.#rows, { partition, parent }, clone);
    copyRows(this.#past, { partition, parent }, clone);
    copyRows(this.#marks, { partition, parent }, (marks) => [...marks]);
  }

  forget(partition: PartitionNumber): void {
    this.#rows.delete(partition);
    this.#past.delete(partition);
    this.#marks.delete(partition);
  }

  /** Invalidates the rows of all origins except these. */
  retain(origins: ReadonlySet<Origin>): void {
    for (const [partition, rows] of this.#rows) {
      for (const [origin, row] of rows) {
        if (origins.has(origin)) continue;
        rows.delete(origin);
        const past = of(this.#past, partition);
        const before = past.get(origin);
        if (before === undefined) past.set(origin, row);
        else before.join(row);
      }
    }
    dropRows(this.#marks, (origin) => !origins.has(origin));
  }

  /** Forgets the past rows of retired origins, whose disks will never be checked again. */
  bury(retired: Iterable<Origin>): void {
    const origins = new Set(retired);
    dropRows(this.#past, (origin) => origins.has(origin));
  }
}

const NO_ROWS: ReadonlyMap<Origin, VersionVector> = new Map();

function of<V>(table: Map<PartitionNumber, Map<Origin, V>>, partition: PartitionNumber): Map<Origin, V> {
  let rows = table.get(partition);
  if (rows === undefined) {
    rows = new Map();
    table.set(partition, rows);
  }
  return rows;
}

function copyRows<V>(
  table: Map<PartitionNumber, Map<Origin, V>>,
  { partition, parent }: { readonly partition: PartitionNumber; readonly parent: PartitionNumber },
  copy: (value: V) => V,
): void {
  const rows = table.get(parent);
  if (rows === undefined) return;
  table.set(partition, new Map([...rows].map(([origin, value]) => [origin, copy(value)])));
}

function dropRows<V>(
  table: ReadonlyMap<PartitionNumber, Map<Origin, V>>,
  isOver: (origin: Origin) => boolean,
): void {
  for (const rows of table.values()) {
    for (const origin of rows.keys()) if (isOver(origin)) rows.delete(origin);
  }
}

function listOf(lists: Map<Origin, Mark[]>, origin: Origin): Mark[] {
  let list = lists.get(origin);
  if (list === undefined) {
    list = [];
    lists.set(origin, list);
  }
  return list;
}
