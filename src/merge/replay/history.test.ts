import { expect, test } from 'vitest';
import { ReplayWorld } from '../../../test/kit/replay-world.ts';
import { isSettled } from '../index.ts';

const incr = (path, value = 1) => ({ op: 'incr', path, value });
const set = (path, value) => ({ op: 'set', path, value });
const append = (path, value) => ({ op: 'add', path: `${path}/-`, value });

/** Three regions that all have the item, and have collected. */
function worldWith(item) {
  const world = new ReplayWorld(3);
  if (item !== undefined) world.regions[0].put(item);
  world.heal();
  return [world, ...world.regions];
}

function expectEverywhere(world, item) {
  world.heal({ collects: false });
  const { text } = world.regions[0];
  expect(world.regions[0].item).toEqual(item);
  world.heal();
  for (const region of world.regions) expect(region.text).toBe(text);
}

function repeat(count, action) {
  for (let at = 0; at < count; at++) action(at);
}

test('concurrent appends all survive, in the order of their times', () => {
  const [world, a, b] = worldWith({ list: [] });
  a.patch([append('/list', 1)]);
  b.patch([append('/list', 2)]);
  a.patch([append('/list', 3)]);
  expectEverywhere(world, { list: [1, 2, 3] });
  expect(isSettled(a.state)).toBe(true);
});

test('an update that fails on replay is dropped whole, and reported once', () => {
  const [world, a, b] = worldWith({ n: 1 });
  a.patch([set('/n', 'text')]);
  b.patch([set('/mark', 1), incr('/n')]);
  a.pull(b);
  b.patch([set('/other', 1)]);
  expectEverywhere(world, { n: 'text', other: 1 });
  expect(a.discards).toEqual(['operatorFailed 2:1']);
});

test('of two moves of one value, the first takes it', () => {
  const [world, a, b] = worldWith({ v: 1 });
  a.patch([{ op: 'move', from: '/v', path: '/a' }]);
  b.patch([{ op: 'move', from: '/v', path: '/b' }]);
  expectEverywhere(world, { a: 1 });
});

test('a write orders after what it has seen, even if its clock is behind', () => {
  const [world, a, b, c] = worldWith({});
  a.skew = 1_000_000;
  a.patch([set('/v', 'first')]);
  b.pull(a);
  b.patch([set('/v', 'second')]);
  c.patch([set('/w', 1)]);
  expectEverywhere(world, { v: 'second', w: 1 });
});

test.each([3, 140])('%i increments in each region survive equal creates', (count) => {
  const [world, ...regions] = worldWith(undefined);
  for (const region of regions) {
    region.put({ n: 0 });
    repeat(count, () => region.patch([incr('/n')]));
  }
  expectEverywhere(world, { n: 3 * count });
});

test.each([0, 3, 140])(
  'increments survive a replace after %i others that leaves the number alone',
  (count) => {
    const [world, a, b, c] = worldWith({ n: 0, plan: 'free' });
    repeat(count, () => b.patch([incr('/n')]));
    a.pull(b);
    a.put({ ...a.item, plan: 'paid' });
    repeat(20, () => b.patch([incr('/n')]));
    c.patch([incr('/n'), set('/plan', 'lost')]);
    expectEverywhere(world, { n: count + 21, plan: 'paid' });
    expect(a.discards).toEqual(['fullWrite 3:1']);
  },
);

test('the updates before a replace that loses apply on top of the winner', () => {
  const [world, a, b] = worldWith({ n: 0 });
  a.patch([incr('/n')]);
  a.put({ n: 1, by: 'a' });
  b.put({ n: 0, by: 'b' });
  expectEverywhere(world, { n: 1, by: 'b' });
});

test('a delete wins over updates, and an update over an expiry', () => {
  const [world, a, b, c] = worldWith({ n: 0 });
  a.end({ isExpiry: true });
  b.patch([incr('/n')]);
  c.patch([incr('/n')]);
  expectEverywhere(world, { n: 2 });
  a.end();
  b.patch([incr('/n')]);
  expectEverywhere(world, undefined);
});

test('concurrent upserts of an expired item begin one new item', () => {
  const [world, a, b] = worldWith({ n: 100 });
  for (const region of [a, b]) region.patch([incr('/n')], { n: 0 }, { isNew: true });
  expectEverywhere(world, { n: 2 });
});

test('while a region is away, two others count in constant state, and the latest assignment wins', () => {
  const [world, a, b, c] = worldWith({ n: 0 });
  repeat(300, (at) => {
    if (at === 250) c.patch([incr('/n', 0.25), set('/last', 'stale')]);
    for (const region of [a, b]) region.patch([incr('/n'), set('/last', at)]);
    if (at % 100 > 0) return;
    a.pull(b);
    b.pull(a);
  });
  expect(a.state.history.steps.length).toBeLessThan(210);
  expectEverywhere(world, { n: 600.25, last: 299 });
  a.patch([incr('/n')]);
  world.heal();
  expect(isSettled(a.state)).toBe(true);
});

test('while a region is away, large assignments keep only a few steps', () => {
  const [world, a, b] = worldWith({ text: '' });
  const textAt = (at) => String(at).padEnd(12_000, '.');
  repeat(40, (at) => {
    const [writer, reader] = at % 2 === 0 ? [a, b] : [b, a];
    writer.patch([set('/text', textAt(at))]);
    reader.pull(writer);
  });
  expect(a.state.history.steps.length).toBeLessThanOrEqual(6);
  expectEverywhere(world, { text: textAt(39) });
});

test('increments survive while one region still merges by path', () => {
  const [world, a, b] = worldWith({ n: 0 });
  b.isOld = true;
  for (const region of [a, b, a, b]) region.patch([incr('/n')]);
  b.pull(a, 1);
  b.patch([incr('/n')]);
  expectEverywhere(world, { n: 5 });
});
