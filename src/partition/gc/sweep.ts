/**
 * Carries out the deletions of logical partitions in the background. One region logs the deletes. Each
 * region checks that no item is left, and forgets the deletion once no failover can undo those deletes.
 *
 * A deletion first only hides its items. A *deletion pass* goes through them in key order. A region that has
 * not heard of the deletion may still write such items, so a last pass runs once the deletion is *stable*:
 * applied in every region.
 */
import type { Origin, VersionVector } from '../../causality/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { Store } from '../../store/index.ts';
import { type ItemKey, itemKey } from '../codec/item-key.ts';
import type { FlushablePartition } from '../partition-interfaces.ts';
import { scanKeys } from '../read/key-scan.ts';
import type { RunningDeletion, SweepPass } from '../state/key-deletions.ts';

const DELETES_IN_ENTRY = 200;
/** A round visits at most this many batches of one deletion, so that other partitions are served too. */
const BATCHES_MAX = 250;

export interface SweepOptions {
  readonly store: Store;
  /** What every region is known to have applied. */
  readonly stable: VersionVector;
  /** Whether this region logs the deletes for a deletion that the origin began. */
  readonly isOurs: (origin: Origin) => boolean;
  /** Yields to the event loop. */
  readonly turn: () => Promise<void>;
  /** Resolves when the flush backlog has room for background work; undefined if it has room now. */
  readonly backpressure: () => Promise<void> | undefined;
}

/** Runs one round over the partition's deletions. */
export async function sweepDeletions(partition: FlushablePartition, options: SweepOptions): Promise<void> {
  const { deletions, applied } = partition;
  try {
    for (const deletion of deletions.all) {
      const isStable = options.stable.covers(deletion.record.dot);
      if (deletions.isCancelled(deletion)) {
        if (isStable) deletions.finish(deletion);
        continue;
      }
      const pass = passOf(deletion, isStable, applied.fenceGeneration);
      if (pass.endedAt === undefined) await advance(partition, deletion, pass, options);
      else if (pass.isFinal && options.stable.coversAll(pass.endedAt)) deletions.finish(deletion);
    }
  } catch (error) {
    // The partition has ended, or the region may not write now. A later round or a split child continues.
    if (!(error instanceof DatabaseError) && !partition.isEnded) throw error;
  }
}

function passOf(deletion: RunningDeletion, isStable: boolean, fenceGeneration: number): SweepPass {
  const { pass, record } = deletion;
  const needsFinalPass = pass?.endedAt !== undefined && !pass.isFinal && isStable;
  if (pass?.fenceGeneration === fenceGeneration && !needsFinalPass) return pass;
  deletion.pass = { from: itemKey(record.epk, ''), isFinal: isStable, fenceGeneration };
  return deletion.pass;
}

/** Continues a pass. A region that logs no deletes stops at the first item that is left. */
async function advance(
  partition: FlushablePartition,
  { record }: RunningDeletion,
  pass: SweepPass,
  { store, isOurs, turn, backpressure }: SweepOptions,
): Promise<void> {
  // '0' is the character after the slash.
  const scan = {
    ranges: [{ from: pass.from, to: `${record.epk}0` }],
    reverse: false,
    batchSize: DELETES_IN_ENTRY,
  };
  let batches = 0;
  for await (const rows of scanKeys(partition, store, scan)) {
    for (let from = 0; from < rows.length; from += DELETES_IN_ENTRY) {
      await backpressure();
      if (partition.applied.isUnfinished) await partition.applied.unfinished;
      const keys = rows.slice(from, from + DELETES_IN_ENTRY).map(({ key }) => key);
      if (isOurs(record.dot.origin)) await deleteHidden(partition, keys);
      else if (keys.some((key) => partition.deletions.hides(partition.lookup(key)))) return;
      pass.from = keys.at(-1) as ItemKey;
      await turn();
      if (++batches === BATCHES_MAX) return;
    }
  }
  pass.endedAt = partition.applied.vector.clone();
}

async function deleteHidden(partition: FlushablePartition, keys: readonly ItemKey[]): Promise<void> {
  try {
    await partition.writes.deleteHidden(keys);
  } catch (error) {
    // A delete carries its item's conflicts, which may be large.
    const isTooLarge = error instanceof DatabaseError && error.code === 'RequestEntityTooLarge';
    if (!isTooLarge || keys.length === 1) throw error;
    for (const key of keys) await partition.writes.deleteHidden([key]);
  }
}
