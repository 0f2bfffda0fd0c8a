/**
 * One page of a scan that asks for no order. It uses the cheapest answer that fits the request: columns from
 * the indexes, a count from an index, or else the items that the indexes give as candidates, each tested
 * against the filter.
 *
 * Items come in the order of their *item numbers*, which they get when they are created. The numbers are the
 * same in every region and survive splits, so the last one serves as the continuation.
 */
import {
  type CandidateScope,
  type Candidates,
  chooseCandidates,
  type FilterTarget,
  type Gathered,
  gatherCandidates,
  type ItemNumber,
  loadPassed,
  NOTHING,
  planFilter,
  type SourceItem,
} from '../../scan/index.ts';
import { scanColumns } from './column-page.ts';
import type { ScanPage } from './scan-page.ts';

const COUNT_BATCH_SIZE = 4096;
/**
 * A page of at most `items` rows ignores its key range in the index, if there are at most `postings` matches.
 */
const SMALL_PAGE = { items: 8, postings: 128 };

/** Fills the page. Returns the number after which the next page starts; undefined at the end. */
export async function scanUnordered(
  scope: CandidateScope,
  page: ScanPage,
  target: FilterTarget,
): Promise<ItemNumber | undefined> {
  const { columns } = page;
  let gathered: Gathered | undefined;
  if (columns !== undefined && scope.after < 0) {
    const whole = columns.wholeIf === undefined ? NOTHING : planFilter(columns.wholeIf, target).access;
    gathered = await scanColumns(scope, columns, whole, page);
    if (page.table !== undefined || columns.isRequired === true) return undefined;
  }
  const isWhole = page.room === Number.POSITIVE_INFINITY;
  const total = isWhole ? countFromIndex(scope) : undefined;
  if (total !== undefined) {
    page.count = await total;
    return undefined;
  }
  if (page.room <= SMALL_PAGE.items && scope.epkRange !== undefined) gathered ??= await fewMatches(scope);
  const candidates = await chooseCandidates(
    {
      ...scope,
      isWhole,
      isOptional: true,
      testsKeys: !page.isCountOnly,
      isBare: page.isCountOnly && scope.access.isExact,
    },
    gathered,
  );
  try {
    if (page.isCountOnly && candidates.isExact && candidates.isConfined)
      return await page.fill(
        numbersOf(candidates, () => COUNT_BATCH_SIZE),
        () => page.count++,
      );
    const load = (numbers: ItemNumber[]) => loadSifted(numbers, candidates, scope, page);
    const last = await page.fill(batchesOf(candidates, scope, page, load), (item) => {
      if (item instanceof Rejected) page.passOver(item.bytes, candidates.isExact);
      else if (isInScope(item, scope)) page.offer(item.text, candidates.isExact);
    });
    return last?.number;
  } finally {
    await candidates.numbers.close();
  }
}

/**
 * The filter's matches among all keys, if they are few. For a small page, loading those is cheaper than
 * listing all items of the key range.
 */
async function fewMatches(scope: CandidateScope): Promise<Gathered | undefined> {
  const terms = scope.access.kind === 'and' ? scope.access.terms : [scope.access];
  if (!terms.every((term) => term.kind === 'scan' && term.isPoint)) return undefined;
  const gathered = await gatherCandidates({ ...scope, epkRange: undefined }, SMALL_PAGE.postings);
  return gathered && { ...gathered, isConfined: false };
}

/** Whether the item lies in the key range that the scan is confined to. */
export function isInScope(item: SourceItem, { epkRange }: CandidateScope): boolean {
  if (epkRange === undefined) return true;
  // Read `epk` only when needed: a stored item decodes its key to get it.
  const { epk } = item;
  return epk >= epkRange.min && epk < epkRange.max;
}

/** Undefined unless the matches are all items, or those in or outside a range with one posting per item. */
function countFromIndex({ source, access, epkRange, after }: CandidateScope): Promise<number> | undefined {
  if (!access.isExact || epkRange !== undefined || after >= 0) return undefined;
  if (access.kind === 'everything') return source.count();
  if (access.kind === 'except')
    return Promise.all([source.count(), source.count(access)]).then(([all, excepted]) => all - excepted);
  return access.kind === 'scan' && !access.isBelowArray ? source.count(access) : undefined;
}

async function* numbersOf(candidates: Candidates, batchSize: () => number): AsyncGenerator<ItemNumber[]> {
  for (;;) {
    const numbers = await candidates.numbers.next(batchSize());
    if (numbers.length === 0) return;
    yield numbers;
  }
}

export function itemsOf(
  candidates: Candidates,
  scope: CandidateScope,
  page: ScanPage,
): AsyncGenerator<SourceItem[]> {
  return batchesOf(candidates, scope, page, (numbers) => scope.source.load(numbers));
}

async function* batchesOf<T>(
  candidates: Candidates,
  { source }: CandidateScope,
  page: ScanPage,
  load: (numbers: ItemNumber[]) => Promise<(T | undefined)[]>,
): AsyncGenerator<T[]> {
  for await (const numbers of numbersOf(candidates, () => page.loadSize(source))) {
    const countBefore = page.count;
    yield (await load(numbers)).filter((item) => item !== undefined);
    candidates.observe?.(numbers.length, page.count - countBefore);
  }
}

/** An item that a sieve has spared the page from loading. */
class Rejected {
  readonly number: ItemNumber;
  readonly bytes: number;

  constructor(number: ItemNumber, bytes: number) {
    this.number = number;
    this.bytes = bytes;
  }
}

function loadSifted(
  numbers: ItemNumber[],
  { isExact, isConfined }: Candidates,
  { source, epkRange }: CandidateScope,
  page: ScanPage,
): Promise<(SourceItem | Rejected | undefined)[]> {
  // The page does not count an item outside its key range, and only a loaded item tells its key.
  const sieve = isConfined || epkRange === undefined ? page.sieveFor(isExact) : undefined;
  const rejected = (sieve && source.sift?.(numbers, sieve)) ?? [];
  return loadPassed(numbers, rejected, source, (number, bytes) => new Rejected(number, bytes));
}
