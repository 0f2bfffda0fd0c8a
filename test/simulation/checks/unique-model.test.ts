import { expect, test } from 'vitest';
import { VersionVector } from '../../../src/causality/index.ts';
import { givingWay, isSpared, type Rival } from './unique-model.ts';

/** By their names, the weakest first. */
function rivals(values: Readonly<Record<string, readonly [slot: string, seat: string]>>): Rival[] {
  return Object.entries(values).map(([key, [slot, seat]], place): Rival => {
    const dot = { origin: place + 1, n: 1 };
    const body = Buffer.from(JSON.stringify({ slot, seat }));
    const context = new VersionVector();
    return {
      key,
      put: { kind: 'put', dot, context, time: place, incarnation: place + 1, priority: undefined, body },
    };
  });
}

test('an item is spared when whom it would give way to gives way to a third', () => {
  const pair = rivals({ weak: ['s1', 't1'], middle: ['s1', 't2'] });
  const chain = rivals({ weak: ['s1', 't1'], middle: ['s1', 't2'], strong: ['s3', 't2'] });
  expect([...givingWay(pair)]).toEqual(['weak']);
  expect([...givingWay(chain)]).toEqual(['middle']);
  expect(chain.filter((one) => isSpared(one, chain, givingWay(chain))).map(({ key }) => key)).toEqual([
    'weak',
  ]);
  expect(pair.filter((one) => isSpared(one, pair, givingWay(pair)))).toEqual([]);
});
