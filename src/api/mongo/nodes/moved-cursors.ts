/**
 * Moves cursors away from a node that is about to stop running this API, because no driver repeats a
 * `getMore`. The node packs each idle cursor, and puts it into the region's depot. The node that gets the
 * next `getMore` takes it from there, and keeps its id.
 *
 * A packed cursor has the results that were read and not sent, and the place where its scan goes on (see
 * query/bookmark.ts). Results that are not those of one scan, such as sorted or grouped ones, are packed to
 * their end. A change stream stays, because its driver resumes it. So does the cursor of a transaction.
 */
import { asBuffer, memoryCap } from '../../../base/index.ts';
import { waitUntil } from '../../../runtime/index.ts';
import type { Parcel } from '../../protocol/index.ts';
import { doc, MongoError, type RawDocument } from '../bson/index.ts';
import type { Client } from '../client.ts';
import { execute } from '../commands/dispatch.ts';
import { toMongoError } from '../error-reply.ts';
import { Operation, type Services } from '../operation.ts';
import { Bookmark, type Start } from '../query/bookmark.ts';
import {
  bytesOf,
  type Cursor,
  type Cursors,
  close,
  idleMsMaxOf,
  sourceOf,
  takeBatch,
} from '../session/cursors.ts';
import { readCommandInTurns } from '../wire/command-reader.ts';
import { onceMajorityHolds } from '../write/write-concern.ts';
import { payloadOf, vouchedFor } from './relayed-command.ts';

interface PackedCursor {
  /** The command that opened the cursor. */
  readonly payload: Buffer;
  readonly client: Client;
  readonly collection: string;
  readonly sentCount: number;
  readonly documents: Buffer[];
  /** Undefined if `documents` are the last. */
  readonly start: Start | undefined;
}

/** What the next `getMore` would have met, or else why the cursor could not be packed. */
interface Failure {
  readonly code: number;
  readonly message: string;
}

/** A node reads ahead for this long. Meanwhile only the cursors that it packs wait. */
const PACK_MS_MAX = 10_000;
const POLL_MS = 20;

const keyOf = (id: bigint | number): string => `mongo cursor ${id}`;

/** From now on, packs each cursor whenever it is idle. Resolves when none is being packed. */
export async function moveCursors(services: Services, cursors: Cursors): Promise<void> {
  const { nodes, runtime } = services;
  const { depot } = nodes;
  if (depot === undefined) return;
  // The other half is for the cursors of the node that gets these.
  const room = { bytes: memoryCap('cursors') / 2 };
  let packingCount = 0;
  cursors.moveAll((id, cursor) => {
    packingCount++;
    depot.put(
      keyOf(id),
      parcelOf(cursor, room).finally(() => packingCount--),
    );
  });
  await waitUntil(runtime, () => packingCount === 0, { pollMs: POLL_MS, timeoutMs: PACK_MS_MAX });
}

async function parcelOf(cursor: Cursor, room: { bytes: number }): Promise<Parcel> {
  const lifetimeMs = idleMsMaxOf(cursor);
  try {
    const content = await pack(cursor, room);
    return { content, lifetimeMs, bytes: bytesOf(content.documents) };
  } catch (error) {
    close(cursor);
    const { code, message } = toMongoError(error, cursor.operation.services);
    return { content: { code, message } satisfies Failure, lifetimeMs, bytes: 0 };
  }
}

async function pack(cursor: Cursor, room: { bytes: number }): Promise<PackedCursor> {
  const { operation, collection, sentCount } = cursor;
  const { services, bookmark } = operation;
  const { runtime } = services;
  const endMs = runtime.monotonicMs() + PACK_MS_MAX;
  const { generation } = services.engine.account.fencing;
  const documents: Buffer[] = [];
  // Results that came with the cursor take no new room, or a cursor in use would soon have used up all.
  room.bytes += bytesOf(cursor.pending?.slice(cursor.position).filter(Buffer.isBuffer) ?? []);
  while (cursor.pending !== undefined) {
    if (room.bytes < 0 || runtime.monotonicMs() > endMs)
      throw new MongoError(
        'QueryPlanKilled',
        "The cursor's node has left, and its results were too many to move",
      );
    const mayStop = cursor.sentCount > 0 || operation.isAwaiting;
    if (bookmark !== undefined) bookmark.isWanted = mayStop;
    operation.restartTimeout();
    for (const { bytes } of (await takeBatch(cursor, mayStop ? Infinity : 1, 0)).batch as RawDocument[]) {
      documents.push(asBuffer(bytes));
      room.bytes -= bytes.length;
    }
    await operation.pause();
  }
  await onceMajorityHolds(operation, doc(), generation);
  const nowMs = bookmark?.start?.nowMs ?? operation.startedMs;
  const start = bookmark?.stop && { ...bookmark.stop, resultCount: cursor.sentCount, nowMs };
  return {
    payload: payloadOf(operation.body),
    client: vouchedFor(operation),
    collection,
    sentCount,
    documents,
    start,
  };
}

/**
 * The nodes that have a cursor which has moved. If it is in the depot, this node takes it.
 * @throws MongoError if the cursor has failed on its way.
 */
export async function findMovedCursor(services: Services, id: number): Promise<string[]> {
  const { nodes } = services;
  const holders = await nodes.ask<string | undefined>({ kind: 'holdsCursor', id });
  const holder = holders.find((address) => address !== undefined);
  if (holder !== undefined) return [holder];
  const content = (await nodes.depot?.take(keyOf(id)))?.content as PackedCursor | Failure | undefined;
  if (content === undefined) return [];
  if ('code' in content) throw new MongoError(content.code, content.message);
  const { payload, client, collection, sentCount, documents, start } = content;
  const command = await readCommandInTurns({ payload, isLegacy: false }, services);
  const operation = new Operation(services, client, command);
  operation.moved = { id: BigInt(id), sentCount, documents };
  operation.bookmark = start && new Bookmark(start);
  await (start === undefined
    ? services.cursors.open(operation, collection, sourceOf([]))
    : execute(operation));
  return [nodes.self];
}
