import { execFileSync } from 'node:child_process';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { VectorCodec } from './vector-codec.ts';
import { VectorSet } from './vector-set.ts';
import { vectorScore } from './vector-similarity.ts';

const FLOATS = fc.oneof(
  fc.integer({ min: -1e6, max: 1e6 }).map((n) => Math.fround(n / 1e5)),
  fc.float({ noNaN: true, noDefaultInfinity: true }),
);
const ELEMENTS = {
  float32: FLOATS,
  float16: FLOATS,
  int8: fc.integer({ min: -128, max: 127 }),
  uint8: fc.integer({ min: 0, max: 255 }),
};

/** Compares a SIMD distance with the scalar code of VectorDistance. Only the order of additions differs. */
function expectScalar(distance, a, b, distanceFunction) {
  const score = vectorScore(a, b, distanceFunction);
  const [expected, magnitude] = {
    cosine: [1 - score, 1],
    dotproduct: [-score, Math.hypot(...a) * Math.hypot(...b)],
    euclidean: [score ** 2, score ** 2],
  }[distanceFunction];
  expect(Math.abs(distance - expected)).toBeLessThanOrEqual(1e-13 * magnitude);
}

/** A set that takes vectors in place of their codes. */
function setOf(kind) {
  const set = new VectorSet(new VectorCodec({ indexType: 'flat', ...kind }));
  return Object.assign(set, { put: (vector) => set.add(set.codec.encode(vector)) });
}

const KINDS = Object.keys(ELEMENTS).flatMap((dataType) =>
  ['cosine', 'dotproduct', 'euclidean'].map((distanceFunction) => ({ dataType, distanceFunction })),
);

test.each(KINDS)('SIMD and scalar $distanceFunction agree on $dataType', async (kind) => {
  const triples = fc.integer({ min: 1, max: 70 }).chain((length) => {
    const vectorOf = (element) =>
      fc.array(element, { minLength: length, maxLength: length }).filter((all) => all.some((x) => x !== 0));
    const stored = vectorOf(ELEMENTS[kind.dataType]);
    return fc.tuple(stored, stored, vectorOf(FLOATS.map((x) => x / 3)));
  });
  await fc.assert(
    fc.property(triples, ([a, b, sought]) => {
      const set = setOf({ ...kind, dimensions: a.length });
      const [first, second, query] = [set.put(a), set.put(b), set.query(sought)];
      expectScalar(set.distanceTo(query, first), sought, a, kind.distanceFunction);
      expectScalar(set.distance(first, second), a, b, kind.distanceFunction);
      expectScalar(set.distanceTo(query, second), sought, b, kind.distanceFunction);
    }),
  );
});

test.each(['cosine', 'dotproduct', 'euclidean'])(
  'a quantized %s distance is within its margin',
  async (name) => {
    const element = fc.integer({ min: -1e6, max: 1e6 }).map((n) => (n + 0.5) / 1e3);
    const vector = fc.array(element, { minLength: 131, maxLength: 131 });
    const set = setOf({ dimensions: 131, dataType: 'float32', distanceFunction: name, indexType: 'diskANN' });
    await fc.assert(
      fc.property(vector, vector, (a, b) => {
        const [slot, score] = [set.put(a), vectorScore(a, b, name)];
        const distance = set.distanceTo(set.query(b), slot);
        const exact = { cosine: 2 - 2 * score, dotproduct: -score, euclidean: score ** 2 }[name];
        expect(Math.abs(distance - exact)).toBeLessThanOrEqual(
          set.marginOf(slot, distance, true) * 1.000_001,
        );
      }),
    );
  },
);

test('distances stay right when memory grows and when the slot of the probe is reused', () => {
  const set = setOf({ dimensions: 4_095, dataType: 'float32', distanceFunction: 'euclidean' });
  const filled = (value) => new Array(4_095).fill(value);
  for (let n = 0; n < 40; n++) expect(set.distance(0, set.put(filled(n)))).toBe(4_095 * n * n);
  set.free(0);
  expect(set.distance(set.put(filled(37)), 39)).toBe(4_095 * 4);
});

test('the committed kernels are compiled from their sources', () => {
  expect(() => execFileSync(process.execPath, ['scripts/build-wasm.js', '--check'])).not.toThrow();
});
