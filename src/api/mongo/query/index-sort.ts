/** Sorts with the help of a scan over sorted indexes. */
import { SortKeyEncoder } from '../../../index/index.ts';
import { Binary, type Doc, doc, isDoc } from '../bson/index.ts';
import { compileSort, type SortOrder } from '../match/index.ts';
import { type Batches, runPlanned } from '../pipeline/index.ts';
import { type IndexPage, type IndexScan, openIndexScan, type Wanted } from './index-scan.ts';
import { LazyBatches } from './light-batches.ts';
import { sortKeyOf } from './planning/key-bounds.ts';
import type { Query } from './query.ts';
import { stageContext } from './stage-context.ts';

/** Up to this limit, results are buffered so that the sort can still switch to the fallback plan. */
const HELD_MAX = 1_024;
/** Up to this limit, a sort keeps undecoded rows. Each row may pin a whole slab of the cache in memory. */
const STORED_ROWS_MAX = 1_024;
/** No sort key can name this field, because of its dot. */
const STORED_ROW = 'stored.row';

export type Sorting = Wanted & { readonly sort: Doc };

export function sortInMemory(
  { operation, options }: Query,
  input: Batches,
  sort: Doc,
  limit?: number,
): Batches {
  const stages = [doc({ $sort: sort }), ...(limit === undefined ? [] : [doc({ $limit: limit })])];
  return runPlanned(stages, input, stageContext(operation, options.context));
}

/**
 * Sorts the matches in `pages`, or else all matches. With a small limit it decodes only their sort keys, and
 * builds just the documents that stay.
 */
export async function* sortMatches(
  query: Query,
  { sort, limit }: Sorting,
  pages?: AsyncIterable<IndexPage>,
): Batches {
  query.stats.sortsInMemory = true;
  const { options } = query;
  const hasScore = [...sort.values()].some(isDoc) || options.filter.has('$text');
  const isSmall = limit !== undefined && limit <= STORED_ROWS_MAX;
  // With `isOnlySent`, each result already carries its stored row.
  if (!isSmall || hasScore || options.isOnlySent)
    return yield* sortInMemory(query, pages ? query.documentsOf(pages) : query.byPaths(), sort, limit);
  const keys = query.partial([...sort.keys()], pages, (document, row) =>
    document.set(STORED_ROW, new Binary(row, 0)),
  );
  for await (const batch of sortInMemory(query, keys, sort, limit))
    yield query.build(batch.map((document) => (document.get(STORED_ROW) as Binary).bytes));
}

/** The documents of an index scan in sort order. Only the first `limit` of them are guaranteed. */
export function sortedByIndex(query: Query, scan: IndexScan, wanted: Sorting): Batches {
  const { sort, limit } = wanted;
  const { access, fallback } = scan;
  const hasTies = access.orderedFields < sort.size || access.cutAt !== undefined;
  const isFinal = !hasTies && access.unordered.length === 0;
  if (access.orderedFields === 0) return sortMatches(query, wanted, scan.pages);
  const input = isFinal ? query.resultsOf(scan) : query.documentsOf(scan.pages);
  const finish = (batches: Batches): Batches => {
    if (isFinal) return query.streamed(batches);
    const order = compileSort(sort, query.options.context);
    const untied = hasTies ? sortRuns(query, batches, wanted, runKeyOf(scan, order)) : batches;
    if (access.unordered.length === 0) return untied;
    return merged(untied, sortInMemory(query, query.documentsOf(scan.unorderedPages()), sort, limit), order);
  };
  if (fallback === undefined || limit === undefined || limit > HELD_MAX) return finish(input);
  return new LazyBatches(async () => {
    const started = await withinBudget(query, input, limit, fallback.entries / 2);
    if (started !== undefined) return finish(started);
    const other = await openIndexScan(query, { ...wanted, access: fallback.access });
    if (other === undefined) return sortInMemory(query, query.batches(), sort, limit);
    return sortedByIndex(query, { ...other, fallback: undefined }, wanted);
  });
}

/**
 * Returns the input if its first `limit` documents are found within `budget` extra index keys; else
 * undefined.
 */
async function withinBudget(
  query: Query,
  input: Batches,
  limit: number,
  budget: number,
): Promise<Batches | undefined> {
  const iterator = input[Symbol.asyncIterator]();
  const head: Doc[] = [];
  while (head.length < limit) {
    if (query.stats.examinedKeys > limit + budget) return undefined;
    const { value, done } = await iterator.next();
    if (done) break;
    head.push(...value);
  }
  return (async function* () {
    yield head;
    yield* { [Symbol.asyncIterator]: () => iterator };
  })();
}

/**
 * The part of a document's sort key that the index orders by: its leading keys, up to the first truncated
 * one.
 */
function runKeyOf({ access }: IndexScan, order: SortOrder): (document: Doc) => string {
  const { orderedFields, cutAt = Infinity, views } = access;
  const encoder = new SortKeyEncoder(views[0]?.sorted.collation);
  return (document) => {
    let text = '';
    for (const value of order.keyOf(document).slice(0, orderedFields)) {
      const key = sortKeyOf(value, encoder);
      if (key.length >= cutAt) return text + key.slice(0, cutAt);
      text += `${key}\0`;
    }
    return text;
  };
}

/** Finishes the sort of input that is ordered by `indexedValue`. */
export async function* sortRuns(
  query: Query,
  input: Batches,
  { sort, limit }: Sorting,
  indexedValue: (document: Doc) => unknown,
): Batches {
  for (const run of runsOf(input, indexedValue)) yield* sortInMemory(query, run, sort, limit);
}

/** Cuts ordered input into short runs that never separate equal values. Each run must be read to its end. */
function* runsOf(input: Batches, indexedValue: (document: Doc) => unknown): Iterable<Batches> {
  const iterator = input[Symbol.asyncIterator]();
  let carried: Doc[] | undefined = [];
  async function* run(): Batches {
    while (carried !== undefined) {
      const previous: Doc | undefined = carried.at(-1);
      yield carried;
      carried = (await iterator.next()).value;
      const last: Doc | undefined = carried?.at(-1);
      if (carried === undefined || last === undefined) continue;
      const lastValue = indexedValue(last);
      const cut: number = carried.findLastIndex((document) => indexedValue(document) !== lastValue) + 1;
      if (cut === 0 && (previous === undefined || indexedValue(previous) === lastValue)) continue;
      const head = carried.slice(0, cut);
      carried = carried.slice(cut);
      return yield head;
    }
  }
  while (carried !== undefined) yield run();
}

async function* merged(left: Batches, right: Batches, order: SortOrder): Batches {
  const sides = [left, right].map((input) => ({
    iterator: input[Symbol.asyncIterator](),
    held: [] as Doc[],
  }));
  try {
    for (let open = sides; open.length > 0;) {
      const empty = open.find(({ held }) => held.length === 0);
      if (empty !== undefined) {
        const { value, done } = await empty.iterator.next();
        if (done) open = open.filter((side) => side !== empty);
        else empty.held = value.toReversed();
        continue;
      }
      const [first, second = first] = open.map(({ held }) => held) as [Doc[], Doc[]?];
      const batch: Doc[] = [];
      while (first.length > 0 && second.length > 0) {
        const [a, b] = [first.at(-1) as Doc, second.at(-1) as Doc];
        const isFirst = a === b || order.compare(order.keyOf(a), order.keyOf(b)) <= 0;
        batch.push((isFirst ? first : second).pop() as Doc);
      }
      yield batch;
    }
  } finally {
    for (const { iterator } of sides) await iterator.return?.();
  }
}
