/**
 * Bulk writes: independent writes to the items of one partition, each with its own result.
 *
 * The request passes the engine's layers once, and up to 16 writes share a log entry, called a *write block*.
 * A block takes one turn of the event loop, here and in every replica. The next block starts without waiting
 * for the disk, so that the blocks share their syncs.
 *
 * Each write gets the result that it would get alone. Where a block cannot promise that, as for an invalid
 * item or after a split, the write is *deferred*: it has no effect, and the caller sends it alone.
 */

import { type Directory, mayShareEntries } from '../../account/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import { itemKey, JointCommit } from '../../partition/index.ts';
import { effectiveKeyOf, partitionFor } from '../catalog/container-handle.ts';
import type { Containers } from '../catalog/containers.ts';
import { throughSplits } from '../catalog/region-partitions.ts';
import { headOf } from '../consistency/request-gate.ts';
import type { BulkRequest, BulkResult, BulkWrite, BulkWriteResult } from '../messages.ts';
import { refusalCharge, roundCharge } from '../requests/charge.ts';
import { prepareOperation, successOf } from './batch-operation.ts';
import type { ItemLocation } from './item-decision.ts';
import type { ItemOperations } from './item-operations.ts';
import { isByRid } from './item-rid.ts';
import { ResponseBudget } from './response-budget.ts';

const BLOCK_WRITES = 16;
/** A block ends with the write that takes the items that it has read and written past this size. */
const BLOCK_BYTES = 32 << 10;

interface BulkOptions {
  readonly directory: Directory;
  readonly containers: Containers;
  readonly items: ItemOperations;
}

/** A block that is being filled. */
interface Block {
  readonly joint: JointCommit;
  readonly results: BulkWriteResult[];
  bytes: number;
}

/** See `Items.bulk`. */
export function runBulk(options: BulkOptions, request: BulkRequest): Promise<BulkResult> {
  return throughSplits(async () => {
    const { items } = options;
    const handle = items.owner(request.path, request);
    const epk = effectiveKeyOf(handle, request.partitionKey);
    const place = await items.openForWrite(handle, partitionFor(handle, epk), itemKey(epk, ''), request);
    return new BulkRun(options, request, place).run();
  });
}

class BulkRun {
  readonly #options: BulkOptions;
  readonly #request: BulkRequest;
  readonly #place: ItemLocation;
  readonly #room = new ResponseBudget();
  /** The results of the leading writes, whose blocks the partition has applied. */
  readonly #results: BulkWriteResult[] = [];
  readonly #commits: Promise<void>[] = [];

  constructor(options: BulkOptions, request: BulkRequest, place: ItemLocation) {
    this.#options = options;
    this.#request = request;
    this.#place = place;
  }

  async run(): Promise<BulkResult> {
    try {
      await this.#applyBlocks();
    } catch (error) {
      // The partition has refused a block. The remaining writes are deferred, and meet that refusal alone.
      if (!(error instanceof DatabaseError)) throw error;
    }
    await Promise.all(this.#commits);
    const { handle, record, partition } = this.#place;
    const results = this.#request.writes.map((_, at) => this.#results[at] ?? 'deferred');
    const charge = roundCharge(results.reduce((sum, result) => sum + chargeOf(result), 0));
    return { ...headOf(this.#options.directory.state, handle, record, partition, charge), results };
  }

  async #applyBlocks(): Promise<void> {
    const { items, containers } = this.#options;
    const { handle, record, partition, key } = this.#place;
    const turn = items.yieldingWrites.begin(this.#request.requestedAtMs);
    for (let hasMore = true; hasMore;) {
      await turn();
      if (this.#results.length > 0) await items.openForWrite(handle, record, key, this.#request);
      if (partition.applied.isUnfinished) await partition.applied.unfinished;
      containers.requireOpen(handle, record, partition);
      const { lsn } = partition.applied;
      const block: Block = { joint: new JointCommit(this.#request.decision), results: [], bytes: 0 };
      hasMore = this.#fill(block);
      const commit = partition.history.log.atomically(
        () => block.joint.commit(),
        () => hasMore,
      );
      // Without a new entry, either every write has failed, or the commit rejects with a refusal.
      if (partition.applied.lsn === lsn) await commit;
      // `run` reports a failed append, after the last block.
      commit.catch(() => undefined);
      this.#commits.push(commit);
      this.#results.push(...block.results);
    }
  }

  /** Returns whether another block follows. */
  #fill(block: Block): boolean {
    const { writes, stopsAtFailure } = this.#request;
    const writesMax = mayShareEntries(this.#options.directory.state) ? BLOCK_WRITES : 1;
    // A conflict's rid names its entry, and Python's client deletes a conflict by rid and partition key.
    const keys = this.#place.handle.keepsConflicts && new Set<string>();
    // Each write to an item makes a version of its own.
    const items = new Set<string>();
    for (const write of writes.slice(this.#results.length)) {
      const item = stopsAtFailure && JSON.stringify([write.partitionKey, write.id]);
      if (item && items.add(item).size === block.results.length) return true;
      if (block.results.length === writesMax || block.bytes > BLOCK_BYTES) return true;
      if (keys?.add(JSON.stringify(write.partitionKey)).size === block.results.length) return true;
      const result = this.#write(block, write);
      block.results.push(result);
      if (stopsAtFailure && (result === 'deferred' || 'error' in result)) break;
    }
    return false;
  }

  #write(block: Block, write: BulkWrite): BulkWriteResult {
    const { handle, record, partition } = this.#place;
    const { partitionKey } = write;
    const prepared = prepareOperation({ handle, partitionKey, items: this.#options.items }, write);
    if (prepared.kind !== 'write') return 'deferred';
    if (isByRid(handle, { path: this.#request.path, partitionKey, id: prepared.id })) return 'deferred';
    const epk = effectiveKeyOf(handle, partitionKey);
    if (partitionFor(handle, epk) !== record) return 'deferred';
    const transaction = block.joint.join(partition, epk, record.range);
    const key = itemKey(epk, prepared.id);
    const visible = transaction.get(key);
    const oldBytes = visible?.body.length ?? 0;
    block.bytes += oldBytes + ('body' in write ? write.body.length : 0);
    try {
      const step = prepared.patch?.steps(visible).next();
      // A block cannot yield.
      if (step?.done === false) return 'deferred';
      const decision = step?.value ?? prepared.decide(visible);
      const success = successOf(handle, decision, visible, transaction.write(key, decision.intent));
      return write.kind === 'patch' ? this.#room.forPatch(success) : success;
    } catch (error) {
      if (error instanceof DatabaseError) return { error };
      throw error;
    }
  }
}

function chargeOf(result: BulkWriteResult): number {
  if (result === 'deferred') return 0;
  return 'error' in result ? refusalCharge(result.error) : result.charge;
}
