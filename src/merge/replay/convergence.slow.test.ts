import fc from 'fast-check';
import { expect, test } from 'vitest';
import { runs } from '../../../test/kit/properties.ts';
import { interleavings, ReplayWorld } from '../../../test/kit/replay-world.ts';
import { applyPatch, parsePatch } from '../../resource/index.ts';
import { isCollectible } from '../index.ts';

const START = { n: 0, f: 0.1, list: [1], o: { x: 1 } };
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
const patch = fc.array(operation, { minLength: 1, maxLength: 2 });

function serialOutcome(patches) {
  let item = START;
  for (const operations of patches) {
    try {
      item = applyPatch(structuredClone(item), parsePatch(operations, []).operations).item;
    } catch {
      // A server refuses a patch that does not fit.
    }
  }
  return JSON.stringify(item);
}

test('in every order of delivery, concurrent patches end as the serial run in the order of their times', () => {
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
  fc.assert(property, { numRuns: runs(2000) });
});

const region = fc.nat(2);
const weighted = (weight, fields) => ({ weight, arbitrary: fc.record({ at: region, ...fields }) });
const action = fc.oneof(
  weighted(8, { kind: fc.constant('patch'), patch, times: fc.constantFrom(1, 1, 1, 3) }),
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
  weighted(1, { kind: fc.constant('skew'), by: fc.constantFrom(-5000, 0, 5000) }),
);

function play(world, { kind, at, ...action }) {
  const region = world.regions[at];
  if (kind === 'patch') for (let left = action.times; left > 0; left--) region.patch(action.patch);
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

test('the visible bytes depend on the set of writes, and not on their order or on collection', () => {
  const property = fc.property(fc.array(action, { minLength: 5, maxLength: 40, size: 'max' }), (actions) => {
    const world = new ReplayWorld(3);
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
  });
  fc.assert(property, { numRuns: runs(2000) });
});

test('no increment is lost, whatever is delivered, collected or replaced around it', () => {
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
  fc.assert(property, { numRuns: runs(400) });
});
