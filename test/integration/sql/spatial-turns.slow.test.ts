import { expect, test } from 'vitest';
import type { Json } from '../../../src/base/index.ts';
import { EARTH, parseShape, type Shape, shapeArea, shapeDistance } from '../../../src/index/index.ts';
import type { IndexingPolicy } from '../../../src/resource/index.ts';
import { beginEnvironment, type GeospatialType } from '../../../src/sql/eval/environment.ts';
import { ArraySource, DEFAULT_POLICY, NO_POLICY, page } from '../../kit/array-source.ts';

type Pair = [x: number, y: number];

const circle = (x: number, y: number, size: number): Json => {
  const ring = Array.from({ length: 4_000 }, (_, i): Pair => {
    const angle = (i * 2 * Math.PI) / 4_000;
    return [x + size * Math.cos(angle), y + size * Math.sin(angle)];
  });
  return { type: 'Polygon', coordinates: [[...ring, ring[0] as Pair]] };
};
/** All sides slant the same way, so that no box tells them apart. */
const comb = (): Json => {
  const teeth = Array.from({ length: 2_000 }, (_, i): Pair => [(i % 2) * 0.9 + i * 1e-5, (i % 2) * 0.9]);
  const ring: Pair[] = [[-1.5, -1], [0.5, -1], ...teeth.reverse(), [-1.5, -1]];
  return { type: 'Polygon', coordinates: [ring] };
};
const ITEM = {
  id: '1',
  circle: circle(10, 20, 0.001),
  comb: comb(),
  line: { type: 'LineString', coordinates: Array.from({ length: 500 }, (_, i): Pair => [-90 + i / 1e3, 40]) },
  opposite: { type: 'Point', coordinates: [-170, -20] },
  near: { type: 'Point', coordinates: [10.002, 20] },
  crossed: {
    type: 'Polygon',
    coordinates: [
      [
        [0, 0],
        [1, 1],
        [1, 0],
        [0, 1],
        [0, 0],
      ],
    ],
  },
};

async function run(
  expression: string,
  where = 'true',
  policy: IndexingPolicy = NO_POLICY,
): Promise<{ rows: Json[]; turns: number }> {
  let turns = 0;
  const pause = () => {
    turns++;
    return Promise.resolve();
  };
  const source = new ArraySource([ITEM], policy);
  const text = `SELECT VALUE ${expression} FROM c WHERE ${where}`;
  const { rows } = await page(source, text, { pause, parameters: { '@circle': ITEM.circle } });
  return { rows: rows.map((row) => JSON.parse(row.toString()) as Json), turns };
}

function shapeOf(value: Json): Shape {
  const parsed = parseShape(value, EARTH);
  if (parsed.kind === 'invalid') throw new TypeError(parsed.reason);
  return parsed.shape;
}

test.each<[string, Json]>([
  ['ST_ISVALID(c.comb)', true],
  ['ST_AREA(c.circle)', shapeArea(shapeOf(ITEM.circle))],
  ['ST_WITHIN(c.comb, c.comb)', true],
  ['ST_INTERSECTS(c.circle, c.comb)', false],
  ['ST_DISTANCE(c.line, c.circle)', shapeDistance(shapeOf(ITEM.line), shapeOf(ITEM.circle))],
  ['ST_DISTANCE(c.opposite, c.circle)', shapeDistance(shapeOf(ITEM.opposite), shapeOf(ITEM.circle))],
  ['ST_DISTANCE(c.circle, c.opposite)', shapeDistance(shapeOf(ITEM.circle), shapeOf(ITEM.opposite))],
])('%s yields to other work', async (expression, value) => {
  const { rows, turns } = await run(expression);
  expect(rows).toEqual([value]);
  expect(turns).toBeGreaterThan(2);
});

test.each<[string, readonly Json[]]>([
  ['ST_DISTANCE(c.near, c.circle)', [shapeDistance(shapeOf(ITEM.near), shapeOf(ITEM.circle))]],
  ['ST_WITHIN(c.near, c.circle)', [false]],
  ['ST_ISVALID(c.crossed)', [false]],
  ['ST_DISTANCE(c.near, c.crossed)', []],
  ['ST_INTERSECTS(c.circle, c.crossed)', []],
])('%s is the same in steps and at once', async (expression, rows) => {
  expect((await run(expression)).rows).toEqual(rows);
});

test('looking up a large geometry in an index yields to other work', async () => {
  const spatialIndexes = [{ path: '/opposite/*', types: ['Point'] }];
  const where = 'ST_DISTANCE(c.opposite, @circle) < 10';
  const plain = await run('c.id', where);
  const indexed = await run('c.id', where, { ...DEFAULT_POLICY, spatialIndexes });
  expect(indexed.rows).toEqual(plain.rows);
  expect(indexed.rows).toEqual([]);
  // No item is near enough to be loaded, so the yields come from the search.
  expect(indexed.turns).toBeGreaterThan(2);
});

test('a geometry parsed for Geography is not reused for Geometry', async () => {
  const line = { type: 'LineString', coordinates: ITEM.line.coordinates.slice(0, 100) };
  const parameters = { '@line': line, '@point': { type: 'Point', coordinates: [-90, 43] } };
  const distance = async (geospatialType: GeospatialType) => {
    const environment = beginEnvironment({ nowMs: () => 0, random: () => 0 }, { geospatialType });
    const source = new ArraySource([], NO_POLICY);
    const { rows } = await page(source, 'SELECT VALUE ST_DISTANCE(@line, @point)', {
      environment,
      parameters,
    });
    return Number(rows[0]);
  };
  expect(await distance('Geography')).toBeGreaterThan(300_000);
  expect(await distance('Geometry')).toBeCloseTo(3);
});
