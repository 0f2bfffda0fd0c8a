import { encodePlace } from '../../index/index.ts';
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
  walkBudget,
} from '../../scan/index.ts';
import { hasOneRowEach } from '../planner/one-row-each.ts';
import type { OrderPlan } from '../planner/plan.ts';
import type { Continuation } from './continuation.ts';
import type { QueryPage } from './execute-options.ts';
import type { Execution } from './execution.ts';
import { KNOWN_MAX, knownItems, marksOf } from './known-items.ts';
import { QueryMemory } from './query-memory.ts';
import { KEYS_BYTES_MAX, textBytes } from './resume-position.ts';

/** Bytes of texts that are kept from reading keys to giving rows. */
const KEPT_BYTES_MAX = 8 * 1024 * 1024;
/**
 * Items loaded before asking whether other indexes could tell which of them are worth loading, and the
 * share to be kept if not.
 */
const SAMPLE_SIZE = 256;
/** What they could not tell within bounds is asked again when so many times as many were loaded. */
const NEXT_SAMPLE = 4;
/** Numbers listed at once. */
const LIST_CHUNK = 1_024;
const SAMPLE_KEPT_SHARE = 16;
/** Entries read at once where only those of members are loaded. */
const PASSED_CHUNK = 128;
const SKIPPED_LOADED_MAX = 8;

/** What is known about the entries that come next. */
interface Filter {
  /** Only these are worth loading; undefined when all are. */
  members: Gathered | undefined;
  isExact: boolean;
  isConfined: boolean;
}

const PROVEN: Filter = { members: undefined, isExact: true, isConfined: true };

/** A page of an ordered query. Either way of reading gives the same rows in the same order. */
export async function executeOrdered(
  execution: Execution,
  plan: OrderPlan,
  continuation: Continuation,
  resume: SortPosition | undefined,
): Promise<QueryPage> {
  const { start, known } = await laterStart(execution, plan, continuation, resume);
  const { source, epkRange, meter, page, hasToReplay, wanted } = execution;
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
  // What earlier pages gave must be known again before anything else is new.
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
  /** Of the entry consumed last; undefined when none was. */
  value: Buffer | undefined;
  /** The last items whose entries do not tell all, in order. */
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

/** Numbers of all items that may belong to the result: without an index of the order all must be read. */
async function listRest(execution: Execution, plan: OrderPlan): Promise<Gathered> {
  const { source, epkRange, meter } = execution;
  const candidates = await chooseCandidates({ source, access: plan.rest, epkRange, after: -1, meter });
  const all: ItemNumber[] = [];
  try {
    for (;;) {
      const numbers = await candidates.numbers.next(LIST_CHUNK);
      for (const number of numbers) all.push(number);
      await execution.worked(numbers.length);
      if (numbers.length < LIST_CHUNK)
        return { numbers: Float64Array.from(all), isExact: false, isConfined: false };
    }
  } finally {
    await candidates.numbers.close();
  }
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
  return new IndexEntries({
    source,
    pathId,
    range,
    isDescending,
    withMissing,
    start,
    isConsumed,
    isWanted: (number) => filter.members === undefined || isAmong(filter.members, number),
    readKeys,
    meter,
  });
}

/** Undefined when the items have too long texts to keep them all, and an index has them in order. */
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
  /** All items are, and not those alone that belong to the result, with some of their texts. */
  readonly isKept: boolean;
  /** What the texts among the sort values may take. */
  readonly bytesMax: number;
}

/**
 * The items with their sort values; undefined when these take more than `bytesMax`. Rejects when they take
 * more than a query may keep.
 */
async function readItems(
  execution: Execution,
  { key }: OrderPlan,
  numbers: readonly ItemNumber[],
  { isKept, bytesMax }: KeysWanted,
): Promise<KeyedItem[] | undefined> {
  const { frame } = execution;
  const keyed: KeyedItem[] = [];
  // By itself: the values of an index's group go before those of the next one come.
  const memory = new QueryMemory();
  let keptBytes = 0;
  for (let place = 0; place < numbers.length; place += execution.chunkMax) {
    const items = await execution.load(numbers.slice(place, place + execution.chunkMax));
    for (const item of items) {
      if (item === undefined) continue;
      const known = { isExact: isKept, isConfined: isKept, isParsed: true };
      const evaluated = execution.evaluate(() =>
        execution.admit(item, known) ? { value: key.evaluate(frame) } : undefined,
      );
      const found = evaluated instanceof Promise ? await evaluated : evaluated;
      if (found === undefined) continue;
      const { value } = found;
      memory.take(textBytes([value]));
      if (memory.used > bytesMax) return undefined;
      if (isKept) keyed.push({ number: item.number, key: value });
      else {
        keptBytes += item.text.length;
        keyed.push({ number: item.number, key: value, ...(keptBytes <= KEPT_BYTES_MAX ? { item } : {}) });
      }
      if (execution.isPauseDue) await execution.pause();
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

/** Closes the entries. */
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
      const { isWhole, loaded, kept } = await consumeChunk(execution, chunk, filter, position);
      sample.loaded += loaded;
      sample.kept += kept;
      passed += chunk.length;
      if (!isWhole) break;
      if (chunk.length < want) return 'none';
      await execution.worked(chunk.length);
      // A bounded walk goes on until it knows whether there is another row.
      if (entriesMax === Number.POSITIVE_INFINITY && execution.isOverdue) return 'some';
    }
    return page.isFull ? 'some' : 'none';
  } finally {
    await entries.close();
  }
}

/**
 * Leaves out rows of OFFSET without loading them, where each entry is sure to be a row. Returns how many
 * entries it has passed; undefined at the end.
 */
async function skipUnread(
  execution: Execution,
  { entries, filter: { members, isExact, isConfined }, entriesMax }: Reading,
  position: Position,
): Promise<number | undefined> {
  const { page, compiled } = execution;
  let passed = 0;
  if (!isExact || !isConfined || !hasOneRowEach(compiled)) return passed;
  // The last few of sparse members would cost a read for each entry.
  while (page.skip > (members === undefined ? 0 : SKIPPED_LOADED_MAX) && passed < entriesMax) {
    const want = Math.min(page.skip, LIST_CHUNK);
    const skipped = await entries.next(want);
    for (const entry of skipped) {
      if (members === undefined || isAmong(members, entry.number)) page.skip--;
      moveTo(position, entry);
    }
    if (skipped.length < want) return undefined;
    passed += want;
    await execution.worked(skipped.length);
    if (execution.isOverdue) break;
  }
  return passed;
}

/**
 * Few of the `loaded` entries turned out to be rows: lets other indexes say which, when they can. False when
 * that is too much so far.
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
      // The chunk's size knew nothing of how many members it would have.
      const count = members === undefined ? missing.length : execution.nextChunk(isExact && isConfined);
      loaded.push(...(await execution.load(missing.slice(place, place + count))));
    }
    execution.isReplaying = position.isReplayed?.(entry) === true;
    let outcome = execution.offer(entry.item ?? loaded[place++], { isExact, isConfined });
    while (outcome === 'busy') {
      await execution.pause();
      outcome = execution.goOn();
    }
    if (outcome === 'refused') return { isWhole: false, loaded: loaded.length, kept };
    if (outcome === 'kept') kept++;
    if (execution.isPauseDue) await execution.pause();
    moveTo(position, entry);
  }
  // Entries that other indexes ruled out were consumed all the same.
  const last = chunk[chunk.length - 1];
  if (last !== undefined && last.number !== position.after) {
    // A page must not end at one that earlier pages have passed: the next would give their rows again.
    execution.isReplaying = position.isReplayed?.(last) === true;
    moveTo(position, last);
  }
  return { isWhole: true, loaded: loaded.length, kept };
}
