import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { finish } from '../../base/index.ts';
import {
  deleteCells,
  deleteRanges,
  emptyRow,
  groupOf,
  joinRowSteps,
  putCell,
  ROW_MARKER,
} from './cell-row.ts';
import { rangeDeletionOf } from './live-cells.ts';
import { decodeRow, encodeRow } from './row-item.ts';

const joinRows = (a, b) => finish(joinRowSteps(a, b));
const time = fc.constantFrom(-1, 1, 2, 3, 2n ** 60n);
const cellOf = (...values) => fc.record({ time, expiry: fc.nat(2), value: fc.constantFrom(...values) });
const shape = fc.constantFrom('elements', 'fields', 'sum');
const edit = fc.oneof(
  fc.tuple(fc.constantFrom('a', 'b'), cellOf(null, 0, 1, -1, '', 'x', false, [1])).map(
    ([name, cell]) =>
      (row) =>
        putCell(row, name, cell),
  ),
  cellOf(true).map((cell) => (row) => putCell(row, ROW_MARKER, cell)),
  fc.tuple(shape, fc.nat(2), cellOf(null, 0, 7, '9007199254740993')).map(
    ([name, key, cell]) =>
      (row) =>
        putCell(groupOf(row, name, name), `${key}`, cell),
  ),
  fc.tuple(shape, time).map(
    ([name, at]) =>
      (row) =>
        deleteCells(groupOf(row, name, name), at),
  ),
  fc.constantFrom(-1, 1, 2).map((at) => (row) => deleteCells(row, at)),
  fc
    .record({
      from: fc.constantFrom('a', 'b'),
      to: fc.constantFrom('c', 'd'),
      time,
      writtenAt: fc.constantFrom(undefined, 1, 2),
    })
    .map((range) => (row) => deleteRanges(row, [range])),
);
const rowOf = (edits) => {
  const row = emptyRow({ id: 'r' });
  for (const apply of edits) apply(row);
  return row;
};
const rows = fc.array(edit).map(rowOf);
const text = (row) => JSON.stringify(encodeRow(row));
const check = (property) => fc.assert(property, { numRuns: 500 });

test('the join is commutative, associative and idempotent', async () => {
  await check(
    fc.property(rows, rows, rows, (a, b, c) => {
      expect(text(joinRows(a, b))).toBe(text(joinRows(b, a)));
      expect(text(joinRows(joinRows(a, b), c))).toBe(text(joinRows(a, joinRows(b, c))));
      expect(text(joinRows(a, a))).toBe(text(a));
    }),
  );
});

test('joining two stored rows equals applying all their writes to one row', async () => {
  const stored = (edits) => decodeRow(JSON.parse(text(rowOf(edits))));
  await check(
    fc.property(fc.array(edit), fc.array(edit), (a, b) => {
      expect(text(joinRows(stored(a), stored(b)))).toBe(text(rowOf([...b, ...a])));
    }),
  );
});

test('range tombstones delete the same rows however they are added', async () => {
  const range = fc
    .tuple(fc.nat(5), fc.nat(3), time)
    .map(([from, width, time]) => ({ from: `${from}`, to: `${from + width + 1}`, time }));
  await check(
    fc.property(fc.array(range), (ranges) => {
      const together = rowOf([(row) => deleteRanges(row, ranges)]);
      expect(text(together)).toBe(text(rowOf(ranges.map((one) => (row) => deleteRanges(row, [one])))));
      for (const id of '0369') {
        const times = ranges.filter(({ from, to }) => from <= id && id < to).map(({ time }) => time);
        expect(rangeDeletionOf(encodeRow(together), id)).toBe(
          times.reduce((a, b) => (a > b ? a : b), -Infinity),
        );
      }
    }),
  );
});
