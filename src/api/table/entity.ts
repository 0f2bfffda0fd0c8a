/** How an entity is stored as an item. */
import { FieldExtractor, type JsonObject } from '../../base/index.ts';
import { hybridTime, unixMs } from '../../causality/index.ts';
import { hashOfEtag, originOfEtag, timeOfEtag } from '../../resource/index.ts';
import { EDM, type EdmValue, encodeTicks, formatTicks, isEdmValue } from './edm.ts';

export interface EntityKey {
  readonly partitionKey: string;
  readonly rowKey: string;
}

/** Property values by their stored names. */
export type Properties = Record<string, EdmValue>;

/** The id of an empty RowKey: it sorts first, and no RowKey has a control character. */
const EMPTY_ID = '\u0001';
const ESCAPE = '~';
const RESERVED_NAME = /^(id|ttl|_rid|_self|_etag|_ts|_attachments|_lsn|__proto__)$/;

export function idOf(rowKey: string): string {
  return rowKey === '' ? EMPTY_ID : rowKey;
}

/** Names that have a meaning in an item get a prefix. */
export function storedName(name: string): string {
  return RESERVED_NAME.test(name) ? ESCAPE + name : name;
}

export function propertyName(stored: string): string {
  return stored.startsWith(ESCAPE) ? stored.slice(1) : stored;
}

export function itemBody({ partitionKey, rowKey }: EntityKey, members: Partial<JsonObject>): Buffer {
  return Buffer.from(JSON.stringify({ id: idOf(rowKey), $pk: partitionKey, $id: rowKey, ...members }));
}

const TICKS_PER_MS = 10_000;
const ORIGIN_SLOTS = 16;
/** The most counts that can have a slot per origin while all 4,096 fit into 10,000 ticks. */
const SLOTTED_COUNTS = 393;

/**
 * The Timestamp of the write with this item etag, in ticks. It grows with the hybrid time. Two regions can
 * write at the same hybrid time, so the spare ticks of a millisecond tell their versions apart.
 */
export function ticksOf(itemEtag: string): string {
  const { ms, ticks } = timestampOf(itemEtag);
  return encodeTicks(ms, ticks);
}

/** The same as Unix milliseconds, and ticks within the millisecond. */
export function timestampOf(itemEtag: string): { readonly ms: number; readonly ticks: number } {
  const time = timeOfEtag(itemEtag);
  const ms = unixMs(time);
  const count = time - hybridTime(ms);
  // Merged versions of one entity can share their time, and must differ in their ETags.
  if (originOfEtag(itemEtag) === 0) return { ms, ticks: hashOfEtag(itemEtag) % TICKS_PER_MS };
  if (count >= SLOTTED_COUNTS) return { ms, ticks: SLOTTED_COUNTS * (ORIGIN_SLOTS - 1) + count };
  return { ms, ticks: count * ORIGIN_SLOTS + (originOfEtag(itemEtag) % ORIGIN_SLOTS) };
}

export function etagOfTimestamp(timestamp: string): string {
  return `W/"datetime'${timestamp.replaceAll(':', '%3A')}'"`;
}

export function entityEtag(itemEtag: string): string {
  return etagOfTimestamp(formatTicks(ticksOf(itemEtag)));
}

/** Reads an entity's key, and what `Entity.get` needs for these names. */
export function propertyExtractor(names: Iterable<string>): FieldExtractor {
  const paths = [['$pk'], ['id']];
  for (const name of names) {
    if (name === 'Timestamp') paths.push(['_etag']);
    else if (name !== 'PartitionKey' && name !== 'RowKey')
      paths.push([storedName(name), '$t'], [storedName(name), '$v']);
  }
  return new FieldExtractor(paths);
}

/** A stored item, read as an entity. */
export class Entity implements EntityKey {
  readonly item: JsonObject;
  readonly partitionKey: string;
  readonly rowKey: string;
  #timestamp: string | undefined;

  /** With `fields`, from `propertyExtractor`, the entity has only its key and those properties. */
  constructor(body: Buffer, fields?: FieldExtractor) {
    this.item = fields?.read(body) ?? (JSON.parse(body.toString()) as JsonObject);
    this.partitionKey = this.item.$pk as string;
    this.rowKey = this.item.id === EMPTY_ID ? '' : (this.item.id as string);
  }

  get timestamp(): string {
    this.#timestamp ??= formatTicks(ticksOf(this.item._etag as string));
    return this.#timestamp;
  }

  get etag(): string {
    return etagOfTimestamp(this.timestamp);
  }

  get(name: string): EdmValue | undefined {
    if (name === 'PartitionKey') return { $t: EDM.String, $v: this.partitionKey };
    if (name === 'RowKey') return { $t: EDM.String, $v: this.rowKey };
    if (name === 'Timestamp') return { $t: EDM.DateTime, $v: ticksOf(this.item._etag as string) };
    const member = this.item[storedName(name)];
    return isEdmValue(member) ? member : undefined;
  }
}
