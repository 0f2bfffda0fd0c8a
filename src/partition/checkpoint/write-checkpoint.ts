import { VersionVector } from '../../causality/index.ts';
import type { Runtime } from '../../runtime/index.ts';
import type { Store, StoreSnapshot } from '../../store/index.ts';
import { extendChangeIndex } from '../changes/change-index.ts';
import { decodePosition } from '../codec/record.ts';
import {
  boundKey,
  horizonKey,
  kindEnd,
  partitionBounds,
  positionKey,
  STORE_FORMAT,
} from '../codec/store-key.ts';
import { type CheckpointCatalog, checkpointName, renamedCheckpoint } from '../history/checkpoint-catalog.ts';
import { type PackedChunk, writeCheckpointFile } from '../history/checkpoint-file.ts';
import type { PartitionLog } from '../history/partition-log.ts';
import type { PartitionReader } from '../partition-reader.ts';
import { decodeHorizon } from '../stored/horizon.ts';
import { gatherChunks } from './gather-chunks.ts';

export interface CheckpointRequest {
  readonly runtime: Runtime;
  readonly store: Store;
  readonly catalog: CheckpointCatalog;
  readonly partition: Pick<PartitionReader, 'number' | 'holds' | 'demandOpen'>;
  /** Undefined if the partition's log is damaged, and the checkpoint is to replace it. */
  readonly log: PartitionLog | undefined;
  /** The causally stable writes, determined before the partition's last flush. */
  readonly stable: VersionVector;
  /** Yields to the event loop. */
  readonly turn: () => Promise<void>;
}

/**
 * Writes a checkpoint of a partition's store records, while writes continue. Only one call may run at a time
 * for a partition. Rejects with the partition's error if it ends meanwhile.
 */
export async function writeCheckpoint(request: CheckpointRequest): Promise<void> {
  const { runtime, store, catalog, partition } = request;
  const { number } = partition;
  partition.demandOpen();
  const snapshot = store.snapshot();
  try {
    const stored = snapshot.get(positionKey(number));
    const position = stored && decodePosition(stored);
    if (position === undefined || position.lsn === 0) return;
    await extendChangeIndex({ ...request, snapshot, last: position.lsn });
    const collected = snapshot.get(horizonKey(number));
    const horizon = collected === undefined ? new VersionVector() : decodeHorizon(collected).vector;
    const manifest = {
      source: number,
      position,
      horizon,
      createdMs: runtime.nowMs(),
      storeFormat: STORE_FORMAT,
    };
    const id = runtime.uuid().replaceAll('-', '');
    const name = checkpointName({ partition: number, lsn: position.lsn, id, stage: 'writing' });
    let isPublishing = false;
    try {
      await writeCheckpointFile(catalog.blobs, name, manifest, chunksOf(request, snapshot));
      partition.demandOpen();
      isPublishing = true;
      await catalog.publish(name);
    } catch (error) {
      await catalog.abandon(name);
      // A rename that reported a failure may still have taken effect.
      if (isPublishing) await catalog.abandon(renamedCheckpoint(name, { stage: 'checkpoint' }));
      throw error;
    }
  } finally {
    await snapshot.close();
  }
}

async function* chunksOf(request: CheckpointRequest, snapshot: StoreSnapshot): AsyncGenerator<PackedChunk> {
  const { runtime, store, partition } = request;
  const { number } = partition;
  const turn = (): Promise<void> => request.turn().then(() => partition.demandOpen());
  // A job is short, so the thread may finish it for a partition that has ended.
  const order = { runtime, turn, isWanted: () => true };
  // The change index was brought up to the snapshot's position only after the snapshot was taken.
  const later = store.snapshot();
  try {
    // Kind `c` describes the order of this region's log, which a copy does not share.
    const ranges = [
      { from: partitionBounds(number).from, to: boundKey(number, 'c') },
      { from: kindEnd(number, 'c'), to: boundKey(number, 'z') },
    ];
    yield* gatherChunks(snapshot, ranges, order);
    yield* gatherChunks(later, [{ from: boundKey(number, 'z'), to: kindEnd(number, 'z') }], order);
  } finally {
    await later.close();
  }
}
