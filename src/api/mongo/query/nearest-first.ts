/**
 * The documents of a `$near`, in rings of growing radius, so that the nearest few cost the same in a
 * collection of any size. A ring reads only the cells that no earlier ring has read.
 */
import { complementOf, intersectionOf, type KeyIntervals, unionOf } from '../../../index/index.ts';
import { keyOf, type Value } from '../bson/index.ts';
import type { Nearness } from '../match/index.ts';
import { type Batches, type Keyed, Sorter, Spool } from '../pipeline/index.ts';
import { openIndexScan } from './index-scan.ts';
import { filterOfKeys, keysOfRegion, nearSearchOf } from './planning/search-bounds.ts';
import type { Query } from './query.ts';
import { stageContext } from './stage-context.ts';

/** The radius of the first ring as a share of the widest: 100 m on the Earth. */
const FIRST_SHARE = 5e-6;
/** Limits the factor between two radii. Each ring costs about as much as reading fifty documents. */
const GROWTH = { least: 2, most: 8, empty: 4 };

interface Ring {
  readonly radius: number;
  /** All matches within the radius that no earlier ring had, and perhaps others. */
  readonly documents: Batches;
}

/** The next ring should hold the `expected` documents, if they lie as densely as the `found` ones. */
function growthOf(expected: number | undefined, found: number, isEmpty: boolean): number {
  if (expected === undefined || found >= expected) return isEmpty ? GROWTH.empty : GROWTH.least;
  return Math.max(GROWTH.least, Math.min(GROWTH.most, 2 * Math.sqrt(expected / found)));
}

async function* ringsOf(query: Query, near: Nearness, expected: number | undefined): AsyncGenerator<Ring> {
  const search = nearSearchOf(query.plan?.searchViews ?? [], near);
  if (search === undefined) return yield { radius: Infinity, documents: query.byPaths() };
  const { view, ballOf, distanceMax } = search;
  let read: KeyIntervals = [];
  let radius =
    expected === undefined && near.most < distanceMax
      ? near.most
      : Math.max(near.least, FIRST_SHARE * distanceMax);
  for (;;) {
    const isLast = radius >= Math.min(near.most, distanceMax);
    const keys = intersectionOf(keysOfRegion([ballOf(isLast ? near.most : radius)]), complementOf(read));
    const before = query.stats.examined;
    const scan = await openIndexScan(query, { ring: { view, filter: filterOfKeys(view, keys) } });
    // Without a scan, the index is still being built.
    const documents = scan === undefined ? query.byPaths() : query.documentsOf(scan.pages);
    if (isLast || scan === undefined) return yield { radius: Infinity, documents };
    yield { radius, documents };
    read = unionOf([...read, ...keys]);
    radius *= growthOf(expected, query.stats.examined, query.stats.examined === before);
  }
}

const byDistance = (a: Value[], b: Value[]): number => (a[0] as number) - (b[0] as number);

/** Only the first `limit` documents are guaranteed. The caller will probably take `expected`. */
export async function* nearestFirst(query: Query, near: Nearness, limit?: number, expected = limit): Batches {
  const context = stageContext(query.operation, query.options.context);
  /** A geometry may have cells in several rings. */
  const seen = new Set<string>();
  /** The documents that were read, and lie beyond the ring. */
  let beyond = new Spool('Sort', context);
  try {
    for await (const { radius, documents } of ringsOf(query, near, expected)) {
      const [sorter, earlier] = [new Sorter('Sort', byDistance, context, limit), beyond];
      const add = (row: Keyed) => ((row[0][0] as number) <= radius ? sorter : beyond).add(row);
      beyond = new Spool('Sort', context);
      try {
        for await (const row of earlier.rows()) await add(row);
        for await (const batch of documents)
          for (const document of batch) {
            const id = keyOf([document.get('_id') ?? null, query.collection?.shardValueOf(document) ?? null]);
            if (seen.size < seen.add(id).size) await add([[near.distance(document)], document]);
          }
        if (sorter.count > 0) for await (const rows of sorter.sorted()) yield rows.map((row) => row[1]);
      } finally {
        await Promise.all([sorter.close(), earlier.close()]);
      }
    }
  } finally {
    await beyond.close();
  }
}
