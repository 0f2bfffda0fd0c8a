/**
 * Turns an item's JSON text into the object that a query's expressions read, and decodes as little as it can.
 *
 * The compiler lists the properties that WHERE reads (`tested`) and those that the whole query reads
 * (`touched`). Only those are extracted, unless the query needs the whole item. Decoding a large item counts
 * as *effort*, the measure of work between two yields, and may be deferred so that it can run in steps.
 */
import {
  assert,
  FieldExtractor,
  type Json,
  type JsonObject,
  parseWithLongs,
  type Steps,
} from '../../base/index.ts';
import type { SourceItem } from '../../scan/index.ts';
import type { Frame } from '../binder/binder.ts';
import type { CompiledQuery } from '../binder/compiled-query.ts';
import { ITEM_SLOT } from '../binder/frame-layout.ts';
import type { TouchedPaths } from '../binder/touched-paths.ts';
import type { Predicate } from '../eval/evaluate.ts';
import { parseSteps, textSteps } from '../eval/long-json.ts';
import type { LongWork } from '../eval/long-work.ts';

/** Reading a larger item is charged as effort, and may be deferred and done in steps. */
const LARGE_ITEM_BYTES = 16_384;
/** The bytes that can be parsed, and that can be skipped, for one unit of effort. */
const PARSED_LIKE_EFFORT = 2;
const PASSED_LIKE_EFFORT = 16;
/** The total size of the items that are cached for a second read: the maximum size of one item. */
export const KEPT_BYTES_MAX = 2 * 1024 * 1024;
/**
 * A deferred evaluation runs again, and finds each finished result by the number of its call site. No
 * expression has these two numbers. The rerun may skip a cached read, so each reader needs its own.
 */
const SITE = { touched: -1, tested: -2 };
const WITH_LONGS = { withLongs: true };

type Loaded = readonly (SourceItem | undefined)[];

export function parseItem(item: SourceItem): JsonObject {
  return parseWithLongs(item.text.toString('utf8')) as JsonObject;
}

/** Like `parseItem`, but yields between steps. */
export function parseItemSteps(item: SourceItem): Steps<JsonObject> {
  return valueSteps(item.text) as Steps<JsonObject>;
}

function* valueSteps(text: Buffer): Steps<Json> {
  return yield* parseSteps(yield* textSteps(text));
}

/** Decodes items for one execution: first the properties that WHERE reads, and the rest only on a match. */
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

  /** Replaces the cache with an empty one, which keeps the items read next up to `KEPT_BYTES_MAX`. */
  keepNext(): void {
    this.#tested.keepNext();
    this.#touched.keepNext();
  }

  /** Decodes all properties that expressions read. Call it inside an evaluation, which it may defer. */
  read(item: SourceItem, work: LongWork): JsonObject {
    return this.#announced(this.#touched).read(item, work);
  }

  /** Loads the item into the frame, and tests it. `isRead`: whether further expressions read the item. */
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

  /** Announces the batch only to its first reader, because the second may get few of its items. */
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
  /** Undefined unless items are read more than once. */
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
