/**
 * Writes the OData JSON of a Table entity straight from the bytes of its stored item, without parsing them
 * into objects (decision 126). In an item, each property has its EDM type in `$t` and its value in `$v`:
 *
 *   stored: {"id":"mars","$pk":"sol","$id":"mars","moons":{"$t":16,"$v":2}, system properties}
 *   reply:  "PartitionKey":"sol","RowKey":"mars","Timestamp":"…","moons":2
 *
 * `layoutOf` finds the offsets of the keys and properties, and the `write…` functions copy them to `out`. For
 * an item of any other form the result is undefined, and the caller parses the item instead.
 */
import {
  endOfScalar,
  isNestedAt,
  NAME_HASH_SEED,
  NameStack,
  nextNameHash,
  ScratchBuffer,
  spells,
  valueIn,
  writeDigits,
  writeIsoTime,
} from '../../base/index.ts';
import { systemTailOf, TAIL_ETAG_OFFSET } from '../../resource/index.ts';
import {
  type Annotations,
  annotationOf,
  DATE_MS_MAX,
  EDM,
  type EdmValue,
  edmJson,
  isEdmValue,
  unixMsOfTicks,
} from './edm.ts';
import { storedName, timestampOf } from './entity.ts';

const QUOTE = 0x22;
const COMMA = 0x2c;
const SLASH = 0x2f;
const ZERO = 0x30;
const NINE = 0x39;
const COLON = 0x3a;
const BACKSLASH = 0x5c;
const LETTER_U = 0x75;
const CLOSING_BRACE = 0x7d;
const TILDE = 0x7e;

const ID = Buffer.from('{"id":"');
const EMPTY_ID = Buffer.from('{"id":"\\u0001"');
const STORED_PARTITION_KEY = Buffer.from(',"$pk":"');
const STORED_ROW_KEY = Buffer.from(',"$id":"');
const TYPE = Buffer.from('":{"$t":');
const VALUE = Buffer.from(',"$v":');
const ETAG_START = Buffer.from(`"odata.etag":"W/\\"datetime'`);
const ETAG_END = Buffer.from(`'\\"",`);
const ESCAPED_COLON = Buffer.from('%3A');
const PARTITION_KEY = Buffer.from('"PartitionKey":');
const ROW_KEY = Buffer.from('"RowKey":');
const TIMESTAMP = Buffer.from('"Timestamp":"');
const ANNOTATION = Buffer.from('@odata.type":"');
const TICKS_FORM = Buffer.from('0000Z');
const ETAG_CHARS = 38;
/** A property with one of these names would replace the key or the etag that the item has. */
const TAKEN_HASHES = ['id', '$pk', '$id', '_etag'].map((name) =>
  Buffer.from(name).reduce(nextNameHash, NAME_HASH_SEED),
);

const out = new ScratchBuffer();
/** Holds the Timestamp of the entity that is being written. */
const timestamp = new ScratchBuffer();
const names = new NameStack();

/** What a request asks to see of each entity. */
export interface EntityFormat {
  readonly hasEtag: boolean;
  /** The members between the etag and the properties, each with its comma. */
  readonly afterEtag: string;
  readonly annotations: Annotations;
  readonly select: readonly SelectedProperty[] | undefined;
}

interface SelectedProperty {
  readonly name: string;
  readonly stored: Buffer;
  /** The name as JSON spells it, without quotes. */
  readonly shown: Buffer;
}

/** Where the name of a stored property is, without quotes, and where the JSON of its `$v` is. */
interface Property {
  readonly nameFrom: number;
  readonly nameTo: number;
  readonly type: number;
  readonly from: number;
  readonly to: number;
}

/** Where the keys end, each a JSON string, and where the properties are. */
interface Layout {
  readonly idEnd: number;
  readonly partitionKeyEnd: number;
  readonly properties: readonly Property[];
}

export function selectedProperty(name: string): SelectedProperty {
  return {
    name,
    stored: Buffer.from(storedName(name)),
    shown: Buffer.from(JSON.stringify(name).slice(1, -1)),
  };
}

/**
 * The members of an entity without braces, behind `links`: the same bytes as `ODataWriter.entity` gives.
 * Undefined for most items that this API did not write, and for text with control characters.
 */
export function transcodeEntity(text: Buffer, format: EntityFormat, links: string): Buffer | undefined {
  const tail = systemTailOf(text);
  const layout = tail < 0 ? undefined : layoutOf(text, tail);
  if (layout === undefined) return undefined;
  const etag = tail + TAIL_ETAG_OFFSET - 1;
  timestamp.clear();
  const { ms, ticks } = timestampOf(text.toString('latin1', etag, etag + ETAG_CHARS));
  writeTime(timestamp, ms, ticks);
  out.clear();
  out.text(links);
  if (format.hasEtag) writeEtag();
  out.text(format.afterEtag);
  if (format.select === undefined) writeAll(text, layout, format.annotations);
  else for (const selected of format.select) writeSelected(text, layout, format.annotations, selected);
  // Drop the comma after the last member.
  out.length--;
  return out.take();
}

/** Undefined unless the item has the form that `itemBody` writes. Its system properties begin at `tail`. */
function layoutOf(text: Buffer, tail: number): Layout | undefined {
  if (!spells(text, 0, ID)) return undefined;
  const idEnd = endOfScalar(text, ID.length - 1);
  if (!spells(text, idEnd, STORED_PARTITION_KEY)) return undefined;
  const partitionKeyEnd = endOfScalar(text, idEnd + STORED_PARTITION_KEY.length - 1);
  if (!spells(text, partitionKeyEnd, STORED_ROW_KEY)) return undefined;
  let at = endOfScalar(text, partitionKeyEnd + STORED_ROW_KEY.length - 1);
  const properties: Property[] = [];
  names.size = 0;
  for (const hash of TAKEN_HASHES) names.add(0, hash);
  while (at + 1 !== tail) {
    const property = text[at] === COMMA ? propertyAt(text, at + 1) : undefined;
    if (property === undefined) return undefined;
    properties.push(property);
    at = property.to + 1;
  }
  const isCopied = hasShortEscapes(text, spells(text, 0, EMPTY_ID) ? idEnd : 0, tail);
  return isCopied ? { idEnd, partitionKeyEnd, properties } : undefined;
}

function propertyAt(text: Buffer, start: number): Property | undefined {
  const nameFrom = start + 1;
  const initial = text[nameFrom] as number;
  // Parsing would move a name that is a numeral to the front, and both paths must give the same order.
  if (text[start] !== QUOTE || (initial >= ZERO && initial <= NINE)) return undefined;
  let nameTo = nameFrom;
  let hash = NAME_HASH_SEED;
  for (let byte = initial; byte !== QUOTE; byte = text[++nameTo] as number) {
    if (byte === BACKSLASH) return undefined;
    hash = nextNameHash(hash, byte);
  }
  if (!spells(text, nameTo, TYPE) || !names.add(0, hash)) return undefined;
  let at = nameTo + TYPE.length;
  let type = 0;
  while ((text[at] as number) >= ZERO && (text[at] as number) <= NINE)
    type = 10 * type + (text[at++] as number) - ZERO;
  const from = at + VALUE.length;
  if (!spells(text, at, VALUE) || isNestedAt(text, from)) return undefined;
  const to = endOfScalar(text, from);
  return text[to] === CLOSING_BRACE ? { nameFrom, nameTo, type, from, to } : undefined;
}

/** Whether all escapes in this part are those that `JSON.stringify` would write again. */
function hasShortEscapes(text: Buffer, from: number, to: number): boolean {
  // `indexOf` never gives -1 here, because the item's etag contains a backslash.
  for (let at = text.indexOf(BACKSLASH, from); at < to; at++)
    if (text[at] === BACKSLASH && (text[++at] === LETTER_U || text[at] === SLASH)) return false;
  return true;
}

/** As `formatTicks`, up to the year 9999. */
function writeTime(into: ScratchBuffer, ms: number, ticks: number): void {
  writeIsoTime(into, ms);
  into.copy(TICKS_FORM);
  writeDigits(into.bytes, into.length - 1, ticks);
}

function writeEtag(): void {
  out.copy(ETAG_START);
  const { bytes, length } = timestamp;
  for (let at = 0; at < length; at++) {
    if (bytes[at] === COLON) out.copy(ESCAPED_COLON);
    else out.byte(bytes[at] as number);
  }
  out.copy(ETAG_END);
}

/** Writes the keys, the timestamp and every property. Here and below, a comma follows each member. */
function writeAll(text: Buffer, layout: Layout, annotations: Annotations): void {
  writePartitionKey(text, layout);
  writeRowKey(text, layout);
  writeTimestamp();
  for (const property of layout.properties) {
    const { nameFrom, nameTo } = property;
    writeProperty(text, property, annotations, text, nameFrom + (text[nameFrom] === TILDE ? 1 : 0), nameTo);
  }
}

function writeSelected(
  text: Buffer,
  layout: Layout,
  annotations: Annotations,
  selected: SelectedProperty,
): void {
  const { name, stored, shown } = selected;
  if (name === 'PartitionKey') writePartitionKey(text, layout);
  else if (name === 'RowKey') writeRowKey(text, layout);
  else if (name === 'Timestamp') writeTimestamp();
  else {
    const property = layout.properties.find(
      ({ nameFrom, nameTo }) => nameTo - nameFrom === stored.length && spells(text, nameFrom, stored),
    );
    if (property && writeProperty(text, property, annotations, shown, 0, shown.length)) return;
    out.byte(QUOTE);
    out.copy(shown);
    out.text('":null,');
  }
}

function writePartitionKey(text: Buffer, { idEnd, partitionKeyEnd }: Layout): void {
  out.copy(PARTITION_KEY);
  out.copy(text, idEnd + STORED_PARTITION_KEY.length - 1, partitionKeyEnd + 1);
}

function writeRowKey(text: Buffer, { idEnd }: Layout): void {
  out.copy(ROW_KEY);
  if (spells(text, 0, EMPTY_ID)) out.text('"",');
  else out.copy(text, ID.length - 1, idEnd + 1);
}

function writeTimestamp(): void {
  out.copy(TIMESTAMP);
  out.copy(timestamp.bytes, 0, timestamp.length);
  out.byte(QUOTE);
  out.byte(COMMA);
}

/** The name to show is in `name`, from `nameFrom` to `nameTo`. False if the value is not of its type. */
function writeProperty(
  text: Buffer,
  { type, from, to }: Property,
  annotations: Annotations,
  name: Buffer,
  nameFrom: number,
  nameTo: number,
): boolean {
  const isCopied = text[from] === QUOTE && (type === EDM.String || type === EDM.Guid || type === EDM.Binary);
  const value = { $t: type, $v: isCopied ? '' : valueIn(text, from, to) } as EdmValue;
  if (!isEdmValue(value)) return false;
  const annotation = annotationOf(value, annotations);
  if (annotation !== undefined) {
    out.byte(QUOTE);
    out.copy(name, nameFrom, nameTo);
    out.copy(ANNOTATION);
    out.text(annotation);
    out.text('",');
  }
  out.byte(QUOTE);
  out.copy(name, nameFrom, nameTo);
  out.byte(QUOTE);
  out.byte(COLON);
  const ms = type === EDM.DateTime ? unixMsOfTicks(value.$v as string) : Infinity;
  if (isCopied) out.copy(text, from, to);
  else if (ms <= DATE_MS_MAX) {
    out.byte(QUOTE);
    writeTime(out, ms, Number((value.$v as string).slice(-4)));
    out.byte(QUOTE);
  } else out.text(edmJson(value));
  out.byte(COMMA);
  return true;
}
