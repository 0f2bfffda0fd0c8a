/**
 * Copies a partition's checkpoints and log between two shards of a region. Every entry keeps its LSN.
 *
 * The target shard of a move pulls them from the source shard, piece by piece. The *log base* is the
 * checkpoint up to which the source's log is trimmed.
 */
import type { ListedCheckpoint } from '../../api/management/index.ts';
import type { EngineParts, FenceCopy } from '../../engine/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import type { Lsn, PartitionNumber } from '../../log/index.ts';
import { parseCheckpointName, renamedCheckpoint } from '../../partition/index.ts';
import { copyBlob, PIECE_BYTES } from '../storage/copy-blob.ts';
import type { StorageContext } from '../storage/storage-options.ts';

/** What the target asks of the source. */
export type CopyRequest =
  | { readonly kind: 'describe' | 'fences' }
  | { readonly kind: 'entries'; readonly fromLsn: Lsn }
  | { readonly kind: 'checkpoint'; readonly name: string; readonly offset: number };

interface CopiedCheckpoint extends ListedCheckpoint {
  readonly lsn: Lsn;
  readonly itemBytes: number;
}

/** The state of the source, and the requested bytes. */
export interface CopyResponse {
  readonly head: Lsn;
  readonly tail: Lsn;
  /** How many of the writes every region has. */
  readonly stableWrites: number;
  /** Oldest first. */
  readonly checkpoints: readonly CopiedCheckpoint[];
  readonly pieces: readonly Uint8Array[];
  /** Only if asked for. */
  readonly fences?: FenceCopy;
}

/** The source no longer has what the copy needs, or the target cannot store it. */
class CopyFailedError extends Error {
  override name = 'CopyFailedError';
}

/** The source's side. @throws DatabaseError `ServiceUnavailable` while the partition is not open. */
export async function serveCopy(
  {
    host,
    blobs,
    stableIn,
    attempts,
  }: StorageContext & { readonly attempts: EngineParts['attempts'] | undefined },
  source: PartitionNumber,
  request: CopyRequest,
): Promise<CopyResponse> {
  const partition = host.get(source);
  if (partition === undefined || attempts === undefined)
    throw new DatabaseError('ServiceUnavailable', 'The partition is not open.');
  const { history } = partition;
  const state = {
    head: history.log.head(),
    tail: partition.tail(),
    stableWrites: [...stableIn(partition).entries()].reduce((sum, [, writes]) => sum + writes, 0),
    checkpoints: history.checkpoints().map(({ name, sizeBytes, position }) => ({
      name,
      sizeBytes,
      lsn: position.lsn,
      itemBytes: position.itemBytes,
    })),
  };
  if (request.kind === 'fences') return { ...state, pieces: [], fences: attempts.copy() };
  if (request.kind === 'checkpoint')
    return { ...state, pieces: [await blobs.read(request.name, request.offset, PIECE_BYTES)] };
  const hasEntries = request.kind === 'entries' && request.fromLsn >= state.head;
  return { ...state, pieces: hasEntries ? await partition.read(request.fromLsn, PIECE_BYTES) : [] };
}

/** The target's side. Its progress is what the log and the catalog hold, so it resumes after a crash. */
export class PartitionCopy {
  readonly #context: StorageContext;
  readonly #number: PartitionNumber;
  readonly #ask: (request: CopyRequest) => Promise<CopyResponse>;

  constructor(
    context: StorageContext,
    number: PartitionNumber,
    ask: (request: CopyRequest) => Promise<CopyResponse>,
  ) {
    this.#context = context;
    this.#number = number;
    this.#ask = (request) => {
      if (context.space?.isFull) throw new CopyFailedError('the disk is full');
      return ask(request);
    };
  }

  /** Copies the base, the log after it, and the newest checkpoint, from which the store is built. */
  async copyHistory(): Promise<void> {
    const { log, isStopped } = this.#context;
    const { head, checkpoints } = await this.#ask({ kind: 'describe' });
    if (head > 1 && log.tail(this.#number) === 0) {
      const [base] = checkpoints;
      if (base === undefined) throw new CopyFailedError('the source has lost its checkpoints');
      await this.#copyCheckpoint(base);
      // If this instance was stopped, a reopened shard may be using the same log by now.
      if (!isStopped()) await log.startAt(this.#number, base.lsn);
    }
    await this.copyEntries();
    for (const newest of checkpoints.slice(-1)) await this.#copyCheckpoint(newest);
  }

  /** Copies at least the entries that the source has now. Returns the source's state at the start. */
  async copyEntries(): Promise<CopyResponse> {
    const first = await this.#copyPiece();
    while (this.#context.log.tail(this.#number) < first.tail) await this.#copyPiece();
    return first;
  }

  /** The source's attempt fences. Those of the partition are final once it is sealed. */
  async fences(): Promise<FenceCopy | undefined> {
    return (await this.#ask({ kind: 'fences' })).fences;
  }

  async #copyPiece(): Promise<CopyResponse> {
    const { log } = this.#context;
    const tail = log.tail(this.#number);
    const response = await this.#ask({ kind: 'entries', fromLsn: tail + 1 });
    if (response.head > tail + 1 || response.tail < tail)
      throw new CopyFailedError("the source's log does not continue the copy");
    await log.append(this.#number, tail, response.pieces);
    return response;
  }

  async #copyCheckpoint({ name, sizeBytes, itemBytes }: CopiedCheckpoint): Promise<void> {
    const { blobs, catalog, space } = this.#context;
    const published = renamedCheckpoint(name, { partition: this.#number });
    if (catalog.find(published) === undefined) {
      // The store will need about as much again.
      // The disk needs room for the checkpoint, and for the store that is loaded from it.
      if (space?.hasRoomFor(sizeBytes + Math.max(sizeBytes, itemBytes)) === false)
        throw new CopyFailedError('the disk has no room');
      const download = renamedCheckpoint(published, { stage: 'writing' });
      const read = async (offset: number) =>
        Buffer.concat((await this.#ask({ kind: 'checkpoint', name, offset })).pieces);
      if (await copyBlob({ blobs, name: download, sizeBytes, read, onProgress: () => undefined }))
        await catalog.publish(download);
    }
    const checkpoint = catalog.find(published);
    if (checkpoint === undefined || !(await catalog.verify(checkpoint)))
      throw new CopyFailedError(`the checkpoint ${name} is damaged or gone`);
  }

  /** Deletes all that an aborted move has copied. No backup needs it. */
  async discard(): Promise<void> {
    const { host, log, blobs } = this.#context;
    await host.lifecycle.drop(this.#number);
    await log.drop(this.#number);
    for (const name of await blobs.list()) {
      const parts = parseCheckpointName(name);
      if (parts?.partition === this.#number && parts.stage === 'writing') await blobs.remove(name);
    }
  }
}
