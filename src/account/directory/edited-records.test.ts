import { expect, test } from 'vitest';
import { withChanges } from './account-change.ts';
import { editedRids, RareContainers } from './edited-records.ts';

const put = (state, ...records) =>
  withChanges(state, [{ revision: state.revision + 1, containers: { put: records } }]);
const start = put({ revision: 0, containers: {} }, { rid: 'a' }, { rid: 'b' });
const edited = (before, after) => editedRids(before.containers, after.containers);

test('names the edited records, unless the later table does not come from the earlier one', () => {
  const batch = [
    { revision: 2, containers: { put: [{ rid: 'c' }] } },
    { revision: 3, containers: { removed: ['a'] } },
  ];
  const later = put(withChanges(start, batch), { rid: 'd' });
  expect(edited(start, later)).toEqual(new Set(['c', 'a', 'd']));
  expect(edited(later, start)).toBeUndefined();
  expect(edited(put(start, { rid: 'c' }), later)).toBeUndefined();
  expect(edited(start, structuredClone(later))).toBeUndefined();
});

test('RareContainers tests only the edited containers while it finds none', () => {
  const tested = [];
  const rare = new RareContainers(({ rid, splits }) => tested.push(rid) > 0 && splits !== undefined);
  const second = put(start, { rid: 'c' });
  expect([rare.of(start), rare.of(second), tested]).toEqual([[], [], ['a', 'b', 'c']]);
  const third = put(second, { rid: 'a', splits: [] });
  expect(rare.of(third)).toMatchObject([{ rid: 'a' }]);
  expect(rare.of(put(third, { rid: 'd' }))).toMatchObject([{ rid: 'a' }]);
});
