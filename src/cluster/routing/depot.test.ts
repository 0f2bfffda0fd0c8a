import { expect, test } from 'vitest';
import { NoResponseError } from '../../runtime/index.ts';
import { Depot } from './depot.ts';

const PARCEL = { content: 'state', bytes: 5, lifetimeMs: 1_000 };

/** The node `lossy` loses its answers to `putParcel`, and `old` knows no such call. */
function depotsOf(...names) {
  const timers = new Set();
  const after = (_ms, run) => timers.add(run) && (() => timers.delete(run));
  const call = async (address, name, argument) => {
    if (address === 'old') throw new Error('refused');
    if (name === 'takeParcel') return depots[address].serveTake(argument);
    const isTaken = depots[address].servePut(argument);
    if (address === 'lossy') throw new NoResponseError('no answer');
    return isTaken;
  };
  const others = (own) => () => names.filter((name) => name !== own);
  const depots = Object.fromEntries(
    names.map((name) => [name, new Depot({ runtime: { after }, peers: { call }, others: others(name) })]),
  );
  return { ...depots, timers };
}

test('a parcel outlives its nodes, and is taken once', async () => {
  const { a, b, c, timers } = depotsOf('old', 'a', 'b', 'c');
  a.put('key', Promise.resolve(PARCEL));
  await a.close();
  await b.close();
  expect(await b.serveTake('key')).toBeUndefined();
  expect(await Promise.all([a.take('key'), b.take('key')])).toEqual([PARCEL, undefined]);
  expect([await c.take('key'), timers.size]).toEqual([undefined, 0]);
});

test('a parcel that may have arrived is not sent to a second node', async () => {
  const { a, b } = depotsOf('a', 'lossy', 'b');
  a.put('key', Promise.resolve(PARCEL));
  await a.close();
  expect([await b.take('key'), await b.take('key')]).toEqual([PARCEL, undefined]);
});

test('a parcel that nobody takes expires', async () => {
  const { a, timers } = depotsOf('a');
  await a.put('key', Promise.resolve(PARCEL));
  for (const expire of timers) expire();
  expect(await a.take('key')).toBeUndefined();
});
