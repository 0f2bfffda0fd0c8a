/** Turns a page of the change feed into writes. It works on the bytes, so that numbers keep their digits. */
import { behindSpace, type Json, type JsonObject, MemberCursor } from '../../base/index.ts';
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

const COMMA = 0x2c;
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
    const documents = new MemberCursor(page);
    if (!documents.seek('Documents')) throw new SyntaxError('a page of the change feed has no Documents');
    let at = behindSpace(page, documents.valueFrom + 1);
    while (page[at] === OPENING_BRACE) {
      const member = new MemberCursor(page, at);
      items.push(this.#writeOf(page, at, member));
      at = behindSpace(page, member.from + 1);
      if (page[at] === COMMA) at = behindSpace(page, at + 1);
    }
    return items;
  }

  /** The item in the response to a point read, which this overwrites. */
  itemOf(bytes: Buffer): ItemWrite {
    const at = behindSpace(bytes, 0);
    return this.#writeOf(bytes, at, new MemberCursor(bytes, at));
  }

  /** Removes the system properties in place, by moving the user's properties over them. */
  #writeOf(bytes: Buffer, start: number, member: MemberCursor): ItemWrite {
    const parsed: JsonObject = Object.create(null);
    let lsn: number | undefined;
    let changedSeconds = Number.NaN;
    let isBehindRid = false;
    let end = start + 1;
    while (member.next()) {
      const { from, to } = member;
      const name = this.#initials.has(bytes[from + 1]) ? member.name() : '';
      isBehindRid ||= name === '_rid';
      if (isBehindRid && name === '_lsn') lsn = Number(member.value());
      if (name === '_ts') changedSeconds = Number(member.value());
      if (SYSTEM_NAMES.has(name) || (isBehindRid && FEED_NAMES.has(name))) continue;
      if (this.#parsedNames.has(name)) parsed[name] = member.value();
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
  return findMember(item, name)?.value();
}

/** A copy of an item in which a top-level member is this number. */
export function withMember(item: Buffer, name: string, value: number): Buffer {
  const found = findMember(item, name);
  const [from, to] = found ? [found.valueFrom, found.to] : [item.length - 1, item.length - 1];
  const text = found ? String(value) : `,"${name}":${value}`;
  return Buffer.concat([item.subarray(0, from), Buffer.from(text), item.subarray(to)]);
}

function findMember(item: Buffer, name: string): MemberCursor | undefined {
  const member = new MemberCursor(item);
  return member.seek(name) ? member : undefined;
}
