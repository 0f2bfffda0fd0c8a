/**
 * Merging two neighbouring ranges moves no data: clients just see their partitions as one range. But some
 * clients then fold two session tokens into one, so every region must first have all writes that such a token
 * can name. The regions establish that in rounds of reports to the account directory.
 */
import {
  type ContainerRecord,
  type Directory,
  dueReport,
  type MergeRecord,
  RareContainers,
  rangeById,
} from '../../account/index.ts';
import type { Origin, VersionVector } from '../../causality/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { PartitionNumber } from '../../log/index.ts';

export interface MergesOptions {
  readonly directory: Pick<Directory, 'state' | 'execute'>;
  readonly origin: Origin;
  /** A partition's durable writes here; undefined if it is not open, or its parent is still serving. */
  readonly vectorOf: (partition: PartitionNumber) => VersionVector | undefined;
}

/**
 * A region's part in merges of ranges: sends its report in each round of a merge; see
 * account/commands/merges.ts.
 */
export class Merges {
  readonly #options: MergesOptions;
  /** The merges for which a report is in flight. */
  readonly #reporting = new Set<string>();
  readonly #merging = new RareContainers(({ merges = [] }) => merges.length > 0);
  #isStopped = false;

  constructor(options: MergesOptions) {
    this.#options = options;
  }

  stop(): void {
    this.#isStopped = true;
  }

  /**
   * Sends the reports that are due. Call it when the account changes, and periodically to notice new writes.
   */
  async look(): Promise<void> {
    const reports: Promise<void>[] = [];
    for (const { rid, merges = [] } of this.#merging.of(this.#options.directory.state))
      reports.push(...merges.map(({ id }) => this.#report(rid, id)));
    await Promise.all(reports);
  }

  /** Reports until nothing is due: this region's own report may begin the next round. */
  async #report(containerRid: string, mergeId: string): Promise<void> {
    const { directory, origin } = this.#options;
    const name = `${containerRid} ${mergeId}`;
    if (this.#reporting.has(name)) return;
    this.#reporting.add(name);
    try {
      while (!this.#isStopped) {
        const { containers, epoch } = directory.state;
        const container = containers[containerRid];
        const merge = container?.merges?.find(({ id }) => id === mergeId);
        const positions = container && merge && this.#positionsIn(container, merge);
        const report = merge && positions && dueReport(merge, { epoch, origin, positions });
        if (report === undefined) return;
        await directory.execute({ kind: 'reportMerge', containerRid, ...report });
      }
    } catch (error) {
      // The account has changed, or the outcome is unknown. The next call checks again.
      if (!(error instanceof DatabaseError)) throw error;
    } finally {
      this.#reporting.delete(name);
    }
  }

  /** Undefined unless all partitions of both ranges are open. */
  #positionsIn(container: ContainerRecord, { parents }: MergeRecord) {
    const positions: Record<string, [Origin, number][]> = {};
    for (const { id, number } of parents.flatMap((parent) => rangeById(container, parent).partitions)) {
      const vector = this.#options.vectorOf(number);
      if (vector === undefined) return undefined;
      positions[id] = [...vector.entries()];
    }
    return positions;
  }
}
