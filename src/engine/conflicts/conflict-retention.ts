/**
 * Discards the losing versions of last-writer-wins containers after their `loserRetentionSeconds`.
 *
 * Retention counts from when the hub finds a conflict, not from the write: otherwise the losers of a long
 * network partition would be discarded as soon as it heals.
 */
import type { ContainerRecord } from '../../account/index.ts';
import { sameDot } from '../../causality/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import {
  conflictsIn,
  epkOf,
  isHiddenOlderItem,
  type OpenConflict,
  openConflicts,
  type PartitionWriter,
} from '../../partition/index.ts';
import type { Cancel } from '../../runtime/index.ts';
import type { ConflictHubOptions } from './conflict-hub.ts';

const SWEEP_MS = 10_000;

type Options = Pick<ConflictHubOptions, 'runtime' | 'directory' | 'host' | 'decidesConflicts' | 'onFailed'>;

export class ConflictRetention {
  readonly #options: Options;
  /** The monotonic time at which each open conflict expires. */
  #deadlines = new Map<string, number>();
  #cancel: Cancel | undefined;
  #isStopped = false;

  constructor(options: Options) {
    this.#options = options;
  }

  /** Starts the sweeps with the first container that needs them. */
  watch({ definition }: ContainerRecord): void {
    if (definition.conflictResolutionPolicy.loserRetentionSeconds === undefined) return;
    if (this.#cancel === undefined) this.#schedule();
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancel?.();
  }

  #schedule(): void {
    if (this.#isStopped) return;
    this.#cancel = this.#options.runtime.after(SWEEP_MS, () => void this.#sweep());
  }

  async #sweep(): Promise<void> {
    try {
      for (const [partition, { key, loser }] of this.#findExpired()) {
        await this.#options.host.backpressure();
        if (!this.#mayWrite(partition)) continue;
        if (!conflictsIn(partition, key).some(({ dot }) => sameDot(dot, loser.dot))) continue;
        const transaction = partition.writes.begin(epkOf(key));
        transaction.settle(key, [loser.dot]);
        await transaction.commit();
      }
    } catch (error) {
      // A DatabaseError means that the region cannot write now; the next sweep retries.
      if (!(error instanceof DatabaseError) && !this.#isStopped) this.#options.onFailed(error);
    }
    this.#schedule();
  }

  #mayWrite(partition: PartitionWriter): boolean {
    const { host, decidesConflicts } = this.#options;
    const isOpen = !this.#isStopped && host.get(partition.number) === partition && !partition.isEnded;
    return isOpen && decidesConflicts(partition);
  }

  #findExpired(): [PartitionWriter, OpenConflict][] {
    const { runtime, directory, host } = this.#options;
    const nowMs = runtime.monotonicMs();
    const known = this.#deadlines;
    this.#deadlines = new Map();
    const expired: [PartitionWriter, OpenConflict][] = [];
    for (const { rid, definition, partitions } of Object.values(directory.state.containers)) {
      const seconds = definition.conflictResolutionPolicy.loserRetentionSeconds;
      if (seconds === undefined) continue;
      for (const partition of partitions.flatMap(({ number }) => host.get(number) ?? [])) {
        for (const conflict of openConflicts(partition).conflicts) {
          if (isHiddenOlderItem(partition, conflict)) continue;
          const name = `${rid} ${conflict.loser.dot.origin} ${conflict.loser.dot.n} ${conflict.key}`;
          const deadlineMs = known.get(name) ?? nowMs + seconds * 1000;
          this.#deadlines.set(name, deadlineMs);
          if (deadlineMs <= nowMs) expired.push([partition, conflict]);
        }
      }
    }
    return expired;
  }
}
