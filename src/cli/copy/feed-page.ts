/** Turns a page of the change feed into writes. It works on the bytes, so that numbers keep their digits. */
import {
  behindSpace,
  endOfString,
  endOfValue,
  type Json,
  type JsonObject,
  valueIn,
} from '../../base/index.ts';
import { type PartitionKey, type PartitionKeyDefinition, SYSTEM_PROPERTIES } from '../../resource/index.ts';
import { identityOf, type Write } from '../data/bulk-writer.ts';
import { keyNamesOf, keyReader } from '../data/partition-keys.ts';

export interface ItemWrite extends Write {
  readonly id: string;
  /** The `_lsn` that the change feed gave the item. */
  readonly lsn: number | undefined;
  /** `key` is the item's key in the target. */
  readonly sourceKey: PartitionKey;
  /** The source's `_ts`. */
  readonly changedSeconds: number;
}

interface Member {
  readonly from: number;
  readonly nameTo: number;
  readonly valueFrom: number;
  readonly to: number;
}

const COMMA = 0x2c;
const QUOTE = 0x22;
const OPENING_BRACE = 0x7b;
const CLOSING_BRACE = 0x7d;
const SYSTEM_NAMES: ReadonlySet<string> = new Set(SYSTEM_PROPERTIES);
/** The change feed adds these properties after `_rid`. Before `_rid`, the same names are the user's. */
const FEED_NAMES: ReadonlySet<string> = new Set(['_lsn', '_metadata']);

export class PageReader {
  readonly #definition: PartitionKeyDefinition;
  readonly #keyOf: ReturnType<typeof keyReader>;
  readonly #sourceKeyOf: ReturnType<typeof keyReader>;
  readonly #parsedNames: ReadonlySet<string>;
  /**
   * The first bytes of the relevant property names, and a backslash for escapes. No other name is decoded.
   */
  readonly #initials: ReadonlySet<number | undefined>;

  constructor(definition: PartitionKeyDefinition, source = definition) {
    this.#definition = definition;
    this.#keyOf = keyReader(definition);
    this.#sourceKeyOf = keyReader(source);
    this.#parsedNames = new Set(['id', ...keyNamesOf([...definition.paths, ...source.paths])]);
    this.#initials = new Set(['_', '\\', ...this.#parsedNames].map((name) => Buffer.from(name)[0]));
  }

  /** The items of a page. Their bodies are views of `page`, which this overwrites. */
  itemsOf(page: Buffer): ItemWrite[] {
    const items: ItemWrite[] = [];
    let at = behindSpace(page, startOfDocuments(page) + 1);
    while (page[at] === OPENING_BRACE) {
      const members = membersAt(page, at);
      const end = behindSpace(page, members.at(-1)?.to ?? at + 1) + 1;
      items.push(this.#writeOf(page, at, members));
      at = nextElement(page, end);
    }
    return items;
  }

  /** The item in the response to a point read, which this overwrites. */
  itemOf(bytes: Buffer): ItemWrite {
    const at = behindSpace(bytes, 0);
    return this.#writeOf(bytes, at, membersAt(bytes, at));
  }

  /** Removes the system properties in place, by moving the user's properties over them. */
  #writeOf(bytes: Buffer, start: number, members: readonly Member[]): ItemWrite {
    const parsed: JsonObject = Object.create(null);
    let lsn: number | undefined;
    let changedSeconds = Number.NaN;
    let isBehindRid = false;
    let end = start + 1;
    for (const { from, nameTo, valueFrom, to } of members) {
      const name = this.#initials.has(bytes[from + 1]) ? String(valueIn(bytes, from, nameTo)) : '';
      isBehindRid ||= name === '_rid';
      if (isBehindRid && name === '_lsn') lsn = Number(valueIn(bytes, valueFrom, to));
      if (name === '_ts') changedSeconds = Number(valueIn(bytes, valueFrom, to));
      if (SYSTEM_NAMES.has(name) || (isBehindRid && FEED_NAMES.has(name))) continue;
      if (this.#parsedNames.has(name)) parsed[name] = valueIn(bytes, valueFrom, to);
      if (end > start + 1) bytes[end++] = COMMA;
      if (end !== from) bytes.copyWithin(end, from, to);
      end += to - from;
    }
    bytes[end++] = CLOSING_BRACE;
    const key = this.#keyOf(parsed);
    const id = String(parsed.id);
    return {
      id,
      key,
      lsn,
      changedSeconds,
      sourceKey: this.#sourceKeyOf(parsed),
      identity: identityOf(this.#definition, key, id),
      body: bytes.subarray(start, end),
    };
  }
}

/** The value of a top-level member of an item. */
export function memberOf(item: Buffer, name: string): Json | undefined {
  const found = findMember(item, name);
  return found && valueIn(item, found.valueFrom, found.to);
}

/** A copy of an item in which a top-level member is this number. */
export function withMember(item: Buffer, name: string, value: number): Buffer {
  const found = findMember(item, name);
  const [from, to] = found ? [found.valueFrom, found.to] : [item.length - 1, item.length - 1];
  const text = found ? String(value) : `,"${name}":${value}`;
  return Buffer.concat([item.subarray(0, from), Buffer.from(text), item.subarray(to)]);
}

function findMember(item: Buffer, name: string): Member | undefined {
  return membersAt(item, 0).find(({ from, nameTo }) => valueIn(item, from, nameTo) === name);
}

/** Where the array of items opens. */
function startOfDocuments(page: Buffer): number {
  for (let at = behindSpace(page, behindSpace(page, 0) + 1); page[at] === QUOTE; ) {
    const nameTo = endOfString(page, at);
    const valueFrom = valueBehind(page, nameTo);
    if (valueIn(page, at, nameTo) === 'Documents') return valueFrom;
    at = nextElement(page, endOfValue(page, valueFrom));
  }
  throw new SyntaxError('a page of the change feed has no Documents');
}

function membersAt(bytes: Buffer, start: number): Member[] {
  const members: Member[] = [];
  for (let from = behindSpace(bytes, start + 1); bytes[from] === QUOTE; ) {
    const nameTo = endOfString(bytes, from);
    const valueFrom = valueBehind(bytes, nameTo);
    const to = endOfValue(bytes, valueFrom);
    members.push({ from, nameTo, valueFrom, to });
    from = nextElement(bytes, to);
  }
  return members;
}

/** Where the value starts whose name ends at `nameTo`. */
function valueBehind(bytes: Buffer, nameTo: number): number {
  return behindSpace(bytes, behindSpace(bytes, nameTo) + 1);
}

/** The start of the element or member after the one that ends at `from`, or else the closing bracket. */
function nextElement(bytes: Buffer, from: number): number {
  const at = behindSpace(bytes, from);
  return bytes[at] === COMMA ? behindSpace(bytes, at + 1) : at;
}
