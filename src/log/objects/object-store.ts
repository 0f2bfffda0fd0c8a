/** The contract with object storage. */
import { assert } from '../../base/index.ts';

export interface StoredObject {
  readonly bytes: Buffer;
  readonly etag: string;
}

/** The address of any object on the server, in any bucket. */
export interface ObjectAddress {
  readonly bucket: string;
  readonly key: string;
}

export interface ListedObject {
  readonly key: string;
  /** In Unix milliseconds, by the store's clock. */
  readonly modifiedMs: number;
}

/**
 * The objects below one prefix of a bucket; keys are relative to it. Every call ends within a timeout, and
 * rejects with an ObjectStoreError. A write that was rejected may have happened, or may happen later.
 */
export interface ObjectStore {
  /** As `s3://BUCKET/PREFIX` or `azblob://CONTAINER/PREFIX`. */
  readonly url: string;
  /** The server's URL. */
  readonly endpoint: string;
  addressOf(key: string): ObjectAddress;
  /** Has the server copy one of its objects, which may be in another bucket. */
  copy(source: ObjectAddress, key: string): Promise<void>;
  put(key: string, bytes: Uint8Array): Promise<void>;
  /**
   * A conditional write: the object must have `etag` or, without one, be missing. The new etag, else
   * undefined.
   */
  replace(key: string, bytes: Uint8Array, etag: string | undefined): Promise<string | undefined>;
  /** The object, or those of its bytes that lie in a range. Undefined if it is missing. */
  get(key: string, range?: ByteRange): Promise<StoredObject | undefined>;
  /** The objects whose keys begin with `prefix`, without the markers of folders. */
  list(prefix: string): AsyncIterable<ListedObject>;
  /** No error for a missing object. */
  remove(key: string): Promise<void>;
  close(): void;
}

export interface ByteRange {
  readonly start: number;
  /** Exclusive. */
  readonly stop: number;
}

/** The store is unreachable, refuses a request, or lacks an object. The message holds no secret. */
export class ObjectStoreError extends Error {
  override name = 'ObjectStoreError';
}

/** The store has refused a request, and will refuse it again. */
export class RefusedRequestError extends ObjectStoreError {}

/** 403. To a reader that may not list the bucket, S3 says this also of a missing object. */
export class DeniedRequestError extends RefusedRequestError {}

/** The store has answered that an object is missing, or has given other bytes than were written. */
export class MissingObjectError extends ObjectStoreError {}

/** All bytes of the range. @throws MissingObjectError */
export async function getRange(store: ObjectStore, key: string, range: ByteRange): Promise<Buffer> {
  assert(range.start < range.stop, 'a range of an object is not empty');
  const found = await store.get(key, range);
  if (found?.bytes.length === range.stop - range.start) return found.bytes;
  throw new MissingObjectError(`${store.url}/${key} is ${found === undefined ? 'missing' : 'cut short'}`);
}
