import { expect, test } from 'vitest';
import { formatMergedToken, withoutLanes } from './merged-token.ts';
import { parseSessionTokens } from './session-token.ts';
import { VersionVector } from './version-vector.ts';

const [LOWER, UPPER] = [new VersionVector([[1, 5]]), new VersionVector([[2, 7]])];
const lanes = new Map([
  ['0', LOWER],
  ['12', UPPER],
]);

test('a token of a merged range has the published form, with a lane for each partition', () => {
  const token = { epoch: 3, lanesOf: '14', own: new VersionVector(), lanes };
  expect(formatMergedToken('14', token, [1, 2])).toBe(
    '14:14003#12#1=0#2=0#10001=5#10002=0#130001=0#130002=7',
  );
});

test('each partition must reach the positions in its own lane, in any token of the header', () => {
  const token = formatMergedToken('0', { epoch: 1, lanesOf: '14', own: LOWER, lanes }, [1, 2]);
  const header = withoutLanes(`3:1#1#1=1,${token},15:15001#9#130001=2`);
  const demands = ['0', '3', '12', '1'].map((id) => parseSessionTokens(header, [id])?.toString());
  expect(demands).toEqual(['1:5', '1:1', '1:2 2:7', undefined]);
});

test('a lane with an invalid origin or position is refused', () => {
  for (const header of ['2:1#1#19999=1', '2:1#1#10000=1', `2:1#1#10001=${'9'.repeat(20)}`])
    expect(() => parseSessionTokens(withoutLanes(header), ['0']), header).toThrow('is invalid');
});
