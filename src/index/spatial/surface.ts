/**
 * The interface between geometry and the surface that it lies on. There are two surfaces: the Earth, where
 * coordinates are degrees and segments are curved, and a plane. `shape.ts` and `relations.ts` serve both.
 */
import type { Steps } from '../../base/index.ts';

export type Vector = readonly [x: number, y: number, z: number];

/** A point on the surface. */
export interface Position {
  /** As given: longitude and latitude in degrees, or the coordinates of a plane. */
  readonly x: number;
  readonly y: number;
  /** In space: on the Earth the direction from its centre, on a plane (x, y, 1). */
  readonly at: Vector;
}

/** An axis-aligned bounding box in the space of `Position.at`. */
export interface Box {
  readonly min: Vector;
  readonly max: Vector;
}

/** All points within a distance of a centre. */
export interface Ball {
  readonly middle: Position;
  /** Metres, or units of the plane. */
  readonly radius: number;
}

/** The shortest line between two points. */
export interface Segment {
  readonly a: Position;
  readonly b: Position;
  readonly box: Box;
  /** Positive on the left, negative on the right, 0 on the whole line through a and b, within tolerance. */
  side(position: Position): number;
  /** Whether the point is on the segment, including its ends, within tolerance. */
  covers(position: Position): boolean;
  /** The position of a point of the segment along it: 0 at a, 1 at b. */
  fractionOf(position: Position): number;
  positionAt(fraction: number): Position;
  /** Metres, or units of the plane. */
  distanceTo(position: Position): number;
  /** A tight lower bound on `distanceTo`, which is much faster to compute. */
  leastDistanceTo(position: Position): number;
}

/** A closed line that does not cross itself. The smaller of the two regions that it bounds is its inside. */
export interface Ring {
  readonly positions: readonly Position[];
  readonly segments: readonly Segment[];
  /** Whether the inside lies on the right of its segments. */
  readonly isClockwise: boolean;
  /** Whether the point is certainly outside the ring. False is inconclusive. */
  isFarFrom(position: Position): boolean;
  /** Whether the point is inside. It must not lie on the ring. */
  encloses(position: Position): boolean;
  /** The area of the region on the left of its segments: square metres, or units of the plane. */
  readonly areaOnLeft: number;
  readonly areaInside: number;
  /** Present if measuring is expensive. After it has run, reading the areas is cheap. */
  measureSteps?(): Steps<void>;
}

export interface Surface {
  /** Why the coordinates are invalid; undefined if they are valid. */
  faultOf(x: number, y: number): string | undefined;
  position(x: number, y: number): Position;
  isSame(p: Position, q: Position): boolean;
  /** Undefined when no single shortest line joins them. */
  segment(a: Position, b: Position): Segment | undefined;
  /** The intersection point of two segments that are known to cross. */
  crossing(s: Segment, t: Segment): Position;
  /** Builds a ring from closed segments; undefined if it is too large for the surface. */
  ringSteps(segments: readonly Segment[]): Steps<Ring | undefined>;
  distance(p: Position, q: Position): number;
  /** A lower bound on the surface distance of points that are `gap` apart in the space of `Position.at`. */
  leastDistance(gap: number): number;
  /** A ball that contains every point within `reach` of `middle` in the space of `Position.at`. */
  ball(middle: Vector, reach: number): Ball;
  /** Whether a clockwise outer ring means everything but its inside. */
  readonly hasInverseAreas: boolean;
}

/** How two segments meet: not at all, properly crossing, or with an end of one on the other. */
export function meeting(s: Segment, t: Segment): 'apart' | 'touching' | 'crossing' {
  if (!boxesMeet(s.box, t.box)) return 'apart';
  const [ta, tb, sa, sb] = [s.side(t.a), s.side(t.b), t.side(s.a), t.side(s.b)];
  if ((ta > 0 && tb > 0) || (ta < 0 && tb < 0) || (sa > 0 && sb > 0) || (sa < 0 && sb < 0)) return 'apart';
  if (ta === 0 || tb === 0 || sa === 0 || sb === 0) {
    return s.covers(t.a) || s.covers(t.b) || t.covers(s.a) || t.covers(s.b) ? 'touching' : 'apart';
  }
  // On a sphere the other pair of signs means that they cross on opposite sides.
  return tb > 0 === sa > 0 ? 'crossing' : 'apart';
}

export function boxesMeet(a: Box, b: Box): boolean {
  return (
    a.min[0] <= b.max[0] &&
    b.min[0] <= a.max[0] &&
    a.min[1] <= b.max[1] &&
    b.min[1] <= a.max[1] &&
    a.min[2] <= b.max[2] &&
    b.min[2] <= a.max[2]
  );
}

/** The bounding box of two points, enlarged by `margin`. */
export function boxAround(p: Vector, q: Vector, margin: number): Box {
  return {
    min: [Math.min(p[0], q[0]) - margin, Math.min(p[1], q[1]) - margin, Math.min(p[2], q[2]) - margin],
    max: [Math.max(p[0], q[0]) + margin, Math.max(p[1], q[1]) + margin, Math.max(p[2], q[2]) + margin],
  };
}

export function unionOf(boxes: readonly Box[]): Box {
  const min: [number, number, number] = [Infinity, Infinity, Infinity];
  const max: [number, number, number] = [-Infinity, -Infinity, -Infinity];
  for (const box of boxes) {
    for (const axis of [0, 1, 2] as const) {
      min[axis] = Math.min(min[axis], box.min[axis]);
      max[axis] = Math.max(max[axis], box.max[axis]);
    }
  }
  return { min, max };
}

/** The edges of a flat ring that a containment test can skip together. */
const STRETCH = 32;

/** A polygon in flat coordinates, for containment and orientation tests. */
export class FlatRing {
  readonly #xs: Float64Array;
  readonly #ys: Float64Array;
  /** The least and greatest y of each stretch of a long ring, computed on first use. */
  #stretches: Float64Array | undefined;

  constructor(points: readonly (readonly [x: number, y: number])[]) {
    this.#xs = new Float64Array(points.length);
    this.#ys = new Float64Array(points.length);
    for (let place = 0; place < points.length; place++) {
      const point = points[place] as readonly [x: number, y: number];
      this.#xs[place] = point[0];
      this.#ys[place] = point[1];
    }
  }

  /** Positive when it goes counter-clockwise. */
  get signedArea(): number {
    const [xs, ys] = [this.#xs, this.#ys];
    const x0 = xs[0] as number;
    const y0 = ys[0] as number;
    let twice = 0;
    let ax = 0;
    let ay = 0;
    // Measure from the first vertex, so that a ring far from the origin loses no precision.
    for (let i = 1; i < xs.length; i++) {
      const bx = (xs[i] as number) - x0;
      const by = (ys[i] as number) - y0;
      twice += ax * by - bx * ay;
      ax = bx;
      ay = by;
    }
    return twice / 2;
  }

  /** Ray casting: counts the edges that a ray from the point crosses. The point must not lie on an edge. */
  encloses(x: number, y: number): boolean {
    const [xs, ys] = [this.#xs, this.#ys];
    if (xs.length <= 2 * STRETCH) return isOdd(crossed(xs, ys, 0, xs.length, x, y));
    this.#stretches ??= stretchesOf(ys);
    const stretches = this.#stretches;
    let count = 0;
    for (let at = 0, from = 0; at < stretches.length; at += 2, from += STRETCH) {
      if ((stretches[at] as number) > y || (stretches[at + 1] as number) <= y) continue;
      count += crossed(xs, ys, from, Math.min(xs.length, from + STRETCH), x, y);
    }
    return isOdd(count);
  }
}

function isOdd(count: number): boolean {
  return count % 2 === 1;
}

/** How many of the edges that end at the vertices in [from, to) a ray from the point crosses. */
function crossed(xs: Float64Array, ys: Float64Array, from: number, to: number, x: number, y: number): number {
  let count = 0;
  for (let i = from, j = from === 0 ? xs.length - 1 : from - 1; i < to; j = i++) {
    const [yi, yj] = [ys[i] as number, ys[j] as number];
    if (yi > y === yj > y) continue;
    const [xi, xj] = [xs[i] as number, xs[j] as number];
    if (x < xi + ((y - yi) / (yj - yi)) * (xj - xi)) count++;
  }
  return count;
}

function stretchesOf(ys: Float64Array): Float64Array {
  const stretches = new Float64Array(2 * Math.ceil(ys.length / STRETCH));
  for (let at = 0, from = 0; at < stretches.length; at += 2, from += STRETCH) {
    // The first edge of a stretch begins at the previous vertex.
    let least = ys[from === 0 ? ys.length - 1 : from - 1] as number;
    let most = least;
    for (let i = from; i < Math.min(ys.length, from + STRETCH); i++) {
      least = Math.min(least, ys[i] as number);
      most = Math.max(most, ys[i] as number);
    }
    stretches[at] = least;
    stretches[at + 1] = most;
  }
  return stretches;
}
