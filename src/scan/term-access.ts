/**
 * Lookups in full-text and spatial indexes, where an item has many *index terms* at one path: the words of a
 * text, or the grid cells that a geometry touches. A cell's name is a prefix of the names of the cells inside
 * it. So a search reads the cells that cover its area by prefix (`inside`), and their ancestors, which hold
 * larger geometries, by equality (`around`).
 */
import { equalRange, type IndexRange, prefixRange, type Shape, searchCells } from '../index/index.ts';
import { type Access, UNKNOWN, union } from './access.ts';
import type { IndexCoverage, IndexedPath } from './indexed-path.ts';

/** The polar radius in metres: no path of this length on the Earth spans more than one radian. */
const EARTH_RADIUS_LEAST = 6_356_752;

/** The items with a term in the range. */
export function termScan(path: IndexedPath, range: IndexRange, isPoint: boolean): Access {
  return { kind: 'scan', pathId: path.id, range, isPoint, isBelowArray: true, isExact: range.exact };
}

/** A superset of the geometries within `reach` of `shape`; on the Earth, `reach` is in metres. */
export function nearShape(
  path: IndexedPath,
  { shape, reach, isEarth }: { readonly shape: Shape; readonly reach: number; readonly isEarth: boolean },
  indexes: IndexCoverage,
): Access {
  const { indexed, grid } = indexes.coverage(path.segments);
  if (!indexed || grid === undefined) return UNKNOWN;
  const found = searchCells(shape, isEarth ? reach / EARTH_RADIUS_LEAST : reach, grid);
  if (found === undefined) return UNKNOWN;
  return union([
    ...found.inside.map((cell) => termScan(path, { ...prefixRange(cell), exact: false }, false)),
    ...found.around.map((cell) => termScan(path, { ...equalRange(cell), exact: false }, true)),
  ]);
}
