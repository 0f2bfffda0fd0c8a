import { assert, type JsonObject, parseWithLongs, type Steps } from '../../base/index.ts';
import type { SourceItem } from '../../scan/index.ts';
import type { TouchedPaths } from '../binder/touched-paths.ts';
import { parseSteps, textSteps } from '../eval/long-json.ts';
import type { LongWork } from '../eval/long-work.ts';
import { MemberReader } from './member-reader.ts';

/** Items that are larger are parsed in pieces where it takes long. */
const LARGE_ITEM_BYTES = 16_384;
/** Bytes that are parsed, and that are passed by, as fast as one element is looked at. */
const PARSED_LIKE_EFFORT = 2;
const PASSED_LIKE_EFFORT = 16;
/** Texts of items that are kept, together: as much as the largest item has. */
export const KEPT_BYTES_MAX = 2 * 1024 * 1024;
/** Items parsed whole after one of which most was wanted, before some of them are read again. */
const WHOLE_ITEMS = 64;
/** No place in a text has it. */
const READ_SITE = -1;

export function parseItem(item: SourceItem): JsonObject {
  return parseWithLongs(item.text.toString('utf8')) as JsonObject;
}

/** The same piece by piece. */
export function* parseItemSteps(item: SourceItem): Steps<JsonObject> {
  return (yield* parseSteps(yield* textSteps(item.text))) as JsonObject;
}

/** Reads items for the expressions of one execution: what these look at, or all where that is no slower. */
export class ItemReader {
  readonly #touched: TouchedPaths;
  #members: MemberReader | undefined;
  /** Items parsed whole since one was read by its members. */
  #whole = 0;
  /** Undefined unless items are looked at more than once. */
  #kept: Map<SourceItem, JsonObject> | undefined;
  #keptBytes = 0;

  constructor(touched: TouchedPaths) {
    this.#touched = touched;
  }

  /** Keeps the items that are read next, as far as memory allows, in place of those before. */
  keepNext(): void {
    this.#kept = new Map();
    this.#keptBytes = 0;
  }

  /** Within an evaluation, which may be put off for it. */
  read(item: SourceItem, work: LongWork): JsonObject {
    const known = this.#kept?.get(item);
    if (known !== undefined) return known;
    const read = this.#read(item, work);
    if (this.#kept !== undefined) {
      this.#keptBytes += item.text.length;
      if (this.#keptBytes <= KEPT_BYTES_MAX) this.#kept.set(item, read);
    }
    return read;
  }

  #read(item: SourceItem, work: LongWork): JsonObject {
    const members = this.#nextMembers();
    const readNow = () => members?.read(item.text) ?? parseItem(item);
    const { length } = item.text;
    if (length <= LARGE_ITEM_BYTES) return readNow();
    const effort = length / (members === undefined ? PARSED_LIKE_EFFORT : PASSED_LIKE_EFFORT);
    const readSteps = () => members?.readSteps(item.text) ?? parseItemSteps(item);
    const read = work.valueOf(READ_SITE, effort, readNow, readSteps);
    assert(typeof read === 'object', 'an item is an object');
    return read as JsonObject;
  }

  /** Undefined when the next item is to be parsed whole. */
  #nextMembers(): MemberReader | undefined {
    if (this.#touched === undefined) return undefined;
    this.#members ??= new MemberReader(this.#touched);
    if (this.#members.wantsMost && this.#whole++ < WHOLE_ITEMS) return undefined;
    this.#whole = 0;
    return this.#members;
  }
}
