/**
 * One page of a scan in the order of an index. Ties are broken by item number.
 *
 * The index's *postings* (value, item number) give the order, but the filter may need other indexes. In that
 * case the scan first *gathers* the numbers of the filter's candidates, and then has two methods. It can walk
 * the ordering index and skip what is not a candidate, which is fast if candidates are common. Or it can load
 * all candidates and sort them, which is fast if they are few. `walkBudget` says how many postings the walk
 * may pass before the scan switches to sorting.
 */
import { FieldExtractor, type Json, prefixEnd } from '../../base/index.ts';
import { DatabaseError } from '../../errors/index.ts';
import {
  allRange,
  compositeValue,
  intersectRanges,
  isEmptyRange,
  placesOf,
  toldLength,
} from '../../index/index.ts';
import { valueAt } from '../../resource/index.ts';
import {
  type CandidateScope,
  compareForOrder,
  GATHER_MAX,
  type Gathered,
  gatherCandidates,
  type ItemNumber,
  isAmong,
  type Posting,
  SORTED_MAX,
  type SourceItem,
  walkBudget,
} from '../../scan/index.ts';
import type { OrderIndex } from './order-index.ts';
import type { ScanPage } from './scan-page.ts';
import { isInScope } from './unordered-scan.ts';

/** An item's position in the order. Each value is wrapped, so that a missing one survives JSON. */
export interface OrderPosition {
  readonly keys: readonly { readonly value?: Json | undefined }[];
  readonly number: ItemNumber;
}

/** Limits the sort keys held in memory, in characters. */
const SORT_KEYS_LENGTH_MAX = 64 * 1024 * 1024;
const POSTINGS_BATCH_SIZE = 128;

/** One page of an ordered scan. */
export class OrderedScan {
  readonly #scope: CandidateScope;
  readonly #index: OrderIndex;
  readonly #page: ScanPage;
  readonly #start: OrderPosition | undefined;
  readonly #keys: FieldExtractor;
  #taken: SourceItem | undefined;

  constructor(scope: CandidateScope, index: OrderIndex, page: ScanPage, start: OrderPosition | undefined) {
    this.#scope = scope;
    this.#index = index;
    this.#page = page;
    this.#start = start;
    this.#keys = new FieldExtractor(index.parts.map(({ path }) => path));
  }

  /** Fills the page. Returns the position after which the next page starts; undefined at the end. */
  async run(): Promise<OrderPosition | undefined> {
    const { access, epkRange } = this.#scope;
    if (access.kind === 'nothing') return undefined;
    const isIndexEnough =
      access.kind === 'everything' ||
      (access.kind === 'scan' &&
        access.pathId.equals(this.#index.pathId) &&
        access.range.from.equals(this.#index.range.from) &&
        access.range.to.equals(this.#index.range.to));
    const gathered =
      isIndexEnough && epkRange === undefined
        ? undefined
        : await gatherCandidates({ ...this.#scope, valuesMax: GATHER_MAX, isOptional: true }, GATHER_MAX);
    const isExact = gathered?.isExact ?? (isIndexEnough && access.isExact);
    const read = { index: this.#index, wanted: this.#page.room + 1 };
    const budget =
      gathered === undefined ? Number.POSITIVE_INFINITY : walkBudget(this.#scope, read, gathered);
    const batches =
      gathered !== undefined && budget === 0
        ? this.#sorted([...gathered.numbers])
        : this.#inIndexOrder(gathered, budget);
    const last = await this.#page.fill(batches, (item) => {
      this.#taken = item;
      if (isInScope(item, this.#scope)) this.#page.offer(item.text, isExact);
    });
    return last && this.#positionOf(last);
  }

  /** The index truncates long strings, so entries that share a truncated prefix are sorted by their items. */
  async *#inIndexOrder(members: Gathered | undefined, budget: number): AsyncGenerator<SourceItem[]> {
    let passed = 0;
    let group: ItemNumber[] = [];
    let groupPrefix: string | undefined;
    const flush = () => (groupPrefix === undefined ? this.#loaded(group) : this.#sorted(group));
    for await (const postings of this.#postings()) {
      for (const { value, number } of postings) {
        if (members !== undefined && !isAmong(members, number)) continue;
        const prefix = this.#truncatedPrefix(value)?.toString('latin1');
        if (prefix !== groupPrefix || (prefix === undefined && group.length >= this.#page.batchSize)) {
          yield* flush();
          group = [];
          groupPrefix = prefix;
        }
        group.push(number);
      }
      passed += postings.length;
      if (members === undefined) continue;
      if (groupPrefix === undefined && group.length > this.#page.room) {
        yield* flush();
        group = [];
      }
      // Skipped entries give a page no position to resume from, and there may be millions. So sort the
      // candidates instead.
      if (passed > budget && (members.numbers.length <= SORTED_MAX || this.#page.meter.isLate))
        return yield* this.#sorted([...members.numbers], this.#taken && this.#positionOf(this.#taken));
    }
    yield* flush();
  }

  #truncatedPrefix(value: Buffer): Buffer | undefined {
    const length = toldLength(value, this.#index);
    return length === undefined ? undefined : value.subarray(0, length);
  }

  async *#postings(): AsyncGenerator<Posting[]> {
    const scan = this.#remainder();
    if (isEmptyRange(scan.range)) return;
    const cursor = this.#scope.source.scanIndex(scan);
    try {
      for (let isLast = false; !isLast;) {
        const postings = await cursor.next(POSTINGS_BATCH_SIZE);
        await this.#page.meter.read(postings.length);
        isLast = postings.length < POSTINGS_BATCH_SIZE;
        yield postings;
      }
    } finally {
      await cursor.close();
    }
  }

  /** The part of the index after the previous page. A group of truncated entries is read again as a whole. */
  #remainder(): OrderIndex & { readonly after?: Posting } {
    const index = this.#index;
    if (this.#start === undefined) return index;
    const value = compositeValue(placesOf(this.#start.keys.map((key) => key.value)), index);
    const prefix = this.#truncatedPrefix(value);
    const all = allRange();
    const edge = prefix ?? value;
    const rest = index.reverse ? { ...all, to: prefixEnd(edge) ?? all.to } : { ...all, from: edge };
    const scan = { ...index, range: intersectRanges(index.range, rest) };
    const isInRange = value.compare(index.range.from) >= 0 && value.compare(index.range.to) < 0;
    return prefix === undefined && isInRange
      ? { ...scan, after: { value, number: this.#start.number } }
      : scan;
  }

  async *#loaded(
    numbers: readonly ItemNumber[],
    size = this.#page.loadSize(this.#scope.source),
  ): AsyncGenerator<SourceItem[]> {
    for (let from = 0; from < numbers.length; from += size) {
      const items = await this.#scope.source.load(numbers.slice(from, from + size));
      yield items.filter((item) => item !== undefined);
    }
  }

  /** Loads and sorts the items, and yields those after `after` and after the page's start. */
  async *#sorted(numbers: readonly ItemNumber[], after?: OrderPosition): AsyncGenerator<SourceItem[]> {
    const positions: OrderPosition[] = [];
    const passed = [this.#start, after].filter((one) => one !== undefined);
    let length = 0;
    for await (const items of this.#loaded(numbers, POSTINGS_BATCH_SIZE)) {
      this.#keys.expect(items.map(({ text }) => text));
      for (const position of items.map((item) => this.#positionOf(item))) {
        if (passed.some((one) => this.#compare(position, one) <= 0)) continue;
        positions.push(position);
        length += JSON.stringify(position.keys).length;
      }
      if (length > SORT_KEYS_LENGTH_MAX)
        throw new DatabaseError('BadRequest', 'The strings to sort by exceed the memory limit of 64 MiB.');
      await this.#page.pace.turn();
    }
    const sorted = await this.#page.meter.sort(positions, (a, b) => this.#compare(a, b));
    yield* this.#loaded(sorted.map(({ number }) => number));
  }

  #positionOf({ text, number }: SourceItem): OrderPosition {
    const item = this.#keys.read(text);
    return { number, keys: this.#index.parts.map(({ path }) => ({ value: sortKeyOf(valueAt(item, path)) })) };
  }

  #compare(a: OrderPosition, b: OrderPosition): number {
    const { parts, reverse } = this.#index;
    for (const [place, { isDescending }] of parts.entries()) {
      const order = compareForOrder(a.keys[place]?.value, b.keys[place]?.value);
      if (order !== 0) return isDescending === reverse ? order : -order;
    }
    return reverse ? b.number - a.number : a.number - b.number;
  }
}

/** Arrays and objects order by their type alone. */
function sortKeyOf(value: Json | undefined): Json | undefined {
  if (typeof value !== 'object' || value === null) return value;
  return Array.isArray(value) ? [] : {};
}
