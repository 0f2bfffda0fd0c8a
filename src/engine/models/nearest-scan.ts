/** Finds the items whose vectors are nearest to a given one: by a vector index, or else by reading them. */
import { FieldExtractor } from '../../base/index.ts';
import { filterLanguageOf, type ItemTest, isSimilarity, readVector, vectorScore } from '../../index/index.ts';
import { splitPath, type VectorDistanceFunction, valueAt } from '../../resource/index.ts';
import {
  type CandidateScope,
  chooseCandidates,
  GATHER_MAX,
  gatherCandidates,
  type ItemNumber,
  type SourceItem,
} from '../../scan/index.ts';
import type { NearestRow, NearestScan } from '../model-operations.ts';
import type { ScanPage } from './scan-page.ts';
import { isInScope, itemsOf } from './unordered-scan.ts';

/** The factor by which a search is widened when its filter has left too few items. */
const WIDENING = 4;
const LOAD_CHUNK = 64;

export interface NearestTarget {
  readonly keyPaths: readonly string[];
  /** The function of the path's vector index; undefined if the scan may not use one. */
  readonly indexedBy: VectorDistanceFunction | undefined;
}

/** Fills the page. Returns the number after which the next page starts; undefined at the end. */
export async function scanNearest(
  scope: CandidateScope,
  page: ScanPage,
  search: NearestScan,
  { keyPaths, indexedBy }: NearestTarget,
): Promise<ItemNumber | undefined> {
  const best = new BestItems(search, keyPaths, page);
  const mayUseIndex = scope.after < 0 && indexedBy === search.distanceFunction;
  const isFound = mayUseIndex && (await searchIndex(scope, page, search, best));
  const last = isFound ? undefined : await searchItems(scope, page, best);
  for (const row of best.rows()) page.add(Buffer.from(JSON.stringify(row)));
  return last;
}

/** False if the index cannot serve the search, or has not given enough matches in the page's time. */
async function searchIndex(
  scope: CandidateScope,
  page: ScanPage,
  { path, vector, beam, count: wanted, isExact: isCertain }: NearestScan,
  best: BestItems,
): Promise<boolean> {
  const { source, access, epkRange } = scope;
  const isRestricted = access.kind !== 'everything' || epkRange !== undefined;
  const gathered = isRestricted ? await gatherCandidates(scope, GATHER_MAX) : undefined;
  const members = gathered && { members: new Set(gathered.numbers) };
  for (let count = wanted; ; count *= WIDENING) {
    const isExact = isCertain || members !== undefined || count > wanted;
    const found = await source.nearest?.({ path, vector, count, beam, isExact, isCertain, ...members });
    if (found === undefined) return false;
    const fresh = found.numbers.filter((number) => !best.seen.has(number));
    for (let place = 0; place < fresh.length; place += LOAD_CHUNK) {
      // The first candidates are read however long the index took, as it does to load after a start.
      if (count > wanted && page.pace.isOverdue()) return false;
      if (place > 0) await page.pace.turn();
      for (const item of await source.load(fresh.slice(place, place + LOAD_CHUNK)))
        if (item !== undefined && isInScope(item, scope)) best.offer(item);
    }
    if (best.isFull || found.isComplete) return true;
  }
}

async function searchItems(
  scope: CandidateScope,
  page: ScanPage,
  best: BestItems,
): Promise<ItemNumber | undefined> {
  const candidates = await chooseCandidates({ ...scope, isWhole: true, isOptional: true });
  try {
    const last = await page.fill(itemsOf(candidates, scope, page), (item) => {
      if (isInScope(item, scope) && !best.seen.has(item.number)) best.offer(item);
    });
    return last?.number;
  } finally {
    await candidates.numbers.close();
  }
}

class BestItems {
  readonly seen = new Set<ItemNumber>();
  readonly #search: NearestScan;
  readonly #keyPaths: readonly string[][];
  readonly #page: ScanPage;
  readonly #test: ItemTest | undefined;
  /** The vector is most of an item, so it is decoded only once the item has passed the test. */
  readonly #tested: FieldExtractor;
  readonly #scored: FieldExtractor;
  #rows: NearestRow[] = [];

  constructor(search: NearestScan, keyPaths: readonly string[], page: ScanPage) {
    this.#search = search;
    this.#keyPaths = keyPaths.map((path) => [...splitPath(path)]);
    this.#page = page;
    this.#test = search.where && filterLanguageOf(search.where.api)(search.where.filter);
    this.#tested = new FieldExtractor(search.where?.paths ?? []);
    this.#scored = new FieldExtractor([search.path, ['id'], ...this.#keyPaths]);
  }

  get isFull(): boolean {
    return this.#rows.length >= this.#search.count;
  }

  offer({ number, text }: SourceItem): void {
    const { path, vector, distanceFunction, count } = this.#search;
    this.seen.add(number);
    this.#page.examinedCount++;
    this.#page.examinedBytes += text.length;
    if (this.#test?.(this.#tested.read(text)) === false) return;
    const item = this.#scored.read(text);
    const own = readVector(valueAt(item, path));
    const score = own && vectorScore(own, vector, distanceFunction);
    if (score === undefined) return;
    const partitionKey = this.#keyPaths.map((keyPath) => {
      const value = valueAt(item, keyPath);
      return value === undefined || (typeof value === 'object' && value !== null) ? {} : value;
    });
    if (this.#rows.push({ score, id: String(item.id), partitionKey }) >= 2 * count) this.#rows = this.rows();
  }

  rows(): NearestRow[] {
    return nearestRows(this.#rows, this.#search);
  }
}

/** The best `count` of the rows, nearest first. An item that two pages have found counts once. */
export function nearestRows(
  rows: readonly NearestRow[],
  { distanceFunction, count }: Pick<NearestScan, 'distanceFunction' | 'count'>,
): NearestRow[] {
  const sign = isSimilarity(distanceFunction) ? -1 : 1;
  const distinct = new Map(rows.map((row) => [JSON.stringify([row.id, row.partitionKey]), row]));
  return [...distinct.values()].sort((a, b) => sign * (a.score - b.score)).slice(0, count);
}
