import { expect, test } from 'vitest';
import { isWriterLost, type RegionHealth } from './automatic-failover.ts';

const up = (name: string, ...hears: string[]): RegionHealth => ({ name, isServing: true, hears });
const down = (name: string): RegionHealth => ({ name, isServing: false, hears: [] });

test.each<[string, boolean, RegionHealth[]]>([
  ['all is well', false, [up('A', 'B', 'C'), up('B', 'A', 'C'), up('C', 'A', 'B')]],
  ['it does not serve', true, [down('A'), up('B', 'C'), up('C', 'B')]],
  ['nobody could take its place', false, [down('A'), down('B')]],
  ['the others hear each other, and not it', true, [up('A'), up('B', 'C'), up('C', 'B')]],
  ['one of the others hears it', false, [up('A'), up('B', 'C'), up('C', 'A', 'B')]],
  ['of two, either may be cut off', false, [up('A'), up('B')]],
  ['nobody hears anybody', false, [up('A'), up('B'), up('C')]],
  ['it is alone', false, [down('A')]],
])('%s: %s', (_, isLost, sights) => {
  expect(isWriterLost(sights)).toBe(isLost);
});
