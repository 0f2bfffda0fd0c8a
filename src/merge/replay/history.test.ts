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

test('while a region is away, two others count in few steps, and the latest assignment wins', () => {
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

test('three creates and their increments merge', () => {
  const [world, ...regions] = worldWith(undefined);
  for (const [at, amount] of [2, 3, 7].entries()) {
    regions[at].put({ n: amount });
    repeat(amount === 7 ? 49 : 79, () => regions[at].patch([incr('/n', amount)]));
  }
  expectEverywhere(world, { n: 745 });
  expect(regions[2].discards).toEqual(expect.arrayContaining(['fullWrite 1:1', 'fullWrite 2:1']));
});

test('of two equal creates one is reported, and of two equal replaces none', () => {
  const [world, a, b] = worldWith(undefined);
  for (const n of [1, 2]) {
    for (const region of [a, b]) region.put({ n });
    expectEverywhere(world, { n });
  }
  expect(a.discards).toEqual(['fullWrite 1:1']);
});

test('a reset within a run leaves the later increments', () => {
  const [world, a, b] = worldWith({ n: 0 });
  repeat(140, () => b.patch([incr('/n')]));
  a.patch([set('/n', 0)]);
  repeat(100, () => b.patch([incr('/n')]));
  expectEverywhere(world, { n: 100 });
});

test('each increment of a run that fails is reported once, by its dot', () => {
  const [world, a, b] = worldWith({ n: 0 });
  repeat(140, () => b.patch([incr('/n')]));
  a.patch([set('/n', 'text')]);
  repeat(3, () => {
    b.patch([incr('/n')]);
    a.pull(b);
    a.collect();
  });
  expectEverywhere(world, { n: 'text' });
  expect(a.discards).toEqual([141, 142, 143].map((n) => `operatorFailed 2:${n}`));
});

test('an assignment does not undo the later updates that a full write includes', () => {
  const [world, a, b] = worldWith({ n: 5 });
  a.patch([set('/n', 0)]);
  a.patch([set('/by', 'a')]);
  b.patch([incr('/n'), set('/by', 'b')]);
  b.put({ ...b.item, plan: 'paid' });
  expectEverywhere(world, { n: 6, by: 'b', plan: 'paid' });
  expect(a.discards).toEqual(['fullWrite 1:2']);
});

test('removing what is absent succeeds, and a transaction skips only the operator that fails', () => {
  const [world, a, b, c] = worldWith({ n: 100, promo: 1, uses: 0 });
  const pay = [incr('/n', -10), { op: 'remove', path: '/promo' }];
  a.patch([...pay, set('/uses', 'none')]);
  b.patch(pay);
  c.patch([incr('/uses'), ...pay], undefined, { guard: 'transaction' });
  expectEverywhere(world, { n: 70, uses: 'none' });
  expect(a.discards).toEqual(['operatorFailed 3:1']);
});

test.each([
  ['an append', [append('/l', 'a')], [append('/l', 'b')], []],
  ['the same value', [set('/n', 1)], [set('/n', 1)], []],
  ['another value', [set('/n', 1)], [set('/n', 2)], ['path 2:1']],
  ['an increment', [set('/n', 1)], [incr('/n')], ['path 2:1']],
  ['an append to an assigned array', [set('/l', [1])], [append('/l', 'b')], ['path 2:1']],
  ['a change of an element', [append('/l', 'a')], [set('/l/0', 1)], ['path 2:1']],
  ['the removal of a parent', [set('/o/x', 1)], [{ op: 'remove', path: '/o' }], ['path 1:2']],
])('by path, every region reports what is lost when the lower rank has %s', (_, higher, lower, lost) => {
  const [world, a, b] = worldWith({ n: 0, l: [0], o: {}, rank: 1 });
  a.isOld = b.isOld = true;
  a.patch([...higher, set('/rank', 2)]);
  b.patch(lower);
  world.heal();
  for (const region of world.regions) expect(region.discards).toEqual(lost);
});
