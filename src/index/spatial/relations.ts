/** The spatial predicates and measures: intersects, within, distance and area. */

import { finish, StepCounter, type Steps } from '../../base/index.ts';
import { nearestSteps, type Piece, Spot } from './nearest.ts';
import { SegmentTree, somePairSteps } from './segment-tree.ts';
import { type Area, type Boundary, type Shape, sideOf } from './shape.ts';
import { boxesMeet, meeting, type Position, type Segment, type Surface } from './surface.ts';

/** A part of a segment that is shorter than this share of it is ignored. */
const SHARE_MIN = 1e-9;
/**
 * The pairs of segments compared between two yields: under a tenth of a millisecond, but a few milliseconds
 * before the code is warm.
 */
const PAIRS_BETWEEN_TURNS = 500;
/** A point-in-area test costs about as much as this many pairs, and occasionally much more. */
const PAIRS_LIKE_PLACE = 20;

/** Whether the shapes share a point, including their boundaries. */
export function shapesIntersect(a: Shape, b: Shape): boolean {
  return a.points.length + b.points.length > 0 ? meetInPlace(a, b) : finish(shapesIntersectSteps(a, b));
}

/** Like `shapesIntersect`, but yields between steps. */
export function* shapesIntersectSteps(a: Shape, b: Shape): Steps<boolean> {
  if (a.points.length + b.points.length > 0) return meetInPlace(a, b);
  if (areApart(a, b)) return false;
  const meet = (i: number, j: number): boolean =>
    meeting(a.tree.segments[i] as Segment, b.tree.segments[j] as Segment) !== 'apart';
  if (yield* somePairSteps(a.tree, b.tree, meet)) return true;
  // The boundaries do not meet, so either one shape contains a part of the other or they are disjoint.
  return (yield* startsInSteps(a, b)) || (yield* startsInSteps(b, a));
}

/** Whether the shapes intersect, if one of them is a point. */
function meetInPlace(a: Shape, b: Shape): boolean {
  if (areApart(a, b)) return false;
  const [point, other] = a.points.length > 0 ? [a.points[0], b] : [b.points[0], a];
  return point !== undefined && isOn(other, point);
}

/** Whether the first vertex of some line or ring of `a` lies in an area of `b`. */
function* startsInSteps(a: Shape, b: Shape): Steps<boolean> {
  const counter = new StepCounter(PAIRS_BETWEEN_TURNS);
  const rings = a.areas.flatMap((area) => [area.outer, ...area.holes]);
  for (const { segments } of [...a.lines, ...rings]) {
    if (segments[0] !== undefined && isInSome(b, segments[0].a)) return true;
    counter.add(PAIRS_LIKE_PLACE + b.areas.length);
    if (counter.isDue()) yield;
  }
  return false;
}

/** Whether the point lies in an area of the shape, including its boundary. */
function isInSome(shape: Shape, position: Position): boolean {
  return shape.areas.some((area) => sideOf(area, position) !== 'outside');
}

/** Whether the point lies on the shape, including its boundary. */
function isOn(shape: Shape, position: Position): boolean {
  return (
    shape.points.some((point) => shape.surface.isSame(point, position)) ||
    (shape.lines.length > 0 && isOnLine(shape, position)) ||
    isInSome(shape, position)
  );
}

function isOnLine({ tree }: Shape, position: Position): boolean {
  const box = { min: position.at, max: position.at };
  return tree.some(box, 0, tree.segments.length, (segment) => segment.covers(position));
}

/** Whether all of `a` belongs to `b`, and not only to its boundary. */
export function isShapeWithin(a: Shape, b: Shape): boolean {
  const [point] = a.points;
  if (point !== undefined) return isPlaceWithin(point, a, b);
  return finish(isShapeWithinSteps(a, b));
}

/** Like `isShapeWithin`, but yields between steps. */
export function* isShapeWithinSteps(a: Shape, b: Shape): Steps<boolean> {
  const [point] = a.points;
  if (point !== undefined) return isPlaceWithin(point, a, b);
  if (areApart(a, b)) return false;
  if (a.areas.length === 0) return yield* areLinesWithinSteps(a, b);
  for (const area of a.areas) if (!(yield* isAreaWithinSteps(area, b))) return false;
  return true;
}

function isPlaceWithin(place: Position, a: Shape, b: Shape): boolean {
  return !areApart(a, b) && (b.areas.length > 0 || isOn(b, place)) && isInterior(b, place);
}

/** Whether the bounding boxes prove the shapes disjoint. False is inconclusive. */
function areApart(a: Shape, b: Shape): boolean {
  return a.box !== undefined && b.box !== undefined && !boxesMeet(a.box, b.box);
}

function* areLinesWithinSteps(a: Shape, b: Shape): Steps<boolean> {
  const counter = new StepCounter(PAIRS_BETWEEN_TURNS);
  let isInside = false;
  for (const segment of a.tree.segments) {
    for (const place of partsOf(segment, wholeOf(b), b.surface, counter)) {
      if (!isOn(b, place)) return false;
      isInside ||= isInterior(b, place);
      counter.add(PAIRS_LIKE_PLACE + b.areas.length);
      if (counter.isDue()) yield;
    }
  }
  return isInside;
}

/** Whether a point of the shape is in its interior: not on an area's boundary, nor at the end of a line. */
function isInterior(shape: Shape, position: Position): boolean {
  if (shape.areas.length > 0) return shape.areas.some((area) => sideOf(area, position) === 'inside');
  if (shape.points.length > 0) return true;
  return shape.lines.some(({ segments, isClosed }) => {
    const [first, last] = [segments[0], segments[segments.length - 1]];
    const isEnd = [first?.a, last?.b].some((end) => end && shape.surface.isSame(end, position));
    return isClosed || !isEnd;
  });
}

function* isAreaWithinSteps(area: Area, shape: Shape): Steps<boolean> {
  if (shape.areas.length === 0) return false;
  const counter = new StepCounter(PAIRS_BETWEEN_TURNS);
  const { from, to, tree } = area.boundary;
  for (let place = from; place < to; place++) {
    for (const part of partsOf(tree.segments[place] as Segment, wholeOf(shape), shape.surface, counter)) {
      if (!isInSome(shape, part)) return false;
      counter.add(PAIRS_LIKE_PLACE + shape.areas.length);
      if (counter.isDue()) yield;
    }
  }
  // The other shape's boundary must not pass through this area, and this area must not fill one of its holes.
  for (const segment of shape.tree.segments) {
    for (const part of partsOf(segment, area.boundary, shape.surface, counter)) {
      if (sideOf(area, part) === 'inside') return false;
      counter.add(PAIRS_LIKE_PLACE);
      if (counter.isDue()) yield;
    }
  }
  return isInSome(shape, insideOf(area, shape));
}

/** A point just inside the area, next to the midpoint of an edge. */
function insideOf(area: Area, { surface }: Shape): Position {
  const segment = area.outer.segments[0] as Segment;
  const middle = segment.positionAt(0.5);
  const size = Math.hypot(segment.b.x - segment.a.x, segment.b.y - segment.a.y);
  for (let step = size * 1e-3; step > size * 1e-9; step /= 10) {
    for (const [dx, dy] of [
      [step, 0],
      [-step, 0],
      [0, step],
      [0, -step],
    ] as const) {
      const place = surface.position(middle.x + dx, middle.y + dy);
      if (sideOf(area, place) === 'inside') return place;
    }
  }
  return middle;
}

type Cutting = Pick<Boundary, 'some'>;

/** All segments of a shape. */
function wholeOf({ tree }: Shape): Cutting {
  return { some: (box, holds) => tree.some(box, 0, tree.segments.length, holds) };
}

/** One sample point from each of the parts into which a boundary cuts a segment. */
function partsOf(segment: Segment, boundary: Cutting, surface: Surface, counter: StepCounter): Position[] {
  const cuts = [0, 1];
  let isMet = false;
  const cutAt = (position: Position): void => {
    const share = segment.fractionOf(position);
    if (share > SHARE_MIN && share < 1 - SHARE_MIN) cuts.push(share);
  };
  boundary.some(segment.box, (other) => {
    counter.add();
    const how = meeting(segment, other);
    isMet ||= how !== 'apart';
    if (how === 'crossing') cutAt(surface.crossing(segment, other));
    else if (how === 'touching') for (const end of [other.a, other.b]) if (segment.covers(end)) cutAt(end);
    return false;
  });
  // A segment that no boundary touches lies wholly on one side, so any point of it will do.
  if (!isMet) return [segment.a];
  cuts.sort((x, y) => x - y);
  const found: Position[] = [];
  cuts.forEach((cut, place) => {
    const next = cuts[place + 1];
    if (next !== undefined && next - cut > SHARE_MIN) found.push(segment.positionAt((cut + next) / 2));
  });
  return found;
}

/** Metres, or units of the plane; 0 when they intersect. */
export function shapeDistance(a: Shape, b: Shape): number {
  const [point, other] = [a.points[0], b.points[0]];
  if (point !== undefined && other !== undefined) return a.surface.distance(point, other);
  return finish(shapeDistanceSteps(a, b));
}

/** Like `shapeDistance`, but yields between steps. */
export function* shapeDistanceSteps(a: Shape, b: Shape): Steps<number> {
  if (yield* shapesIntersectSteps(a, b)) return 0;
  return yield* nearestSteps(piecesOf(a), piecesOf(b), a.surface);
}

function piecesOf({ points, tree, surface }: Shape): SegmentTree<Piece> {
  return points.length === 0 ? tree : new SegmentTree(points.map((point) => new Spot(point, surface)));
}

/** Square metres, or units of the plane; 0 for points and lines. */
export function shapeArea(shape: Shape): number {
  let sum = 0;
  for (const { outer, holes } of shape.areas) {
    sum += outer.areaOnLeft;
    for (const hole of holes) sum -= hole.areaInside;
  }
  return sum;
}

/** Like `shapeArea`, but yields between steps. */
export function* shapeAreaSteps(shape: Shape): Steps<number> {
  for (const { outer, holes } of shape.areas)
    for (const ring of [outer, ...holes]) if (ring.measureSteps !== undefined) yield* ring.measureSteps();
  return shapeArea(shape);
}
