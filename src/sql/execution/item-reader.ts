import {
  assert,
  FieldExtractor,
  type Json,
  type JsonObject,
  parseWithLongs,
  type Steps,
} from '../../base/index.ts';
import type { SourceItem } from '../../scan/index.ts';
import { type Frame, ITEM_SLOT } from '../binder/binder.ts';
import type { CompiledQuery } from '../binder/compiled-query.ts';
import type { TouchedPaths } from '../binder/touched-paths.ts';
import type { Predicate } from '../eval/evaluate.ts';
import { parseSteps, textSteps } from '../eval/long-json.ts';
import type { LongWork } from '../eval/long-work.ts';

/** Items that are larger are parsed in pieces where it takes long. */
const LARGE_ITEM_BYTES = 16_384;
/** Bytes that are parsed, and that are passed by, as fast as one element is looked at. */
const PARSED_LIKE_EFFORT = 2;
const PASSED_LIKE_EFFORT = 16;
/** Texts of items that are kept, together: as much as the largest item has. */
export const KEPT_BYTES_MAX = 2 * 1024 * 1024;
/** No place in a text has these. A replay may skip a kept read, so the two readers cannot share one. */
const SITE = { touched: -1, tested: -2 };
const WITH_LONGS = { withLongs: true };

type Loaded = readonly (SourceItem | undefined)[];

export function parseItem(item: SourceItem): JsonObject {
  return parseWithLongs(item.text.toString('utf8')) as JsonObject;
}

/** The same piece by piece. */
export function parseItemSteps(item: SourceItem): Steps<JsonObject> {
  return valueSteps(item.text) as Steps<JsonObject>;
}

function* valueSteps(text: Buffer): Steps<Json> {
  return yield* parseSteps(yield* textSteps(text));
}

/** Reads items for one execution: first what the condition looks at, and the rest only if the item passes. */
export class ItemReader {
  readonly #tested: PathReader;
  readonly #touched: PathReader;
  /** The items that were loaded last, until the first of them is read. */
  #loaded: Loaded | undefined;

  constructor({ touched, reader: { tested } }: CompiledQuery) {
    this.#touched = new PathReader(touched, SITE.touched);
    const isLess = tested !== undefined && tested.length < (touched?.length ?? Number.POSITIVE_INFINITY);
    this.#tested = isLess ? new PathReader(tested, SITE.tested) : this.#touched;
  }

  /** Announces the items that are likely to be read next, in this order. */
  expect(items: Loaded): void {
    this.#loaded = items;
  }

  /** Keeps the items that are read next, as far as memory allows, in place of those before. */
  keepNext(): void {
    this.#tested.keepNext();
    this.#touched.keepNext();
  }

  /** All that expressions look at. Within an evaluation, which may be put off for it. */
  read(item: SourceItem, work: LongWork): JsonObject {
    return this.#announced(this.#touched).read(item, work);
  }

  /** Begins the item's row in the frame, and tests it. `isRead`: further expressions look at the item. */
  admit(item: SourceItem, frame: Frame, predicate: Predicate | undefined, isRead: boolean): boolean {
    const { slots, work } = frame;
    if (predicate !== undefined) slots[ITEM_SLOT] = this.#announced(this.#tested).read(item, work);
    else if (isRead) slots[ITEM_SLOT] = this.read(item, work);
    work.beginRow();
    if (predicate === undefined) return true;
    if (!predicate(frame)) return false;
    if (isRead && this.#tested !== this.#touched) slots[ITEM_SLOT] = this.#touched.read(item, work);
    return true;
  }

  /** Only the first reader of a batch searches all of it: the second may get few of its items. */
  #announced(reader: PathReader): PathReader {
    if (this.#loaded !== undefined) reader.expect(this.#loaded);
    this.#loaded = undefined;
    return reader;
  }
}

/** Reads some paths of items, or whole items. */
class PathReader {
  readonly #paths: TouchedPaths;
  readonly #site: number;
  /** Made on first use: a query that an index answers reads no item. */
  #extractor: FieldExtractor | undefined;
  /** Undefined unless items are looked at more than once. */
  #kept: Map<SourceItem, JsonObject> | undefined;
  #keptBytes = 0;

  constructor(paths: TouchedPaths, site: number) {
    this.#paths = paths;
    this.#site = site;
  }

  get #fields(): FieldExtractor | undefined {
    this.#extractor ??= this.#paths && new FieldExtractor(this.#paths, WITH_LONGS);
    return this.#extractor;
  }

  expect(items: Loaded): void {
    const texts: Buffer[] = [];
    for (const item of items) if (item !== undefined) texts.push(item.text);
    this.#fields?.expect(texts);
  }

  keepNext(): void {
    this.#kept = new Map();
    this.#keptBytes = 0;
  }

  read(item: SourceItem, work: LongWork): JsonObject {
    const known = this.#kept?.get(item);
    if (known !== undefined) return known;
    const { text } = item;
    const read = text.length > LARGE_ITEM_BYTES ? this.#readLarge(item, work) : this.#readNow(item);
    if (this.#kept !== undefined) {
      this.#keptBytes += text.length;
      if (this.#keptBytes <= KEPT_BYTES_MAX) this.#kept.set(item, read);
    }
    return read;
  }

  #readNow(item: SourceItem): JsonObject {
    return this.#fields?.read(item.text) ?? parseItem(item);
  }

  #readLarge(item: SourceItem, work: LongWork): JsonObject {
    const fields = this.#fields;
    const effort = item.text.length / (fields === undefined ? PARSED_LIKE_EFFORT : PASSED_LIKE_EFFORT);
    const readSteps = () => fields?.readSteps(item.text, valueSteps) ?? parseItemSteps(item);
    const read = work.valueOf(this.#site, effort, () => this.#readNow(item), readSteps);
    assert(typeof read === 'object', 'an item is an object');
    return read as JsonObject;
  }
}
