/** Builds MongoDB change events from rows of the engine's change feed and from changes of a definition. */
import { finish, type JsonObject, LARGE_TEXT_BYTES, parseSteps, type Steps } from '../../../base/index.ts';
import { unixMs } from '../../../causality/index.ts';
import {
  type Binary,
  DateTime,
  type Doc,
  decodeDocument,
  doc,
  fromItem,
  fromParsedItemSteps,
  MongoError,
  type Timestamp,
} from '../bson/index.ts';
import type { Collection } from '../catalog/collection.ts';
import type { DefinitionChange } from '../catalog/definition-change.ts';
import { recordsImages } from '../catalog/definition-history.ts';
import { catalogTimestamp, timeOf, timestampOf } from '../session/cluster-time.ts';
import { descriptionSteps } from '../update/index.ts';

/** A row of the engine's change feed, read with `withDetails`. */
export interface ChangeRow {
  readonly current: JsonObject;
  readonly previous?: JsonObject;
  /** The documents of a large row, decoded ahead. */
  readonly before?: Doc | undefined;
  readonly after?: Doc | undefined;
  /** The result of `describedSteps` for a large row, computed ahead. */
  readonly description?: Doc | null | undefined;
  readonly metadata: {
    readonly operationType: 'create' | 'replace' | 'delete';
    readonly id?: string;
    readonly isPatch: boolean;
    /**
     * For a patch, the paths that it set, if known. Empty for an update that was written as a whole document.
     */
    readonly assigned?: readonly (readonly string[])[];
    readonly timeMs: number;
    /** The write's hybrid time. */
    readonly time: number;
    /** The hybrid time of this change within its entry. */
    readonly tick?: number;
    /** The partition and the dot of the write's entry. */
    readonly entry: { readonly rangeId: string; readonly origin: number; readonly n: number };
    /** For a write in a transaction: the `txnNumber`, and base64 BSON that holds the `lsid`. */
    readonly commit?: { readonly sequence: number; readonly result: string };
  };
}

export function* changeRowSteps(text: Buffer | string): Steps<ChangeRow> {
  if (text.length < LARGE_TEXT_BYTES) return JSON.parse(text.toString()) as ChangeRow;
  const row = (yield* parseSteps(
    typeof text === 'string' ? Buffer.from(text) : text,
  )) as unknown as ChangeRow;
  const before = row.previous && (yield* fromParsedItemSteps(row.previous));
  const after = row.metadata.operationType === 'delete' ? undefined : yield* fromParsedItemSteps(row.current);
  return { ...row, before, after };
}

/** Undefined unless the row is an update. Null for one that changed nothing. */
export function* describedSteps(
  { isPatch, assigned }: ChangeRow['metadata'],
  before: Doc | undefined,
  after: Doc | undefined,
): Steps<Doc | null | undefined> {
  if (!isPatch || before === undefined || after === undefined) return undefined;
  return yield* descriptionSteps(before, after, {
    isPipeline: assigned?.length === 0,
    assigned: assigned ?? [],
  });
}

/** Undefined for a delete. */
export function documentAfter({ after, current, metadata }: ChangeRow): Doc | undefined {
  return metadata.operationType === 'delete' ? undefined : (after ?? fromItem(current));
}

/** What an event carries besides the fields that it always has. */
export interface Shown {
  /** The options `fullDocument` and `fullDocumentBeforeChange`. */
  readonly after: string;
  readonly before: string;
  /** The stream has `showExpandedEvents`. */
  readonly isExpanded: boolean;
}

/**
 * The collection of an event, as it was named at the time. Fields may be unknown for one dropped long ago.
 */
export interface Subject {
  readonly database: string | undefined;
  readonly name: string | undefined;
  /** Only for expanded events. */
  readonly uuid: Binary | undefined;
}

/** The `clusterTime` of a write. The writes of a transaction share one. */
export function clusterTimeOf({ metadata: { time, tick = time, entry, commit } }: ChangeRow): Timestamp {
  return timestampOf(commit === undefined ? tick : time, entry?.origin ?? 0);
}

/** The fields that all events have. */
export function eventHead(token: Doc, operationType: string, clusterTime: Timestamp, subject?: Subject): Doc {
  return doc({
    _id: token,
    operationType,
    clusterTime,
    collectionUUID: subject?.uuid,
    wallTime: new DateTime(unixMs(timeOf(clusterTime))),
    ns: subject?.database === undefined ? undefined : { db: subject.database, coll: subject.name },
  });
}

export function definitionEvent(
  subject: Subject,
  { type, timeMs, description, before }: DefinitionChange,
  token: Doc,
  isExpanded: boolean,
): Doc {
  const details = doc({
    to: type === 'rename' ? description.get('to') : undefined,
    operationDescription: isExpanded && type !== 'drop' ? description : undefined,
    stateBeforeChange: before,
  });
  return new Map([...eventHead(token, type, catalogTimestamp(timeMs), subject), ...details]);
}

/** The log has every version, but a stream shows none that was written while images were disabled. */
function imageOf(option: string, image: Doc | undefined, isRecorded: () => boolean): Doc | null | undefined {
  if (option === 'off' || option === 'default') return undefined;
  if (option === 'updateLookup' || isRecorded()) return image ?? null;
  if (option === 'whenAvailable') return null;
  throw new MongoError(
    'NoMatchingDocument',
    'The stream requires a pre-image or post-image, but changeStreamPreAndPostImages was disabled',
  );
}

interface BuiltEvent {
  readonly collection: Collection;
  readonly named: Subject;
  readonly images: Shown;
  readonly event: Doc | undefined;
}

const BUILT_EVENTS = new WeakMap<ChangeRow, BuiltEvent[]>();

/**
 * The event for a write, with an empty token. Streams with the same options share it, so it must not be
 * changed. Undefined for an update that changed nothing, which a region may log for replay.
 */
export function changeEvent(
  collection: Collection,
  named: Subject,
  row: ChangeRow,
  images: Shown,
): Doc | undefined {
  const built = BUILT_EVENTS.get(row) ?? [];
  for (const one of built) {
    const { after, before, isExpanded } = one.images;
    const isAlike = after === images.after && before === images.before && isExpanded === images.isExpanded;
    if (isAlike && one.collection === collection && one.named.name === named.name) return one.event;
  }
  const event = buildEvent(collection, named, row, images);
  BUILT_EVENTS.set(row, [...built, { collection, named, images, event }]);
  return event;
}

function buildEvent(collection: Collection, named: Subject, row: ChangeRow, images: Shown): Doc | undefined {
  const { previous, metadata } = row;
  const before = row.before ?? (previous && fromItem(previous));
  const after = documentAfter(row);
  const { description = finish(describedSteps(metadata, before, after)) } = row;
  if (description === null) return undefined;
  const update = description && new Map(description);
  if (!images.isExpanded) update?.delete('disambiguatedPaths');
  const type = metadata.operationType === 'create' ? 'insert' : update ? 'update' : metadata.operationType;
  const subject = after ?? before ?? fromItem({ id: metadata.id ?? '' });
  const shardKey =
    collection.shardKey === undefined ? {} : { [collection.shardKey]: collection.shardValueOf(subject) };
  const { commit } = metadata;
  const isRecorded = () => recordsImages(collection, metadata.timeMs);
  const details = doc({
    txnNumber: commit && BigInt(commit.sequence),
    lsid: commit?.result ? decodeDocument(Buffer.from(commit.result, 'base64')).get('lsid') : undefined,
    documentKey: { ...shardKey, _id: subject.get('_id') },
    fullDocument: type === 'update' ? imageOf(images.after, after, isRecorded) : after,
    updateDescription: update,
    fullDocumentBeforeChange: type === 'insert' ? undefined : imageOf(images.before, before, isRecorded),
  });
  return new Map([...eventHead(doc(), type, clusterTimeOf(row), named), ...details]);
}
