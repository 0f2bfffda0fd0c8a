/**
 * To *stage* a piece of a backup is to upload it from the shard's leader straight to object storage, so that
 * the large parts do not pass through the process that runs the backup. That process is told where the object
 * is. See `BackupQuery`.
 */

import type { BackupQuery, StagedBlocks } from '../../api/management/index.ts';
import { ByteWriter } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import {
  BLOCK_HEADER_BYTES,
  BlobDamagedError,
  encodeBlock,
  readBlock,
  readEntries,
} from '../../log/index.ts';
import { type Checkpoint, peekEntry } from '../../partition/index.ts';
import { PIECE_BYTES } from './copy-blob.ts';
import type { StorageContext } from './storage-options.ts';

const STAGED_BYTES = 8 << 20;

/** Verified blocks from `offset` on. Undefined if the checkpoint is damaged, and then it is discarded. */
export async function stageCheckpoint(
  context: StorageContext,
  checkpoint: Checkpoint,
  offset: number,
): Promise<StagedBlocks | undefined> {
  const { blobs, catalog } = context;
  const blocks: Buffer[] = [];
  for (let at = offset; at < Math.min(checkpoint.sizeBytes, offset + STAGED_BYTES);) {
    try {
      const payload = await readBlock(blobs, checkpoint.name, at);
      blocks.push(encodeBlock(at, payload));
      at += BLOCK_HEADER_BYTES + payload.length;
    } catch (error) {
      if (!(error instanceof BlobDamagedError)) throw error;
      // The checkpoint may be intact, and the caller's offset wrong.
      if (at > offset) await catalog.discard(checkpoint, error);
      else if (await catalog.verify(checkpoint)) throw notABlock(offset);
      return undefined;
    }
  }
  if (blocks.length === 0) throw notABlock(offset);
  return stage(context, blocks);
}

function notABlock(offset: number): DatabaseError {
  return new DatabaseError('BadRequest', `The checkpoint has no block at byte ${offset}.`);
}

/** Blocks of entries for the backup's file, which has `offset` bytes so far. Undefined if the log is gone. */
export async function stageEntries(
  context: StorageContext,
  { partition, fromLsn, toLsn, offset }: Extract<BackupQuery, { kind: 'stageEntries' }>,
): Promise<StagedBlocks | undefined> {
  const blocks: Buffer[] = [];
  const entries = { count: 0, timeMin: Number.MAX_VALUE, timeMax: 0 };
  for (let at = offset; at < offset + STAGED_BYTES && fromLsn + entries.count <= toLsn;) {
    const lsn = fromLsn + entries.count;
    const writer = new ByteWriter(4096);
    for (const entry of (await readEntries(context.log, partition, lsn, PIECE_BYTES)).slice(
      0,
      toLsn - lsn + 1,
    )) {
      const { time } = peekEntry(entry);
      entries.timeMin = Math.min(entries.timeMin, time);
      entries.timeMax = Math.max(entries.timeMax, time);
      entries.count++;
      writer.bytes(entry);
    }
    if (writer.length === 0) break;
    const block = encodeBlock(at, writer.take());
    blocks.push(block);
    at += block.length;
  }
  return blocks.length === 0 ? undefined : { ...(await stage(context, blocks)), entries };
}

async function stage({ offloader }: StorageContext, blocks: readonly Buffer[]): Promise<StagedBlocks> {
  if (offloader?.stagesAt === undefined)
    throw new DatabaseError('ServiceUnavailable', "The shard's leader has no object storage.");
  const bytes = Buffer.concat(blocks);
  return { source: await offloader.stage(bytes), sizeBytes: bytes.length };
}
