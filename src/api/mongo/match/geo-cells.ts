/**
 * The keys of a geospatial index: cells of a grid, which is halved repeatedly along each axis. A cell's name
 * lists the halves that lead to it, so it is a prefix of the names of all cells inside it. The sphere lies in
 * a cube, so the poles and the date line need no special case. Stored indexes depend on these keys.
 */
import { type MaybeValue, valueAtPath } from '../bson/index.ts';
import { chainsOf, directionOf, membersOf, type Pair, pairIn, pointIn, STRICT_WINDING } from './geometry.ts';

type Place = readonly number[];

/** Coordinates run from -1 to 1. A ball on the sphere has three, and one on the plane two. */
export interface Ball {
  readonly centre: Place;
  readonly radius: number;
}

/** The interval of a `2d` index's coordinates. */
export interface Plane {
  readonly min: number;
  readonly max: number;
}

interface Cell {
  readonly name: string;
  readonly centre: Place;
  /** Those that touch it. */
  readonly balls: readonly Ball[];
}

/** On the Earth, the smallest cells are three metres wide. */
const LEVELS = 22;
/** Covers rounding errors: under a metre on the Earth. */
const MARGIN = 1e-7;
const DIGIT_ZERO = '0'.charCodeAt(0);
const STORED_CELLS_MAX = 8;
/** A searched cell with at most this many children is replaced by them, down to this many levels. */
const EDGE_CHILDREN_MAX = 3;
const REFINED_LEVELS = 3;
/** A geometry with more parts gets one ball around them all. */
const PARTS_MAX = 32;
/** The balls along one line. */
const LINE_PIECES = 8;
const WHOLE_SPHERE: Ball = { centre: [0, 0, 0], radius: 2 };

const rootOf = ({ length }: Place): string => (length === 2 ? 'p' : 's');
const distance = (a: Place, b: Place): number =>
  Math.sqrt(a.reduce((sum, at, axis) => sum + (at - (b[axis] as number)) ** 2, 0));

export const sphereCap = (centre: Pair, radians: number): Ball => ({
  centre: directionOf(centre),
  radius: 2 * Math.sin(Math.min(radians, Math.PI) / 2),
});

/** A place outside the plane counts as the nearest one on its edge, which makes no distance longer. */
export function planeDisc(centre: Pair, radius: number, { min, max }: Plane): Ball {
  const scale = 2 / (max - min);
  return {
    centre: centre.map((at) => Math.max(-1, Math.min(1, (at - min) * scale - 1))),
    radius: radius * scale,
  };
}

/** A cap that is smaller than a hemisphere is convex, so it holds the arcs and areas between its corners. */
function capAround(corners: readonly Place[]): Ball {
  const sum = [0, 1, 2].map((axis) => corners.reduce((total, at) => total + (at[axis] as number), 0));
  const centre = sum.map((at) => at / distance(sum, WHOLE_SPHERE.centre));
  const radius = corners.reduce((most, corner) => Math.max(most, distance(centre, corner)), 0);
  return radius < 1.4 ? { centre, radius } : WHOLE_SPHERE;
}

function capsAlong(corners: readonly Place[], count = LINE_PIECES): Ball[] {
  const whole = capAround(corners);
  if (count === 1 || corners.length < 2 || whole === WHOLE_SPHERE) return [whole];
  const line = corners.length === 2 ? corners.toSpliced(1, 0, whole.centre) : corners;
  const middle = line.length >> 1;
  return [line.slice(0, middle + 1), line.slice(middle)].flatMap((half) => capsAlong(half, count / 2));
}

function isStrict(geometry: MaybeValue): boolean {
  if (valueAtPath(geometry, ['crs', 'properties', 'name']) === STRICT_WINDING) return true;
  return membersOf(valueAtPath(geometry, ['geometries'])).some(isStrict);
}

/** Balls that together hold a geometry on the sphere; none if the value has no coordinates. */
export function ballsOf(value: MaybeValue): Ball[] {
  const point = pointIn(value) ?? pairIn(value);
  if (point !== undefined) return [sphereCap(point, 0)];
  const type = valueAtPath(value, ['type']);
  if (typeof type !== 'string') return [];
  if (isStrict(value)) return [WHOLE_SPHERE];
  // The NoSQL API may have stored an invalid geometry.
  const chains = chainsOf(value).map((chain) => chain.filter(Boolean).map(directionOf));
  if (chains.length > PARTS_MAX) return [capAround(chains.flat())];
  return chains.flatMap((corners) => (type === 'LineString' ? capsAlong(corners) : capAround(corners)));
}

/**
 * The squared distance from a place to the nearest point of a cell, or with a negative `half` the farthest.
 */
function gapOf(place: Place, centre: Place, half: number): number {
  let sum = 0;
  for (let axis = 0; axis < centre.length; axis++) {
    const gap = Math.abs((place[axis] as number) - (centre[axis] as number)) - half;
    if (gap > 0) sum += gap * gap;
  }
  return sum;
}

/** A bit for each axis on which no ball reaches the lower half of a cell, or with a `side` of 1 the upper. */
function emptyHalvesOf({ centre, balls }: Cell, side: -1 | 1): number {
  let empty = (1 << centre.length) - 1;
  for (const ball of balls)
    for (let axis = 0; axis < centre.length; axis++) {
      const gap = side * ((centre[axis] as number) - (ball.centre[axis] as number));
      if (!(gap > ball.radius + 2 * MARGIN)) empty &= ~(1 << axis);
    }
  return empty;
}

function addChildren(parent: Cell, half: number, into: Cell[]): void {
  const axes = parent.centre.length;
  const padded = half + MARGIN;
  const emptyLower = emptyHalvesOf(parent, -1);
  const emptyUpper = emptyHalvesOf(parent, 1);
  for (let digit = 0; digit < 1 << axes; digit++) {
    if ((digit & emptyUpper) | (~digit & emptyLower)) continue;
    const centre = parent.centre.map((at, axis) => at + ((digit >> axis) & 1 ? half : -half));
    const origin = WHOLE_SPHERE.centre;
    if (axes === 3 && (gapOf(origin, centre, padded) > 1 || gapOf(origin, centre, -padded) < 1)) continue;
    const balls = parent.balls.filter(
      (ball) => gapOf(ball.centre, centre, padded) <= ball.radius * ball.radius,
    );
    if (balls.length > 0) into.push({ name: parent.name + digit, centre, balls });
  }
}

/** The smallest cells of one size of which at most `countMax` cover the balls. */
function cellsOver(balls: readonly Ball[], countMax: number): Cell[] {
  const place = balls[0]?.centre;
  if (place === undefined) return [];
  let cells: Cell[] = [{ name: rootOf(place), centre: place.map(() => 0), balls }];
  for (let level = 1; level <= LEVELS; level++) {
    const children: Cell[] = [];
    for (const cell of cells) if (children.length <= countMax) addChildren(cell, 1 / (1 << level), children);
    if (children.length > countMax) break;
    cells = children;
  }
  return cells;
}

/**
 * At most `countMax` cells that cover the balls. Cells at the edge mostly lie outside, so they are replaced
 * by their few children that do not.
 */
export function coverOf(balls: readonly Ball[], countMax: number): string[] {
  const cells = cellsOver(balls, countMax);
  const names: string[] = [];
  let room = countMax - cells.length;
  // The list grows during the loop.
  for (const cell of cells) {
    const [level, children] = [cell.name.length, [] as Cell[]];
    const isSplit = level <= Math.min(LEVELS, (cells[0] as Cell).name.length + REFINED_LEVELS - 1);
    if (isSplit) addChildren(cell, 1 / (1 << level), children);
    if (isSplit && children.length <= Math.min(EDGE_CHILDREN_MAX, room + 1)) {
      room -= children.length - 1;
      cells.push(...children);
    } else names.push(cell.name);
  }
  return names;
}

function cellOf(place: Place): string {
  const [x = 0, y = 0, z = 0] = place.map((at) =>
    Math.min(2 ** LEVELS - 1, Math.floor((at + 1) * 2 ** (LEVELS - 1))),
  );
  const codes = [rootOf(place).charCodeAt(0)];
  for (let bit = LEVELS - 1; bit >= 0; bit--)
    codes.push(DIGIT_ZERO + ((x >> bit) & 1) + 2 * ((y >> bit) & 1) + 4 * ((z >> bit) & 1));
  return String.fromCharCode(...codes);
}

/**
 * Marks the cells of lines and areas. Only those can be larger than a searched cell, so in an index of points
 * one seek shows that no such cell needs a visit.
 */
export const SHAPE_MARK = 'a';

/** The keys of a stored value. A `2d` index has a `plane`, and answers searches on the sphere too. */
export function geoKeysOf(value: MaybeValue, plane: Plane | undefined): string[] {
  const point = pointIn(value);
  if (point === undefined)
    return cellsOver(ballsOf(value), STORED_CELLS_MAX).map(({ name }) => SHAPE_MARK + name);
  return [cellOf(directionOf(point)), ...(plane ? [cellOf(planeDisc(point, 0, plane).centre)] : [])];
}
