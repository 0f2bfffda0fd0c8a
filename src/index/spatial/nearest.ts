/**
 * The distance between two shapes that do not intersect, by best-first branch and bound. The nearest points
 * are a vertex of one shape and a point on a segment of the other. The exact distance of such a pair costs
 * about ten microseconds on the Earth, and the number of pairs is the product of the vertex counts. So pairs
 * of tree nodes are queued by a lower bound on their distance. The first pair in the queue is split, down to
 * single pairs, whose distance is computed only when nothing in the queue can be nearer.
 */
import FlatQueue from 'flatqueue';
import type { Steps } from '../../base/index.ts';
import type { SegmentTree } from './segment-tree.ts';
import type { Box, Position, Segment, Surface } from './surface.ts';

/**
 * `boxes` and `balls` pair two tree nodes, bounded by their boxes or enclosing balls; the others a vertex and
 * a segment.
 */
type PairKind = 'boxes' | 'balls' | 'corner of a' | 'corner of b';

interface Pair {
  /** A lower bound on the pair's distance. */
  readonly least: number;
  readonly kind: PairKind;
  readonly i: number;
  readonly j: number;
}

/** A segment, or a point as a segment of zero length. */
export type Piece = Pick<Segment, 'a' | 'b' | 'box' | 'distanceTo' | 'leastDistanceTo'>;

/** A single point as a `Piece`. */
export class Spot implements Piece {
  readonly a: Position;
  readonly box: Box;
  readonly #surface: Surface;

  constructor(position: Position, surface: Surface) {
    this.a = position;
    this.box = { min: position.at, max: position.at };
    this.#surface = surface;
  }

  get b(): Position {
    return this.a;
  }

  distanceTo(position: Position): number {
    return this.#surface.distance(this.a, position);
  }

  leastDistanceTo({ at }: Position): number {
    const [p, q] = [this.a.at, at];
    return this.#surface.leastDistance(Math.hypot(p[0] - q[0], p[1] - q[1], p[2] - q[2]));
  }
}

/** The steps between two yields, and the cost in steps of splitting two leaves or measuring a pair. */
const STEPS_BETWEEN_TURNS = 2_000;
const STEPS_OF_LEAVES = 30;
const STEPS_OF_DISTANCE = 100;
/** The most by which the bound from boxes falls short on the Earth, as a share of the distance. */
const BOX_SLACK = 0.003;

/** Metres, or units of the plane. */
export function* nearestSteps(a: SegmentTree<Piece>, b: SegmentTree<Piece>, surface: Surface): Steps<number> {
  const search = new Search(a, b, surface);
  let done = 0;
  for (;;) {
    const steps = search.step();
    if (steps === 0) return search.best;
    done += steps;
    if (done > STEPS_BETWEEN_TURNS) {
      done = 0;
      yield;
    }
  }
}

class Search {
  best = Infinity;
  readonly #a: SegmentTree<Piece>;
  readonly #b: SegmentTree<Piece>;
  readonly #surface: Surface;
  readonly #queue = new FlatQueue<Pair>();

  constructor(a: SegmentTree<Piece>, b: SegmentTree<Piece>, surface: Surface) {
    this.#a = a;
    this.#b = b;
    this.#surface = surface;
    this.#add('boxes', 1, 1, 0);
  }

  /** Processes the next pair, and returns its cost in steps; 0 once `best` is final. */
  step(): number {
    const pair = this.#queue.pop();
    if (pair === undefined || pair.least >= this.best) return 0;
    const { kind, i, j, least } = pair;
    switch (kind) {
      case 'corner of a':
        this.best = Math.min(this.best, (this.#b.segments[j] as Piece).distanceTo(cornerOf(this.#a, i)));
        return STEPS_OF_DISTANCE;
      case 'corner of b':
        this.best = Math.min(this.best, (this.#a.segments[i] as Piece).distanceTo(cornerOf(this.#b, j)));
        return STEPS_OF_DISTANCE;
      case 'boxes': {
        const sizes = this.#a.halfSize(i) + this.#b.halfSize(j);
        // For distant nodes, the distance between their centres gives a tighter bound than their boxes.
        if (this.#surface.leastDistance(Math.min(1, sizes)) < least * BOX_SLACK) {
          const byMiddles = this.#leastByMiddles(i, j);
          if (byMiddles > least) {
            this.#queue.push({ least: byMiddles, kind: 'balls', i, j }, byMiddles);
            return STEPS_OF_DISTANCE;
          }
        }
        return this.#split(i, j, least);
      }
      default:
        return this.#split(i, j, least);
    }
  }

  #leastByMiddles(u: number, v: number): number {
    const p = this.#surface.ball(this.#a.middle(u), this.#a.halfSize(u));
    const q = this.#surface.ball(this.#b.middle(v), this.#b.halfSize(v));
    return this.#surface.distance(p.middle, q.middle) - p.radius - q.radius;
  }

  #split(u: number, v: number, least: number): number {
    const [a, b] = [this.#a, this.#b];
    if (u >= a.leaf && v >= b.leaf) return this.#splitLeaves(u, v, least);
    if (v >= b.leaf || (u < a.leaf && a.halfSize(u) >= b.halfSize(v))) {
      this.#add('boxes', 2 * u, v, least);
      this.#add('boxes', 2 * u + 1, v, least);
    } else {
      this.#add('boxes', u, 2 * v, least);
      this.#add('boxes', u, 2 * v + 1, least);
    }
    return 2;
  }

  /** `least` is the lower bound of the parent pair. */
  #add(kind: PairKind, u: number, v: number, least: number): void {
    const gap = this.#a.gap(u, this.#b, v);
    // A padding leaf has no segments, and so an infinite gap.
    if (gap === Infinity) return;
    const bound = Math.max(least, this.#surface.leastDistance(gap));
    if (bound < this.best) this.#queue.push({ least: bound, kind, i: u, j: v }, bound);
  }

  #splitLeaves(u: number, v: number, least: number): number {
    const [a, b] = [this.#a, this.#b];
    for (let i = a.firstOf(u); i < a.endOf(u); i++) {
      const s = a.segments[i] as Piece;
      for (let j = b.firstOf(v); j < b.endOf(v); j++) {
        const t = b.segments[j] as Piece;
        this.#addCorner('corner of a', i, j, Math.max(least, t.leastDistanceTo(s.a)));
        this.#addCorner('corner of b', i, j, Math.max(least, s.leastDistanceTo(t.a)));
        // Each segment contributes its start, so the last one must add its end too.
        if (i === a.segments.length - 1)
          this.#addCorner('corner of a', i + 1, j, Math.max(least, t.leastDistanceTo(s.b)));
        if (j === b.segments.length - 1)
          this.#addCorner('corner of b', i, j + 1, Math.max(least, s.leastDistanceTo(t.b)));
      }
    }
    return STEPS_OF_LEAVES;
  }

  #addCorner(kind: PairKind, i: number, j: number, least: number): void {
    if (least < this.best) this.#queue.push({ least, kind, i, j }, least);
  }
}

/** The start of the segment at `place` or, one past the last segment, its end. */
function cornerOf({ segments }: SegmentTree<Piece>, place: number): Position {
  return place < segments.length ? (segments[place] as Piece).a : (segments[place - 1] as Piece).b;
}
