import { beforeEach, expect, test } from 'vitest';
import type { AccountState } from '../state.ts';
import { decideTrim } from './trims.ts';

let state: AccountState;

beforeEach(() => {
  const regions = ['A', 'B'].map((name, place) => ({ name, origin: place + 1 }));
  state = { revision: 1, regions, containers: { c: { rid: 'c', partitions: [{ number: 1 }] } } };
});

function execute(command) {
  const { change } = decideTrim(state, { containerRid: 'c', partition: 1, ...command });
  state = { ...state, revision: change.revision, containers: { c: change.containers.put[0] } };
  return state.containers.c.partitions[0].trims;
}

/** `origin` trims five writes of its own, and holds `others` too. */
const announce = (origin, ...others) =>
  execute({ kind: 'announceTrim', origin, base: [[origin, 5]], holds: [[origin, 5], ...others] });

test('a region must hold all that other members have trimmed', () => {
  announce(1);
  expect(() => announce(2, [1, 4])).toThrow("The region 'A' has trimmed writes that 'B' lacks.");
  expect(announce(2, [1, 5])).toMatchObject([{ region: 'A' }, { region: 'B' }]);
  expect(() => announce(1)).toThrow("The region 'B' has trimmed");
  state.regions.pop();
  expect(announce(1)).toMatchObject([{ region: 'A' }]);
});

test('a delayed retraction does not undo a later announcement', () => {
  const retract = ([{ revision }]) => execute({ kind: 'retractTrim', origin: 1, base: [], revision });
  const [earlier, later] = [announce(1), announce(1)];
  expect(() => retract(earlier)).toThrow('another trim');
  expect(retract(later)).toBeUndefined();
});
