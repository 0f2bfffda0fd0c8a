/**
 * What Azure would charge for a page that has run, by a formula that fits its published figures.
 *
 * What an execution reads depends on caches and on the store's layout. So the charge follows from the query,
 * the indexes and the data instead: a page pays for its matches if Azure's indexes prove the filter, and
 * otherwise for its candidates (charged-candidates.ts).
 */
import { splitPath } from '../../resource/index.ts';
import { type Access, indexedPath, UNKNOWN } from '../../scan/index.ts';
import { type CompiledQuery, frameFor } from '../binder/compiled-query.ts';
import { azureCondition, comparisonsIn, isNarrowed } from '../planner/azure-access.ts';
import { withComposites } from '../planner/composite-access.ts';
import type { Condition } from '../planner/condition.ts';
import { bindInTurns } from '../planner/plan.ts';
import {
  chargedCandidates,
  countInScope,
  reachesEnd,
  sampleCandidates,
  testedValues,
  testsValues,
} from './charged-candidates.ts';
import type { ExecuteOptions, QueryPage } from './execute-options.ts';
import { type JoinedArray, joinedArrays, visitsPerItem } from './joined-rows.ts';
import { NONE_COMPARED } from './ranked/compared-vectors.ts';

export const PAGE_CHARGE = 2.25;
const CHARGE = {
  filter: 0.55,
  furtherComparison: 0.12,
  item: 0.025,
  loadedKb: 0.005,
  returnedKb: 0.027,
  /** Azure walks the index of the order, and tests each entry against the other indexes. */
  matchInOtherOrder: 0.2,
  joinedElement: 0.0016,
  posting: 0.0005,
};
/** For one item. The product of a few long arrays has no useful bound of its own. */
const ELEMENTS_MAX = 1_000_000;
/** A page loads items in chunks, so it may load this many in vain without scanning. */
const SURPLUS_MAX = 100;

/** `here`: the page has scanned. `azure`: an index has served it, and Azure would scan. */
export type ScanKind = 'here' | 'azure';

export interface PagePrice {
  readonly charge: number;
  readonly scan: ScanKind | undefined;
  /** The items that the page pays for. */
  readonly loaded: number;
}

interface Reads {
  readonly items: number;
  readonly bytes: number;
  readonly postings: number;
}

interface Filter {
  readonly comparisons: number;
  readonly inAzure: Condition | undefined;
  readonly arrays: readonly JoinedArray[];
  /** The ids of the paths that the query sorts by. */
  readonly sortedBy: readonly Buffer[];
}

const filters = new WeakMap<CompiledQuery, Filter>();

function filterOf(compiled: CompiledQuery): Filter {
  let filter = filters.get(compiled);
  if (filter === undefined) {
    const { condition } = compiled;
    filter = {
      comparisons: condition ? comparisonsIn(condition) : 0,
      inAzure: condition && azureCondition(condition),
      arrays: joinedArrays(compiled),
      sortedBy: compiled.order.flatMap(({ path }) => (path === undefined ? [] : [indexedPath(path).id])),
    };
    filters.set(compiled, filter);
  }
  return filter;
}

/** The source must still be open. `keyPaths` are those of the partition key. */
export async function priceOf(
  compiled: CompiledQuery,
  options: ExecuteOptions,
  page: QueryPage,
  keyPaths: readonly string[],
): Promise<PagePrice> {
  const { comparisons, inAzure, sortedBy, arrays } = filterOf(compiled);
  const { indexer, parameters, environment } = options;
  const own = page.matches?.access ?? UNKNOWN;
  const planned =
    inAzure === undefined || inAzure === compiled.condition
      ? own
      : await bindInTurns(inAzure, options, frameFor(compiled, parameters, environment));
  const access = withComposites(planned, indexer);
  const { items, bytes, postings } = await readsOf(compiled, options, page, access);
  // The comparisons that one composite index answers count as one.
  const lookups = comparisons - (termCount(planned) - termCount(access));
  const isInOtherOrder =
    sortedBy.length > 0 &&
    !isPrepaid(compiled) &&
    readsOtherIndex(planned, [...sortedBy, ...keyPaths.map((path) => indexedPath(splitPath(path)).id)]);
  // A single array costs no more than its item's size says.
  const elements = arrays.length > 1 ? await joinedElements(compiled, options, page, access, items) : 0;
  const charge =
    PAGE_CHARGE +
    (comparisons > 0 ? CHARGE.filter + CHARGE.furtherComparison * Math.max(0, lookups - 1) : 0) +
    CHARGE.item * items +
    (CHARGE.loadedKb * bytes + CHARGE.returnedKb * page.bytes) / 1024 +
    CHARGE.posting * postings +
    (isInOtherOrder ? CHARGE.matchInOtherOrder * (page.matches?.count ?? 0) : 0) +
    CHARGE.joinedElement * elements;
  const { retrievedCount, indexHits } = page;
  // A page may sample some items before it turns to an index that proves its filter.
  const hasScanned =
    isWasteful(retrievedCount, indexHits) &&
    (!own.isExact || retrievedCount >= (await countInScope(options, retrievedCount + 1)));
  return { charge, loaded: items, scan: hasScanned ? 'here' : scanOf(compiled, options, page, items) };
}

function termCount(access: Access): number {
  return access.kind === 'and' ? access.terms.length : 1;
}

function readsOtherIndex(access: Access, pathIds: readonly Buffer[]): boolean {
  if ('terms' in access) return access.terms.some((term) => readsOtherIndex(term, pathIds));
  return 'pathId' in access && !pathIds.some((id) => id.equals(access.pathId));
}

/** Whether the first page pays for the whole query. */
function isPrepaid({ isGathering, tree }: CompiledQuery): boolean {
  return isGathering || tree.isDistinct;
}

/** The page that reads the last row of an item pays for its elements. */
async function joinedElements(
  compiled: CompiledQuery,
  options: ExecuteOptions,
  page: QueryPage,
  access: Access,
  items: number,
): Promise<number> {
  const isWhole = isPrepaid(compiled);
  const finished = isWhole || reachesEnd(page) ? items : items - 1;
  if (finished <= 0) return 0;
  const sample = await sampleCandidates({ compiled, options, access, page: isWhole ? undefined : page });
  return (
    finished * Math.min(ELEMENTS_MAX, await visitsPerItem(filterOf(compiled).arrays, sample, options.pause))
  );
}

async function readsOf(
  compiled: CompiledQuery,
  options: ExecuteOptions,
  page: QueryPage,
  access: Access,
): Promise<Reads> {
  const { matches } = page;
  if (matches === undefined || isRanked(compiled)) {
    // A compared vector costs as much as any entry of an index, and its bytes as much as those of an item.
    const { retrievedCount, retrievedBytes, postings = 0, vectors = NONE_COMPARED } = page;
    return {
      items: retrievedCount,
      bytes: retrievedBytes + vectors.bytes,
      postings: postings + vectors.count,
    };
  }
  const meanBytes = options.source.meanItemBytes ?? 0;
  const isWhole = isPrepaid(compiled);
  if (isWhole && options.continuation !== undefined) return { items: 0, bytes: 0, postings: 0 };
  const asked = { compiled, options, access, page: isWhole ? undefined : page };
  let postings = testsValues(access) ? await testedValues(asked) : 0;
  if (!isWhole) {
    const items = Math.max(matches.count, access.isExact ? 0 : await chargedCandidates(asked));
    return { items, bytes: matches.returnedBytes + (items - matches.returned) * meanBytes, postings };
  }
  let items = 0;
  // Azure loads the items of groups.
  const mayUseIndexes = access.isExact && compiled.tree.groupBy === undefined;
  if (mayUseIndexes && compiled.columns()?.all.every((path) => options.indexer.coverage(path).indexed))
    postings += compiled.isGathering ? page.indexHits : 0;
  else items = access.isExact && compiled.isGathering ? page.indexHits : await chargedCandidates(asked);
  return { items, bytes: items * meanBytes, postings };
}

function isRanked({ ranking, tree }: CompiledQuery): boolean {
  return ranking !== undefined || tree.isRanked === true;
}

function isWasteful(loaded: number, kept: number): boolean {
  return loaded > 2 * kept + SURPLUS_MAX;
}

/** For a page that has loaded few items in vain. */
function scanOf(
  compiled: CompiledQuery,
  { indexer, epkRange, continuation }: ExecuteOptions,
  { retrievedCount, indexHits, rows, postings = 0 }: QueryPage,
  loadedInAzure: number,
): ScanKind | undefined {
  const { comparisons, inAzure } = filterOf(compiled);
  const { condition } = compiled;
  const isOfKey = epkRange !== undefined && epkRange.min !== '' && epkRange.max.startsWith(epkRange.min);
  const isIndexed = (one: Condition | undefined) => one !== undefined && isNarrowed(one, indexer);
  // An aggregate may test every item by its index entries, and load none.
  const hasRead = retrievedCount > 0 || postings > 0;
  const isFiltered = comparisons > 0 || isWasteful(retrievedCount, rows.length);
  if (!isOfKey && hasRead && isFiltered && !isIndexed(condition) && !isRanked(compiled)) return 'here';
  if (inAzure === condition || continuation !== undefined) return undefined;
  if (!compiled.isGathering && !isIndexed(condition)) return undefined;
  return isWasteful(loadedInAzure, indexHits) || !(isOfKey || isIndexed(inAzure)) ? 'azure' : undefined;
}
