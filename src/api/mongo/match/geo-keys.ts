/** Checks that a document's values are valid for a `2d` or `2dsphere` index. */
import {
  type Doc,
  fail,
  isDoc,
  isIdentical,
  isNullish,
  isNumeric,
  type MaybeValue,
  show,
  type Value,
  valueAtPath,
} from '../bson/index.ts';
import { inSteps, resumably, splitPath } from '../expression/index.ts';
import { isLargeGeometry, membersOf, pairIn, STRICT_WINDING, shapesIn, shapesInSteps } from './geometry.ts';
import { valuesAlong } from './path-walk.ts';

const isContainer = (value: Value): boolean => isDoc(value) || Array.isArray(value);
const isEmpty = (value: Value): boolean =>
  isNullish(value) || (isContainer(value) && membersOf(value).length === 0);

const shapesOf = (value: Value): ReturnType<typeof shapesIn> =>
  isLargeGeometry(value) ? resumably('2dsphere', () => inSteps(shapesInSteps(value))) : shapesIn(value);

function checkOnSphere(value: Value, id: MaybeValue): void {
  const isStrict = valueAtPath(value, ['crs', 'properties', 'name']) === STRICT_WINDING;
  const reason = isStrict
    ? 'a polygon with strict winding cannot be indexed'
    : shapesOf(value).find((shape) => typeof shape === 'string');
  if (reason !== undefined)
    fail(16755, `Can't extract geo keys: { _id: ${show(id)} } has an invalid geometry: ${reason}`);
}

type Bounds = { readonly min: number; readonly max: number };

function checkOnPlane(value: Value, id: MaybeValue, { min, max }: Bounds): void {
  const members = membersOf(value);
  if (members.length === 0) return;
  for (const point of isNumeric(members[0]) ? [value] : members) {
    if (!isContainer(point)) fail(16804, 'location object expected, location array not in correct format');
    if (isEmpty(point)) continue;
    if (membersOf(point).length === 1)
      fail(13068, `geo field only has 1 element :: caused by :: { _id: ${show(id)} }`);
    const pair = pairIn(point) ?? fail(13026, `geo values must be 'legacy coordinate pairs' for 2d indexes`);
    if (pair.some((coordinate) => coordinate < min || coordinate > max))
      fail(13027, `point not in interval of [ ${min}, ${max} ] :: caused by :: { _id: ${show(id)} }`);
  }
}

/**
 * Throws MongoDB's error if an index with this key cannot hold the document. Values that are unchanged from
 * `before` are not checked. `bounds` apply to a `2d` index.
 */
export function checkGeoKeys(key: Doc, bounds: Bounds, document: Doc, before?: Doc): void {
  for (const [path, type] of key) {
    if (type !== '2dsphere' && type !== '2d') continue;
    const parts = splitPath(path);
    const values = valuesAlong(document, parts);
    if (before !== undefined && isIdentical(values, valuesAlong(before, parts))) continue;
    const check = type === '2d' ? checkOnPlane : checkOnSphere;
    for (const value of values) if (!isEmpty(value)) check(value, document.get('_id'), bounds);
  }
}
