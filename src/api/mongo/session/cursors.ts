/** Server-side cursors: batching, idle timeout and memory limits. */

import { isHeavy, memoryCap } from '../../../base/index.ts';
import { type Doc, encodeDocument, encodeSteps, MongoError, RawDocument, type Value } from '../bson/index.ts';
import { nameOf } from '../catalog/namespace.ts';
import type { CursorTable, Operation } from '../operation.ts';
import type { Batches } from '../pipeline/index.ts';
import type { ResultEncoder } from '../query/sent-items.ts';
import { authorize, unauthorized } from '../users/authorize.ts';
import { mayEnd } from '../users/rights.ts';
import { BSON_BYTES_MAX, COMMAND_BYTES_MAX } from '../wire/message.ts';
import type { CursorSource } from './cursor-source.ts';

const FIRST_BATCH_DEFAULT = 101;
const AWAIT_MS_DEFAULT = 1000;
export const IDLE_MS_MAX = 10 * 60_000;
/** With `noCursorTimeout`, a cursor lives as long as an idle session. */
const PINNED_IDLE_MS_MAX = 30 * 60_000;
const CURSORS_MAX = 10_000;

export interface Cursor {
  readonly operation: Operation;
  readonly userId: string | undefined;
  readonly collection: string;
  readonly namespace: string;
  readonly source: CursorSource;
  /** Undefined once the source has ended. The results that came from another node are encoded. */
  pending: (Doc | Buffer)[] | undefined;
  position: number;
  /** How many documents the batches so far have had. */
  sentCount: number;
  usedMs: number;
  isBusy: boolean;
}

export function sourceOf(batches: Batches | Doc[][], encode?: ResultEncoder): CursorSource {
  const iterator = Array.isArray(batches) ? batches.values() : batches[Symbol.asyncIterator]();
  return { next: async () => (await iterator.next()).value, close: async () => iterator.return?.(), encode };
}

/** The reply that carries one batch. */
export function cursorReply(
  field: string,
  batch: Value[],
  id: bigint,
  namespace: string,
  token?: Value,
): Doc {
  const cursor: Doc = new Map();
  cursor.set(field, batch).set('id', id).set('ns', namespace);
  if (token !== undefined) cursor.set('postBatchResumeToken', token);
  return new Map<string, Value>().set('cursor', cursor);
}

export class Cursors implements CursorTable {
  /** `bytes` estimates a cursor's memory by what it has read for one batch. */
  readonly #open = new Map<bigint, { cursor: Cursor; bytes: number }>();
  #bytes = 0;
  #move: ((id: bigint, cursor: Cursor) => void) | undefined;

  get size(): number {
    return this.#open.size;
  }

  get isMoving(): boolean {
    return this.#move !== undefined;
  }

  has(id: bigint): boolean {
    return this.#open.has(id);
  }

  /** From now on, gives each cursor that can leave this node to `move` whenever it is idle. */
  moveAll(move: (id: bigint, cursor: Cursor) => void): void {
    this.#move = move;
    for (const id of this.#open.keys()) this.#moveIfDue(id);
  }

  #moveIfDue(id: bigint): void {
    const cursor = this.#move && this.#open.get(id)?.cursor;
    if (!cursor || cursor.isBusy || cursor.operation.transaction || cursor.source.resumeToken) return;
    this.#forget(id);
    this.#move?.(id, cursor);
  }

  /** Replies with the first batch, and keeps the cursor if more may follow. */
  async open(operation: Operation, collection: string, source: CursorSource): Promise<Doc> {
    const options = operation.nested('cursor')?.allow(['batchSize']) ?? operation;
    const namespace = nameOf({ database: operation.database, container: collection });
    const { moved, startedMs: usedMs } = operation;
    operation.isAwaiting = isTailing(source);
    const cursor: Cursor = {
      operation,
      userId: operation.client.userId,
      collection,
      namespace,
      source,
      pending: moved?.documents ?? [],
      position: 0,
      sentCount: moved?.sentCount ?? 0,
      usedMs,
      isBusy: false,
    };
    if (moved !== undefined) {
      operation.moved = undefined;
      this.#keep(moved.id, cursor, bytesOf(moved.documents));
      return cursorReply('firstBatch', [], moved.id, namespace);
    }
    let id = 0n;
    try {
      const { batch, token } = await takeBatch(cursor, options.count('batchSize') ?? FIRST_BATCH_DEFAULT, 0);
      if (cursor.pending !== undefined && !operation.flag('singleBatch')) {
        do id = operation.services.nodes.newCursorId();
        while (this.#open.has(id));
        this.#keep(id, cursor, operation.work.matchedBytes);
      }
      return cursorReply('firstBatch', batch, id, namespace, token);
    } finally {
      if (this.#open.has(id)) this.#moveIfDue(id);
      else close(cursor);
    }
  }

  async getMore(request: Operation): Promise<Doc> {
    const id = BigInt(request.count('getMore') ?? request.missing('getMore'));
    const cursor = this.#open.get(id)?.cursor;
    if (cursor === undefined) throw new MongoError('CursorNotFound', `cursor id ${id} not found`);
    const { operation, namespace } = cursor;
    if (cursor.userId !== request.client.userId)
      throw new MongoError('Unauthorized', `cursor id ${id} was not created by the authenticated user`);
    authorize(operation, request);
    if (namespace !== `${request.database}.${request.string('collection')}`)
      throw new MongoError('Unauthorized', `cursor id ${id} belongs to the namespace ${namespace}`);
    if (cursor.isBusy) throw new MongoError('CursorInUse', `cursor id ${id} is already in use`);
    // A caller that repeats requests says where it stands, so that a lost reply cannot skip a batch.
    if ((request.count('afterCount') ?? cursor.sentCount) !== cursor.sentCount) {
      this.kill(id);
      throw new MongoError('CursorNotFound', `cursor id ${id} has passed this batch, whose reply was lost`);
    }
    cursor.isBusy = true;
    cursor.usedMs = request.startedMs;
    operation.restartTimeout();
    request.continued = operation;
    operation.charge = 0;
    operation.work.examined = 0;
    operation.work.matchedBytes = 0;
    try {
      const waitMs = request.count('maxTimeMS') ?? AWAIT_MS_DEFAULT;
      const taking = takeBatch(cursor, request.count('batchSize') || Infinity, waitMs);
      const { batch, token } = await (operation.isAwaiting ? request.interruption.race(taking) : taking);
      const bytes = Math.max(this.#open.get(id)?.bytes ?? 0, operation.work.matchedBytes);
      const wasOpen = this.#forget(id);
      if (wasOpen && cursor.pending !== undefined) this.#keep(id, cursor, bytes);
      return cursorReply('nextBatch', batch, cursor.pending === undefined ? 0n : id, namespace, token);
    } catch (error) {
      this.#forget(id);
      close(cursor);
      throw error;
    } finally {
      cursor.isBusy = false;
      request.charge += operation.charge;
      this.#moveIfDue(id);
    }
  }

  /** Returns whether the cursor existed. */
  kill(id: bigint, by?: Operation): boolean {
    const cursor = this.#open.get(id)?.cursor;
    if (cursor && by && !mayEnd(by, 'Cursor', cursor.userId)) throw unauthorized(by);
    if (cursor !== undefined) close(cursor);
    return this.#forget(id);
  }

  #forget(id: bigint): boolean {
    this.#bytes -= this.#open.get(id)?.bytes ?? 0;
    return this.#open.delete(id);
  }

  expire(nowMs: number): void {
    for (const [id, { cursor }] of this.#open) if (nowMs - cursor.usedMs > idleMsMaxOf(cursor)) this.kill(id);
  }

  #keep(id: bigint, cursor: Cursor, readBytes: number): void {
    // A sort or group holds no more than its cap, however much it has read.
    const bytes = Math.min(readBytes, memoryCap('stage'));
    if (this.#open.size >= CURSORS_MAX || this.#bytes + bytes > memoryCap('cursors'))
      throw new MongoError(
        'ExceededMemoryLimit',
        `A region holds at most ${CURSORS_MAX} cursors and 512 MiB in them`,
      );
    this.#open.set(id, { cursor, bytes });
    this.#bytes += bytes;
  }
}

export function idleMsMaxOf({ operation }: Cursor): number {
  return operation.value('noCursorTimeout') === true ? PINNED_IDLE_MS_MAX : IDLE_MS_MAX;
}

export function bytesOf(documents: readonly Buffer[]): number {
  return documents.reduce((sum, { length }) => sum + length, 0);
}

export function close({ pending, source, operation }: Cursor): void {
  if (pending !== undefined) source.close?.().catch(operation.services.onFault);
}

function isTailing(source: CursorSource): boolean {
  return source.isTailing ?? source.resumeToken !== undefined;
}

/** Reads ahead after a full batch, so that the last batch closes the cursor. A tailing source reads once. */
export async function takeBatch(
  cursor: Cursor,
  size: number,
  waitMs: number,
): Promise<{ batch: Value[]; token: Value | undefined }> {
  const { source } = cursor;
  const isStream = isTailing(source);
  const batch: Value[] = [];
  let bytes = 0;
  let hasRead = false;
  while (cursor.pending !== undefined && size > 0) {
    const document = cursor.pending[cursor.position];
    if (document === undefined) {
      if (isStream && (hasRead || batch.length > 0)) break;
      cursor.pending = await source.next(waitMs);
      cursor.position = 0;
      hasRead = true;
      continue;
    }
    if (batch.length >= size || bytes >= memoryCap('page')) break;
    const encoding = Buffer.isBuffer(document)
      ? document
      : (source.encode?.(document) ?? (isHeavy(document) ? encodeSteps : encodeDocument)(document));
    const encoded = Buffer.isBuffer(encoding)
      ? encoding
      : await cursor.operation.evaluator.budget.finish(encoding);
    if (encoded.length > COMMAND_BYTES_MAX)
      throw new MongoError('BSONObjectTooLarge', 'A result exceeds 16 MiB');
    bytes += encoded.length;
    if (bytes > BSON_BYTES_MAX && batch.length > 0) break;
    batch.push(new RawDocument(encoded));
    cursor.position++;
    cursor.sentCount++;
  }
  const { pending = [], position } = cursor;
  const isMidPage = source.resumeToken !== undefined && position < pending.length;
  return {
    batch,
    token: isMidPage ? (pending[position - 1] as Doc | undefined)?.get('_id') : source.resumeToken?.(),
  };
}
