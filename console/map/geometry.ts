/** Where land, regions and links lie on the map. */
import { forceCollide, forceSimulation, forceX, forceY } from 'd3-force';
import { geoNaturalEarth1, geoPath } from 'd3-geo';
import { feature } from 'topojson-client';
import atlas from 'world-atlas/land-110m.json';
import type { Region } from '../api/types.ts';

export interface Point {
  x: number;
  y: number;
}

export const WIDTH = 1000;
export const HEIGHT = 430;

const projection = geoNaturalEarth1()
  .rotate([-11, 0])
  .scale(178)
  .translate([WIDTH / 2 - 15, 248]);
const world = atlas as unknown as Parameters<typeof feature>[0];

export const LAND_PATH = geoPath(projection).digits(1)(feature(world, 'land')) ?? '';

export function project(latitude: number, longitude: number): Point {
  const [x, y] = projection([longitude, latitude]) ?? [0, 0];
  return { x, y };
}

/** Where each region lies in the world. Regions without coordinates line up along the bottom. */
export function locateRegions(regions: Region[]): Map<string, Point> {
  return new Map(
    regions.map(({ name, coordinates }, index) => {
      const spare = { x: (WIDTH * (index + 1)) / (regions.length + 1), y: HEIGHT - 42 };
      return [name, coordinates ? project(...coordinates) : spare];
    }),
  );
}

export interface Box extends Point {
  width: number;
  height: number;
}

/** The box at the nearest place on the map where it covers none of `taken`, if there is one. */
export function placeBox(box: Box, taken: Box[]): Box | undefined {
  const { width, height } = box;
  const isFree = ({ x, y }: Point) =>
    Math.abs(x - WIDTH / 2) <= (WIDTH - width) / 2 &&
    Math.abs(y - HEIGHT / 2) <= (HEIGHT - height) / 2 &&
    taken.every(
      (other) =>
        Math.abs(other.x - x) >= (other.width + width) / 2 ||
        Math.abs(other.y - y) >= (other.height + height) / 2,
    );
  if (isFree(box)) return box;
  for (let radius = height / 2; radius < WIDTH / 2; radius += height / 3) {
    for (let step = 0; step < 24; step++) {
      const angle = (step * Math.PI) / 12;
      const point = { x: box.x + 1.5 * radius * Math.sin(angle), y: box.y + radius * Math.cos(angle) };
      if (isFree(point)) return { ...box, ...point };
    }
  }
  return undefined;
}

/** Pushes close points apart. */
export function spread(points: Map<string, Point>, radius: number): Map<string, Point> {
  const nodes = [...points].map(([name, point]) => ({ name, ...point }));
  forceSimulation<Point>(nodes)
    .force(
      'x',
      forceX<Point>(({ x }) => x),
    )
    .force(
      'y',
      forceY<Point>(({ y }) => y),
    )
    .force('apart', forceCollide(radius))
    .stop()
    .tick(60);
  return new Map(nodes.map((node) => [node.name, node]));
}

/** A curve that bows northwards, and a point on it for a label that keeps clear of `taken`; `unit` is a pixel. */
export function arc(from: Point, to: Point, taken: Point[], unit: number): { path: string; label: Point } {
  const [a, b] = from.x < to.x ? [from, to] : [to, from];
  const bow = Math.max(0.17, 56 / Math.hypot(b.x - a.x, b.y - a.y));
  const control = {
    x: (a.x + b.x) / 2 + (b.y - a.y) * bow,
    y: Math.max(-50, (a.y + b.y) / 2 - (b.x - a.x) * bow),
  };
  const at = (t: number): Point => {
    const along = (axis: keyof Point) =>
      (1 - t) ** 2 * a[axis] + 2 * t * (1 - t) * control[axis] + t ** 2 * b[axis];
    return { x: along('x'), y: along('y') };
  };
  const isFree = ({ x, y }: Point) =>
    taken.every((other) => Math.abs(other.x - x) > 65 * unit || Math.abs(other.y - y) > 24 * unit);
  return {
    path: `M${a.x},${a.y} Q${control.x},${control.y} ${b.x},${b.y}`,
    label: [0.5, 0.6, 0.4, 0.7, 0.3, 0.8, 0.2].map(at).find(isFree) ?? at(0.5),
  };
}
