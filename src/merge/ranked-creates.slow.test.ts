import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { referenceVisible, withoutSystem } from '../../test/kit/item-reference.ts';
import { runs } from '../../test/kit/properties.ts';
import { ReplayWorld } from '../../test/kit/replay-world.ts';
import { isCollectible, visibleIncarnation } from './index.ts';

const [set, add, incr, remove] = ['set', 'add', 'incr', 'remove'].map((op) => (path, value?) => ({
  op,
  path,
  value,
}));

function rankedWorld() {
  const world = new ReplayWorld(3);
  for (const region of world.regions) region.isOld = true;
  return [world, ...world.regions];
}

test.each([
  [[incr('/n', 1), add('/l/-', 1), set('/new', 1)], { n: 111, l: ['a', 1], new: 1 }, []],
  [[set('/rank', 2), set('/n', 0)], {}, ['path 2:2']],
  [[set('/rank', 9), set('/by', 'patch')], { rank: 9, by: 'patch' }, []],
])('the patch %j of a create that lost applies to the winner, by rank', (patch, changes, losses) => {
  const [world, a, b] = rankedWorld();
  a.put({ rank: 5, by: 'a', n: 100, l: ['a'] });
  a.patch([incr('/n', 10)]);
  const { item, visible } = a;
  b.put({ rank: 1, by: 'b', n: 7, l: ['b'] });
  b.patch(patch);
  world.heal();
  for (const region of world.regions) {
    expect([region.item, region.visible.incarnation]).toEqual([{ ...item, ...changes }, visible.incarnation]);
    expect(region.discards.sort()).toEqual(['fullWrite 2:1', ...losses]);
  }
});

test('a create that beats one without patches keeps its bytes', () => {
  const [world, a, b] = rankedWorld();
  a.put({ rank: 5 });
  const { text } = a;
  b.put({ rank: 1 });
  world.heal();
  expect([a.text, b.text]).toEqual([text, text]);
});

test('a create that has expired does not beat a concurrent one', () => {
  const [world, a, b] = rankedWorld();
  a.put({ rank: 5 });
  a.end({ isExpiry: true });
  b.put({ rank: 1 });
  world.heal();
  expect([a.item, b.item]).toEqual([{ rank: 1 }, { rank: 1 }]);
});

test('an append to an inner array is counted as lost if the winner may have moved that array', () => {
  const [world, a, b] = rankedWorld();
  a.put({ l: [[1], [2]] });
  world.heal();
  a.patch([add('/l/0/-', 10)]);
  b.patch([remove('/l/0')]);
  b.patch([add('/l/0/-', 20)]);
  world.heal();
  for (const region of world.regions)
    expect([region.item.l, region.discards]).toEqual([[[2, 20]], ['path 1:2']]);
});

/** Each turn is a region that pulls, may collect, and then writes. All regions begin without the item. */
async function checkTurns(choice, write, verify) {
  const turn = fc.tuple(fc.nat(2), fc.nat(2), fc.constantFrom(0, 1, 2, 99, 99), fc.boolean(), choice);
  const property = fc.property(fc.array(turn, { minLength: 3, maxLength: 24, size: 'max' }), (turns) => {
    const [world, ...regions] = rankedWorld();
    const written = turns.map(([at, from, count, collects, chosen], mark) => {
      const region = regions[at];
      region.pull(regions[from], count);
      if (collects) region.collect();
      expect(region.text).toBe(region.uncollectedText());
      expect(visibleIncarnation(region.state)).toBe(region.visible?.incarnation);
      return write(region, chosen, mark);
    });
    world.heal();
    const text = regions[0].uncollectedText();
    for (const region of regions) expect([region.text, isCollectible(region.state)]).toEqual([text, false]);
    verify(regions[0], written);
  });
  await fc.assert(property, { numRuns: runs(1000) });
}

test('every append stays in the array that its writer saw, at any depth', async () => {
  const nodesOf = (node, path = '') => [
    { ...node, path },
    ...node.l.flatMap((child, at) => nodesOf(child, `${path}/l/${at}`)),
  ];
  const append = (region, [place, rank], name) => {
    if (!region.item) region.put({ name: 'root', rank, l: [{ name: 'first', l: [] }] });
    const nodes = nodesOf(region.item);
    const parent = nodes[place % nodes.length];
    region.patch([add(`${parent.path}/l/-`, { name, l: [] }), set('/rank', rank)]);
    return `${parent.name} ${name}`;
  };
  await checkTurns(fc.tuple(fc.nat(30), fc.nat(3)), append, ({ item }, written) => {
    const edges = nodesOf(item).flatMap(({ name, l }) => l.map((child) => `${name} ${child.name}`));
    expect(edges.sort()).toEqual(['root first', ...written].sort());
  });
});

test('creates, patches, replaces and deletes end as the specification says', async () => {
  const verify = ({ item, log }) => {
    const expected = referenceVisible(log.flat());
    expect(item).toEqual(expected && (expected.merged?.item ?? withoutSystem(expected.put)));
  };
  const write = (region, [kind, rank], mark) => {
    verify(region);
    const operations = [
      ...['/n', '/o/n', '/new'].flatMap((path) => [
        incr(path, 1),
        incr(path, 2),
        set(path, mark),
        remove(path),
      ]),
      ...['/l', '/o/l'].flatMap((path) => [add(`${path}/-`, mark), add(`${path}/-`, -1), set(path, [mark])]),
      set('/o', { n: mark, l: [] }),
    ];
    if (!region.item || kind === 10) region.put({ rank, n: mark, l: [mark], o: { n: 0, l: [mark] } });
    else if (kind >= 11 && kind <= 14) region.end({ isExpiry: kind > 11 });
    else region.patch([operations[kind % operations.length], set('/rank', rank)]);
  };
  await checkTurns(fc.tuple(fc.nat(37), fc.nat(3)), write, verify);
});
