/**
 * After a forced failover at Strong, the lost write region may have writes that were never acknowledged. The
 * new write region records which of them it has, before it writes. The rest are *fenced*: cancelled in every
 * region, also if they arrive later. Each such failover raises the account's fence *generation*.
 */
import { type Directory, isInShard, mustTakeOver, type RangePosition } from '../account/index.ts';
import { type Origin, VersionVector } from '../causality/index.ts';
import { servingPartition } from '../engine/index.ts';
import { DatabaseError } from '../errors/index.ts';
import type { PartitionHost } from '../partition/index.ts';
import { type Runtime, sleep } from '../runtime/index.ts';

const RETRY_MS = 20;

export interface TakeoverOptions {
  readonly runtime: Runtime;
  readonly directory: Pick<Directory, 'state' | 'execute'>;
  readonly origin: Origin;
  readonly host: PartitionHost;
  /** Whether the region is open and has every acknowledged write. */
  readonly isAdmitted: () => boolean;
  readonly onFailed: (reason: unknown) => void;
}

/**
 * A region's part in fencing (decision 073): as the new write region it records its position in the
 * directory, and in any role it rolls back the fenced writes that it had applied.
 */
export class Takeover {
  readonly #options: TakeoverOptions;
  /** The generation of fences that all open partitions respect. */
  #generation = 0;
  #running: Promise<void> | undefined;
  #isStopped = false;

  constructor(options: TakeoverOptions) {
    this.#options = options;
  }

  /** Whether an item may still show a fenced write. */
  get isRollingBack(): boolean {
    return this.#generation < this.#options.directory.state.fencing.generation;
  }

  /** Whether fencing allows the region to write. */
  get allowsWrites(): boolean {
    return !this.isRollingBack && !mustTakeOver(this.#options.directory.state, this.#options.origin);
  }

  /**
   * Starts any pending rollback or takeover, and resolves when it is done; undefined if there is none. Never
   * rejects.
   */
  advance(): Promise<void> | undefined {
    if (this.#running === undefined && this.#isDue) {
      this.#running = this.#step()
        .catch((error: unknown) => {
          if (!this.#isStopped) this.#options.onFailed(error);
          this.stop();
        })
        .then(() => {
          this.#running = undefined;
          return this.advance();
        });
    }
    return this.#running;
  }

  stop(): void {
    this.#isStopped = true;
  }

  get #isDue(): boolean {
    if (this.#isStopped || this.allowsWrites) return false;
    const { directory, isAdmitted } = this.#options;
    return this.isRollingBack || (directory.state.handover === null && isAdmitted());
  }

  async #step(): Promise<void> {
    const { runtime, directory, host } = this.#options;
    if (this.isRollingBack) {
      const { generation } = directory.state.fencing;
      await host.rollBack();
      this.#generation = generation;
    } else if (!(await this.#recordPosition())) await sleep(runtime, RETRY_MS);
  }

  /** False when it has to be tried again. */
  async #recordPosition(): Promise<boolean> {
    const { directory, origin } = this.#options;
    const positions = this.#positions();
    if (positions === undefined) return false;
    try {
      await directory.execute({ kind: 'takeOver', origin, epoch: directory.state.epoch, positions });
      return true;
    } catch (error) {
      if (error instanceof DatabaseError) return false;
      throw error;
    }
  }

  /** Undefined while a partition is not open, or a write of this region is not durable yet. */
  #positions(): RangePosition[] | undefined {
    const { directory, host, origin } = this.#options;
    const positions: RangePosition[] = [];
    const records = Object.values(directory.state.containers).flatMap((container) =>
      container.partitions.filter((record) => isInShard(directory.state, container, record)),
    );
    for (const record of records) {
      const partition = servingPartition(host, record);
      if (partition === undefined) return undefined;
      const { family, vector, applied } = partition;
      if (applied.vector.get(origin) > vector.get(origin)) return undefined;
      // A trimmed write cannot be rolled back. It was committed, or acknowledged at a weaker level.
      const spared = new VersionVector([
        ...vector.entries(),
        ...(record.trims ?? []).flatMap(({ base }) => base),
      ]);
      positions.push({ family, range: record.range, vector: [...spared.entries()] });
    }
    return positions;
  }
}
