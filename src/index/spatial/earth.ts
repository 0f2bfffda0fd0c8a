/**
 * Geometry on the WGS-84 ellipsoid. Segments are arcs of great ellipses, in which a plane through the Earth's
 * centre meets its surface. Seen from the centre they are great circles, so side and crossing tests are exact
 * geometry of direction vectors. Lengths and areas are those of the ellipsoid, from GeographicLib. Its
 * geodesics differ from great ellipses by less than the precision that matters here.
 */
// The package is CommonJS, and Node.js finds only its default export.
import { finish, lazyPackage, StepCounter, type Steps } from '../../base/index.ts';
import {
  type Box,
  boxAround,
  FlatRing,
  type Position,
  type Ring,
  type Segment,
  type Surface,
  type Vector,
} from './surface.ts';

const geographiclib = lazyPackage<typeof import('geographiclib-geodesic')>('geographiclib-geodesic');
/** These two define the WGS 84 ellipsoid. */
const RADIUS = 6_378_137;
const ELLIPTICITY = 1 / 298.257223563;
const POLAR_RADIUS = RADIUS * (1 - ELLIPTICITY);
/** The ratio of the tangent of the geocentric latitude to that of the geodetic latitude. */
const FLATTENING = (1 - ELLIPTICITY) ** 2;
const MEAN_RADIUS = 6_371_008.8;
/**
 * An arc of a great ellipse is no longer than its central angle times this: the ellipsoid's slope against the
 * enclosing sphere adds less than 6 millionths.
 */
const METRES_PER_RADIAN_MAX = RADIUS * 1.000_01;
/** An upper bound on the radius of curvature, which is greatest at the poles: 6,399,594 metres. */
const FLATTEST_RADIUS = 6_410_000;
/** The least radius of curvature: at the equator, from north to south. */
const ROUNDEST_RADIUS = POLAR_RADIUS ** 2 / RADIUS;
/** Beyond this sagitta a segment is too curved to be approximated by its chord. */
const SAGITTA_MAX_METRES = 10_000;
const DEGREE = Math.PI / 180;

/** In radians: 6 micrometres. Directions have 16 digits, and triple products lose some of them. */
const TOLERANCE = 1e-12;
/** The least cosine between a vertex and the centre of its ring, which must fit into a hemisphere. */
const RING_COSINE_MIN = 1e-3;
/** The edges of a ring measured between two yields: a few tenths of a millisecond. */
const GEODESICS_BETWEEN_TURNS = 64;
/** The vertices of a ring visited between two yields. */
const CORNERS_BETWEEN_TURNS = 256;
const FOOT_PRECISION_METRES = 1e-4;
const FOOT_STEPS_MAX = 20;

export const EARTH: Surface = {
  hasInverseAreas: true,

  faultOf(x, y) {
    if (Math.abs(y) > 90) return 'Latitude values must be between -90 and 90 degrees.';
    return Math.abs(x) > 180 ? 'Longitude values must be between -180 and 180 degrees.' : undefined;
  },

  position(x, y) {
    const latitude = Math.atan2(FLATTENING * Math.sin(y * DEGREE), Math.cos(y * DEGREE));
    const cosine = Math.cos(latitude);
    return {
      x,
      y,
      at: [cosine * Math.cos(x * DEGREE), cosine * Math.sin(x * DEGREE), Math.sin(latitude)],
    };
  },

  isSame: (p, q) => chord(p.at, q.at) <= TOLERANCE,

  segment(a, b) {
    // Use the difference, which is exact for nearby points. The cross product of two nearly equal directions
    // loses the digits that distinguish them, so a segment a few metres long would miss its own ends.
    const normal = cross(a.at, mixedBy(b.at, 1, a.at, -1));
    const sine = length(normal);
    // Antipodal points have no unique shortest line.
    if (sine <= TOLERANCE) return undefined;
    return new EarthSegment(a, b, scaled(normal, 1 / sine), Math.atan2(sine, dot(a.at, b.at)));
  },

  crossing(s, t) {
    const [fromA, fromB] = [t.side(s.a), t.side(s.b)];
    const share = fromA / (fromA - fromB);
    // Intersect the chord, which lies in the segment's plane through the centre, and project outwards.
    return positionOf(unit(mixed(s.a.at, s.b.at, share)));
  },

  *ringSteps(segments) {
    const middle = yield* middleSteps(segments);
    return middle && (yield* earthRingSteps(segments, middle));
  },

  distance(p, q) {
    const { Geodesic } = geographiclib();
    return Geodesic.WGS84.Inverse(p.y, p.x, q.y, q.x, Geodesic.DISTANCE).s12 ?? 0;
  },

  // Every path on the surface is at least the polar radius away from the centre.
  leastDistance: (gap) => POLAR_RADIUS * angleOf(gap),

  ball(middle, reach) {
    const depth = length(middle);
    const direction: Vector = depth > 0 ? scaled(middle, 1 / depth) : [1, 0, 0];
    const radius = METRES_PER_RADIAN_MAX * angleOf(reach + Math.abs(1 - depth));
    return { middle: positionOf(direction), radius };
  },
};

class EarthSegment implements Segment {
  readonly a: Position;
  readonly b: Position;
  readonly box: Box;
  /** The normal of the segment's plane. It points to the segment's left. */
  readonly #normal: Vector;
  readonly #angle: number;

  constructor(a: Position, b: Position, normal: Vector, angle: number) {
    this.a = a;
    this.b = b;
    this.#normal = normal;
    this.#angle = angle;
    // The margin is the height of the arc above its chord.
    this.box = boxAround(a.at, b.at, 1 - Math.cos(this.#angle / 2) + TOLERANCE);
  }

  side({ at }: Position): number {
    const offset = dot(this.#normal, at);
    return Math.abs(offset) <= TOLERANCE ? 0 : offset;
  }

  covers(position: Position): boolean {
    return this.side(position) === 0 && this.#isBeside(position.at);
  }

  /** Whether the nearest point of the whole great ellipse lies on the segment. */
  #isBeside(at: Vector): boolean {
    return (
      dot(cross(this.a.at, at), this.#normal) >= -TOLERANCE &&
      dot(cross(at, this.b.at), this.#normal) >= -TOLERANCE
    );
  }

  fractionOf({ at }: Position): number {
    const sine = dot(cross(this.a.at, at), this.#normal);
    return Math.atan2(sine, dot(this.a.at, at)) / this.#angle;
  }

  positionAt(fraction: number): Position {
    return positionOf(this.#directionAt(fraction));
  }

  #directionAt(fraction: number): Vector {
    const ahead = cross(this.#normal, this.a.at);
    const angle = fraction * this.#angle;
    return unit(mixedBy(this.a.at, Math.cos(angle), ahead, Math.sin(angle)));
  }

  /** The greater of two lower bounds: by the central angle, and by the straight line through the Earth. */
  leastDistanceTo({ at }: Position): number {
    const angle = this.#isBeside(at)
      ? Math.asin(Math.min(1, Math.abs(dot(this.#normal, at))))
      : angleOf(Math.min(chord(at, this.a.at), chord(at, this.b.at)));
    const [from, to, place] = [inSpace(this.a.at), inSpace(this.b.at), inSpace(at)];
    const ahead = mixedBy(to, 1, from, -1);
    const square = dot(ahead, ahead);
    const sagitta = square / (7.9 * ROUNDEST_RADIUS);
    if (sagitta > SAGITTA_MAX_METRES) return POLAR_RADIUS * angle;
    const offset = mixedBy(place, 1, from, -1);
    const share = Math.min(1, Math.max(0, dot(offset, ahead) / square));
    const straight = length(mixedBy(offset, 1, ahead, -share)) - sagitta;
    const bent = 2 * FLATTEST_RADIUS * Math.asin(Math.min(1, Math.max(0, straight) / (2 * FLATTEST_RADIUS)));
    return Math.max(POLAR_RADIUS * angle, bent);
  }

  /** Iterates towards the foot of the perpendicular, with a spherical approximation at each step. */
  distanceTo(to: Position): number {
    let fraction = Math.min(1, Math.max(0, this.fractionOf(to)));
    for (let step = 0; ; step++) {
      const direction = this.#directionAt(fraction);
      const foot = positionOf(direction);
      const { s12 = 0, azi2 = 0 } = geographiclib().Geodesic.WGS84.Inverse(to.y, to.x, foot.y, foot.x);
      const heading = headingAt(foot, direction, cross(this.#normal, direction));
      const turn = (azi2 + 180) * DEGREE - heading.azimuth;
      const arc = s12 / MEAN_RADIUS;
      const metres = MEAN_RADIUS * Math.atan2(Math.cos(turn) * Math.sin(arc), Math.cos(arc));
      const next = Math.min(1, Math.max(0, fraction + metres / heading.metresPerRadian / this.#angle));
      const moved = Math.abs(next - fraction) * this.#angle * heading.metresPerRadian;
      if (moved < FOOT_PRECISION_METRES || step >= FOOT_STEPS_MAX) return s12;
      fraction = next;
    }
  }
}

class EarthRing implements Ring {
  readonly positions: readonly Position[];
  readonly segments: readonly Segment[];
  readonly isClockwise: boolean;
  #areaOnLeft: number | undefined;
  readonly #plane: TouchingPlane;
  /** The cosine of the vertex farthest from the centre. Edges bend towards the centre, never away. */
  readonly #rimCosine: number;
  readonly #flat: FlatRing;

  constructor(segments: readonly Segment[], positions: readonly Position[], projected: ProjectedRing) {
    this.segments = segments;
    this.positions = positions;
    this.#plane = projected.plane;
    this.#rimCosine = projected.rimCosine;
    this.#flat = new FlatRing(projected.points);
    this.isClockwise = this.#flat.signedArea < 0;
  }

  get areaOnLeft(): number {
    if (this.#areaOnLeft === undefined) finish(this.measureSteps());
    return this.#areaOnLeft as number;
  }

  get areaInside(): number {
    return this.isClockwise ? SURFACE_AREA - this.areaOnLeft : this.areaOnLeft;
  }

  /** Computes the area on demand: few queries need it, and each edge costs a geodesic. */
  *measureSteps(): Steps<void> {
    const polygon = geographiclib().Geodesic.WGS84.Polygon(false);
    const counter = new StepCounter(GEODESICS_BETWEEN_TURNS);
    for (const { x, y } of this.positions) {
      polygon.AddPoint(y, x);
      counter.add();
      if (counter.isDue()) yield;
    }
    this.#areaOnLeft = polygon.Compute(false, false).area ?? 0;
  }

  isFarFrom({ at }: Position): boolean {
    return dot(at, this.#plane.middle) < this.#rimCosine - TOLERANCE;
  }

  encloses({ at }: Position): boolean {
    // The other hemisphere is outside: the ring fits into this one.
    if (dot(at, this.#plane.middle) <= 0) return false;
    const [x, y] = this.#plane.project(at);
    return this.#flat.encloses(x, y);
  }
}

/**
 * The gnomonic projection onto the plane that is tangent at `middle`: great circles become straight lines.
 */
class TouchingPlane {
  readonly middle: Vector;
  readonly #east: Vector;
  readonly #north: Vector;

  constructor(middle: Vector) {
    this.middle = middle;
    this.#east = unit(cross(Math.abs(middle[2]) < 0.9 ? [0, 0, 1] : [1, 0, 0], middle));
    this.#north = cross(middle, this.#east);
  }

  project(at: Vector): [number, number] {
    const depth = dot(at, this.middle);
    return [dot(at, this.#east) / depth, dot(at, this.#north) / depth];
  }
}

interface ProjectedRing {
  readonly plane: TouchingPlane;
  readonly points: readonly [number, number][];
  readonly rimCosine: number;
}

function* earthRingSteps(segments: readonly Segment[], middle: Vector): Steps<EarthRing> {
  const counter = new StepCounter(CORNERS_BETWEEN_TURNS);
  const plane = new TouchingPlane(middle);
  const positions: Position[] = [];
  const points: [number, number][] = [];
  let rimCosine = 1;
  for (const { a } of segments) {
    positions.push(a);
    points.push(plane.project(a.at));
    rimCosine = Math.min(rimCosine, dot(a.at, middle));
    counter.add();
    if (counter.isDue()) yield;
  }
  return new EarthRing(segments, positions, { plane, points, rimCosine });
}

/** The area of the whole ellipsoid: 4π times the square of the authalic radius. */
const SURFACE_AREA = surfaceArea();

function surfaceArea(): number {
  const eccentricity = Math.sqrt(1 - FLATTENING);
  return 2 * Math.PI * RADIUS ** 2 * (1 + (FLATTENING / eccentricity) * Math.atanh(eccentricity));
}

/** The centre of a ring, weighted by edge length; undefined if a vertex is too far from it. */
function* middleSteps(segments: readonly Segment[]): Steps<Vector | undefined> {
  const counter = new StepCounter(CORNERS_BETWEEN_TURNS);
  let sum: Vector = [0, 0, 0];
  for (const { a, b } of segments) {
    const weight = chord(a.at, b.at);
    sum = mixedBy(sum, 1, mixed(a.at, b.at, 0.5), weight);
    counter.add();
    if (counter.isDue()) yield;
  }
  if (length(sum) === 0) return undefined;
  const middle = unit(sum);
  return segments.every(({ a }) => dot(a.at, middle) >= RING_COSINE_MIN) ? middle : undefined;
}

/** The azimuth and speed on the surface when the direction from the centre changes by `turning`. */
function headingAt(
  { x, y }: Position,
  direction: Vector,
  turning: Vector,
): { readonly azimuth: number; readonly metresPerRadian: number } {
  const [a2, b2] = [RADIUS ** 2, POLAR_RADIUS ** 2];
  const radius = 1 / Math.sqrt((direction[0] ** 2 + direction[1] ** 2) / a2 + direction[2] ** 2 / b2);
  const slope =
    -(radius ** 3) *
    ((direction[0] * turning[0] + direction[1] * turning[1]) / a2 + (direction[2] * turning[2]) / b2);
  const motion = mixedBy(turning, radius, direction, slope);
  const [sinX, cosX] = [Math.sin(x * DEGREE), Math.cos(x * DEGREE)];
  const [sinY, cosY] = [Math.sin(y * DEGREE), Math.cos(y * DEGREE)];
  const east = motion[1] * cosX - motion[0] * sinX;
  const north = motion[2] * cosY - sinY * (motion[0] * cosX + motion[1] * sinX);
  return { azimuth: Math.atan2(east, north), metresPerRadian: Math.hypot(east, north) };
}

function positionOf(direction: Vector): Position {
  const across = Math.hypot(direction[0], direction[1]);
  return {
    x: Math.atan2(direction[1], direction[0]) / DEGREE,
    y: Math.atan2(direction[2], FLATTENING * across) / DEGREE,
    at: direction,
  };
}

/** The central angle between two unit vectors that are `gap` apart. */
function angleOf(gap: number): number {
  return 2 * Math.asin(Math.min(1, gap / 2));
}

/** The surface point in a direction, in metres from the centre. */
function inSpace(direction: Vector): Vector {
  const across = direction[0] ** 2 + direction[1] ** 2;
  return scaled(direction, 1 / Math.sqrt(across / RADIUS ** 2 + direction[2] ** 2 / POLAR_RADIUS ** 2));
}

function dot(p: Vector, q: Vector): number {
  return p[0] * q[0] + p[1] * q[1] + p[2] * q[2];
}

function cross(p: Vector, q: Vector): Vector {
  return [p[1] * q[2] - p[2] * q[1], p[2] * q[0] - p[0] * q[2], p[0] * q[1] - p[1] * q[0]];
}

function length(p: Vector): number {
  return Math.sqrt(dot(p, p));
}

function scaled(p: Vector, factor: number): Vector {
  return [p[0] * factor, p[1] * factor, p[2] * factor];
}

function unit(p: Vector): Vector {
  return scaled(p, 1 / length(p));
}

function chord(p: Vector, q: Vector): number {
  return Math.hypot(p[0] - q[0], p[1] - q[1], p[2] - q[2]);
}

function mixed(p: Vector, q: Vector, share: number): Vector {
  return mixedBy(p, 1 - share, q, share);
}

function mixedBy(p: Vector, ofP: number, q: Vector, ofQ: number): Vector {
  return [p[0] * ofP + q[0] * ofQ, p[1] * ofP + q[1] * ofQ, p[2] * ofP + q[2] * ofQ];
}
