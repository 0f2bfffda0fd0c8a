/**
 * A standby follows a log that another node writes to PostgreSQL or etcd. That database can show a group of
 * entries before a majority has it, and a failover of the database may then undo the group. So the standby
 * stays one `refresh` behind. `claim` identifies the leader, and `seq` counts its commits.
 */
import type { BlobStore } from '../blob-store.ts';
import type { Batch, Log, Lsn, PartitionNumber } from '../log.ts';
import { LogEngineError, type StreamSnapshot } from './log-engine.ts';
import { StreamView } from './stream-view.ts';

/** A standby's read-only view of the log. It shows only groups that are known to have been acknowledged. */
export class StandbyLog extends StreamView implements Log {
  readonly failed = new Promise<never>(() => undefined);
  readonly append = refuse;
  readonly trim = refuse;
  readonly startAt = refuse;
  readonly drop = refuse;
  #unconfirmed: StreamSnapshot | undefined;
  #isClosed = false;

  /**
   * Advances to the snapshot of the previous call if the same leader has written since. A leader sends a
   * group only after the one before was acknowledged, whereas a failover may still undo the newest group.
   */
  async refresh(): Promise<void> {
    const previous = this.#unconfirmed;
    this.#unconfirmed = await this.engine.snapshot();
    const { claim, seq } = this.#unconfirmed.head;
    if (previous?.head.claim === claim && previous.head.seq < seq) this.adopt(previous);
  }

  atomically<T>(work: () => T): T {
    return work();
  }

  onDurable(): () => void {
    return () => undefined;
  }

  /** The leader's blobs whose names end with `suffix`. Removing one has no effect. */
  blobs(suffix: string): BlobStore | undefined {
    const blobs = this.engine.blobs?.('standby');
    if (blobs === undefined) return undefined;
    return {
      size: (name) => blobs.size(name),
      read: (name, offset, length) => blobs.read(name, offset, length),
      write: refuse,
      sync: refuse,
      rename: refuse,
      list: async () => (await blobs.list()).filter((name) => name.endsWith(suffix)),
      remove: async () => undefined,
    };
  }

  /** Later reads fail. */
  async close(): Promise<void> {
    this.#isClosed = true;
  }

  /** A standby reads every entry twice: for its items, and for the change index. */
  protected override async fetch(
    partition: PartitionNumber,
    fromLsn: Lsn,
    bytesMax: number,
  ): Promise<Batch[]> {
    if (this.#isClosed) throw new LogEngineError('the standby has stopped');
    const confirmed = this.tail(partition);
    const batches = await super.fetch(partition, fromLsn, bytesMax);
    const [cached] = this.recent.from(partition, fromLsn);
    if (cached === undefined)
      for (const batch of batches) if (batch.lastLsn <= confirmed) this.recent.add(batch);
    return batches;
  }
}

function refuse(): Promise<never> {
  return Promise.reject(new LogEngineError('a standby does not write to the log'));
}
