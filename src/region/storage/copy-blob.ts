import { type BlobStore, BlobWriter, verifyBlocks } from '../../log/index.ts';

/** Checkpoints are copied in pieces of this size. */
export const PIECE_BYTES = 1 << 20;
export const PIECES_IN_FLIGHT = 8;

export interface BlobCopy {
  readonly blobs: BlobStore;
  readonly name: string;
  readonly sizeBytes: number;
  /** Reads a piece of the original. */
  readonly read: (offset: number) => Promise<Buffer>;
  readonly onProgress: (copiedBytes: number) => void;
  /** How many reads may be in flight. */
  readonly piecesMax?: () => number;
}

/** Copies and syncs a blob of blocks, resuming after the last intact one. False if the original is gone. */
export async function copyBlob(copy: BlobCopy): Promise<boolean> {
  const { blobs, name, sizeBytes, read, onProgress, piecesMax = () => PIECES_IN_FLIGHT } = copy;
  const writer = new BlobWriter(blobs, name, (await verifyBlocks(blobs, name, sizeBytes)).intactBytes);
  const pieces: Promise<Buffer>[] = [];
  for (let offset = writer.size; writer.size < sizeBytes;) {
    for (; offset < sizeBytes && pieces.length < piecesMax(); offset += PIECE_BYTES) {
      const piece = read(offset);
      // Avoids an unhandled rejection: after one failure, the other pieces are never awaited.
      piece.catch(() => undefined);
      pieces.push(piece);
    }
    const piece = await pieces.shift();
    if (piece?.length !== Math.min(PIECE_BYTES, sizeBytes - writer.size)) return false;
    await writer.append(piece);
    onProgress(writer.size);
  }
  await writer.sync();
  return true;
}
