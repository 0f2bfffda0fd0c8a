import { isUtf8 } from 'node:buffer';
import {
  asBuffer,
  assert,
  ByteSlabs,
  behindSpace,
  doubleOf,
  type JsonObject,
  spells,
  valueIn,
} from '../base/index.ts';
import { DatabaseError } from '../errors/index.ts';
import { type EtagSource, formatEtag } from './etag.ts';
import { checkJson, invalidContent, type JsonListener, type MemberVisitor } from './json-check.ts';
import { checkItemId } from './resource-id.ts';
import { defineMember } from './update/path-edit.ts';

/**
 * Turns the bytes that a client sent into the bytes that are stored, without parsing or reserializing the
 * JSON. Property order, number spelling and escapes are preserved, and an item costs one pass over its bytes
 * and one copy. Only the top-level system properties are cut out, and appended in the fixed order that
 * clients compare.
 */

/** The size limit of an item without its system properties, in bytes of UTF-8. */
export const ITEM_BYTES_MAX = 2 * 1024 * 1024;

export interface ItemLimits {
  readonly bytesMax: number;
  /** The levels of nesting that are allowed beyond NESTING_MAX. */
  readonly extraLevels: number;
}

const USUAL_LIMITS: ItemLimits = { bytesMax: ITEM_BYTES_MAX, extraLevels: 0 };
/**
 * The limits of a MongoDB document. Its JSON takes less than 18 times the 16 MiB that its BSON may have, and
 * a few more than its 180 levels. A Cassandra row has the same room for its values and its tombstones.
 */
export const LARGE_ITEM_LIMITS: ItemLimits = { bytesMax: 288 * 1024 * 1024, extraLevels: 64 };
/** An allowance for the system properties, which clients send back with an item that they have read. */
const SYSTEM_BYTES_MAX = 1024;

/** What the server sets on an item, in the order in which it is shown. */
export const SYSTEM_PROPERTIES = ['_rid', '_self', '_etag', '_attachments', '_ts'] as const;

export interface ReadItem {
  /** The wanted members, as `JSON.parse` returns them; never system properties. */
  readonly members: JsonObject;
  /**
   * The user's text without surrounding white space and system properties; may be a view of what was
   * received.
   */
  readonly text: Buffer;
  /** What the `TermListener` has listed, if there was one. */
  readonly terms?: readonly number[] | undefined;
}

/** See index/charged-terms.ts. */
interface TermListener extends JsonListener {
  begin(): readonly number[];
}

/** `_ts` in Unix seconds. */
export interface SystemProperties {
  readonly rid: string;
  readonly self: string;
  /** With its quotes. */
  readonly etag: string;
  readonly ts: number;
}

/** The names of top-level members, each with the bytes of its usual JSON spelling. */
export type WantedMembers = readonly { readonly name: string; readonly quoted: Buffer }[];

/** `id`, `ttl`, and the members with which these paths begin. */
export function wantedMembers(paths: readonly (readonly string[])[]): WantedMembers {
  const names = new Set(['id', 'ttl', ...paths.flatMap((path) => path.slice(0, 1))]);
  return [...names].map((name) => ({ name, quoted: Buffer.from(JSON.stringify(name)) }));
}

const BACKSLASH = 0x5c;
const BRACE_OPEN = 0x7b;
const QUOTE = 0x22;
const SPACE = 0x20;
const UNDERSCORE = 0x5f;
const COMMA = Buffer.from(',');
const ALWAYS_WANTED = wantedMembers([]);
const systemNames: ReadonlySet<string> = new Set(SYSTEM_PROPERTIES);

/**
 * Validates an item's text, and extracts the wanted members.
 * @throws DatabaseError `RequestEntityTooLarge` above `limits.bytesMax`. `BadRequest` if the text is not a
 * JSON object in UTF-8, is nested too deeply, has a number outside the range of doubles, or has no legal
 * `id`.
 */
export function readItem(
  received: Buffer,
  wanted = ALWAYS_WANTED,
  idBytesMax?: number,
  limits = USUAL_LIMITS,
  listener?: TermListener,
): ReadItem {
  if (received.length > limits.bytesMax + SYSTEM_BYTES_MAX) throw tooLarge();
  try {
    return readJsonItem(received, wanted, idBytesMax, limits, listener);
  } catch (error) {
    const escaped = withEscapes(received);
    if (escaped === undefined) throw error;
    return readJsonItem(escaped, wanted, idBytesMax, limits, listener);
  }
}

/** The escape letters of tab, line feed and carriage return. */
const ESCAPES: Readonly<Record<number, number>> = { 9: 0x74, 10: 0x6e, 13: 0x72 };

/** Escapes raw tabs and line breaks in strings, which Azure accepts and JSON forbids. Undefined if none. */
function withEscapes(text: Buffer): Buffer | undefined {
  const escaped = Buffer.allocUnsafe(2 * text.length);
  let length = 0;
  let isInString = false;
  let isEscaped = false;
  for (const byte of text) {
    const letter = isInString && !isEscaped && byte < SPACE ? ESCAPES[byte] : undefined;
    if (letter !== undefined) escaped[length++] = BACKSLASH;
    escaped[length++] = letter ?? byte;
    if (byte === QUOTE && !isEscaped) isInString = !isInString;
    isEscaped = byte === BACKSLASH && !isEscaped;
  }
  return length === text.length ? undefined : escaped.subarray(0, length);
}

function readJsonItem(
  received: Buffer,
  wanted: WantedMembers,
  idBytesMax: number | undefined,
  { bytesMax, extraLevels }: ItemLimits,
  listener: TermListener | undefined,
): ReadItem {
  const text = trim(received);
  if (!isUtf8(text)) throw invalidContent('it is not UTF-8');
  const members: JsonObject = {};
  let system: Span[] | undefined;
  const visit: MemberVisitor = (nameFrom, nameTo, from, to) => {
    const name = telltaleName(text, nameFrom, nameTo, wanted);
    if (name === undefined) return;
    if (systemNames.has(name)) {
      system ??= [];
      system.push([nameFrom, to]);
    } else if (wanted.some((each) => each.name === name)) {
      if (name === '__proto__') defineMember(members, name, valueIn(text, from, to));
      else members[name] = valueIn(text, from, to);
    }
  };
  const terms = listener?.begin();
  checkJson(text, visit, extraLevels, listener);
  if (text[0] !== BRACE_OPEN) throw invalidContent('it is not a JSON object');
  const own = system === undefined ? text : withoutMembers(text, system);
  if (own.length > bytesMax) throw tooLarge();
  checkItemId(members.id, idBytesMax);
  return { members, text: own, terms };
}

function tooLarge(): DatabaseError {
  return new DatabaseError('RequestEntityTooLarge', 'Request size is too large');
}

/** Decodes a member's name; undefined if its bytes show that it is neither wanted nor a system property. */
function telltaleName(text: Buffer, from: number, to: number, wanted: WantedMembers): string | undefined {
  for (const { name, quoted } of wanted) {
    if (quoted.length === to - from && spells(text, from, quoted)) return name;
  }
  let mayBeAny = text[from + 1] === UNDERSCORE;
  for (let at = from + 1; at < to && !mayBeAny; at++) mayBeAny = text[at] === BACKSLASH;
  return mayBeAny ? (valueIn(text, from, to) as string) : undefined;
}

function trim(text: Buffer): Buffer {
  let start = 0;
  let end = text.length;
  while (start < end && isSpace(text[start] as number)) start++;
  while (end > start && isSpace(text[end - 1] as number)) end--;
  return start === 0 && end === text.length ? text : text.subarray(start, end);
}

function isSpace(byte: number): boolean {
  return byte === SPACE || byte === 0x0a || byte === 0x0d || byte === 0x09;
}

/** From the start of a member's name to the end of its value, exclusive. */
type Span = readonly [from: number, to: number];

/** Removes these members from an object, each with its surrounding white space and one comma. */
function withoutMembers(text: Buffer, spans: readonly Span[]): Buffer {
  const parts = [text.subarray(0, 1)];
  // Members are kept in runs: a run starts after an opening brace or comma and ends before a comma or brace.
  let runStart = 1;
  const keepUpTo = (runEnd: number) => {
    if (runEnd <= runStart) return;
    if (parts.length > 1) parts.push(COMMA);
    parts.push(text.subarray(runStart, runEnd));
  };
  for (const [from, to] of spans) {
    let before = from - 1;
    while (isSpace(text[before] as number)) before--;
    keepUpTo(before);
    runStart = behindSpace(text, to) + 1;
  }
  keepUpTo(text.length - 1);
  parts.push(text.subarray(-1));
  return Buffer.concat(parts);
}

/** Complete items stay in memory until they are flushed, so they get slabs of their own. */
const completeItems = new ByteSlabs();

/** The complete item: `text` (a JSON object without system properties) and the system properties after it. */
export function withSystemProperties(text: Buffer, { rid, self, etag, ts }: SystemProperties): Buffer {
  let end = text.length - 1;
  while (end > 0 && isSpace(text[end - 1] as number)) end--;
  const isEmpty = end === 1;
  // None of the values can hold a character that JSON escapes, except the quotes of the etag.
  const tail =
    `${isEmpty ? '' : ','}"_rid":"${rid}","_self":"${self}","_etag":"\\${etag.slice(0, -1)}\\"",` +
    `"_attachments":"attachments/","_ts":${ts}}`;
  const complete = completeItems.take(end + tail.length);
  complete.set(end === text.length - 1 ? text : text.subarray(0, end));
  complete.write(tail, end, 'latin1');
  return complete;
}

/** The text from which `withSystemProperties` made a complete item. Every item has an id before them. */
export function withoutSystemProperties(complete: Buffer): string {
  return `${complete.toString('utf8', 0, complete.lastIndexOf(',"_rid":"'))}}`;
}

/** Whether `withSystemProperties` made the complete item from this text, which ends with its brace. */
export function isCompletionOf(complete: Buffer, text: Buffer): boolean {
  const end = text.length - 1;
  return complete.lastIndexOf(',"_rid":"') === end && text.compare(complete, 0, end, 0, end) === 0;
}

/** A complete item with the `_etag` and `_ts` of another. Both must come from `withSystemProperties`. */
export function withVersionOf(complete: Buffer, other: Buffer): Buffer {
  const at = (item: Buffer) => item.lastIndexOf('"_etag":');
  return Buffer.concat([complete.subarray(0, at(complete)), other.subarray(at(other))]);
}

const RID_MEMBER = Buffer.from('"_rid":"');
const RID_CHARS = 24;
/** From the start of an item's rid to the start of its `_self`, and on to the rid at the end of that link. */
const SELF_OFFSET = RID_CHARS + '","_self":"'.length;
const LINKED_RID_OFFSET = SELF_OFFSET + 'dbs/AAAAAA==/colls/AAAAAAAAAAA=/docs/'.length;
/** Longer than everything that `withSystemProperties` writes. */
const SYSTEM_TAIL_BYTES = 256;

/**
 * The rid in the `_self` of a complete item, if it is not the item's own: a replace that changes the id
 * creates an item with a new rid, which keeps the link of the old one.
 */
export function inheritedRid(complete: Uint8Array): string | undefined {
  const text = asBuffer(complete);
  let member = systemTailOf(text);
  if (member < 0) member = text.lastIndexOf(RID_MEMBER);
  if (member < Math.max(0, text.length - SYSTEM_TAIL_BYTES)) return undefined;
  const own = member + RID_MEMBER.length;
  const linked = own + LINKED_RID_OFFSET;
  let isOwn = true;
  for (let place = 0; isOwn && place < RID_CHARS; place++) isOwn = text[own + place] === text[linked + place];
  if (isOwn || text.toString('latin1', linked - 6, linked) !== '/docs/') return undefined;
  return text.toString('latin1', linked, linked + RID_CHARS);
}

/** From the start of the system properties to the first digit of the etag. */
export const TAIL_ETAG_OFFSET = RID_MEMBER.length + LINKED_RID_OFFSET + RID_CHARS + '/","_etag":"\\"'.length;
const ETAG_CHARS = 36;
const TS_MEMBER = Buffer.from('\\"","_attachments":"attachments/","_ts":');
/** From the start of the system properties to the name `"_ts"`. */
export const TAIL_TS_OFFSET = TAIL_ETAG_OFFSET + ETAG_CHARS + TS_MEMBER.indexOf('"_ts"');

/**
 * Where the system properties of a complete item start, if they are its last members; otherwise -1. No user
 * can set their names at the top level, so a caller that finds a top-level member there may stop reading.
 */
export function systemTailOf(complete: Buffer): number {
  let digits = complete.length - 1;
  while (digits > 0 && isDigit(complete[digits - 1] as number)) digits--;
  const etagEnd = digits - TS_MEMBER.length;
  const start = etagEnd - ETAG_CHARS - TAIL_ETAG_OFFSET;
  return start > 0 && spells(complete, start, RID_MEMBER) && spells(complete, etagEnd, TS_MEMBER)
    ? start
    : -1;
}

/** All items of a commit get the same version, whose time decides `_ts`. */
let lastVersion: { readonly source: EtagSource; readonly text: Buffer } | undefined;

/** Gives a result of `withSystemProperties` another version, in place unless its `_ts` gains a digit. */
export function overwriteVersion(complete: Buffer, source: EtagSource, ts: number): Buffer {
  const known = lastVersion?.source;
  if (!lastVersion || known?.time !== source.time || known.n !== source.n || known.origin !== source.origin)
    lastVersion = { source, text: Buffer.from(`${formatEtag(source).slice(1, -1)}${TS_MEMBER}${ts}}`) };
  const { text } = lastVersion;
  const from = systemTailOf(complete) + TAIL_ETAG_OFFSET;
  assert(from >= TAIL_ETAG_OFFSET, 'a complete item ends with its system properties');
  const length = from + text.length;
  const result = length === complete.length ? complete : Buffer.concat([complete], length);
  result.set(text, from);
  return result;
}

/** The `_ts` that ends a complete item; NaN in other texts. */
export function timestampWithin(complete: Buffer): number {
  let digits = complete.length - 1;
  while (digits > 0 && isDigit(complete[digits - 1] as number)) digits--;
  const isTail = digits >= TS_MEMBER.length && spells(complete, digits - TS_MEMBER.length, TS_MEMBER);
  return isTail ? Number(complete.toString('latin1', digits, complete.length - 1)) : Number.NaN;
}

/** A complete item with the `_ts` of another. Both must come from `withSystemProperties`. */
export function withTimestampOf(complete: Buffer, other: Buffer): Buffer {
  const at = (item: Buffer) => item.lastIndexOf('"_ts":');
  return Buffer.concat([complete.subarray(0, at(complete)), other.subarray(at(other))]);
}

const isDigit = (byte: number): boolean => byte >= 0x30 && byte <= 0x39;

/** Longer than what `withSystemProperties` writes from the etag on. */
const ETAG_TAIL_BYTES = 120;

/** The etag that `withSystemProperties` put into an item, with its quotes; undefined in other texts. */
export function etagWithin(complete: Uint8Array): string | undefined {
  const tail = Buffer.from(complete.subarray(-ETAG_TAIL_BYTES)).toString('latin1');
  const match = /"_etag":"\\("[^"\\]*)\\"","_attachments":"attachments\/","_ts":\d+\}$/.exec(tail);
  return match?.[1] === undefined ? undefined : `${match[1]}"`;
}

/**
 * The item's own time to live in seconds, -1 for "never"; undefined when it has none.
 * @throws DatabaseError `BadRequest` when `ttl` is neither -1 nor a whole number from 1 to 2^31 - 1.
 */
export function itemTtl(item: JsonObject): number | undefined {
  return Object.hasOwn(item, 'ttl') ? checkTtl(item.ttl, 'ttl') : undefined;
}

/** Like `itemTtl`, for containers that do not validate `ttl`: an invalid value counts as none. */
export function ownTtl(item: JsonObject): number | undefined {
  const ttl = Object.hasOwn(item, 'ttl') ? doubleOf(item.ttl) : undefined;
  return isTtl(ttl) ? ttl : undefined;
}

function isTtl(value: unknown): value is number {
  if (typeof value !== 'number' || !Number.isInteger(value)) return false;
  return value === -1 || (value > 0 && value <= 2 ** 31 - 1);
}

/** @throws DatabaseError as `itemTtl`. */
export function checkTtl(value: unknown, name: string): number {
  if (isTtl(value)) return value;
  throw new DatabaseError(
    'BadRequest',
    `The value of '${name}' must be -1 or a positive number of seconds, not ${JSON.stringify(value)}.`,
  );
}
