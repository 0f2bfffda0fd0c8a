/**
 * The operations that a log's database must provide for its checkpoints and old batches to live in objects.
 *
 * A *blob*, such as a checkpoint, is stored as rows that each cover a range of its bytes. A *batch* is a row
 * with consecutive log entries, and a *pack* is an object with several batches. A *stream* is the log of one
 * shard, and a *leader claim* identifies its current leader.
 */
import { DatabaseError } from '../../errors/index.ts';
import type { Batch } from '../log.ts';
import type { ByteRange } from './object-store.ts';

/** A row that points to the object with these bytes of a blob. */
export interface Pointer extends ByteRange {
  readonly key: string;
}

/** A row that holds these bytes of a blob itself. */
export interface InlineRow extends ByteRange {
  readonly name: string;
}

/**
 * The rows of one stream, under one claim. Each change is atomic, and is refused with a LogEngineError once
 * another node has replaced the claim. A change that was rejected may have happened, or may happen later.
 */
export interface ObjectRows {
  /** The first row of a blob that ends after `offset`; if inline, with up to `length` bytes from there. */
  rowAt(
    name: string,
    offset: number,
    length: number,
  ): Promise<Pointer | (ByteRange & { data: Buffer }) | undefined>;
  /** Replaces a blob from `pointer.start`, a row boundary, with the pointer followed by an inline `tail`. */
  link(name: string, pointer: Pointer, tail: Uint8Array): Promise<void>;
  /** Puts a pointer in place of the inline rows of its range. No effect if they are gone. */
  moveOut(name: string, pointer: Pointer): Promise<void>;
  /** Puts a reference in place of the batches of its LSNs. No effect if they are gone. */
  pack(reference: Batch): Promise<void>;
  /** The inline rows, in order, of the blobs whose inline rows total more than `bytesMin`. */
  inlineRows(bytesMin: number): Promise<InlineRow[]>;
  /** The object keys in all pointers and pack references, from one snapshot. */
  keys(): Promise<string[]>;
  /** The bytes of all batches and blobs that the database holds itself. */
  heldBytes(): Promise<number>;
}

/**
 * Bytes that belong in an object cannot be read or written now. That is never damage, even if the object is
 * missing: a reader that saw damage would delete the checkpoint. Clients may see the message.
 */
export class ObjectOutageError extends DatabaseError {
  constructor(message = 'The object storage is unavailable.', cause?: unknown) {
    super('ServiceUnavailable', message, { cause });
  }
}

/** The error of a node that meets a pointer or a pack reference, but has no object store. */
export function lacksStore(): ObjectOutageError {
  return new ObjectOutageError('The data is in object storage, but the node was started without --objects.');
}
