import type { Steps } from '../../../base/index.ts';
import {
  isShapeWithinSteps,
  PLANE,
  type Shape,
  shapesIntersect,
  shapesIntersectSteps,
} from '../../../index/index.ts';
import {
  compareValues,
  type Doc,
  doc,
  fail,
  heapSize,
  isDoc,
  isTruthy,
  type MaybeValue,
  toNumber,
  type Value,
  valueAtPath,
} from '../bson/index.ts';
import {
  allPass,
  computedOnce,
  inSteps,
  mismatch,
  type Named,
  needDoc,
  optionsOf,
  passesInSteps,
  somePass,
} from '../expression/index.ts';
import { type Ball, ballsOf, type Plane, planeDisc, sphereCap } from './geo-cells.ts';
import {
  angleBetween,
  angleTo,
  chainsOf,
  EARTH_RADIUS,
  isLargeGeometry,
  isOnEarth,
  membersOf,
  type Pair,
  pairIn,
  pointIn,
  shapeOf,
  shapesIn,
  shapesInSteps,
  storedShapes,
} from './geometry.ts';
import { type ValueTest, valuesAlong } from './path-walk.ts';

/** The order that `$near` asks for. */
export interface Nearness {
  /** The nearest geometry of a document, if it is within the bounds. */
  nearest(root: Doc): { distance: number; location: Value } | undefined;
  distance(root: Doc): number;
  readonly field: string;
  /** The bounds of the distance. */
  readonly least: number;
  readonly most: number;
  /**
   * The places within a distance, and the widest distance in an index. Undefined if that lacks a needed
   * plane.
   */
  spaceOf(plane: Plane | undefined): { ballOf(distance: number): Ball; distanceMax: number } | undefined;
}

const RELATION_WORK = 1_024;
/** For each byte of a geometry. */
const PARSING_WORK = 16;

const flatDistance = (a: Pair, b: Pair | undefined): number =>
  b ? Math.hypot(a[0] - b[0], a[1] - b[1]) : Infinity;
const needPair = (value: MaybeValue): Pair =>
  (membersOf(value).length === 2 && pairIn(value)) || mismatch(2, 'A point', 'two finite numbers', value);
const needShape = (shape: Shape | string): Shape =>
  typeof shape === 'string' ? fail('BadValue', `Invalid geometry: ${shape}`) : shape;
const needDistance = (value: MaybeValue, name: string): number =>
  toNumber(value) >= 0 ? toNumber(value) : mismatch(2, name, 'a non-negative number', value);
const needOnEarth = (pair: Pair): Pair =>
  isOnEarth(pair) ? pair : fail('BadValue', `longitude/latitude is out of bounds: ${pair}`);

const ofPoint =
  (test: (point: Pair) => boolean): ValueTest =>
  (value) => {
    const point = pointIn(value);
    return point !== undefined && test(point);
  };

function withinCircle(kind: string, members: Value[]): ValueTest {
  if (members.length !== 2) fail('BadValue', `${kind} takes a centre and a radius`);
  const [centre, radius] = [needPair(members[0]), needDistance(members[1], kind)];
  if (kind === '$center') return ofPoint((point) => flatDistance(centre, point) <= radius);
  const [x, y] = needOnEarth(centre);
  const antipode: Pair = [x > 0 ? x - 180 : x + 180, -y];
  return (value) => {
    if (pointIn(value)) return angleTo(centre, value) <= Math.min(radius, Math.PI);
    if (storedShapes(value).length === 0) return false;
    // A spherical cap no larger than a hemisphere is convex: it contains a shape if it contains the shape's
    // corners.
    return radius <= Math.PI / 2
      ? chainsOf(value)
          .flat()
          .every((corner) => angleBetween(centre, corner) <= radius)
      : angleTo(antipode, value) >= Math.PI - radius;
  };
}

function withinLegacy(kind: string, members: Value[]): ValueTest {
  if (kind === '$center' || kind === '$centerSphere') return withinCircle(kind, members);
  if (kind === '$box') {
    const [a, b] = [needPair(members[0]), needPair(members[1])];
    return ofPoint(([x, y]) => (x - a[0]) * (x - b[0]) <= 0 && (y - a[1]) * (y - b[1]) <= 0);
  }
  if (kind !== '$polygon') fail('BadValue', `unknown geo specifier: ${kind}`);
  const ring = compareValues(members[0], members.at(-1)) === 0 ? members : [...members, members[0]];
  const area = needShape(shapeOf('Polygon', [ring.map(needPair)], PLANE));
  return ofPoint((point) => shapesIntersect(needShape(shapeOf('Point', point, PLANE)), area));
}

const preparedRegions = new WeakMap<Doc, ReturnType<typeof shapesIn>>();

/** Reads the operand of a `$geometry` in steps, so that `geoTest` need not. */
export function* prepareRegion(region: Doc): Steps<void> {
  if (isLargeGeometry(region)) preparedRegions.set(region, yield* shapesInSteps(region));
}

/** Compiles `$geoWithin` or `$geoIntersects`. */
export function geoTest(name: string, operand: Value): ValueTest {
  const [kind = '', region] =
    [...needDoc(operand, name, 2)].findLast(([field]) => field !== '$uniqueDocs') ?? [];
  const isWithin = name !== '$geoIntersects';
  if (kind !== '$geometry')
    return isWithin ? withinLegacy(kind, membersOf(region)) : fail('BadValue', `${name} requires $geometry`);
  const regions = ((isDoc(region) && preparedRegions.get(region)) || shapesIn(region)).map(needShape);
  const relates = (shape: Shape): boolean => {
    const relation = isWithin && shape.points.length === 0 ? isShapeWithinSteps : shapesIntersectSteps;
    return somePass(regions, (other) => passesInSteps(RELATION_WORK, () => relation(shape, other)));
  };
  const shapesOf = (value: MaybeValue): Shape[] =>
    isLargeGeometry(value)
      ? storedShapes(value, inSteps(shapesInSteps(value)))
      : computedOnce(PARSING_WORK * heapSize(value), () => storedShapes(value));
  if (!isWithin) return (value) => somePass(shapesOf(value), relates);
  if (regions.every((shape) => shape.areas.length === 0))
    fail('BadValue', `${name} requires a geometry with an area`);
  return (value) => {
    const shapes = shapesOf(value);
    return shapes.length > 0 && allPass(shapes, relates);
  };
}

/** Balls that every match of a valid operator touches; undefined if an index cannot narrow it down. */
export function regionOf(name: string, operand: Value, plane: Plane | undefined): Ball[] | undefined {
  if (name !== '$geoWithin' && name !== '$within' && name !== '$geoIntersects') return undefined;
  const [kind, region] = [...(operand as Doc)].findLast(([field]) => field !== '$uniqueDocs') ?? [];
  if (kind === '$geometry') return ballsOf(region);
  const members = membersOf(region);
  if (kind === '$centerSphere') return [sphereCap(needPair(members[0]), toNumber(members[1]))];
  if (plane === undefined) return undefined;
  if (kind === '$center') return [planeDisc(needPair(members[0]), toNumber(members[1]), plane)];
  const corners = (kind === '$box' ? members.slice(0, 2) : members).map(needPair);
  const meanOf = (axis: 0 | 1): number => corners.reduce((sum, at) => sum + at[axis] / corners.length, 0);
  const centre: Pair = [meanOf(0), meanOf(1)];
  return [
    planeDisc(
      centre,
      corners.reduce((most, at) => Math.max(most, flatDistance(centre, at)), 0),
      plane,
    ),
  ];
}

/** Distances are metres from a GeoJSON point; from a legacy pair, radians or units of the plane. */
export function compileNearness(
  parts: readonly string[],
  { near, spherical, minDistance = 0, maxDistance = Infinity }: Named,
): Nearness {
  const coordinates = valueAtPath(near, ['coordinates']);
  const centre = pairIn(coordinates) ?? needPair(near);
  const isSpherical = coordinates !== undefined || isTruthy(spherical);
  if (isSpherical) needOnEarth(centre);
  const scale = coordinates === undefined ? 1 : EARTH_RADIUS;
  const [least, most] = [needDistance(minDistance, 'minDistance'), needDistance(maxDistance, 'maxDistance')];
  const nearest: Nearness['nearest'] = (root) => {
    let best = { distance: Infinity, location: null as Value };
    for (const location of valuesAlong(root, parts).flatMap((value) => (pairIn(value) ? [value] : value))) {
      const distance = isSpherical
        ? scale * angleTo(centre, location)
        : flatDistance(centre, pointIn(location));
      if (distance < best.distance) best = { distance, location };
    }
    return best.location !== null && best.distance >= least && best.distance <= most ? best : undefined;
  };
  const spaceOf: Nearness['spaceOf'] = (plane) =>
    isSpherical
      ? { ballOf: (distance) => sphereCap(centre, distance / scale), distanceMax: Math.PI * scale }
      : plane && {
          ballOf: (distance) => planeDisc(centre, distance, plane),
          distanceMax: plane.max - plane.min,
        };
  const distance = (root: Doc): number => nearest(root)?.distance ?? Infinity;
  return { nearest, distance, field: parts.join('.'), least, most, spaceOf };
}

/**
 * Compiles `$near` or `$nearSphere`. The distance bounds may be inside the operand, or siblings of the
 * operator.
 */
export function nearOperator(parts: readonly string[], name: string, operators: Doc): Nearness {
  const operand = operators.get(name);
  const all = isDoc(operand) && operand.has('$geometry') ? new Map([...operators, ...operand]) : operators;
  const { $geometry, $minDistance, $maxDistance } = optionsOf(
    all,
    name,
    `${name} $geometry? $minDistance? $maxDistance?`,
  );
  const near = pairIn($geometry) ? doc({ coordinates: $geometry }) : ($geometry ?? operand);
  return compileNearness(parts, {
    near,
    spherical: name === '$nearSphere',
    minDistance: $minDistance,
    maxDistance: $maxDistance,
  });
}
