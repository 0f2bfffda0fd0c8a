/**
 * Encodes a change stream's position as a resume token, and decodes it. A token is hexadecimal, and starts
 * like MongoDB's: the byte 0x82 and a cluster time, which tools read. The rest of an event key, a mark and
 * the position as BSON follow.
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
import {
  type CollectionPosition,
  inTokenOrder,
  type StreamPosition,
  updatePosition,
} from './stream-position.ts';

/** What a stream watches. */
export interface Watched {
  /** Undefined for the account. */
  readonly database: string | undefined;
  /** Set for a stream on one collection, which ends when that collection is dropped or renamed. */
  readonly name: string | undefined;
  /** Whether the stream also reports the definitions of views. A token does not record it. */
  readonly hasViews?: boolean | undefined;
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
  readonly head: TokenHead;
  /** The `Floor.time` of the watched collections that the position lacks. */
  readonly floorTime: HybridTime | undefined;
}

type Collections = ReadonlyMap<string, CollectionPosition>;
type Field = keyof CollectionPosition;

/**
 * A token stores each field of the collections' positions as a *position table* by rid, under these names.
 */
const TABLES: readonly {
  readonly name: string;
  readonly field: Field;
  readonly decode: (value: Value) => string | number;
}[] = [
  { name: 'etags', field: 'etag', decode: String },
  { name: 'seen', field: 'seen', decode: (text) => shortened(String(text)) },
  { name: 'defined', field: 'definedMs', decode: toNumber },
  { name: 'delivered', field: 'delivered', decode: String },
  { name: 'rewinds', field: 'rewindEtag', decode: String },
  { name: 'renamed', field: 'renamedMs', decode: toNumber },
  { name: 'starts', field: 'startKey', decode: String },
];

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

function tokenOf(fields: Doc, head: TokenHead, floorTime?: HybridTime): Doc {
  const { database: db, name: coll } = head.watched;
  const body = encodeDocument(new Map([...fields, ...doc({ db, coll, floor: floorTime })]));
  return doc({ _data: `82${head.key}0${MARKS.indexOf(head.mark)}${body.toString('hex').toUpperCase()}` });
}

/** The position without the collections that the floor describes. */
function aboveFloor(position: StreamPosition, floor: Floor): StreamPosition {
  const collections = new Map<string, CollectionPosition>();
  for (const [rid, one] of position.collections)
    if (!isAtFloor(one, floor.seen.get(rid))) collections.set(rid, one);
  return { ...position, collections };
}

function isAtFloor(one: CollectionPosition, seenAtFloor: string | undefined): boolean {
  if ((one.delivered ?? one.rewindEtag ?? one.startKey) !== undefined) return false;
  if (one.etag !== undefined) return seenAtFloor === (one.seen ?? '');
  return one.definedMs === undefined || seenAtFloor !== undefined;
}

/** A table for each field that some collection has. */
function tablesOf(position: StreamPosition): Partial<Record<Field, Doc>> {
  const tables: Partial<Record<Field, Doc>> = {};
  for (const [rid, one] of inTokenOrder(position)) {
    let field: Field;
    for (field in one) {
      const value = one[field];
      if (value === undefined) continue;
      tables[field] ??= new Map();
      tables[field]?.set(rid, value);
    }
  }
  return tables;
}

function fieldsOf(position: StreamPosition): Doc {
  const { sinceMs, droppedMs, range } = position;
  const tables = tablesOf(position);
  // The token format stores the first digest as `rid` and `digest`, and any others in `digests`.
  const [[rid, digest] = [], ...digests] = tables.delivered ?? [];
  return doc({
    etags: tables.etag ?? doc(),
    sinceMs,
    min: range?.min,
    max: range?.max,
    rid,
    digest,
    digests: digests.length > 0 ? new Map(digests) : undefined,
    defined: tables.definedMs,
    droppedMs,
    seen: tables.seen,
    rewinds: tables.rewindEtag,
    renamed: tables.renamedMs,
    starts: tables.startKey,
  });
}

/**
 * Encodes the successive positions of one stream. To avoid compressing for every event, it compresses a long
 * position once, and encodes the following ones as edits to it.
 */
export class TokenPacker {
  #base: { readonly collections: Collections; readonly packed: Binary } | undefined;

  encode(whole: StreamPosition, head: TokenHead, floor?: Floor): Doc {
    const position = floor === undefined ? whole : aboveFloor(whole, floor);
    let edits = this.#base && editsOf(this.#base.collections, position.collections);
    if (this.#base === undefined || edits === undefined) {
      const fields = fieldsOf(position);
      this.#base = undefined;
      const bytes = encodeDocument(fields);
      if (bytes.length <= PLAIN_LENGTH_MAX) return tokenOf(fields, head, floor?.time);
      this.#base = { collections: new Map(position.collections), packed: new Binary(deflateRawSync(bytes)) };
      edits = new Map();
    }
    const { sinceMs, droppedMs } = position;
    return tokenOf(doc({ packed: this.#base.packed, edits, sinceMs, droppedMs }), head, floor?.time);
  }
}

/** The edits from `base` to `now`, by table and rid: the new value, or null. Undefined if too long. */
function editsOf(base: Collections, now: Collections): Doc | undefined {
  const rids: string[] = [];
  for (const [rid, one] of now) if (base.get(rid) !== one) rids.push(rid);
  for (const rid of base.keys()) if (!now.has(rid)) rids.push(rid);
  const edits: Doc = new Map();
  let length = 0;
  for (const { name, field } of TABLES) {
    const changed: Doc = new Map();
    for (const rid of rids) {
      const value = now.get(rid)?.[field];
      if (value !== base.get(rid)?.[field]) changed.set(rid, value ?? null);
    }
    for (const [rid, value] of changed) length += rid.length + String(value).length;
    if (length > EDITS_LENGTH_MAX) return undefined;
    if (changed.size > 0) edits.set(name, changed);
  }
  return edits;
}

export function decodeToken(token: Fields): DecodedToken {
  try {
    const text = token.string('_data') ?? '';
    const [, key, mark, body] = TOKEN_FORM.exec(text) ?? [];
    if (key === undefined || body === undefined) throw invalidToken();
    const fields = new Fields('token', decodeDocument(Buffer.from(body, 'hex')));
    const packed = fields.value('packed');
    const position = packed instanceof Binary ? unpack(packed, fields) : positionOf(fields);
    const watched = { database: fields.string('db'), name: fields.string('coll') };
    const head = { key: key.toUpperCase(), mark: MARKS[Number(mark)] ?? 'batch', watched };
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
  const position = positionOf(new Fields('token', decodeDocument(inflated)), fields.nested('edits'));
  return { ...position, sinceMs: fields.count('sinceMs'), droppedMs: fields.count('droppedMs') };
}

function positionOf(fields: Fields, edits?: Fields): StreamPosition {
  if (fields.document('etags') === undefined) fields.missing('etags');
  const [min = '', max, rid, digest = ''] = ['min', 'max', 'rid', 'digest'].map((field) =>
    fields.string(field),
  );
  const digests: Doc = new Map(rid === undefined ? [] : [[rid, digest]]);
  for (const [key, value] of fields.document('digests') ?? []) digests.set(key, value);
  const position: StreamPosition = {
    collections: new Map(),
    sinceMs: fields.count('sinceMs'),
    droppedMs: fields.count('droppedMs'),
    range: max === undefined ? undefined : { min, max },
  };
  for (const { name, field, decode } of TABLES) {
    const table = field === 'delivered' ? digests : new Map(fields.document(name));
    for (const [key, value] of edits?.document(name) ?? []) {
      if (value === null) table.delete(key);
      else table.set(key, value);
    }
    for (const [key, value] of table) updatePosition(position, key, { [field]: decode(value) });
  }
  return position;
}
