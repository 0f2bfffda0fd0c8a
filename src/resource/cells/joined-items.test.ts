import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { runs } from '../../../test/kit/properties.ts';
import { finish } from '../../base/index.ts';
import { deleteCells, emptyRow, groupOf, putCell, ROW_MARKER, retentionOf } from './cell-row.ts';
import { joinItemSteps, joinWholeSteps } from './joined-items.ts';
import { encodeRow } from './row-item.ts';

const time = fc.constantFrom(3, 3, 3, 4, 5, 2n ** 60n);
const expiry = fc.oneof(fc.constant(0), fc.integer({ min: 8, max: 12 }));
const cellOf = (...values) => fc.record({ time, expiry, value: fc.constantFrom(...values) });
const key = fc.oneof(fc.nat(30).map(String), fc.constantFrom('"]', '\\', 'null', 'é', '😀', '\uffff', ''));
const element = cellOf(null, 0, 1, 1.5, 'l', '],"', ['k', [1]], { a: null }, 'x'.repeat(70), 'y'.repeat(70));
const put = fc.tuple(fc.constantFrom('m', 'm', 'm', 's"'), key, element);
const edit = fc.oneof(
  { weight: 12, arbitrary: put },
  fc.tuple(fc.constant('row'), fc.constantFrom('a', ROW_MARKER), cellOf(true, null)),
  fc.tuple(fc.constantFrom('sum', 'fields'), fc.nat(2).map(String), cellOf(null, 1, 7)),
  fc.tuple(fc.constant('delete'), fc.constantFrom('m', 'e', 'row'), fc.constantFrom(1, 2, 3, 4)),
);

function bodyOf(edits) {
  const row = emptyRow({ id: 'r'.repeat(1_024) });
  const setOf = (name) =>
    name === 'row' ? row : groupOf(row, name, ['sum', 'fields'].includes(name) ? name : 'elements');
  for (const [where, name, given] of edits)
    if (where === 'delete') deleteCells(setOf(name), given);
    else putCell(setOf(where), name, given);
  return Buffer.from(JSON.stringify({ ...encodeRow(row), _rid: 'rid', _self: 'self' }));
}

test('a join that cuts out shared cells equals the join of the whole rows', async () => {
  let cutCount = 0;
  const property = fc.property(
    fc.array(edit, { maxLength: 60, size: 'max' }),
    fc.array(fc.array(edit, { maxLength: 6 }), { minLength: 2, maxLength: 3 }),
    (shared, own) => {
      const bodies = own.map((edits) => bodyOf([...shared, ...edits]));
      const [cut, whole] = [joinItemSteps, joinWholeSteps].map((join) => finish(join(bodies)));
      expect(cut.text.toString()).toBe(whole.text.toString());
      expect(cut.links).toEqual(whole.links);
      const retention = retentionOf(whole.row, 9);
      expect(retentionOf(cut.row, 9)).toEqual(retention);
      if (retention.ttl >= 0) expect(cut.row).toEqual(whole.row);
      if (cut.row.groups.get('m')?.cells.size < whole.row.groups.get('m')?.cells.size) cutCount++;
    },
  );
  await fc.assert(property, { numRuns: runs(1_200) });
  expect(cutCount).toBeGreaterThan(runs(1_200) / 4);
});

test.each([3, 9])('a join decodes few cells of a long map (a column is written at %i)', (columnTime) => {
  const cell = (at) => ({ time: at, expiry: 0, value: at });
  const shared = Array.from({ length: 2_000 }, (_, n) => ['m', `k${n}`, cell(4)]);
  const bodies = [
    bodyOf([...shared, ['row', 'a', cell(3)], ['m', 'k7', cell(5)]]),
    bodyOf([...shared, ['row', 'a', cell(columnTime)], ['m', 'new', cell(6)]]),
  ];
  const { text, row } = finish(joinItemSteps(bodies));
  expect(row.groups.get('m').cells.size).toBe(4);
  expect(text.equals(finish(joinWholeSteps(bodies)).text)).toBe(true);
});
