/**
 * `$changeStreamSplitLargeEvent` cuts an event that no reply can hold into fragments of whole top-level
 * fields.
 *
 * The last fragment has the event's own token. An earlier one wraps the token of the position before the
 * event, so a resumed stream reads the event again, and leaves out the fragments that its client has.
 */
import { createHash } from 'node:crypto';
import {
  bsonSize,
  type Doc,
  doc,
  encodeDocument,
  isDoc,
  type MaybeValue,
  type Value,
} from '../bson/index.ts';
import { BSON_BYTES_MAX } from '../wire/message.ts';
import { KEY_LENGTH } from './event-key.ts';

/** As in MongoDB, a document of the largest size fits in one event with the usual other fields. */
const EVENT_BYTES_MAX = BSON_BYTES_MAX + (8 << 10);
/** An upper bound on what a fragment takes besides its fields and the token that it wraps. */
const FRAGMENT_HEAD_BYTES = 256;
/** The length of the byte 0x82 and the event key, with which every token starts. */
const PREFIX_LENGTH = 2 + KEY_LENGTH;
/**
 * The mark of an event, and a BSON length of zero. No other token has that length, and it sorts the fragments
 * just before their event.
 */
const FRAGMENT_MARK = '0000000000';
const FRAGMENT_TOKEN = new RegExp(
  `^.{${PREFIX_LENGTH}}${FRAGMENT_MARK}([0-9A-F]{4})([0-9A-F]{40})(.+)$`,
  'i',
);

/** A position between two fragments of an event. */
export interface FragmentPosition {
  readonly token: Doc;
  /** The token of the position before the event. */
  readonly before: Doc;
  readonly deliveredCount: number;
  /** Identifies the event, and the way in which it was cut. */
  readonly digest: string;
}

function textOf(token: MaybeValue): string {
  const text = isDoc(token) ? token.get('_data') : undefined;
  return typeof text === 'string' ? text : '';
}

/** Undefined for any other token. */
export function decodeFragmentToken(token: Doc): FragmentPosition | undefined {
  const [, count = '', digest = '', before] = FRAGMENT_TOKEN.exec(textOf(token)) ?? [];
  if (before === undefined) return undefined;
  const deliveredCount = Number.parseInt(count, 16);
  return { token, before: doc({ _data: before }), deliveredCount, digest: digest.toUpperCase() };
}

/** The smallest fields come first, so that the first fragment says what the event is about. */
function partsOf(event: Doc, bytesMax: number): Doc[] {
  const fields = [...event]
    .filter(([name]) => name !== '_id')
    .map(([name, value]) => ({ name, value, bytes: 2 + Buffer.byteLength(name) + bsonSize(value) }))
    .sort((a, b) => a.bytes - b.bytes || (a.name < b.name ? -1 : 1));
  const parts: Doc[] = [];
  let usedBytes = Infinity;
  for (const { name, value, bytes } of fields) {
    if (usedBytes + bytes > bytesMax) {
      parts.push(new Map());
      usedBytes = 0;
    }
    parts.at(-1)?.set(name, value);
    usedBytes += bytes;
  }
  return parts;
}

/**
 * The event itself if it fits in a reply, or else its fragments. `before` is the token of the position before
 * the event. If `resumed` lies in this event, only the later fragments are returned. Another region may
 * report the same write differently, and the stream then delivers all fragments.
 */
export function splitEvent(event: Doc, before: MaybeValue, resumed: FragmentPosition | undefined): Doc[] {
  if (bsonSize(event) <= EVENT_BYTES_MAX) return [event];
  const own = event.get('_id') ?? null;
  const tokenBytes = Math.max(textOf(own).length, textOf(before).length);
  const parts = partsOf(event, EVENT_BYTES_MAX - FRAGMENT_HEAD_BYTES - tokenBytes);
  const prefix = textOf(own).slice(0, PREFIX_LENGTH);
  const hash = createHash('sha1').update(prefix);
  for (const part of parts) hash.update(encodeDocument(part));
  const digest = hash.digest('hex').toUpperCase();
  const tokenAfter = (count: number): Value => {
    const number = count.toString(16).toUpperCase().padStart(4, '0');
    return count === parts.length
      ? own
      : doc({ _data: prefix + FRAGMENT_MARK + number + digest + textOf(before) });
  };
  const fragments = parts.map((part, at): Doc => {
    const head = doc({ _id: tokenAfter(at + 1), splitEvent: { fragment: at + 1, of: parts.length } });
    return new Map([...head, ...part]);
  });
  return fragments.slice(resumed?.digest === digest ? resumed.deliveredCount : 0);
}
