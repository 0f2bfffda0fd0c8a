import type { JsonObject } from '../../../base/index.ts';
import { DateTime, type Doc, doc, fromItem } from '../bson/index.ts';
import type { Collection, Namespace } from '../catalog/collection.ts';
import { collectionNameOf } from '../catalog/namespace.ts';
import { timestampAt } from '../session/cluster-time.ts';
import { describeUpdate } from '../update/index.ts';

/** A row of the engine's change feed, read with `withDetails`. */
export interface ChangeRow {
  readonly current: JsonObject;
  readonly previous?: JsonObject;
  readonly metadata: {
    readonly operationType: 'create' | 'replace' | 'delete';
    readonly id?: string;
    readonly isPatch: boolean;
    readonly timeMs: number;
  };
}

/** Which versions of the document an event carries besides those that it always has. */
export interface Images {
  readonly after: boolean;
  readonly before: boolean;
}

/** The fields that all events have. */
export function eventHead(token: Doc, operationType: string, timeMs: number, path?: Namespace): Doc {
  const ns = path && { db: path.database, coll: collectionNameOf(path.container) };
  return doc({
    _id: token,
    operationType,
    clusterTime: timestampAt(timeMs),
    wallTime: new DateTime(Math.floor(timeMs)),
    ns,
  });
}

export function changeEvent(
  collection: Collection,
  { current, previous, metadata }: ChangeRow,
  token: Doc,
  images: Images,
): Doc {
  const before = previous && fromItem(previous);
  const after = metadata.operationType === 'delete' ? undefined : fromItem(current);
  const update = metadata.isPatch && before && after ? describeUpdate(before, after) : undefined;
  const type = metadata.operationType === 'create' ? 'insert' : update ? 'update' : metadata.operationType;
  const subject = after ?? before ?? fromItem({ id: metadata.id ?? '' });
  const shardKey =
    collection.shardKey === undefined ? {} : { [collection.shardKey]: collection.shardValueOf(subject) };
  const details = doc({
    documentKey: { ...shardKey, _id: subject.get('_id') },
    fullDocument: type !== 'update' || images.after ? after : undefined,
    updateDescription: update,
    fullDocumentBeforeChange: images.before && type !== 'insert' ? (before ?? null) : undefined,
  });
  return new Map([...eventHead(token, type, metadata.timeMs, collection.path), ...details]);
}
