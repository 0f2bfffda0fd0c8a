import { expect, test } from 'vitest';
import { hybridTime, VersionVector } from '../../../src/causality/index.ts';
import type { Put } from '../../../src/merge/index.ts';
import { fateOf, type KnownItem } from './reference.ts';

/* Whenever a write is not the one that is shown, another one has to be to blame. */

function put(origin: number, priority: number, ...seen: Put[]): Put {
  const context = new VersionVector(seen.map(({ dot }) => [dot.origin, dot.n]));
  const time = hybridTime(1_000 + origin);
  return {
    kind: 'put',
    dot: { origin, n: 1 },
    context,
    time,
    incarnation: 7,
    priority,
    body: Buffer.alloc(0),
  };
}

const [LOW, HIGH] = [put(1, 10), put(2, 20)];
const NOTHING_ELSE = { dead: new Map(), settled: new Map() };
const showing = (visible: Put | undefined, ...writes: Put[]): KnownItem => ({
  ...NOTHING_ELSE,
  writes,
  visible,
});

test('a winner changes by a stronger write, one that saw it, a delete, or a decision', () => {
  const later = put(3, 0, HIGH);
  const by = { origin: 4, n: 1 };
  expect(fateOf(HIGH, showing(HIGH, LOW, HIGH))).toEqual({ kind: 'visible' });
  expect(fateOf(LOW, showing(HIGH, LOW, HIGH))).toEqual({ kind: 'beaten', by: HIGH.dot });
  expect(fateOf(HIGH, showing(LOW, LOW, HIGH, later))).toEqual({ kind: 'covered', by: later.dot });
  expect(fateOf(HIGH, { ...showing(undefined, HIGH), dead: new Map([[7, [by]]]) })?.kind).toBe('deleted');
  expect(fateOf(HIGH, { ...showing(LOW, LOW, HIGH), settled: new Map([['2.1', by]]) })?.kind).toBe('settled');
});

test.each([
  ['a weaker concurrent write is shown', showing(LOW, HIGH, LOW)],
  ['nothing is shown', showing(undefined, HIGH)],
  ['another incarnation was deleted', { ...showing(undefined, HIGH), dead: new Map([[8, [LOW.dot]]]) }],
])('nothing explains it when %s', (_, item) => {
  expect(fateOf(HIGH, item)).toBeUndefined();
});
