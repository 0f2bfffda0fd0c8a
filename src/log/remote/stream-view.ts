/**
 * Reads a log that is stored in PostgreSQL or etcd (the *engine*), as *batches* of consecutive entries. Each
 * partition's first and last LSN (*log head* and *log tail*) and the newest batches are kept in memory.
 */
import { checkRead } from '../argument-checks.ts';
import { type Batch, LogDamagedError, type Lsn, type PartitionNumber } from '../log.ts';
import { PartitionTable } from '../partition-table.ts';
import { entriesOf, verifyBatch } from './batch.ts';
import type { LogEngine, StreamSnapshot } from './log-engine.ts';
import { RecentBatches } from './recent-batches.ts';

/** The reading half of a remote log, shared by the leader and its standbys. */
export class StreamView {
  protected readonly engine: LogEngine;
  protected readonly table = new PartitionTable();
  protected readonly recent = new RecentBatches();

  constructor(engine: LogEngine) {
    this.engine = engine;
  }

  /** Sets how much memory the newest entries may take, in place of 16 MiB. */
  limitRecent(bytesMax: () => number): void {
    this.recent.bytesMax = bytesMax;
  }

  tail(partition: PartitionNumber): Lsn {
    return this.table.get(partition)?.tail ?? 0;
  }

  head(partition: PartitionNumber): Lsn {
    return this.table.get(partition)?.head ?? 1;
  }

  partitions(): PartitionNumber[] {
    return this.table.durable();
  }

  async read(partition: PartitionNumber, fromLsn: Lsn, bytesMax: number): Promise<Uint8Array[]> {
    const state = this.table.get(partition);
    checkRead(state, fromLsn);
    const tail = this.tail(partition);
    if (fromLsn > tail) return [];
    const cached = entriesOf(this.recent.from(partition, fromLsn), fromLsn, tail, bytesMax);
    if (cached.length > 0) return cached;
    const batches = await this.fetch(partition, fromLsn, bytesMax);
    // A trim may have overtaken the read.
    checkRead(state, fromLsn);
    const entries = entriesOf(batches, fromLsn, tail, bytesMax);
    if (entries.length === 0) throw new LogDamagedError(`partition ${partition} lacks entry ${fromLsn}`);
    return entries;
  }

  protected async fetch(partition: PartitionNumber, fromLsn: Lsn, bytesMax: number): Promise<Batch[]> {
    const batches = await this.engine.read(partition, fromLsn, bytesMax);
    for (const batch of batches) verifyBatch(batch);
    return batches;
  }

  /** Moves heads and tails to those of a snapshot that is known to have a quorum. */
  protected adopt({ extents }: StreamSnapshot): void {
    for (const { partition, head, lastLsn, isDropped } of extents) {
      if (isDropped) {
        this.table.drop(partition);
        continue;
      }
      const state = this.table.obtain(partition);
      state.head = head;
      state.tail = Math.max(lastLsn, head - 1);
      state.acceptedTail = state.tail;
    }
  }
}
