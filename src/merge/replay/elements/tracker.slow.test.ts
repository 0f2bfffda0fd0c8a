import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { runs } from '../../../../test/kit/properties.ts';
import { ReplayWorld } from '../../../../test/kit/replay-world.ts';

const on = (op) => (path, value) => ({ op, path: `/l${path}`, value });
const [set, add, remove, incr] = ['set', 'add', 'remove', 'incr'].map(on);

function worldWith(l) {
  const world = new ReplayWorld(3);
  world.regions[0].put({ l });
  world.heal();
  return [world, ...world.regions];
}

test.each([
  ['an earlier element is removed', [1, 2, 3], [remove('/0')], [set('/1', 9)], [9, 3], 0],
  ['both remove it', [1, 2, 3], [remove('/0')], [remove('/0'), incr('/0', 5)], [7, 3], 0],
  ['it is removed', [1, 2], [remove('/1'), add('/-', 2)], [set('/1', 9)], [1, 2], 1],
  [
    'it is changed and shifted',
    [1, 1],
    [incr('/1', 1), add('/0', 1)],
    [incr('/1', 5), incr('/1', 5)],
    [1, 1, 12],
    0,
  ],
  ['it is moved', [1, 2, 3], [{ op: 'move', from: '/l/0', path: '/l/2' }], [set('/0', 9)], [2, 3, 9], 0],
  ['its writer appended it', [], [add('/-', 1)], [add('/-', 1), incr('/0', 1)], [1, 2], 0],
  ['it is a place to insert at', [1, 2, 3], [remove('/0'), remove('/0')], [add('/2', 9)], [9, 3], 0],
  ['it is nested', [[1], [2, 3]], [remove('/0'), remove('/0/0')], [set('/1/1', 9)], [[9]], 0],
  ['an assignment keeps its value', [1, 2], [set('', [2, 5, 1])], [set('/0', 9)], [2, 5, 9], 0],
  ['an assignment repeats its value', [1, 2], [set('', [1, 1])], [set('/0', 9)], [1, 1], 1],
  [
    'an assignment keeps its id',
    [{ id: 1 }],
    [set('', [0, { id: 1, a: 1 }])],
    [set('/0/q', 9)],
    [0, { id: 1, a: 1, q: 9 }],
    0,
  ],
  ['another id takes its place', [{ id: 1 }], [set('/0', { id: 2 })], [set('/0/q', 9)], [{ id: 2 }], 1],
])('an index names the element that its writer saw if %s', (_, start, earlier, later, l, losses) => {
  const [world, a, b] = worldWith(start);
  for (const operation of earlier) a.patch([operation]);
  for (const operation of later) b.patch([operation]);
  world.heal();
  for (const region of world.regions) expect([region.item, region.discards.length]).toEqual([{ l }, losses]);
});

const [PEN, INK, TV] = ['pen', 'ink', 'tv'].map((s) => ({ s }));
const SWAP = [set('/0', TV), set('/2', PEN)];
const marked = (element) => ({ ...element, q: 10 });

test.each([
  ['a swap', [SWAP], [TV, INK, marked(PEN)], 0],
  ['a swap in two writes', SWAP.map((one) => [one]), [TV, INK, marked(PEN)], 0],
  ['two swaps', [SWAP, [set('/1', PEN), set('/2', INK)]], [TV, marked(PEN), INK], 0],
  ['a swap and a shift', [SWAP, [remove('/1')]], [TV, marked(PEN)], 0],
  ['a rotation', [[set('/0', TV), set('/1', PEN), set('/2', INK)]], [TV, marked(PEN), INK], 0],
  ['a swap that changes it', [[set('/0', TV), set('/2', { s: 'PEN' })]], [TV, INK, { s: 'PEN' }], 2],
  ['the move of another onto it', [[set('/0', TV), remove('/2')]], [TV, INK], 2],
  ['a change in place', [[set('/0', { s: 'PEN' })]], [marked({ s: 'PEN' }), INK, TV], 0],
])('updates reach an element without an id, or are counted, after %s', (_, patches, l, losses) => {
  const [world, a, b] = worldWith([PEN, INK, TV]);
  for (const patch of patches) a.patch(patch);
  b.patch([set('/0/q', 9)]);
  b.patch([incr('/0/q', 1)]);
  world.heal();
  for (const region of world.regions) expect([region.item, region.discards.length]).toEqual([{ l }, losses]);
});

test.each([
  [[set('/0', 2), set('/1', 1)], '102,1'],
  [[set('/0', 2), set('/1', 3)], '2,103'],
  [[incr('/0', 1), incr('/1', -1)], '2,101'],
])('numbers move only if assignments permute them: %j', (patch, l) => {
  const [world, a, b] = worldWith([1, 2]);
  a.patch(patch);
  b.patch([incr('/1', 100)]);
  world.heal();
  expect(a.item.l.join()).toBe(l);
});

test.each(['s', 'id'])('concurrent swaps keep every element, named by %s', (name) => {
  const [x, y, z] = [1, 2, 3].map((value) => ({ [name]: value }));
  const [world, a, b] = worldWith([x, y, z]);
  a.patch([set('/0', y), set('/1', x)]);
  b.patch([set('/1', z), set('/2', y)]);
  world.heal();
  expect([a.item.l, a.discards]).toEqual([[z, x, y], []]);
});

test('a run of increments follows its element through a swap', () => {
  const [world, a, b] = worldWith([PEN, INK, TV]);
  for (let count = 0; count < 300; count++) {
    if (count === 200) a.patch(SWAP);
    b.patch([incr('/0/q', 1)]);
  }
  world.heal();
  expect(a.item.l).toEqual([TV, INK, { ...PEN, q: 100 }]);
});

test.each([
  [
    [incr('/1', 10), add('/-', 3)],
    [1, 112, 3],
  ],
  [
    [remove('/0'), add('/-', 3)],
    [102, 3],
  ],
])('an index finds its element in a full write that includes %j', (operations, l) => {
  const [world, a, b] = worldWith([1, 2]);
  a.patch(operations);
  a.put({ ...a.item, plan: 'paid' });
  b.patch([incr('/1', 100)]);
  world.heal();
  expect(a.item).toEqual({ l, plan: 'paid' });
});

test('increments of an element form a run, which follows the element', () => {
  const [world, a, b] = worldWith([0, 0]);
  for (let count = 0; count < 300; count++) {
    if (count === 200) a.patch([remove('/0'), add('/-', 0)]);
    b.patch([incr('/1', 1)]);
  }
  expect(b.state.history.steps.length).toBe(129);
  world.heal();
  expect(a.item.l).toEqual([300, 0]);
});

/** Pulls the writes that the other regions made before the last `lag` writes. */
function catchUp({ regions, time }, region, lag) {
  for (const from of regions) {
    const missing = from.log.filter(([{ dot }]) => !region.vector.covers(dot));
    const late = missing.findIndex(([operation]) => operation.time > time - 10 * lag);
    region.pull(from, late < 0 ? missing.length : late);
  }
}

test('while concurrent writes always overlap, steps are folded, and each reaches its own element or is reported', async () => {
  const write = fc.tuple(
    fc.constantFrom('mark', 'mark', 'add', 'remove'),
    fc.nat(20),
    fc.integer({ min: 1, max: 4 }),
  );
  const totals = { marks: 0, missed: 0, pinned: 0 };
  const property = fc.property(fc.array(write, { minLength: 40, maxLength: 40 }), (writes) => {
    const [world, ...regions] = worldWith(['a', 'b', 'c'].map((name) => ({ name })));
    const [names, marks] = [new Set(['a', 'b', 'c']), []];
    for (const [at, [kind, place, lag]] of writes.entries()) {
      const region = regions[at % 3];
      catchUp(world, region, lag);
      expect(region.text).toBe(region.uncollectedText());
      region.collect();
      const steps = region.state.history?.steps ?? [];
      expect(steps.length).toBeLessThan(20);
      totals.pinned += steps.filter(({ pins }) => pins).length;
      const { l } = region.item;
      const index = place % (l.length + 1);
      const name = kind === 'add' ? undefined : l[index]?.name;
      if (name === undefined) {
        names.add(at);
        region.patch([add(`/${index}`, { name: at })]);
        continue;
      }
      region.patch([kind === 'mark' ? set(`/${index}/by${at}`, name) : remove(`/${index}`)]);
      marks.push({
        kind,
        name,
        at,
        dot: `operatorFailed ${region.origin}:${region.vector.get(region.origin)}`,
      });
    }
    world.heal();
    const [{ item, discards, text }] = regions;
    expect(regions.map((region) => region.text)).toEqual([text, text, text]);
    for (const element of item.l) expect(new Set(Object.values(element))).toEqual(new Set([element.name]));
    for (const { kind, name, at, dot } of marks) {
      const element = item.l.find((one) => one.name === name);
      if (kind === 'remove' && element === undefined) names.delete(name);
      totals.marks++;
      if (element === undefined || `by${at}` in element) continue;
      expect(discards).toContain(dot);
      totals.missed++;
    }
    expect(new Set(item.l.map(({ name }) => name))).toEqual(names);
  });
  await fc.assert(property, { numRuns: runs(400) });
  expect(totals.pinned).toBeGreaterThan(0);
  expect(totals.missed).toBeLessThan(totals.marks / 200);
});
