import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { finish } from '../../../base/index.ts';
import { deleteCells, emptyRow, encodeRow, groupOf, putCell } from '../../../resource/index.ts';
import { rowTextSteps } from './row-text.ts';

const VALUES = { map: (n) => ({ key: n, value: 'é' }), list: (n) => `${n % 2}`, tuples: (n) => [n % 3, [n]] };
const put = (row, name, key, time, value = VALUES[name](key + time)) =>
  putCell(groupOf(row, name, 'elements'), `${1000 + key}`, { time, expiry: value === null ? 9 : 0, value });

function filledRow(length) {
  const row = emptyRow({ id: 'r' });
  putCell(row, 'groups', { time: 2, expiry: 0, value: [1] });
  for (const name in VALUES) for (let key = 0; key < length; key++) put(row, name, 2 * key, 1);
  return row;
}

test('the text is that of JSON.stringify after any edits', async () => {
  const edit = fc.tuple(fc.constantFrom(...Object.keys(VALUES)), fc.nat(420), fc.nat(20));
  await fc.assert(
    fc.property(fc.integer({ min: 120, max: 200 }), fc.array(edit, { size: 'medium' }), (length, edits) => {
      const row = filledRow(length);
      let { blocks } = finish(rowTextSteps(encodeRow(row)));
      for (const [at, [name, key, how]] of edits.entries()) {
        if (how === 20) deleteCells(groupOf(row, name, 'elements'), 1);
        else put(row, name, key, 2 + at, how < 8 ? null : undefined);
        const item = encodeRow(row);
        const written = finish(rowTextSteps(item, blocks));
        expect(written.text.toString()).toBe(JSON.stringify(item));
        blocks = written.blocks;
      }
    }),
    { numRuns: 40 },
  );
});

test('an edit writes only the blocks around it, also after many', () => {
  const row = filledRow(2000);
  let { blocks } = finish(rowTextSteps(encodeRow(row)));
  for (let round = 0; round < 100; round++) {
    put(row, 'map', 4000 + round, 2 + round);
    put(row, 'map', 2 + 14 * round, 2 + round, null);
    const old = new Set([...blocks.values()].flat());
    blocks = finish(rowTextSteps(encodeRow(row), blocks)).blocks;
    const fresh = [...blocks.get('map'), ...blocks.get('_cql.map')].filter((block) => !old.has(block));
    expect(fresh.flatMap(({ members }) => members).length).toBeLessThan(300);
  }
  expect(blocks.get('map').length).toBeLessThan(50);
});
