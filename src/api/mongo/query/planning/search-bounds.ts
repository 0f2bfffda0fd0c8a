/** Translates `$text` and the geospatial operators into conditions on the derived keys of their indexes. */
import { KEY_TAGS, type KeyIntervals, pointOf, SortKeyEncoder, unionOf } from '../../../../index/index.ts';
import { type Doc, doc, isDoc, type Value } from '../../bson/index.ts';
import type { SearchView } from '../../catalog/search-definition.ts';
import {
  type Ball,
  coverOf,
  type Nearness,
  regionOf,
  SHAPE_MARK,
  searchedTermsOf,
} from '../../match/index.ts';
import { conjunctionOf } from './conditions.ts';
import { bracketOf, WITHIN_KEYS } from './key-bounds.ts';

/** More cells fit a region better, and each costs a seek. */
const CELLS_MAX = 16;

/**
 * The keys of the geometries that may touch the balls: the cells of a cover, and all inside or around them.
 */
export function keysOfRegion(balls: readonly Ball[]): KeyIntervals {
  const cells = coverOf(balls, CELLS_MAX + 2 * balls.length);
  const around = new Set<string>();
  for (const cell of cells)
    for (let end = cell.length - 1; end > 0 && !around.has(cell.slice(0, end)); end--)
      around.add(cell.slice(0, end));
  const shapes = KEY_TAGS.string + SHAPE_MARK;
  return unionOf([
    ...cells.flatMap((cell) => [bracketOf(KEY_TAGS.string + cell), bracketOf(shapes + cell)]),
    ...[...around].map((cell) => pointOf(shapes + cell)),
  ]);
}

/** A filter, for planning only, that confines a scan of the index to some derived keys. */
export const filterOfKeys = ({ index }: SearchView, keys: KeyIntervals): Doc =>
  doc().set(index.fields[0] as string, doc({ [WITHIN_KEYS]: keys }));

function keysOf({ rule }: SearchView, entry: [string, Value]): KeyIntervals[] {
  if (rule.kind === 'terms') {
    if (entry[0] !== '$text') return [];
    const encoder = new SortKeyEncoder();
    return [
      unionOf(
        searchedTermsOf(entry[1] as Doc, rule.language).map((value) => pointOf(encoder.keyOf({ value }))),
      ),
    ];
  }
  return conjunctionOf(new Map([entry])).conditions.flatMap(({ field, name, operand }) => {
    const balls = field === rule.field ? regionOf(name, operand, rule.plane) : undefined;
    return balls === undefined ? [] : [keysOfRegion(balls)];
  });
}

/** A valid filter with the conditions on derived keys that it implies. */
export function withSearchKeys(filter: Doc, views: readonly SearchView[]): Doc {
  if (views.length === 0) return filter;
  const terms = [...filter].flatMap((entry): Doc[] => {
    const [name, operand] = entry;
    if ((name === '$and' || name === '$or') && Array.isArray(operand))
      return [
        doc().set(
          name,
          operand.filter(isDoc).map((branch) => withSearchKeys(branch, views)),
        ),
      ];
    return [
      new Map([entry]),
      ...views.flatMap((view) => keysOf(view, entry).map((keys) => filterOfKeys(view, keys))),
    ];
  });
  return doc({ $and: terms });
}

interface NearSearch {
  readonly view: SearchView;
  readonly ballOf: (distance: number) => Ball;
  readonly distanceMax: number;
}

/** The index that serves a `$near`. */
export function nearSearchOf(views: readonly SearchView[], near: Nearness): NearSearch | undefined {
  for (const view of views) {
    const { rule } = view;
    const space = rule.kind === 'cells' && rule.field === near.field ? near.spaceOf(rule.plane) : undefined;
    if (space !== undefined) return { view, ...space };
  }
  return undefined;
}

/** The condition on derived keys that the bound of a `$near` implies. */
export function filterOfNear(views: readonly SearchView[], near: Nearness): Doc {
  const search = near.most < Infinity ? nearSearchOf(views, near) : undefined;
  return search ? filterOfKeys(search.view, keysOfRegion([search.ballOf(near.most)])) : doc();
}
