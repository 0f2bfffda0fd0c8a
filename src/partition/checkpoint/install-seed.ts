/**
 * A *seed* is a checkpoint copied from another region, whose log no longer has the entries that this region
 * lacks. It replaces the partition's log. The region keeps writing while it copies the seed, so the log may
 * have entries that the seed lacks. They are saved in a `carry` blob first, and appended again after the
 * seed.
 */
import { assert, ByteReader, ByteWriter } from '../../base/index.ts';
import {
  BlobDamagedError,
  type BlobStore,
  BlobWriter,
  LogDamagedError,
  readBlocks,
} from '../../log/index.ts';
import { peekEntry } from '../codec/entry.ts';
import { START } from '../codec/record.ts';
import { type CheckpointCatalog, renamedCheckpoint } from '../history/checkpoint-catalog.ts';
import type { Checkpoint } from '../history/checkpoint-file.ts';
import type { PartitionHistory } from '../history/partition-history.ts';
import type { PartitionLog } from '../history/partition-log.ts';

/**
 * Installs a seed of `log`, which is the partition's own or an ancestor's, or deletes a seed that does not
 * fit. `isIntact` reads the whole seed, and discards a damaged one. Repeatable after a crash.
 */
export async function installSeed(
  seed: Checkpoint,
  log: PartitionLog,
  history: PartitionHistory,
  catalog: CheckpointCatalog,
  isIntact: (seed: Checkpoint) => Promise<boolean>,
): Promise<void> {
  const { blobs } = catalog;
  const { lsn } = seed.position;
  // An ancestor's log must keep its length, because the LSNs of its descendants depend on it.
  const isAhead = log.lineage.length === history.log.lineage.length && lsn > log.tail();
  if (isAhead && (await saveCarry(seed, history, blobs)) && (await isIntact(seed))) await log.startAt(lsn);
  const isInstalled = log.head() === lsn + 1;
  if (isInstalled) await appendCarry(seed, log, blobs);
  await blobs.remove(carryName(seed));
  await (isInstalled ? catalog.publish(seed.name) : catalog.remove(seed));
}

function carryName(seed: Checkpoint): string {
  return renamedCheckpoint(seed.name, { stage: 'carry' });
}

/** False if the seed lacks a write that cannot be carried: a trimmed one, or one from an outdated disk. */
async function saveCarry(seed: Checkpoint, history: PartitionHistory, blobs: BlobStore): Promise<boolean> {
  const { log } = history;
  const { vector } = seed.position;
  const covered = history.checkpoints().findLast(({ position }) => vector.coversAll(position.vector));
  const start = covered?.position ?? START;
  if (start.lsn < log.head() - 1) return false;
  const carry = new BlobWriter(blobs, carryName(seed));
  for await (const entries of log.scan(start.lsn + 1, log.tail())) {
    const block = new ByteWriter(4096);
    for (const entry of entries) {
      const { dot, context } = peekEntry(entry);
      if (vector.covers(dot)) continue;
      if (!context.coversAll(seed.horizon)) return false;
      block.bytes(entry);
    }
    if (block.length > 0) await carry.appendBlock(block.take());
  }
  if (carry.size > 0) await carry.sync();
  return true;
}

async function appendCarry(seed: Checkpoint, log: PartitionLog, blobs: BlobStore): Promise<void> {
  const name = carryName(seed);
  let { lsn } = seed.position;
  log.settle();
  try {
    for await (const block of readBlocks(blobs, name, await blobs.size(name))) {
      const entries: Uint8Array[] = [];
      for (const reader = new ByteReader(block); reader.remaining > 0;) entries.push(reader.bytes());
      if (log.tail() === lsn) await log.append(lsn, entries);
      lsn += entries.length;
      assert(log.tail() >= lsn, 'a block of carried entries is appended atomically');
    }
  } catch (error) {
    throw error instanceof BlobDamagedError ? new LogDamagedError(error.message, { cause: error }) : error;
  }
}
