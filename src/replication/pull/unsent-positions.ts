/**
 * The positions that have advanced since a source last told one puller of them: the *position rows* (version
 * vectors) of this region and of those whose writes it relays, and the commit points.
 */
import type { Origin, VersionVector } from '../../causality/index.ts';
import type { PartitionNumber } from '../../log/index.ts';
import type { PartitionTable } from '../../partition/index.ts';
import type { PositionRow, RelayedRow } from '../transport/wire.ts';
import { RelayedSteps, type Step } from './relayed-steps.ts';

export interface PositionSources {
  readonly self: { readonly origin: Origin };
  readonly table: PartitionTable;
  /** The partition's commit point; undefined if commits are not tracked. */
  readonly committedOf: (partition: PartitionNumber) => VersionVector | undefined;
  /** Position of another region, if known. */
  readonly rowOf: (partition: PartitionNumber, origin: Origin) => VersionVector | undefined;
}

export class UnsentPositions {
  readonly #sources: PositionSources;
  readonly #rows = new Set<PartitionNumber>();
  readonly #steps = new RelayedSteps();
  readonly #commits = new Set<PartitionNumber>();

  constructor(sources: PositionSources) {
    this.#sources = sources;
  }

  noteRows(partition: PartitionNumber): void {
    this.#rows.add(partition);
  }

  /** Records that another region has advanced. */
  noteStep(partition: PartitionNumber, origin: Origin, step: Step): void {
    this.#rows.add(partition);
    this.#steps.note(partition, origin, step);
  }

  noteCommit(partition: PartitionNumber): void {
    this.#commits.add(partition);
  }

  forget(partition: PartitionNumber): void {
    this.#rows.delete(partition);
    this.#commits.delete(partition);
  }

  get hasCommits(): boolean {
    return this.#commits.size > 0;
  }

  takeCommits(): PositionRow[] {
    const rows: PositionRow[] = [];
    for (const partition of this.#commits) {
      const vector = this.#sources.committedOf(partition);
      if (vector !== undefined) rows.push({ partition, vector });
    }
    this.#commits.clear();
    return rows;
  }

  /** The changed rows of these origins. */
  takeRows(origins: ReadonlySet<Origin>, nowMs: number): RelayedRow[] {
    const { table, self, rowOf } = this.#sources;
    const rows: RelayedRow[] = [];
    for (const partition of this.#rows) {
      for (const origin of origins) {
        const vector = origin === self.origin ? table.get(partition)?.vector : rowOf(partition, origin);
        if (vector === undefined) continue;
        const steps = this.#steps.rows(partition, origin, nowMs);
        rows.push(...steps);
        if (steps.at(-1)?.vector.coversAll(vector) !== true)
          rows.push({ partition, origin, vector, ageMs: 0 });
      }
    }
    this.#steps.clear();
    this.#rows.clear();
    return rows;
  }
}
