/**
 * One page of ORDER BY one property. There are two methods:
 * - *Walk* the property's index in order, load each entry's item, and test the rest of WHERE. This is fast if
 *   most items match.
 * - *Sort*: load the candidates that other indexes give for WHERE (the *members*), and sort them. This is
 *   fast if they are few, and is the only way while the property's index is being built.
 *
 * With few members, the walk gets a budget of entries, after which sorting takes over. Without members, a
 * walk that finds few rows asks the other indexes for them, and from then on loads only members.
 *
 * The continuation is the last entry's value and item number. If that value is *lossy* (truncated or
 * rounded), the token also names the last few items (`known`), whose true values recover the position.
 */

import { encodePlace } from '../../../index/index.ts';
import {
  chooseCandidates,
  consumedIn,
  type Gathered,
  gatherCandidates,
  gatherForOrder,
  gatherMax,
  IndexEntries,
  type IsConsumed,
  type ItemNumber,
  isAmong,
  isLossy,
  type KeyedItem,
  type OrderedEntries,
  type OrderedEntry,
  type OrderedStart,
  SORTED_MAX,
  SortedEntries,
  type SortPosition,
  type SourceItem,
  sortKeyed,
  type Value,
  walkBudget,
} from '../../../scan/index.ts';
import { isSamePath } from '../../binder/document-path.ts';
import { distinctPathOf } from '../../planner/implied-order.ts';
import { hasOneRowEach } from '../../planner/one-row-each.ts';
import type { OrderPlan } from '../../planner/plan.ts';
import type { Continuation } from '../continuation.ts';
import type { QueryPage } from '../execute-options.ts';
import type { Execution } from '../execution.ts';
import { QueryMemory } from '../query-memory.ts';
import { KNOWN_MAX, knownItems, marksOf } from './known-items.ts';
import { KEYS_BYTES_MAX, textBytes } from './resume-position.ts';

/** The bytes of items that are kept after reading their sort keys, so that their rows need no second load. */
const KEPT_BYTES_MAX = 8 * 1024 * 1024;
/**
 * After this many loaded items, if fewer than one in `SAMPLE_KEPT_SHARE` was a row, other indexes are asked
 * which items are worth loading.
 */
const SAMPLE_SIZE = 256;
/** If those indexes exceed their budget, they are asked again after this many times as many loads. */
const NEXT_SAMPLE = 4;
/** Numbers listed at once. */
const LIST_CHUNK = 1_024;
/** See `SAMPLE_SIZE`. */
const SAMPLE_KEPT_SHARE = 16;
/** The entries read at once when only those of `members` are loaded. */
const PASSED_CHUNK = 128;
/** With `members`, this many of the last rows that OFFSET skips are loaded like any others. */
const SKIPPED_LOADED_MAX = 8;

/** What is known about the entries that come next. */
interface Filter {
  /** The candidates from other indexes. Only these are loaded; undefined to load all. */
  members: Gathered | undefined;
  isExact: boolean;
  isConfined: boolean;
}

const PROVEN: Filter = { members: undefined, isExact: true, isConfined: true };

/** One page of an ordered query. Walking the index and sorting give the same rows in the same order. */
export async function executeOrdered(
  execution: Execution,
  plan: OrderPlan,
  continuation: Continuation,
  resume: SortPosition | undefined,
): Promise<QueryPage> {
  const { start, known } = await laterStart(execution, plan, continuation, resume);
  const { source, epkRange, meter, page, wanted } = execution;
  const { hasToReplay } = execution.carried;
  const scope = { source, access: plan.rest, epkRange, after: -1, meter };
  const read = { index: plan, wanted };
  const isRestricted = plan.rest.kind !== 'everything' || epkRange !== undefined;
  const members = plan.isComing
    ? await listRest(execution, plan)
    : isRestricted
      ? await gatherForOrder(scope, read)
      : undefined;
  const isFew = members !== undefined && members.numbers.length <= SORTED_MAX;
  const budget = plan.isComing ? 0 : isFew ? walkBudget(scope, read, members) : Number.POSITIVE_INFINITY;
  // Without a carry-over, DISTINCT must read the earlier pages' items again to learn which rows they gave.
  const from: Continuation = hasToReplay ? { after: -1, skip: start.skip, take: start.take } : start;
  const { isDescending } = plan.key;
  const position: Position = {
    after: from.after,
    value: undefined,
    known: hasToReplay ? [] : known,
    isReplayed: hasToReplay ? consumedIn(start, known.at(-1), isDescending) : undefined,
  };
  const filter: Filter = {
    members,
    isExact: members?.isExact ?? (plan.rest.kind === 'everything' && plan.rest.isExact),
    isConfined: members?.isConfined ?? epkRange === undefined,
  };
  const reached = (): OrderedStart =>
    position.value === undefined ? from : { after: position.after, order: { value: position.value } };
  const isConsumed = () => consumedIn(reached(), position.known.at(-1), isDescending);
  const walk = (entriesMax: number) => {
    const entries = indexEntries(execution, plan, { start: reached(), isConsumed: isConsumed() }, filter);
    return fillPage(execution, plan, { entries, filter, entriesMax }, position);
  };
  const sort = async () => {
    const entries = members && (await sortedEntries(execution, plan, members.numbers, isConsumed()));
    const reading = entries && { entries, filter: { ...PROVEN }, entriesMax: Number.POSITIVE_INFINITY };
    return reading ? fillPage(execution, plan, reading, position) : walk(Number.POSITIVE_INFINITY);
  };
  let rest = budget === 0 ? 'unread' : await walk(budget);
  if (rest === 'unread') rest = await sort();
  if (rest === 'none' && !page.isFull) return execution.finish(undefined);
  const { after, value } = position;
  const order =
    value === undefined ? from.order : { value, ...(isLossy(value) ? marksOf(position.known) : { rank: 0 }) };
  return execution.finish(execution.continuationAt({ after, order }));
}

/** The later one of a continuation and a client's resume position, with the items known to end there. */
async function laterStart(
  execution: Execution,
  plan: OrderPlan,
  start: Continuation,
  resume: SortPosition | undefined,
): Promise<{ start: Continuation; known: SortPosition[] }> {
  const isCut = start.order !== undefined && isLossy(start.order.value);
  const known = isCut ? await knownItems(execution, start) : [];
  if (resume === undefined) return { start, known };
  const [key] = resume.keys;
  const entry = { number: resume.number, value: encodePlace(key), key };
  if (consumedIn(start, known.at(-1), plan.key.isDescending)?.(entry)) return { start, known };
  return {
    start: { ...start, after: entry.number, order: { value: entry.value, rank: 0 } },
    known: [resume],
  };
}

interface Position {
  after: ItemNumber;
  /** The index value of the last entry consumed; undefined before the first. */
  value: Buffer | undefined;
  /** The latest items with lossy entries, in order. */
  known: SortPosition[];
  readonly isReplayed: IsConsumed | undefined;
}

function moveTo(position: Position, { number, value, key }: OrderedEntry): void {
  position.after = number;
  position.value = value;
  if (key === undefined) return;
  position.known.push({ number, keys: [key] });
  if (position.known.length > 2 * KNOWN_MAX) position.known = position.known.slice(-KNOWN_MAX);
}

/** Lists all candidates. While the sort property's index is being built, all of them must be read. */
async function listRest(execution: Execution, plan: OrderPlan): Promise<Gathered> {
  const { source, epkRange, meter } = execution;
  const candidates = await chooseCandidates({ source, access: plan.rest, epkRange, after: -1, meter });
  const all: ItemNumber[] = [];
  try {
    for (;;) {
      const numbers = await candidates.numbers.next(LIST_CHUNK);
      for (const number of numbers) all.push(number);
      await execution.pacing.worked(numbers.length);
      if (numbers.length < LIST_CHUNK)
        return { numbers: Float64Array.from(all), isExact: false, isConfined: false };
    }
  } finally {
    await candidates.numbers.close();
  }
}

/** Whether the query lists the distinct values of its sort key, in ascending order. */
function hasRowPerValue({ compiled }: Execution, { key }: OrderPlan): boolean {
  const path = distinctPathOf(compiled);
  return path !== undefined && !key.isDescending && isSamePath(path, key.path ?? []);
}

function indexEntries(
  execution: Execution,
  plan: OrderPlan,
  { start, isConsumed }: { readonly start: OrderedStart; readonly isConsumed: IsConsumed | undefined },
  filter: Filter,
): OrderedEntries {
  const { source, meter } = execution;
  const { pathId, range, key, withMissing } = plan;
  const wanted = { isKept: true, bytesMax: Number.POSITIVE_INFINITY };
  const readKeys = async (numbers: readonly ItemNumber[]) =>
    (await readItems(execution, plan, numbers, wanted)) ?? [];
  const { isDescending } = key;
  const isWanted = (number: ItemNumber) => filter.members === undefined || isAmong(filter.members, number);
  const isRow = (number: ItemNumber) => filter.isExact && filter.isConfined && isWanted(number);
  return new IndexEntries({
    source,
    pathId,
    range,
    isDescending,
    withMissing,
    start,
    isConsumed,
    isWanted,
    standsForValue: hasRowPerValue(execution, plan) ? isRow : undefined,
    readKeys,
    meter,
  });
}

/**
 * Loads and sorts the items. Undefined if their sort keys are too large and the index can be walked instead.
 */
async function sortedEntries(
  execution: Execution,
  plan: OrderPlan,
  numbers: Float64Array,
  isConsumed: IsConsumed | undefined,
): Promise<OrderedEntries | undefined> {
  const bytesMax = plan.isComing ? Number.POSITIVE_INFINITY : KEYS_BYTES_MAX;
  const items = await readItems(execution, plan, Array.from(numbers), { isKept: false, bytesMax });
  if (items === undefined) return undefined;
  const sorted = await sortKeyed(items, plan.key.isDescending, execution.meter);
  return new SortedEntries(sorted, isConsumed);
}

interface KeysWanted {
  /** If true, returns the key of every item. If false, returns only matching items, some with their texts. */
  readonly isKept: boolean;
  /** The limit on the total size of the string keys. */
  readonly bytesMax: number;
}

/**
 * Loads the items' sort keys. Undefined if they exceed `bytesMax`; rejects if they exceed a query's memory.
 */
async function readItems(
  execution: Execution,
  { key }: OrderPlan,
  numbers: readonly ItemNumber[],
  { isKept, bytesMax }: KeysWanted,
): Promise<KeyedItem[] | undefined> {
  const { frame } = execution;
  const keyed: KeyedItem[] = [];
  // A separate budget: the keys of one group of lossy entries are dropped before the next group is read.
  const memory = new QueryMemory();
  // Many items may have the same long string.
  const strings = new Map<Value, Value>();
  let keptBytes = 0;
  for (let place = 0; place < numbers.length; place += execution.pacing.chunkMax) {
    const items = await execution.load(numbers.slice(place, place + execution.pacing.chunkMax));
    for (const item of items) {
      if (item === undefined) continue;
      const known = { isExact: isKept, isConfined: isKept, isParsed: true };
      const evaluated = execution.evaluate(() =>
        execution.admit(item, known) ? { value: key.evaluate(frame) } : undefined,
      );
      const found = evaluated instanceof Promise ? await evaluated : evaluated;
      if (found === undefined) continue;
      const shared = strings.get(found.value);
      const value = shared ?? found.value;
      if (shared === undefined) memory.take(textBytes([value]));
      if (execution.rows.isDistinct && typeof value === 'string') strings.set(value, value);
      if (memory.used > bytesMax) return undefined;
      if (isKept) keyed.push({ number: item.number, key: value });
      else {
        keptBytes += item.text.length;
        keyed.push({ number: item.number, key: value, ...(keptBytes <= KEPT_BYTES_MAX ? { item } : {}) });
      }
      if (execution.pacing.isPauseDue) await execution.pause();
    }
  }
  return keyed;
}

interface Reading {
  readonly entries: OrderedEntries;
  readonly filter: Filter;
  /** After so many entries, sorting the members costs less. */
  readonly entriesMax: number;
}

/** Whether entries may be left for the next page; `unread` if this page still needs those that are left. */
type Rest = 'none' | 'some' | 'unread';

/** Fills the page from `entries`, and closes them. */
async function fillPage(
  execution: Execution,
  plan: OrderPlan,
  { entries, filter, entriesMax }: Reading,
  position: Position,
): Promise<Rest> {
  const { page } = execution;
  const sample = { loaded: 0, kept: 0, size: SAMPLE_SIZE };
  let isDecided = filter.members !== undefined || (filter.isExact && filter.isConfined);
  try {
    let passed = await skipUnread(execution, { entries, filter, entriesMax }, position);
    if (passed === undefined) return 'none';
    while (!page.isClosed) {
      if (passed >= entriesMax) return 'unread';
      if (!isDecided && sample.loaded >= sample.size) {
        const areFew = sample.kept * SAMPLE_KEPT_SHARE < sample.loaded;
        isDecided = !areFew || (await restrict(execution, plan, filter, sample.loaded));
        sample.size = sample.loaded * NEXT_SAMPLE;
      }
      const want =
        filter.members === undefined
          ? execution.nextChunk(filter.isExact && filter.isConfined)
          : PASSED_CHUNK;
      const chunk = await entries.next(want);
      const distinctBefore = execution.rows.distinctCount;
      const { isWhole, loaded, kept } = await consumeChunk(execution, chunk, filter, position);
      sample.loaded += loaded;
      sample.kept += hasRowPerValue(execution, plan) ? execution.rows.distinctCount - distinctBefore : kept;
      passed += chunk.length;
      if (!isWhole) break;
      if (chunk.length < want) return 'none';
      await execution.pacing.worked(chunk.length);
      // A bounded walk goes on until it knows whether there is another row.
      if (entriesMax === Number.POSITIVE_INFINITY && execution.isOverdue) return 'some';
    }
    return page.isFull ? 'some' : 'none';
  } finally {
    await entries.close();
  }
}

/**
 * Skips OFFSET rows without loading them, if each matching entry is exactly one row. Returns the number of
 * entries passed; undefined if none is left.
 */
async function skipUnread(
  execution: Execution,
  { entries, filter: { members, isExact, isConfined }, entriesMax }: Reading,
  position: Position,
): Promise<number | undefined> {
  const { page, compiled } = execution;
  let passed = 0;
  if (!isExact || !isConfined || !hasOneRowEach(compiled)) return passed;
  // With sparse members, skipping the last few rows would cost one index read for each entry.
  while (page.skip > (members === undefined ? 0 : SKIPPED_LOADED_MAX) && passed < entriesMax) {
    const want = Math.min(page.skip, LIST_CHUNK);
    const skipped = await entries.next(want);
    for (const entry of skipped) {
      if (members === undefined || isAmong(members, entry.number)) page.skip--;
      moveTo(position, entry);
    }
    if (skipped.length < want) return undefined;
    passed += want;
    await execution.pacing.worked(skipped.length);
    if (execution.isOverdue) break;
  }
  return passed;
}

/**
 * Called when few of the `loaded` items were rows: gathers the candidates from other indexes into `filter`.
 * Returns false if that costs too much for now.
 */
async function restrict(
  execution: Execution,
  plan: OrderPlan,
  filter: Filter,
  loaded: number,
): Promise<boolean> {
  const { source, epkRange, meter } = execution;
  const scope = { source, access: plan.rest, epkRange, after: -1, meter, isOptional: true };
  const gathered = await gatherCandidates(scope, gatherMax(loaded));
  if (gathered === undefined) return false;
  filter.members = gathered;
  filter.isExact = gathered.isExact;
  filter.isConfined = gathered.isConfined;
  return true;
}

/** `isWhole` is false when the page closed before the last entry was consumed. */
async function consumeChunk(
  execution: Execution,
  chunk: readonly OrderedEntry[],
  filter: Filter,
  position: Position,
): Promise<{ isWhole: boolean; loaded: number; kept: number }> {
  const { members, isExact, isConfined } = filter;
  const wanted = members === undefined ? chunk : chunk.filter((entry) => isAmong(members, entry.number));
  const missing = wanted.filter((entry) => entry.item === undefined).map((entry) => entry.number);
  const loaded: (SourceItem | undefined)[] = [];
  let place = 0;
  let kept = 0;
  for (const entry of wanted) {
    if (execution.page.isClosed) return { isWhole: false, loaded: loaded.length, kept };
    if (entry.item === undefined && place === loaded.length) {
      // The chunk was sized without knowing how many members it holds, so limit the load here.
      const count = members === undefined ? missing.length : execution.nextChunk(isExact && isConfined);
      loaded.push(...(await execution.load(missing.slice(place, place + count))));
    }
    execution.rows.isReplaying = position.isReplayed?.(entry) === true;
    let outcome = execution.offer(entry.item ?? loaded[place++], { isExact, isConfined });
    while (outcome === 'busy') {
      await execution.pause();
      outcome = execution.goOn();
    }
    if (outcome === 'refused') return { isWhole: false, loaded: loaded.length, kept };
    if (outcome === 'kept') kept++;
    if (execution.pacing.isPauseDue) await execution.pause();
    moveTo(position, entry);
  }
  // Entries that other indexes ruled out count as consumed too.
  const last = chunk[chunk.length - 1];
  if (last !== undefined && last.number !== position.after) {
    // A page must not end at an entry of an earlier page, or the next page would repeat rows.
    execution.rows.isReplaying = position.isReplayed?.(last) === true;
    moveTo(position, last);
  }
  return { isWhole: true, loaded: loaded.length, kept };
}
