/** What Azure would charge for a page that has run, by a formula that fits its published figures. */
import type { Access, QuerySource } from '../../scan/index.ts';
import { type CompiledQuery, frameFor } from '../binder/compiled-query.ts';
import { azureCondition, comparisonsIn, isNarrowed, testsValues } from '../planner/azure-access.ts';
import type { Condition } from '../planner/condition.ts';
import { bindCondition } from '../planner/plan.ts';
import type { ExecuteOptions, QueryPage } from './execute-options.ts';

export const PAGE_CHARGE = 2.25;
const CHARGE = {
  filter: 0.55,
  furtherComparison: 0.12,
  item: 0.014,
  loadedKb: 0.008,
  returnedKb: 0.01,
  posting: 0.0005,
};
/** The items of a key range are counted up to here, and estimated beyond. */
const COUNTED_MAX = 4096;
/** Binding a longer condition again would block other requests. */
const REBOUND_COMPARISONS_MAX = 256;
/** A page loads items in chunks, so it may load this many in vain without scanning. */
const SURPLUS_MAX = 100;

/** `here`: the page has scanned. `azure`: an index has served it, and Azure would scan. */
export type ScanKind = 'here' | 'azure';

export interface PagePrice {
  readonly charge: number;
  readonly scan: ScanKind | undefined;
}

interface Filter {
  readonly comparisons: number;
  readonly inAzure: Condition | undefined;
}

const filters = new WeakMap<CompiledQuery, Filter>();

function filterOf(compiled: CompiledQuery): Filter {
  let filter = filters.get(compiled);
  if (filter === undefined) {
    const { condition } = compiled;
    filter = {
      comparisons: condition ? comparisonsIn(condition) : 0,
      inAzure: condition && azureCondition(condition),
    };
    filters.set(compiled, filter);
  }
  return filter;
}

/** The source must still be open. The first page pays for all the items of a scan in Azure. */
export async function priceOf(
  compiled: CompiledQuery,
  options: ExecuteOptions,
  page: QueryPage,
): Promise<PagePrice> {
  const { condition } = compiled;
  const { retrievedCount, indexHits, postings = 0 } = page;
  if (retrievedCount <= indexHits || condition === undefined || !testsValues(condition, options.indexer))
    return priceOfReads(compiled, options, page);
  // How many items a page samples before it turns to the index depends on the store's layout. They are free.
  const count = await countInScope(options);
  const price = await priceOfReads(compiled, options, {
    ...page,
    retrievedCount: indexHits,
    retrievedBytes: (page.retrievedBytes * indexHits) / retrievedCount,
    postings: Math.min(postings, count * filterOf(compiled).comparisons),
  });
  const hasScanned = retrievedCount >= count && isWasteful(retrievedCount, indexHits);
  return hasScanned ? { ...price, scan: 'here' } : price;
}

function isWasteful(loaded: number, kept: number): boolean {
  return loaded > 2 * kept + SURPLUS_MAX;
}

async function priceOfReads(
  compiled: CompiledQuery,
  options: ExecuteOptions,
  page: QueryPage,
): Promise<PagePrice> {
  const { comparisons, inAzure } = filterOf(compiled);
  const { retrievedCount, retrievedBytes, indexHits, rows, postings = 0 } = page;
  const { condition } = compiled;
  const { source, indexer, epkRange } = options;
  const isOfKey = epkRange !== undefined && epkRange.min !== '' && epkRange.max.startsWith(epkRange.min);
  const isIndexed = (one: Condition | undefined) => one !== undefined && isNarrowed(one, indexer);
  // An aggregate may test every item by its index entries, and load none.
  const hasRead = retrievedCount > 0 || postings > 0;
  let scan: ScanKind | undefined;
  if (isWasteful(retrievedCount, indexHits)) scan = 'here';
  else if (!isOfKey && hasRead && (comparisons > 0 || isWasteful(retrievedCount, rows.length)))
    scan =
      isIndexed(condition) || compiled.ranking !== undefined || compiled.tree.isRanked ? undefined : 'here';
  let loaded = retrievedCount;
  const isPrepaid =
    inAzure !== undefined &&
    inAzure !== condition &&
    comparisons <= REBOUND_COMPARISONS_MAX &&
    (compiled.isGathering || isIndexed(condition));
  if (isPrepaid && options.continuation !== undefined) loaded = 0;
  else if (isPrepaid) {
    const access = bindCondition(
      inAzure,
      indexer,
      frameFor(compiled, options.parameters, options.environment),
    );
    loaded = Math.max(loaded, Math.min(await countOf(source, access), await countInScope(options)));
    if (isWasteful(loaded, indexHits) || !(isOfKey || isIndexed(inAzure))) scan ??= 'azure';
  }
  const loadedBytes =
    loaded === 0 ? 0 : retrievedBytes + (loaded - retrievedCount) * (source.meanItemBytes ?? 0);
  const charge =
    PAGE_CHARGE +
    (comparisons > 0 ? CHARGE.filter + CHARGE.furtherComparison * (comparisons - 1) : 0) +
    CHARGE.item * loaded +
    (CHARGE.loadedKb * loadedBytes + CHARGE.returnedKb * page.bytes) / 1024 +
    (isPrepaid ? 0 : CHARGE.posting * postings);
  return { charge, scan };
}

/** An upper bound of the candidates. */
async function countOf(source: QuerySource, access: Access): Promise<number> {
  if (access.kind === 'nothing') return 0;
  if (access.kind === 'everything' || access.kind === 'except') return Number.POSITIVE_INFINITY;
  if (!('terms' in access)) return source.count(access);
  const counts: number[] = [];
  for (const term of access.terms) counts.push(await countOf(source, term));
  return counts.reduce((a, b) => (access.kind === 'and' ? Math.min(a, b) : a + b));
}

async function countInScope({ source, epkRange }: ExecuteOptions): Promise<number> {
  if (epkRange === undefined) return source.count();
  const cursor = source.scanNumbers({ epkRange, isBare: true });
  try {
    const { length } = await cursor.next(COUNTED_MAX);
    return length < COUNTED_MAX ? length : Math.max(length, source.estimate({ epkRange }).atLeast);
  } finally {
    await cursor.close();
  }
}
