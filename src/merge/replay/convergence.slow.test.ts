import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { runs } from '../../../test/kit/properties.ts';
import { serialPatch } from '../../../test/kit/replay-reference.ts';
import { interleavings, ReplayWorld } from '../../../test/kit/replay-world.ts';
import { hybridTime } from '../../causality/index.ts';
import { parsePatch, programOfMerge } from '../../resource/index.ts';
import { bytesOfSteps, isCollectible } from '../index.ts';

const START = { n: 0, f: 0.1, list: [1, 1, { x: 1, list: [1, 2] }, { id: 1, x: 1 }], o: { x: 1 } };
const small = fc.integer({ min: 1, max: 9 });
const operation = fc.oneof(
  fc.record({ op: fc.constant('incr'), path: fc.constantFrom('/n', '/o/x', '/list/0'), value: small }),
  fc.record({ op: fc.constant('incr'), path: fc.constant('/f'), value: fc.constantFrom(0.1, 0.7) }),
  fc.record({
    op: fc.constantFrom('set', 'add', 'replace'),
    path: fc.constantFrom('/n', '/s', '/o', '/o/x', '/list/-', '/list/0'),
    value: fc.oneof(small, fc.constantFrom('text', { x: 2 })),
  }),
  fc.record({ op: fc.constant('remove'), path: fc.constantFrom('/n', '/s', '/o', '/list/0') }),
  fc.record({
    op: fc.constant('move'),
    from: fc.constantFrom('/n', '/s'),
    path: fc.constantFrom('/s', '/o/y'),
  }),
);
const element = fc.constantFrom(
  '/list/0',
  '/list/1',
  '/list/2',
  '/list/3',
  '/list/4',
  '/list/2/x',
  '/list/3/x',
  '/list/2/list/1',
);
const onElements = fc.oneof(
  fc.record({ op: fc.constantFrom('incr', 'incr', 'remove', 'add', 'set'), path: element, value: small }),
  fc.record({ op: fc.constantFrom('add', 'set'), path: element, value: fc.record({ id: small, x: small }) }),
  fc.record({ op: fc.constant('move'), from: element, path: fc.constantFrom('/list/1', '/list/3', '/s') }),
  fc.record({ op: fc.constant('set'), path: fc.constant('/list'), value: fc.shuffledSubarray(START.list) }),
);
const patchOf = (operations) => fc.array(operations, { minLength: 1, maxLength: 2 });
const patch = patchOf(fc.oneof(operation, onElements));

function serialOutcome(patches) {
  const run = (item, operations) => serialPatch(item, parsePatch(operations, []).operations);
  return JSON.stringify(patches.reduce(run, START));
}

test('in every order of delivery, concurrent patches end as the serial run', async () => {
  // An index follows its element: see elements/tracker.slow.test.ts.
  const patch = patchOf(operation.filter(({ op, path }) => op === 'add' || path !== '/list/0'));
  const writes = fc.array(fc.tuple(fc.nat(2), patch), { minLength: 2, maxLength: 5 });
  const property = fc.property(writes, (writes) => {
    const world = new ReplayWorld(3);
    world.regions[0].put(START);
    world.heal();
    const accepted = writes.filter(([at, operations]) => world.regions[at].patch(operations));
    const expected = serialOutcome(accepted.map(([, operations]) => operations));
    const senders = world.regions.map((region) =>
      accepted.filter(([at]) => at === region.origin - 1).map(() => region),
    );
    for (const order of interleavings(senders)) {
      const [reader] = new ReplayWorld(1).regions;
      reader.pull(world.regions[0], 1);
      for (const sender of order) reader.pull(sender, 1);
      expect(JSON.stringify(reader.item)).toBe(expected);
    }
  });
  await fc.assert(property, { numRuns: runs(2000) });
});

const region = fc.nat(2);
const weighted = (weight, fields) => ({ weight, arbitrary: fc.record({ at: region, ...fields }) });
const action = fc.oneof(
  weighted(8, {
    kind: fc.constant('patch'),
    patch,
    times: fc.constantFrom(1, 1, 1, 3),
    guard: fc.constantFrom(undefined, 'transaction'),
  }),
  weighted(2, { kind: fc.constant('patch'), patch, times: fc.constant(130) }),
  weighted(2, { kind: fc.constant('upsert'), patch, isNew: fc.boolean() }),
  weighted(2, {
    kind: fc.constant('put'),
    change: fc.constantFrom({}, { n: 5 }, { s: 'put' }),
    isNew: fc.constantFrom(false, false, true),
  }),
  weighted(1, { kind: fc.constant('end'), isExpiry: fc.boolean() }),
  weighted(10, { kind: fc.constant('pull'), from: region, count: fc.constantFrom(1, 2, 129, 1000, 1000) }),
  weighted(6, { kind: fc.constant('collect') }),
  weighted(2, { kind: fc.constant('heal') }),
  weighted(1, { kind: fc.constant('skew'), by: fc.constantFrom(-5000, 0, 5000, hybridTime(3000)) }),
  weighted(2, { kind: fc.constant('wait') }),
  weighted(3, { kind: fc.constant('idle'), repeats: fc.constantFrom(1, 1, 130) }),
  weighted(3, { kind: fc.constant('swap'), places: fc.tuple(fc.nat(3), fc.nat(3)), isSplit: fc.boolean() }),
);

function swap(region, { places, isSplit }) {
  const halves = places.map((to, at) => ({
    op: 'set',
    path: `/list/${to}`,
    value: region.item?.list[places[1 - at]] ?? 0,
  }));
  for (const operations of isSplit ? halves.map((one) => [one]) : [halves]) region.patch(operations);
}

function play(world, { kind, at, ...action }) {
  const region = world.regions[at];
  if (kind === 'patch')
    for (let left = action.times; left > 0; left--) region.patch(action.patch, undefined, action);
  if (kind === 'wait') world.time += hybridTime(1000);
  if (kind === 'swap') swap(region, action);
  if (kind === 'idle' && region.item && !region.isOld)
    for (let left = action.repeats; left > 0; left--) region.idle(programOfMerge([['s', region.item.s]]));
  if (kind === 'upsert') region.patch(action.patch, START, action);
  if (kind === 'put') region.put({ ...(region.item ?? START), ...action.change }, action);
  if (kind === 'end') region.end(action);
  if (kind === 'pull') region.pull(world.regions[action.from], action.count);
  if (kind === 'heal') world.heal({ collects: false });
  if (kind === 'skew') region.skew = action.by;
  if (kind !== 'collect' && kind !== 'heal') return;
  const { text } = region;
  region.collect();
  expect(region.text).toBe(text);
}

test.each(['replay', 'path'])(
  'by %s, the visible bytes depend on the set of writes, and not on their order or on collection',
  async (rule) => {
    const property = fc.property(
      fc.array(action, { minLength: 5, maxLength: 40, size: 'max' }),
      (actions) => {
        const world = new ReplayWorld(3);
        for (const region of world.regions) region.isOld = rule === 'path';
        world.regions[0].put(START);
        for (const one of actions) {
          play(world, one);
          if (one.kind === 'pull')
            expect(world.regions[one.at].text).toBe(world.regions[one.at].uncollectedText());
        }
        world.heal();
        const expected = world.regions[0].uncollectedText();
        for (const region of world.regions) {
          expect(region.text).toBe(expected);
          expect(isCollectible(region.state)).toBe(false);
        }
      },
    );
    await fc.assert(property, { numRuns: runs(2000) });
  },
);

test('no increment is lost, whatever is delivered, collected or replaced around it', async () => {
  const counting = action.filter(({ kind, isNew }) => kind !== 'end' && kind !== 'upsert' && !isNew);
  const property = fc.property(
    fc.array(counting, { minLength: 5, maxLength: 40, size: 'max' }),
    (actions) => {
      const world = new ReplayWorld(3);
      for (const region of world.regions) region.put(START);
      let count = 0;
      for (const [at, one] of actions.entries()) {
        const operations = [
          { op: 'incr', path: '/n', value: 1 },
          { op: 'set', path: `/by${at % 2}`, value: at },
        ];
        play(world, { ...one, patch: operations, change: { plan: at } });
        count += one.times ?? 0;
      }
      world.heal();
      for (const region of world.regions) expect(region.item.n).toBe(count);
    },
  );
  await fc.assert(property, { numRuns: runs(400) });
});

test('increments and resets end as the serial run, however many increments share a run', async () => {
  const counting = action.filter(({ kind }) => ['patch', 'pull', 'collect', 'heal'].includes(kind));
  const actions = fc.array(fc.tuple(counting, fc.nat(4)), { minLength: 5, maxLength: 30, size: 'max' });
  const property = fc.property(actions, (actions) => {
    const world = new ReplayWorld(3);
    world.regions[0].put(START);
    world.heal();
    let n = 0;
    for (const [one, value] of actions) {
      play(world, {
        ...one,
        guard: undefined,
        patch: [{ op: value === 0 ? 'set' : 'incr', path: '/n', value }],
      });
      if (one.kind === 'patch') n = value === 0 ? 0 : n + one.times * value;
    }
    world.heal();
    for (const region of world.regions) expect([region.item.n, region.discards]).toEqual([n, []]);
  });
  await fc.assert(property, { numRuns: runs(600) });
});

test('beyond the bound of a trail, an increment that cannot be ordered against a reset stays', () => {
  const world = new ReplayWorld(2);
  const [a, b] = world.regions;
  const increment = (times) =>
    play(world, { kind: 'patch', at: 1, times, patch: [{ op: 'incr', path: '/n', value: 1 }] });
  a.put({ n: 0 });
  world.heal();
  increment(128 + 32_768 + 5);
  a.patch([{ op: 'set', path: '/n', value: 0 }]);
  increment(100);
  expect(bytesOfSteps(b.state.history.steps)).toBeLessThan(300_000);
  world.heal();
  expect([a.item, b.item]).toEqual([{ n: 105 }, { n: 105 }]);
});

test('by path, every append stays once, in the order of the times, whatever the ranks', async () => {
  const appending = action.filter(({ kind }) => ['patch', 'pull', 'collect', 'heal'].includes(kind));
  const actions = fc.array(fc.tuple(appending, small), { minLength: 5, maxLength: 40, size: 'max' });
  const property = fc.property(actions, (actions) => {
    const world = new ReplayWorld(3);
    for (const region of world.regions) region.isOld = true;
    world.regions[0].put({ list: [] });
    world.heal();
    const list = [];
    for (const [value, [one, rank]] of actions.entries()) {
      play(world, {
        ...one,
        times: 1,
        patch: [
          { op: 'add', path: '/list/-', value },
          { op: 'set', path: '/rank', value: rank },
        ],
      });
      if (one.kind === 'patch') list.push(value);
    }
    world.heal();
    for (const region of world.regions) expect(region.item.list).toEqual(list);
  });
  await fc.assert(property, { numRuns: runs(1000) });
});

test('an update that changes nothing renews no item, and revokes no expiry', () => {
  const world = new ReplayWorld(2);
  const [a, b] = world.regions;
  const shut = programOfMerge([['door', 'shut']]);
  a.put({ door: 'shut' });
  world.heal();
  a.patch([{ op: 'set', path: '/door', value: 'open' }]);
  const { _ts } = JSON.parse(a.text);
  world.time += hybridTime(5000);
  b.idle(shut);
  world.heal();
  expect([JSON.parse(a.text), a.visible.isIdle]).toMatchObject([{ door: 'shut', _ts }, true]);
  a.end({ isExpiry: true });
  b.idle(shut);
  world.heal();
  expect([a.item, b.item]).toEqual([undefined, undefined]);
});
