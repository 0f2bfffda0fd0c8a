/**
 * Index terms for geometries, on a hierarchical grid. The space of `Position.at` is halved repeatedly along
 * each axis. A geometry's terms are the few cells, of about its own size, that its bounding box touches. A
 * cell's name lists the halves that lead to it, so it is a prefix of the names of all cells inside it. On the
 * Earth the space is the enclosing cube, so the poles and the date line need no special case. Cells give only
 * candidates: the geometries themselves are always tested.
 */
import type { Shape } from './shape.ts';
import type { Box, Vector } from './surface.ts';

/** The bounds of a space that is divided into cells. A point outside belongs to the nearest edge cell. */
export interface CellGrid {
  readonly low: readonly number[];
  readonly high: readonly number[];
}

/** Directions from the centre of the Earth. */
export const EARTH_GRID: CellGrid = { low: [-1, -1, -1], high: [1, 1, 1] };

/** The number of halvings: on the Earth, down to cells of 200 metres. */
const LEVELS = 16;
/** The maximum number of cells that a search scans, each with all the cells inside it. */
const SEARCH_CELLS_MAX = 24;
/** The name of the root cell, which is the whole space. */
const WHOLE = '';
const DIGIT_ZERO = '0'.charCodeAt(0);

/** The names of the cells that a geometry is in. */
export function cellsOf(shape: Shape, grid: CellGrid): string[] {
  const box = boxOf(shape);
  if (box === undefined) return [WHOLE];
  const cover = coverAt(box, grid, levelOf(box, grid));
  return [...cover.cells()];
}

/** The cells that may hold geometries within `reach` of a shape, in the units of the space. */
export interface CellSearch {
  /** Cells to search together with all the cells inside them. */
  readonly inside: readonly string[];
  /** Their ancestors, which hold larger geometries. */
  readonly around: readonly string[];
}

/** Undefined if the search would cover the whole space. */
export function searchCells(shape: Shape, reach: number, grid: CellGrid): CellSearch | undefined {
  const near = boxOf(shape);
  if (near === undefined || !Number.isFinite(reach)) return undefined;
  const pad = (at: Vector, by: number): Vector => [at[0] + by, at[1] + by, at[2] + by];
  const box = { min: pad(near.min, -reach), max: pad(near.max, reach) };
  let level = LEVELS;
  let cover = coverAt(box, grid, level);
  while (cover.count > SEARCH_CELLS_MAX) cover = coverAt(box, grid, --level);
  const inside = [...cover.cells()];
  const around = new Set<string>();
  for (const cell of inside) for (let end = 0; end < cell.length; end++) around.add(cell.slice(0, end));
  return inside.includes(WHOLE) ? undefined : { inside, around: [...around] };
}

/** The shape's bounding box; undefined if it is unbounded. */
function boxOf(shape: Shape): Box | undefined {
  // An empty MultiPolygon has an inverted box, over which a walk of the cells would never end.
  if (shape.box !== undefined) return shape.box.min[0] <= shape.box.max[0] ? shape.box : undefined;
  if (shape.areas.some((area) => area.isInverse)) return undefined;
  // On the Earth an area bulges beyond the box of its boundary. It lies in the spherical cap around the mean
  // of its vertices that reaches the farthest one, provided that the cap is smaller than a hemisphere.
  let box: Box | undefined;
  for (const { outer } of shape.areas) {
    const cap = capAround(outer.positions.map(({ at }) => at));
    if (cap === undefined) return undefined;
    box = box === undefined ? cap : joined(box, cap);
  }
  return box;
}

function capAround(corners: readonly Vector[]): Box | undefined {
  const sum = corners.reduce<Vector>((s, at) => [s[0] + at[0], s[1] + at[1], s[2] + at[2]], [0, 0, 0]);
  const length = Math.hypot(...sum);
  if (length === 0) return undefined;
  const middle: Vector = [sum[0] / length, sum[1] / length, sum[2] / length];
  const cosine = Math.min(...corners.map((at) => at[0] * middle[0] + at[1] * middle[1] + at[2] * middle[2]));
  if (cosine <= 0) return undefined;
  const chord = Math.sqrt(Math.max(0, 2 - 2 * cosine)) + CAP_MARGIN;
  return {
    min: [middle[0] - chord, middle[1] - chord, middle[2] - chord],
    max: [middle[0] + chord, middle[1] + chord, middle[2] + chord],
  };
}

/** Six millimetres, for rounding. */
const CAP_MARGIN = 1e-9;

function joined(a: Box, b: Box): Box {
  const of = (choose: (x: number, y: number) => number, p: Vector, q: Vector): Vector => [
    choose(p[0], q[0]),
    choose(p[1], q[1]),
    choose(p[2], q[2]),
  ];
  return { min: of(Math.min, a.min, b.min), max: of(Math.max, a.max, b.max) };
}

/** The finest level at which the box is no wider than a cell. */
function levelOf({ min, max }: Box, { low, high }: CellGrid): number {
  let level = LEVELS;
  low.forEach((from, axis) => {
    const share = ((max[axis] as number) - (min[axis] as number)) / ((high[axis] as number) - from);
    if (share > 0) level = Math.min(level, Math.floor(-Math.log2(Math.min(1, share))));
  });
  return level;
}

/** The cells of a level that a box touches. */
class Cover {
  readonly #level: number;
  readonly #first: readonly number[];
  readonly #last: readonly number[];

  constructor(level: number, first: readonly number[], last: readonly number[]) {
    this.#level = level;
    this.#first = first;
    this.#last = last;
  }

  get count(): number {
    return this.#first.reduce((count, first, axis) => count * ((this.#last[axis] as number) - first + 1), 1);
  }

  *cells(): Generator<string> {
    const at = [...this.#first];
    for (;;) {
      yield nameOf(at, this.#level);
      let axis = 0;
      while (axis < at.length && at[axis] === this.#last[axis]) {
        at[axis] = this.#first[axis] as number;
        axis++;
      }
      if (axis === at.length) return;
      at[axis] = (at[axis] as number) + 1;
    }
  }
}

function coverAt({ min, max }: Box, { low, high }: CellGrid, level: number): Cover {
  const cells = 2 ** level;
  const placeOf = (value: number, axis: number) => {
    const from = low[axis] as number;
    const place = Math.floor(((value - from) / ((high[axis] as number) - from)) * cells);
    // Both differences may be infinite, which gives NaN. On such an axis all finite values are in cell 0 too.
    return Number.isNaN(place) ? 0 : Math.min(cells - 1, Math.max(0, place));
  };
  const first = low.map((_, axis) => placeOf(min[axis] as number, axis));
  const last = low.map((_, axis) => placeOf(max[axis] as number, axis));
  return new Cover(level, first, last);
}

/** A cell's name, coarsest level first: one digit for each level, with one bit for each axis. */
function nameOf(at: readonly number[], level: number): string {
  const codes: number[] = [];
  for (let bit = level - 1; bit >= 0; bit--) {
    let digit = 0;
    for (const place of at) digit = digit * 2 + ((place >> bit) & 1);
    codes.push(DIGIT_ZERO + digit);
  }
  return String.fromCharCode(...codes);
}
