/**
 * Encodes a change stream's position as a resume token, and decodes it. A token is hexadecimal, and starts
 * like MongoDB's: the byte 0x82 and a cluster time, which tools read. The rest of an event key, a mark and
 * the position as BSON follow. Tokens of cluster version 1 are the position alone, in base64url.
 *
 * Every event carries a token. So it omits the collections that its floor describes, and a position that is
 * still long is compressed.
 *
 * The position consists of version vectors. A time alone would miss the writes that a cut-off region made
 * earlier, and a position stored on the server would need a replicated write to open a stream.
 */
import { createHash } from 'node:crypto';
import { deflateRawSync, inflateRawSync } from 'node:zlib';
import type { Positions } from '../../../account/index.ts';
import type { HybridTime } from '../../../causality/index.ts';
import type { EpkRange } from '../../../resource/index.ts';
import {
  Binary,
  type Doc,
  decodeDocument,
  doc,
  encodeDocument,
  MongoError,
  toNumber,
  type Value,
} from '../bson/index.ts';
import { Fields } from '../fields.ts';
import { type EventKey, KEY_LENGTH } from './event-key.ts';

/** What a stream watches. */
export interface Watched {
  /** Undefined for the account. */
  readonly database: string | undefined;
  /** Set for a stream on one collection, which ends when that collection is dropped or renamed. */
  readonly name: string | undefined;
}

/**
 * Where a token was issued, in the order in which tokens of one key sort: with an event, with an event that
 * `invalidate` follows, with `invalidate`, or after a batch.
 */
const MARKS = ['event', 'ending', 'invalidate', 'batch'] as const;

export interface TokenHead {
  readonly key: EventKey;
  readonly mark: (typeof MARKS)[number];
  readonly watched: Watched;
}

/**
 * Stands for the positions of many collections: the stream has delivered exactly their writes before `time`.
 */
export interface Floor {
  readonly time: HybridTime;
  /** By rid: the `seen` of each such collection. Once that has changed, the floor no longer describes it. */
  readonly seen: ReadonlyMap<string, string>;
}

export interface DecodedToken {
  readonly position: StreamPosition;
  /** Undefined for a token of cluster version 1. */
  readonly head: TokenHead | undefined;
  /** The `Floor.time` of the watched collections that the position lacks. */
  readonly floorTime: HybridTime | undefined;
}

/** Where a change stream is. It is valid in every region. */
export interface StreamPosition {
  /** Change feed etags by container rid. A collection without one is read from its creation. */
  readonly etags: Map<string, string>;
  /**
   * By rid: `seenText` of the writes before its etag. Unlike an etag, it stays usable after the container is
   * deleted.
   */
  readonly seen: Map<string, string>;
  /** By rid: the time of the last definition change that was delivered; 0 if only the `create` event was. */
  readonly defined: Map<string, number>;
  /** For collections without an etag, the stream skips the changes before this time. */
  sinceMs?: number | undefined;
  /** The stream has reported the drops and renames up to this time, or began later. Older tokens lack it. */
  droppedMs?: number | undefined;
  /** Confines the stream to one physical partition. */
  readonly range?: EpkRange | undefined;
  /**
   * By rid: a digest of the events after its etag that were already delivered. A resumed stream skips them
   * only if its next read starts with events of the same digest. Another region may order them differently,
   * and the stream then delivers them again.
   */
  readonly delivered: Map<string, string>;
  /**
   * By rid, while a rename awaits delivery: the etag before the first skipped write under the new name. The
   * stream rewinds to it after the rename. Empty if the collection had no etag yet.
   */
  readonly rewinds: Map<string, string>;
  /**
   * By rid: the time at which the last delivered rename ended the old name. The stream skips writes under
   * that name.
   */
  readonly renamed: Map<string, number>;
  /** By rid, until the stream has caught up with the collection: it skips the writes before this key. */
  readonly starts: Map<string, EventKey>;
}

/** The fields of a position that are maps by container rid. */
const TABLES = ['etags', 'seen', 'defined', 'delivered', 'rewinds', 'renamed', 'starts'] as const;
type Table = (typeof TABLES)[number];
type Tables = Record<Table, Map<string, string | number>>;

const TOKEN_FORM = new RegExp(`^82([0-9A-F]{${KEY_LENGTH}})0([0-3])([0-9A-F]+)$`, 'i');
const SEEN_LENGTH_MAX = 128;
/** A longer token is compressed. */
const PLAIN_LENGTH_MAX = 2_048;
/** A long token holds the last compressed position, plus up to this many characters of later edits. */
const EDITS_LENGTH_MAX = 1_024;
const UNPACKED_BYTES_MAX = 64 << 20;

/**
 * A short canonical text for per-range version vectors: it does not depend on the order of ranges or origins.
 */
export function seenText(positions: Positions): string {
  const ranges = Object.entries(positions).map(([id, entries]) => {
    const counts = entries.filter(([, n]) => n > 0).map(([origin, n]) => `${origin}.${n}`);
    return `${id}:${counts.sort()}`;
  });
  return shortened(ranges.sort().join(' '));
}

function shortened(text: string): string {
  return text.length > SEEN_LENGTH_MAX ? createHash('sha1').update(text).digest('base64url') : text;
}

export const emptyPosition = (): StreamPosition => ({
  etags: new Map(),
  seen: new Map(),
  defined: new Map(),
  delivered: new Map(),
  rewinds: new Map(),
  renamed: new Map(),
  starts: new Map(),
});

/** Removes one collection from the position, or all. */
export function forget(position: StreamPosition, rid?: string): void {
  for (const table of TABLES) {
    if (rid === undefined) position[table].clear();
    else position[table].delete(rid);
  }
}

/** The rids of the collections that the position mentions. */
export function ridsOf(position: StreamPosition): Set<string> {
  return new Set(TABLES.flatMap((table) => [...position[table].keys()]));
}

function tokenOf(fields: Doc, head: TokenHead, floorTime?: HybridTime): Doc {
  const { database: db, name: coll } = head.watched;
  const body = encodeDocument(new Map([...fields, ...doc({ db, coll, floor: floorTime })]));
  return doc({ _data: `82${head.key}0${MARKS.indexOf(head.mark)}${body.toString('hex').toUpperCase()}` });
}

/** The position without the collections that the floor describes. */
function aboveFloor(position: StreamPosition, { seen }: Floor): StreamPosition {
  const rest = { ...position, ...emptyPosition() };
  const { delivered, rewinds } = position;
  const rids = [...delivered.keys(), ...rewinds.keys(), ...position.starts.keys()];
  for (const rid of position.etags.keys())
    if (seen.get(rid) !== (position.seen.get(rid) ?? '')) rids.push(rid);
  for (const rid of position.defined.keys()) if (!seen.has(rid)) rids.push(rid);
  for (const table of TABLES)
    for (const rid of rids) {
      const value = position[table].get(rid);
      if (value !== undefined) (rest as Tables)[table].set(rid, value);
    }
  return rest;
}

function fieldsOf(position: StreamPosition): Doc {
  const { etags, seen, defined, sinceMs, droppedMs, range, delivered, rewinds, renamed, starts } = position;
  // The token format stores the first digest as `rid` and `digest`, and any others in `digests`.
  const [[rid, digest] = [], ...digests] = delivered;
  const more = {
    digests: digests.length > 0 ? new Map(digests) : undefined,
    defined: defined.size > 0 ? defined : undefined,
    droppedMs,
    seen: seen.size > 0 ? seen : undefined,
    rewinds: rewinds.size > 0 ? rewinds : undefined,
    renamed: renamed.size > 0 ? renamed : undefined,
    starts: starts.size > 0 ? starts : undefined,
  };
  return doc({ etags, sinceMs, ...range, rid, digest, ...more });
}

/**
 * Encodes the successive positions of one stream. To avoid compressing for every event, it compresses a long
 * position once, and encodes the following ones as edits to it.
 */
export class TokenPacker {
  #base: { readonly tables: Tables; readonly packed: Binary } | undefined;

  encode(whole: StreamPosition, head: TokenHead, floor?: Floor): Doc {
    const position = floor === undefined ? whole : aboveFloor(whole, floor);
    let edits = this.#base && editsOf(this.#base.tables, position);
    if (this.#base === undefined || edits === undefined) {
      const fields = fieldsOf(position);
      this.#base = undefined;
      const bytes = encodeDocument(fields);
      if (bytes.length <= PLAIN_LENGTH_MAX) return tokenOf(fields, head, floor?.time);
      const copies = TABLES.map((table) => [table, new Map<string, string | number>(position[table])]);
      this.#base = { tables: Object.fromEntries(copies), packed: new Binary(deflateRawSync(bytes)) };
      edits = new Map();
    }
    const { sinceMs, droppedMs } = position;
    return tokenOf(doc({ packed: this.#base.packed, edits, sinceMs, droppedMs }), head, floor?.time);
  }
}

/**
 * The edits from `base` to `position`, by table and rid: the new value, or null if removed. Undefined if too
 * long.
 */
function editsOf(base: Tables, position: StreamPosition): Doc | undefined {
  const edits: Doc = new Map();
  let length = 0;
  for (const table of TABLES) {
    const changed: Doc = new Map();
    for (const [rid, value] of position[table]) if (base[table].get(rid) !== value) changed.set(rid, value);
    for (const rid of base[table].keys()) if (!position[table].has(rid)) changed.set(rid, null);
    for (const [rid, value] of changed) length += rid.length + String(value).length;
    if (length > EDITS_LENGTH_MAX) return undefined;
    if (changed.size > 0) edits.set(table, changed);
  }
  return edits;
}

export function decodeToken(token: Fields): DecodedToken {
  try {
    const text = token.string('_data') ?? '';
    const [, key, mark, body] = TOKEN_FORM.exec(text) ?? [];
    const bytes = body === undefined ? Buffer.from(text, 'base64url') : Buffer.from(body, 'hex');
    const fields = new Fields('token', decodeDocument(bytes));
    const packed = fields.value('packed');
    const position = packed instanceof Binary ? unpack(packed, fields) : positionOf(fields);
    const watched = { database: fields.string('db'), name: fields.string('coll') };
    const head =
      key === undefined
        ? undefined
        : { key: key.toUpperCase(), mark: MARKS[Number(mark)] ?? 'batch', watched };
    return { position, head, floorTime: fields.count('floor') };
  } catch (error) {
    throw error instanceof MongoError ? invalidToken() : error;
  }
}

const invalidToken = (): MongoError => new MongoError('InvalidResumeToken', 'The resume token is not valid');

function unpack({ bytes }: Binary, fields: Fields): StreamPosition {
  let inflated: Buffer;
  try {
    inflated = inflateRawSync(bytes, { maxOutputLength: UNPACKED_BYTES_MAX });
  } catch {
    throw invalidToken();
  }
  const position = positionOf(new Fields('token', decodeDocument(inflated)));
  const tables: Tables = position;
  for (const table of TABLES) {
    const isTime = table === 'defined' || table === 'renamed';
    for (const [rid, value] of fields.nested('edits')?.document(table) ?? []) {
      if (value === null) tables[table].delete(rid);
      else tables[table].set(rid, isTime ? toNumber(value) : String(value));
    }
  }
  return { ...position, sinceMs: fields.count('sinceMs'), droppedMs: fields.count('droppedMs') };
}

function positionOf(fields: Fields): StreamPosition {
  const tableOf = <V>(field: string, convert: (value: Value) => V): Map<string, V> =>
    new Map([...(fields.document(field) ?? [])].map(([rid, value]) => [rid, convert(value)]));
  if (fields.document('etags') === undefined) fields.missing('etags');
  const [min = '', max, rid, digest = ''] = ['min', 'max', 'rid', 'digest'].map((field) =>
    fields.string(field),
  );
  const digests = tableOf('digests', String);
  return {
    etags: tableOf('etags', String),
    seen: tableOf('seen', (text) => shortened(String(text))),
    sinceMs: fields.count('sinceMs'),
    droppedMs: fields.count('droppedMs'),
    range: max === undefined ? undefined : { min, max },
    defined: tableOf('defined', toNumber),
    delivered: rid === undefined ? digests : digests.set(rid, digest),
    rewinds: tableOf('rewinds', String),
    renamed: tableOf('renamed', toNumber),
    starts: tableOf('starts', String),
  };
}
