/** Parses and validates GeoJSON geometries. */

import {
  finish,
  isJsonObject,
  isNumeric,
  type Json,
  type JsonObject,
  rounded,
  StepCounter,
  type Steps,
} from '../../base/index.ts';
import { boxesSteps, SegmentTree, somePairSteps } from './segment-tree.ts';
import {
  type Box,
  boxAround,
  meeting,
  type Position,
  type Ring,
  type Segment,
  type Surface,
} from './surface.ts';

/**
 * Pads a point's box. One point has several coordinates at a pole or at ±180°, whose directions differ
 * slightly.
 */
const PLACE_MARGIN = 1e-12;

/** A parsed GeoJSON geometry: points, lines or areas on one surface. */
export interface Shape {
  readonly surface: Surface;
  readonly points: readonly Position[];
  readonly lines: readonly Line[];
  readonly areas: readonly Area[];
  /** All segments of the lines, or of all rings: each area's together, the outer ring first. */
  readonly tree: SegmentTree<Segment>;
  /** Undefined for areas on the Earth, which bulge beyond their boundary or may be inverse. */
  readonly box: Box | undefined;
}

export interface Line {
  readonly segments: readonly Segment[];
  readonly isClosed: boolean;
}

export interface Area {
  readonly outer: Ring;
  readonly holes: readonly Ring[];
  /** Whether it is everything outside of its outer ring. */
  readonly isInverse: boolean;
  /** All its rings. */
  readonly boundary: Boundary;
}

/** Up to this many segments are tested one by one, which is cheaper than walking the tree. */
const FEW = 8;

/** Segments of a shape that bound one of its areas, or are one ring. */
export class Boundary {
  readonly tree: SegmentTree<Segment>;
  readonly from: number;
  /** Exclusive. */
  readonly to: number;

  constructor(tree: SegmentTree<Segment>, from: number, to: number) {
    this.tree = tree;
    this.from = from;
    this.to = to;
  }

  some(box: Box, holds: (segment: Segment) => boolean): boolean {
    return this.tree.some(box, this.from, this.to, holds);
  }

  /** Whether the point lies on the boundary. */
  covers(position: Position): boolean {
    const { from, to } = this;
    if (to - from <= FEW) {
      const { segments } = this.tree;
      for (let place = from; place < to; place++)
        if ((segments[place] as Segment).covers(position)) return true;
      return false;
    }
    const { at } = position;
    return this.some({ min: at, max: at }, (segment) => segment.covers(position));
  }
}

export type ParsedShape =
  { readonly kind: 'shape'; readonly shape: Shape } | { readonly kind: 'invalid'; readonly reason: string };

/** More than the service accepts. The cost of validation grows with the positions. */
const POSITIONS_MAX = 4_096;
/** The positions parsed between two yields: a few tenths of a millisecond. */
const POSITIONS_BETWEEN_TURNS = 256;
/** The point-in-area tests between two yields. */
const PLACES_BETWEEN_TURNS = 100;

/**
 * Parses and validates a Point, LineString, Polygon or MultiPolygon. Anything else is invalid, with a reason.
 */
export function parseShape(value: Json, surface: Surface, positionsMax?: number): ParsedShape {
  return finish(parseShapeSteps(value, surface, positionsMax));
}

/** Like `parseShape`, but yields between steps. */
export function* parseShapeSteps(value: Json, surface: Surface, positionsMax?: number): Steps<ParsedShape> {
  const parsed = yield* readShapeSteps(value, surface, positionsMax);
  if (parsed.kind === 'invalid' || parsed.shape.areas.length === 0) return parsed;
  yield;
  try {
    yield* checkAreasSteps(parsed.shape);
    return parsed;
  } catch (error) {
    return invalid(error);
  }
}

/** Like `parseShapeSteps`, but does not check that rings are simple and disjoint. */
export function* readShapeSteps(
  value: Json,
  surface: Surface,
  positionsMax = POSITIONS_MAX,
): Steps<ParsedShape> {
  // An index meets such values in every item, and an exception would cost more than the item's other terms.
  if (!isJsonObject(value)) return { kind: 'invalid', reason: 'A geometry must be an object.' };
  try {
    return { kind: 'shape', shape: yield* new ShapeReader(surface, positionsMax).readSteps(value) };
  } catch (error) {
    return invalid(error);
  }
}

function invalid(error: unknown): ParsedShape {
  if (error instanceof InvalidShape) return { kind: 'invalid', reason: error.message };
  throw error;
}

/** Thrown from deep inside a geometry, and caught in `parseShape`. */
class InvalidShape extends Error {}

function refuse(reason: string): never {
  throw new InvalidShape(reason);
}

class ShapeReader {
  readonly #surface: Surface;
  readonly #counter = new StepCounter(POSITIONS_BETWEEN_TURNS);
  readonly #positionsMax: number;

  constructor(surface: Surface, positionsMax: number) {
    this.#positionsMax = positionsMax;
    this.#surface = surface;
  }

  *readSteps({ type, coordinates }: JsonObject): Steps<Shape> {
    switch (type) {
      case 'Point':
        return this.#point(this.#position(coordinates));
      case 'LineString': {
        const line = yield* this.#lineSteps(coordinates);
        const tree = new SegmentTree(line.segments, yield* boxesSteps(line.segments));
        return { surface: this.#surface, points: [], lines: [line], areas: [], tree, box: tree.box };
      }
      case 'Polygon':
        return yield* this.#areasSteps([yield* this.#ringsSteps(coordinates)]);
      case 'MultiPolygon': {
        const polygons: Ring[][] = [];
        for (const each of arrayOf(coordinates)) polygons.push(yield* this.#ringsSteps(each));
        return yield* this.#areasSteps(polygons);
      }
      default:
        return refuse('The type of a geometry must be Point, LineString, Polygon or MultiPolygon.');
    }
  }

  #point(point: Position): Shape {
    const box = boxAround(point.at, point.at, PLACE_MARGIN);
    return { surface: this.#surface, points: [point], lines: [], areas: [], tree: NO_SEGMENTS, box };
  }

  *#areasSteps(polygons: readonly (readonly Ring[])[]): Steps<Shape> {
    const segments: Segment[] = [];
    for (const rings of polygons)
      for (const ring of rings) for (const one of ring.segments) segments.push(one);
    const tree = new SegmentTree(segments, yield* boxesSteps(segments));
    let from = 0;
    const areas = polygons.map(([outer, ...holes]): Area => {
      if (outer === undefined) refuse('A Polygon must have a ring.');
      const to = [outer, ...holes].reduce((sum, ring) => sum + ring.segments.length, from);
      const boundary = new Boundary(tree, from, to);
      from = to;
      return { outer, holes, isInverse: this.#surface.hasInverseAreas && outer.isClockwise, boundary };
    });
    // On the Earth, an area bulges beyond the box of its boundary.
    const box = this.#surface.hasInverseAreas ? undefined : tree.box;
    return { surface: this.#surface, points: [], lines: [], areas, tree, box };
  }

  #position(value: Json | undefined): Position {
    const [first, second, ...rest] = arrayOf(value);
    const [x, y] = [rounded(first), rounded(second)];
    this.#counter.add();
    if (this.#counter.total > this.#positionsMax)
      refuse(`A geometry has at most ${this.#positionsMax} positions.`);
    const isPosition =
      typeof x === 'number' && typeof y === 'number' && rest.length <= 1 && rest.every(isNumeric);
    if (!isPosition) refuse('A position must be an array of two or three numbers.');
    const fault = this.#surface.faultOf(x, y);
    return fault === undefined ? this.#surface.position(x, y) : refuse(fault);
  }

  *#positionsSteps(value: Json | undefined): Steps<Position[]> {
    const positions: Position[] = [];
    for (const each of arrayOf(value)) {
      positions.push(this.#position(each));
      if (this.#counter.isDue()) yield;
    }
    return positions;
  }

  /** Consecutive equal positions count once, since they form no segment. */
  *#segmentsSteps(positions: readonly Position[]): Steps<Segment[]> {
    const segments: Segment[] = [];
    const counter = new StepCounter(POSITIONS_BETWEEN_TURNS);
    let last = positions[0];
    for (const position of positions) {
      counter.add();
      if (counter.isDue()) yield;
      if (last === undefined || this.#surface.isSame(last, position)) continue;
      const segment = this.#surface.segment(last, position);
      segments.push(segment ?? refuse('Neighbouring positions must not be opposite points of the Earth.'));
      last = position;
    }
    return segments;
  }

  *#lineSteps(value: Json | undefined): Steps<Line> {
    const positions = yield* this.#positionsSteps(value);
    if (positions.length < 2) refuse('A LineString must have at least two positions.');
    const segments = yield* this.#segmentsSteps(positions);
    if (segments.length === 0) refuse('A LineString must have two different positions.');
    const [first, last] = [segments[0], segments[segments.length - 1]];
    const isClosed = first !== undefined && last !== undefined && this.#surface.isSame(first.a, last.b);
    return { segments, isClosed };
  }

  *#ringsSteps(value: Json | undefined): Steps<Ring[]> {
    const rings: Ring[] = [];
    for (const each of arrayOf(value)) rings.push(yield* this.#ringSteps(each));
    return rings;
  }

  *#ringSteps(value: Json | undefined): Steps<Ring> {
    const positions = yield* this.#positionsSteps(value);
    if (positions.length < 4) refuse('A ring of a Polygon must have at least four positions.');
    const [first, last] = [positions[0], positions[positions.length - 1]];
    if (first === undefined || last === undefined || !this.#surface.isSame(first, last))
      refuse('A ring of a Polygon must be closed: its last position is its first.');
    const segments = yield* this.#segmentsSteps(positions);
    if (segments.length < 3) refuse('A ring of a Polygon must have three different positions.');
    const ring = yield* this.#surface.ringSteps(segments);
    if (ring === undefined) refuse('A ring of a Polygon must fit into a hemisphere.');
    // The caller makes another pass over all the segments.
    if (segments.length > POSITIONS_BETWEEN_TURNS) yield;
    return ring;
  }
}

const NO_SEGMENTS = new SegmentTree<Segment>([]);

function arrayOf(value: Json | undefined): readonly Json[] {
  return Array.isArray(value) ? value : refuse('The coordinates of a geometry must be arrays of numbers.');
}

/** Refuses rings that cross themselves or each other, holes outside, and areas that overlap. */
function* checkAreasSteps({ areas, tree }: Shape): Steps<void> {
  const rings = areas.flatMap(ringsOf);
  yield* checkMeetingsSteps(tree, rings);
  const counter = new StepCounter(PLACES_BETWEEN_TURNS);
  for (const ring of rings) {
    if (ring.isOuter) continue;
    if ((yield* isInsideSteps(ring, counter)) === ring.area.isInverse)
      refuse('The holes of a Polygon must lie inside of it.');
  }
  for (const a of areas) {
    for (const b of areas) {
      if (a !== b && (yield* hasCornerInsideSteps(a, b, counter))) refuse(OVERLAP);
    }
  }
}

const OVERLAP = 'The polygons of a MultiPolygon must not overlap.';

interface PlacedRing {
  readonly area: Area;
  readonly ring: Ring;
  readonly isOuter: boolean;
  /** The range of its segments in the shape's tree. */
  readonly from: number;
  readonly to: number;
}

function ringsOf(area: Area): PlacedRing[] {
  let to = area.boundary.from;
  return [area.outer, ...area.holes].map((ring, place) => {
    const from = to;
    to += ring.segments.length;
    return { area, ring, isOuter: place === 0, from, to };
  });
}

function* checkMeetingsSteps(tree: SegmentTree<Segment>, rings: readonly PlacedRing[]): Steps<void> {
  const [first] = rings as readonly [PlacedRing];
  const ringOf: PlacedRing[] = [];
  if (rings.length > 1) for (const ring of rings) for (let i = ring.from; i < ring.to; i++) ringOf.push(ring);
  yield* somePairSteps(tree, tree, (i, j) => {
    const [s, t] = [tree.segments[i] as Segment, tree.segments[j] as Segment];
    const [one, other] = [ringOf[i] ?? first, ringOf[j] ?? first];
    if (one === other) checkSimple(s, t, j === i + 1, i === one.from && j === one.to - 1);
    // Different rings may touch, but not cross.
    else if (meeting(s, t) === 'crossing')
      refuse(one.area === other.area ? 'The rings of a Polygon must not cross.' : OVERLAP);
    return false;
  });
}

/** Checks that two segments of a ring share nothing but the vertex between neighbours. */
function checkSimple(s: Segment, t: Segment, isNext: boolean, isPrevious: boolean): void {
  if (isNext || isPrevious) {
    const [before, after] = isNext ? [s, t] : [t, s];
    if (before.covers(after.b) || after.covers(before.a))
      refuse('A ring of a Polygon must not run back on itself.');
  } else if (meeting(s, t) !== 'apart') refuse('A ring of a Polygon must not cross or touch itself.');
}

/** Whether a hole lies inside of its outer ring, which it may touch. */
function* isInsideSteps({ ring, area }: PlacedRing, counter: StepCounter): Steps<boolean> {
  const { outer, boundary } = area;
  const rim = new Boundary(boundary.tree, boundary.from, boundary.from + outer.segments.length);
  for (const position of ring.positions) {
    counter.add();
    if (counter.isDue()) yield;
    if (!rim.covers(position)) return outer.encloses(position);
  }
  return true;
}

function* hasCornerInsideSteps(a: Area, b: Area, counter: StepCounter): Steps<boolean> {
  for (const position of a.outer.positions) {
    counter.add();
    if (counter.isDue()) yield;
    if (sideOf(b, position) === 'inside') return true;
  }
  return false;
}

/** Locates a point relative to an area. */
export function sideOf(area: Area, position: Position): 'inside' | 'boundary' | 'outside' {
  // A point far from the outer ring is outside, unless the area is inverse.
  if (!area.isInverse && area.outer.isFarFrom(position)) return 'outside';
  if (area.boundary.covers(position)) return 'boundary';
  if (area.outer.encloses(position) === area.isInverse) return 'outside';
  return area.holes.some((hole) => hole.encloses(position)) ? 'outside' : 'inside';
}
