/** Reads GeoJSON and legacy coordinate pairs into the shapes of the spatial index. */

import { finish, type Json, type Steps } from '../../../base/index.ts';
import { EARTH, parseShape, parseShapeSteps, type Shape, shapesIntersect } from '../../../index/index.ts';
import {
  compareValues,
  heapSize,
  isDoc,
  type MaybeValue,
  toNumber,
  type Value,
  valueAtPath,
} from '../bson/index.ts';

export type Pair = [number, number];

/** The radius of MongoDB's spherical earth, in metres. */
export const EARTH_RADIUS = 6_378_100;
const RADIANS = Math.PI / 180;
export const STRICT_WINDING = 'urn:x-mongodb:crs:strictwinding:EPSG:4326';
const SYSTEMS: MaybeValue[] = ['EPSG:4326', 'urn:ogc:def:crs:OGC:1.3:CRS84', STRICT_WINDING];

/** The elements of an array or the values of a document. */
export const membersOf = (value: MaybeValue): Value[] =>
  isDoc(value) || Array.isArray(value) ? [...value.values()] : [];
export const isOnEarth = ([x, y]: Pair): boolean => Math.abs(x) <= 180 && Math.abs(y) <= 90;

/** A legacy pair: the first two members of an array or a document. */
export function pairIn(value: MaybeValue): Pair | undefined {
  if (isDoc(value)) {
    const [x = null, y = null] = value.values();
    return pairIn([x, y]);
  }
  if (!Array.isArray(value)) return undefined;
  const x = toNumber(value[0]);
  const y = toNumber(value[1]);
  return Number.isFinite(x) && Number.isFinite(y) ? [x, y] : undefined;
}

/** A legacy pair or a GeoJSON point. */
export function pointIn(value: MaybeValue): Pair | undefined {
  return pairIn(valueAtPath(value, ['type']) === 'Point' ? valueAtPath(value, ['coordinates']) : value);
}

/** The angle between two places on the sphere, in radians. */
export function angleBetween(a: Pair, b: Pair): number {
  const haversine = (degrees: number): number => Math.sin((degrees * RADIANS) / 2) ** 2;
  const sum =
    haversine(a[1] - b[1]) + Math.cos(a[1] * RADIANS) * Math.cos(b[1] * RADIANS) * haversine(a[0] - b[0]);
  return 2 * Math.asin(Math.min(1, Math.sqrt(sum)));
}

function coordinatesOf(value: MaybeValue): Json {
  const pair = pairIn(value);
  if (pair || !Array.isArray(value)) return pair ?? null;
  const withoutRepeats = value.filter(
    (member, at) => !pairIn(member) || compareValues(member, value[at - 1]) !== 0,
  );
  return withoutRepeats.map(coordinatesOf);
}

/** A shape, or the reason why there is none. */
export function shapeOf(type: string, coordinates: Json, surface = EARTH): Shape | string {
  const parsed = parseShape({ type, coordinates }, surface, Infinity);
  return parsed.kind === 'shape' ? parsed.shape : parsed.reason;
}

function* shapeSteps(type: string, coordinates: Json): Steps<Shape | string> {
  const parsed = yield* parseShapeSteps({ type, coordinates }, EARTH, Infinity);
  return parsed.kind === 'shape' ? parsed.shape : parsed.reason;
}

/** MongoDB takes the smaller side of a ring, unless the geometry asks for strict winding. */
function* polygonSteps(rings: Json, isStrict: boolean): Steps<Shape | string> {
  if (isStrict || !Array.isArray(rings) || !Array.isArray(rings[0]))
    return yield* shapeSteps('Polygon', rings);
  const outer = yield* shapeSteps('Polygon', [rings[0]]);
  if (typeof outer === 'string' || (rings.length === 1 && !outer.areas[0]?.isInverse)) return outer;
  return yield* shapeSteps(
    'Polygon',
    outer.areas[0]?.isInverse ? rings.with(0, rings[0].toReversed()) : rings,
  );
}

/** The heap of a geometry with some hundred corners. */
const LARGE_GEOMETRY_BYTES = 32 << 10;

/** Whether a geometry is worth reading in steps. */
export const isLargeGeometry = (value: MaybeValue): boolean =>
  heapSize(value, LARGE_GEOMETRY_BYTES) > LARGE_GEOMETRY_BYTES;

/** The simple shapes of a geometry; an invalid one is replaced by the reason. */
export const shapesIn = (value: MaybeValue): (Shape | string)[] => finish(shapesInSteps(value));

export function* shapesInSteps(value: MaybeValue): Steps<(Shape | string)[]> {
  const pair = pairIn(value);
  if (pair) return [shapeOf('Point', pair)];
  const type = valueAtPath(value, ['type']);
  if (!isDoc(value) || typeof type !== 'string') return ['it has no GeoJSON type'];
  const system = valueAtPath(value, ['crs', 'properties', 'name']);
  if (value.has('crs') && (!SYSTEMS.includes(system) || valueAtPath(value, ['crs', 'type']) !== 'name'))
    return ['its crs is unknown'];
  if (system === STRICT_WINDING && type !== 'Polygon') return ['only a polygon can have strict winding'];
  const simple = type.replace(/^Multi/, '');
  const parts = simple === type ? [value.get('coordinates')] : membersOf(value.get('coordinates'));
  const shapes: (Shape | string)[] = [];
  const isCollection = type === 'GeometryCollection';
  for (const part of isCollection ? membersOf(value.get('geometries')) : parts) {
    if (shapes.length > 0) yield;
    if (isCollection) for (const shape of yield* shapesInSteps(part)) shapes.push(shape);
    else if (simple === 'Polygon')
      shapes.push(yield* polygonSteps(coordinatesOf(part), system === STRICT_WINDING));
    else shapes.push(yield* shapeSteps(simple, coordinatesOf(part)));
  }
  return shapes.length > 0 ? shapes : ['it is empty'];
}

/** The shapes of a stored value; none unless it is a valid geometry. */
export function storedShapes(value: MaybeValue, shapes = shapesIn(value)): Shape[] {
  return shapes.every((shape) => typeof shape !== 'string') ? shapes : [];
}

/** The smallest angle from a place to a stored geometry; Infinity if the value is not one. */
export function angleTo(centre: Pair, value: MaybeValue): number {
  const point = pointIn(value);
  if (point) return isOnEarth(point) ? angleBetween(centre, point) : Infinity;
  const shapes = storedShapes(value);
  if (shapes.length === 0) return Infinity;
  const spot = shapeOf('Point', centre) as Shape;
  if (shapes.some((shape) => shapesIntersect(spot, shape))) return 0;
  let least = Infinity;
  for (const chain of chainsOf(value))
    for (const [at, corner] of chain.entries())
      least = Math.min(
        least,
        angleBetween(centre, corner),
        angleToArc(centre, chain[at - 1] ?? corner, corner),
      );
  return least;
}

/** The corners of each line and ring of a valid geometry. A point is a chain of its own. */
export function chainsOf(geometry: MaybeValue): Pair[][] {
  const type = String(valueAtPath(geometry, ['type']));
  if (type === 'GeometryCollection')
    return membersOf(valueAtPath(geometry, ['geometries'])).flatMap(chainsOf);
  const within = (value: MaybeValue): Pair[][] => {
    const [pair, members] = [pairIn(value), membersOf(value)];
    if (pair) return [[pair]];
    const isChain = type !== 'MultiPoint' && pairIn(members[0]) !== undefined;
    return isChain ? [members.map((member) => pairIn(member) as Pair)] : members.flatMap(within);
  };
  return within(valueAtPath(geometry, ['coordinates']) ?? geometry);
}

type Vector = readonly [number, number, number];

export function directionOf([longitude, latitude]: Pair): Vector {
  const [x, y] = [longitude * RADIANS, latitude * RADIANS];
  return [Math.cos(y) * Math.cos(x), Math.cos(y) * Math.sin(x), Math.sin(y)];
}

const dot = (a: Vector, b: Vector): number => a[0] * b[0] + a[1] * b[1] + a[2] * b[2];
const cross = (a: Vector, b: Vector): Vector => [
  a[1] * b[2] - a[2] * b[1],
  a[2] * b[0] - a[0] * b[2],
  a[0] * b[1] - a[1] * b[0],
];

/** The angle from a place to an arc of a great circle; Infinity if an end of the arc is its nearest point. */
function angleToArc(place: Pair, from: Pair, to: Pair): number {
  const [p, a, b] = [directionOf(place), directionOf(from), directionOf(to)];
  // Equals a × b, but subtracting first loses fewer digits for short arcs.
  const normal = cross(a, [b[0] - a[0], b[1] - a[1], b[2] - a[2]]);
  const isBeside = dot(cross(normal, a), p) > 0 && dot(cross(b, normal), p) > 0;
  return isBeside ? Math.asin(Math.min(1, Math.abs(dot(normal, p)) / Math.hypot(...normal))) : Infinity;
}
