/**
 * Chooses a plan over sorted indexes, and reads its pages.
 *
 * A plan is valid only for certain traits of an index, such as that a field holds no arrays. The planner
 * assumes the traits that it last saw. If the index has gained others, the engine refuses the request and
 * reports them, and the planner starts again.
 */
import type { IndexTraits, ScanResult, SortedBranch, SortedRequest } from '../../../engine/index.ts';
import { TRAITS } from '../../../index/index.ts';
import { type Doc, MongoError } from '../bson/index.ts';
import type { SortedView } from '../catalog/sorted-definition.ts';
import type { Matcher } from '../match/index.ts';
import type { Operation } from '../operation.ts';
import type { ScanPlace } from './bookmark.ts';
import { filterFields } from './covered-fields.ts';
import { noteUse } from './index-usage.ts';
import { conjunctionOf } from './planning/conditions.ts';
import type { IndexAccess } from './planning/index-access.ts';
import {
  candidatesOf,
  isNarrow,
  type Planning,
  type Ranked,
  ranked,
  smallestUnion,
} from './planning/index-choice.ts';
import { filterOfNear } from './planning/search-bounds.ts';
import type { QueryRecord } from './read-work.ts';

/** What a scan needs of its `Query`. */
interface ScannedQuery extends QueryRecord {
  readonly operation: Operation;
  readonly matcher: Matcher;
  stopsAt(place: ScanPlace): boolean;
  sortedPage(sorted: SortedRequest, itemCountMax: number, place?: PagePlace): Promise<ScanResult>;
}

/** See `ScanRequest`. */
export interface PagePlace {
  readonly continuation?: string | undefined;
  readonly endsWhenFull?: boolean;
}

/** What the caller will do with the documents. */
export interface Wanted {
  readonly sort?: Doc | undefined;
  /** How many documents the caller will probably take. */
  readonly limit?: number | undefined;
  /** The caller takes no more than `limit`. */
  readonly stopsAtLimit?: boolean;
  /** The only dotted paths that the caller reads. A caller that sets this must not modify documents. */
  readonly fields?: Iterable<string> | undefined;
  /** The caller drops this many results unread, so they may be empty documents. */
  readonly skip?: number | undefined;
  /** Without a `limit`: a weaker guess, which only sizes the pages. */
  readonly expected?: number | undefined;
  /** The caller reads only the first or the last document for each value of this dotted path. */
  readonly edgeOfEach?: { readonly path: string; readonly isLast: boolean } | undefined;
  readonly isCount?: boolean;
  /** The caller needs one document for each value of the sort's only field, in any order. */
  readonly isDistinct?: boolean;
  /** For a ring of a `$near`: its index, and the condition on its keys. */
  readonly ring?: { readonly view: SortedView; readonly filter: Doc };
  /** Replaces the planner's choice. */
  readonly access?: IndexAccess | undefined;
}

export interface IndexPage {
  readonly rows: readonly Buffer[];
  readonly count: number;
  /** The page has no rows, because the caller skips its documents. */
  readonly isSkipped: boolean;
  /** False once a document has a trait that the plan did not assume. */
  readonly isAsPlanned: boolean;
}

export interface IndexScan {
  readonly access: IndexAccess;
  /** If set, the pages have no rows, and count only matches. */
  readonly isCounted: boolean;
  /** If set, the pages run against the sort, to find the last document of each group first. */
  readonly isReversed: boolean;
  readonly pages: AsyncIterable<IndexPage>;
  /** Set if `pages` has only this page's rows, none of them skipped. */
  readonly allRows: readonly Buffer[] | undefined;
  /** The pages of the access's `unordered` branches. */
  readonly unorderedPages: () => AsyncIterable<IndexPage>;
  /** An unordered plan that reads fewer entries, to switch to if this plan does not reach the limit early. */
  readonly fallback: Ranked | undefined;
}

/**
 * The engine skips up to this many documents that earlier pages returned. Beyond that, `pagesOf` drops the
 * repeats.
 */
const SKIPPED_MAX = 65_536;
/** Fewer documents are loaded and dropped, which saves the further request that skips them. */
const SKIP_MIN = 10;
const SKIPPED_PAGE_MAX = 16_384;
/** A `Set` holds at most 2^24 values. */
const SET_SIZE_MAX = 1 << 23;

/**
 * The traits that the engine last reported. The engine refuses a plan that assumes fewer traits than the
 * index has.
 */
const knownTraits = new WeakMap<SortedView, IndexTraits>();
const traitsOf = (view: SortedView): IndexTraits => knownTraits.get(view) ?? [];

/** Undefined if no complete sorted index helps, or another kind of index helps more. */
export async function openIndexScan(query: ScannedQuery, wanted: Wanted): Promise<IndexScan | undefined> {
  const { plan } = query;
  if (plan === undefined || plan.key !== undefined) return undefined;
  const { ring } = wanted;
  const { conjunction, collationName, isHinted, within } = plan.request;
  const views = ring ? [ring.view] : plan.sortedViews;
  const planning = { views, sort: wanted.sort, traitsOf, conjunction, collationName, isHinted, within };
  const { near } = query.matcher;
  if (near) conjunctionOf(ring?.filter ?? filterOfNear(plan.searchViews, near), planning.conjunction);
  // Each retry has learned of another trait, or of an index that is still being built.
  for (let round = 0; round < 8; round++) {
    const choice = await choose(query, planning, round === 0 ? wanted : { ...wanted, access: undefined });
    if (choice === undefined) return undefined;
    const opened = 'access' in choice ? await open(query, choice.access, wanted, choice.fallback) : choice;
    if ('access' in opened) return opened;
    planning.views = planning.views.filter(({ sorted }) => opened.sorted?.traits[sorted.name] !== null);
  }
  return undefined;
}

type Choice = Pick<IndexScan, 'access' | 'fallback'>;

/**
 * Picks the cheapest plan. Returns the engine's page instead if that page forces the planner to start again.
 */
async function choose(
  query: ScannedQuery,
  planning: Planning,
  { limit, sort, access: given, isDistinct }: Wanted,
): Promise<Choice | ScanResult | undefined> {
  if (given !== undefined) return { access: given, fallback: undefined };
  const { plan, collection } = query;
  const mayReadAll = () => plan?.filter === undefined && !(isDistinct && query.options.filter.size > 0);
  const helps = (access: IndexAccess) => planning.isHinted || isNarrow(access) || mayReadAll();
  const accesses = (await query.operation.budget.finish(candidatesOf(planning))).filter(helps);
  const searches = ({ views }: IndexAccess) => views.some(({ sorted }) => sorted.definition.derived);
  if (!accesses.some(searches) && plan?.isSearch) return undefined;
  for (const [at, { rivals }] of accesses.entries()) {
    if (rivals === undefined) continue;
    const page = await estimate(query, rivals.flat());
    if (page.sorted?.isRefused) return page;
    accesses[at] = smallestUnion(rivals, page.sorted?.estimates ?? []);
  }
  const [first] = accesses;
  if (first === undefined) return refreshTraits(query, planning);
  const shardKey = plan?.partitionKey && !planning.isHinted ? collection?.shardKey : undefined;
  const rivalsScope = shardKey !== undefined && !accesses.some((one) => one.leadingFields.includes(shardKey));
  if (accesses.length === 1 && !rivalsScope) return { access: first, fallback: undefined };
  const page = await estimate(query, accesses);
  const { isRefused, estimates = [], scopeCount = Infinity } = page.sorted ?? {};
  if (isRefused) return page;
  const plans = ranked(accesses, estimates, {
    sortFields: sort?.size ?? 0,
    limit: isDistinct ? undefined : limit,
  });
  const best = plans[0] as Ranked;
  if (rivalsScope && scopeCount > 0 && scopeCount < best.cost) return undefined;
  const smallest = plans.reduce((least, one) => (one.entries < least.entries ? one : least));
  return { access: best.access, fallback: smallest.entries < best.entries / 2 ? smallest : undefined };
}

/**
 * Fetches the traits again when cached ones ruled out every plan: the documents that caused them may be gone.
 * Returns the engine's page if the traits have changed.
 */
async function refreshTraits(query: ScannedQuery, planning: Planning): Promise<ScanResult | undefined> {
  const marked = planning.views.filter((view) => traitsOf(view).some(Boolean));
  if (marked.length === 0) return undefined;
  const candidates = candidatesOf({ ...planning, views: marked, traitsOf: () => [] });
  const views = (await query.operation.budget.finish(candidates)).flatMap((one) => one.views);
  if (views.length === 0) return undefined;
  const before = views.map(traitsOf).join();
  const page = await probe(query, views, []);
  return views.map(traitsOf).join() === before ? undefined : page;
}

function assumedOf(views: readonly SortedView[]): SortedRequest['assumed'] {
  const assumed: Record<string, IndexTraits> = {};
  for (const view of views) assumed[view.sorted.name] = traitsOf(view);
  return assumed;
}

function learn(views: readonly SortedView[], { sorted }: ScanResult): void {
  for (const view of views) knownTraits.set(view, sorted?.traits[view.sorted.name] ?? []);
}

async function probe(
  query: ScannedQuery,
  views: readonly SortedView[],
  groups: NonNullable<SortedRequest['groups']>,
): Promise<ScanResult> {
  const page = await query.sortedPage({ branches: [], assumed: assumedOf(views), groups }, 1);
  learn(views, page);
  return page;
}

function estimate(query: ScannedQuery, accesses: readonly IndexAccess[]): Promise<ScanResult> {
  const views = accesses.flatMap((access) => access.views);
  const groups = accesses.map(({ estimated }) => estimated);
  return probe(query, views, groups);
}

/**
 * Request options that spare the engine from loading documents, if this caller needs only a count or index
 * keys.
 */
function shortcutsOf(query: ScannedQuery, access: IndexAccess, wanted: Wanted): Partial<SortedRequest> {
  const { views, isExact, branches, orderedFields } = access;
  const [view] = views;
  // A transaction has to learn which documents it has read.
  if (view === undefined || query.operation.transaction !== undefined) return {};
  if (wanted.isCount && isExact) return { rows: 'none' };
  if (wanted.edgeOfEach !== undefined) return { distinctParts: groupPartsOf(query, access, wanted) };
  if (wanted.fields === undefined || views.length > 1 || query.plan?.confinesTo !== undefined) return {};
  const fields = filterFields(query.options.filter, wanted.fields);
  const parts = [...(fields ?? [''])].map((field) => view.index.fields.indexOf(field)).sort((a, b) => a - b);
  if (parts.includes(-1)) return {};
  const last = branches[0]?.order?.[0]?.part ?? 0;
  const isUnfiltered = query.options.filter.size === 0;
  const blocking = TRAITS.cut | (isUnfiltered ? 0 : TRAITS.array);
  const skips =
    wanted.isDistinct && isExact && orderedFields > 0 && !traitsOf(view).some((bits) => bits & blocking);
  return { rows: 'keys', keyParts: parts, distinctParts: skips ? last + 1 : undefined };
}

/** Whether the plan's entries are the results, one for one and in their final order. */
function isLiteral(
  { operation, plan, collection }: ScannedQuery,
  access: IndexAccess,
  { sort }: Wanted,
): boolean {
  const isFinal = access.orderedFields === (sort?.size ?? 0) && access.cutAt === undefined;
  // The entry of an expired document stays until the sweep.
  const expires = collection?.record.definition.defaultTtl !== undefined;
  return access.isExact && isFinal && !expires && !operation.transaction && !plan?.confinesTo;
}

/** The number of leading parts whose value the engine may leave after its first document. */
function groupPartsOf(query: ScannedQuery, access: IndexAccess, wanted: Wanted): number | undefined {
  const [view, other] = access.views;
  if (view === undefined || other !== undefined || !isLiteral(query, access, wanted)) return undefined;
  if (wanted.edgeOfEach?.isLast && access.orderedFields === 0) return undefined;
  const part = view.index.fields.indexOf(wanted.edgeOfEach?.path ?? '');
  const isCollatedAlike = ['', query.options.context.collation?.name].includes(view.collationName ?? 'other');
  const hasWholeKeys = !traitsOf(view).some((bits) => bits & (TRAITS.cut | TRAITS.array));
  return part >= 0 && isCollatedAlike && hasWholeKeys ? part + 1 : undefined;
}

function backwards({ reverse, order = [], ...branch }: SortedBranch): SortedBranch {
  return {
    reverse: !reverse,
    order: order.map(({ part, isFlipped }) => ({ part, isFlipped: !isFlipped })),
    ...branch,
  };
}

async function open(
  query: ScannedQuery,
  access: IndexAccess,
  wanted: Wanted,
  fallback: Ranked | undefined,
): Promise<IndexScan | ScanResult> {
  const shortcuts = shortcutsOf(query, access, wanted);
  const isCounted = shortcuts.rows === 'none';
  const isReversed = wanted.edgeOfEach?.isLast === true && shortcuts.distinctParts !== undefined;
  const sorted: SortedRequest = {
    branches: isReversed ? access.branches.map(backwards) : access.branches,
    isMerged: access.orderedFields > 0 && access.branches.length > 1,
    assumed: assumedOf(access.views),
    skipped: access.mayRepeat ? [] : undefined,
    ...shortcuts,
  };
  const hasRuns =
    access.orderedFields > 0 && (access.orderedFields < (wanted.sort?.size ?? 0) || access.cutAt);
  const stopsEarly = wanted.sort === undefined || access.orderedFields > 0;
  const taken = wanted.limit ?? wanted.expected;
  const expected = stopsEarly && taken !== undefined ? taken + (hasRuns ? 1 : 0) : undefined;
  const maySkip = fallback === undefined && isLiteral(query, access, wanted);
  const skip = maySkip && (wanted.skip ?? 0) >= SKIP_MIN ? (wanted.skip as number) : 0;
  const sizes = pageSizes(expected && expected - skip, isCounted);
  const paging = { request: sorted, sizes, skip };
  // If the entries are the results, the caller takes only a full first page: it needs no continuation.
  const endsWhenFull =
    wanted.stopsAtLimit === true &&
    sizes(0) === wanted.limit &&
    skip === 0 &&
    shortcuts.distinctParts === undefined &&
    isLiteral(query, access, wanted);
  const first = await nextPage(query, paging, 0, { endsWhenFull });
  learn(access.views, first);
  if (first.sorted?.isRefused) return first;
  query.stats.access = access;
  query.stats.isCovered = shortcuts.rows !== undefined;
  for (const { index } of access.views) noteUse(query, index);
  const pages = pagesOf(query, paging, first);
  const unorderedPages = () => {
    const request = { ...sorted, branches: access.unordered, isMerged: false, distinctParts: undefined };
    return pagesOf(query, { request, sizes: pageSizes(undefined, false), skip: 0 });
  };
  return {
    access,
    isCounted,
    isReversed,
    fallback,
    pages: wanted.isDistinct && access.unordered.length > 0 ? chained(pages, unorderedPages()) : pages,
    allRows: first.continuation === undefined && skip === 0 && !wanted.isDistinct ? first.rows : undefined,
    unorderedPages,
  };
}

async function* chained<T>(...inputs: AsyncIterable<T>[]): AsyncIterable<T> {
  for (const input of inputs) yield* input;
}

/** The size of the next page. With a limit it at most doubles what was read; a count has one page. */
function pageSizes(limit: number | undefined, isCounted: boolean): (read: number) => number {
  if (isCounted) return () => limit ?? -1;
  return (read) => Math.min(1024, limit === undefined ? Math.max(128, 3 * read) : Math.max(limit, read));
}

interface Paging {
  readonly request: SortedRequest;
  readonly sizes: (read: number) => number;
  /** The engine only counts this many documents at the start. */
  readonly skip: number;
}

function nextPage(
  query: ScannedQuery,
  { request, sizes, skip }: Paging,
  read: number,
  place?: PagePlace,
): Promise<ScanResult> {
  if (read >= skip) return query.sortedPage(request, sizes(read - skip), place);
  return query.sortedPage({ ...request, rows: 'none' }, Math.min(skip - read, SKIPPED_PAGE_MAX), place);
}

/**
 * Reads the pages of a request. Each document appears once, even if an update moves it further along the
 * index.
 */
async function* pagesOf(
  query: ScannedQuery,
  paging: Paging,
  first?: ScanResult,
  seen = [new Set<number>()],
): AsyncIterable<IndexPage> {
  const { request } = paging;
  let read = 0;
  for (let page = first ?? (await nextPage(query, paging, 0)); ;) {
    const { numbers = [], isRefused, traits = {} } = page.sorted ?? {};
    if (isRefused)
      throw new MongoError('QueryPlanKilled', 'An index of this query was dropped or has changed');
    const isFresh = numbers.map((number) => !seen.some((set) => set.has(number)));
    const count = page.count - isFresh.filter((fresh) => !fresh).length;
    const isAsPlanned = Object.entries(request.assumed).every(([name, assumed]) =>
      traits[name]?.every((bits, part) => (bits & ~(assumed[part] ?? 0)) === 0),
    );
    yield {
      rows: count === page.count ? page.rows : page.rows.filter((_, at) => isFresh[at]),
      count,
      isSkipped: read < paging.skip,
      isAsPlanned,
    };
    const { continuation } = page;
    if (continuation === undefined) return;
    const newest = seen[0] as Set<number>;
    for (const number of numbers) newest.add(number);
    if (newest.size > SET_SIZE_MAX) seen.unshift(new Set());
    read += page.count;
    await query.operation.pause();
    const skipped = request.skipped && (newest.size <= SKIPPED_MAX ? [...newest] : []);
    const next = { ...request, skipped };
    if (query.stopsAt({ kind: 'sorted', request: next, continuation, seen })) return;
    page = await nextPage(query, { ...paging, request: next }, read, { continuation });
  }
}

/** The remaining pages of a scan that has stopped at another node. */
export async function* pagesFrom(
  query: ScannedQuery,
  place: ScanPlace & { kind: 'sorted' },
): AsyncIterable<IndexPage> {
  if (query.stopsAt(place)) return;
  const { request, continuation, seen } = place;
  const paging = { request, sizes: pageSizes(undefined, false), skip: 0 };
  yield* pagesOf(query, paging, await nextPage(query, paging, 0, { continuation }), seen);
}

/** All documents of an existing collection, the last inserted first. */
export function pagesBackwards(query: ScannedQuery, limit: number | undefined): AsyncIterable<IndexPage> {
  const branches: SortedBranch[] = [{ bounds: [], reverse: true }];
  query.stats.isBackward = true;
  return pagesOf(query, { request: { branches, assumed: {} }, sizes: pageSizes(limit, false), skip: 0 });
}
