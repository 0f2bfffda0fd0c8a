import { expect, test, vi } from 'vitest';
import { placeShards } from './placement.ts';

const nodesOf = (length) => Array.from({ length }, (_, index) => `node-${index}:8071`);

test.each([1, 2, 3, 4, 5, 7, 16])('%i nodes share leaders and standbys evenly, in any order', (size) => {
  const nodes = nodesOf(size);
  const spread = (placed) => {
    const loads = nodes.map((node) => placed.filter((one) => one === node).length);
    return Math.max(...loads) - Math.min(...loads);
  };
  for (let count = 2; count <= 64; count++) {
    const { holders } = placeShards(nodes, count);
    expect(holders.map((held) => new Set(held).size)).toEqual(Array(count).fill(Math.min(2, size)));
    expect(spread(holders.map(([leader]) => leader))).toBeLessThanOrEqual(1);
    expect(spread(holders.flat())).toBeLessThanOrEqual(1);
  }
  expect(placeShards(nodes.toReversed(), 8)).toEqual(placeShards(nodes, 8));
});

test.each([3, 5, 8, 16])('joining as node %i copies at most twice the minimum', (size) => {
  const [before, after] = [size - 1, size].map((length) => placeShards(nodesOf(length), 64).holders);
  const copied = after.flatMap((held, shard) => held.filter((node) => !before[shard].includes(node)));
  expect(copied.length).toBeLessThanOrEqual((2 * 128) / size);
});

test('the placement stays the one that the nodes of earlier releases compute', () => {
  const holders = placeShards(nodesOf(5), 12).holders.map((held) => held.map((node) => node[5]).join(''));
  expect(holders.join(' ')).toBe('12 03 10 23 41 30 40 21 42 01 32 34');
});

test('placing 1,024 shards on 256 nodes searches a few holders for each shard', () => {
  const includes = vi.spyOn(Array.prototype, 'includes');
  const { holders } = placeShards(nodesOf(256), 1_024);
  const searches = includes.mock.calls.length;
  includes.mockRestore();
  expect(searches).toBeLessThan(4 * 1_024);
  const loads = new Map();
  for (const node of holders.flat()) loads.set(node, (loads.get(node) ?? 0) + 1);
  expect([loads.size, ...new Set(loads.values())]).toEqual([256, 8]);
});

test('a node gets no shard that it may not hold, and every shard gets the holders that are left', () => {
  const nodes = nodesOf(4);
  const { holders } = placeShards(nodes, 16, (node, shard) => shard < 4 || nodes.indexOf(node) < 2);
  expect(holders.slice(4).map((held) => held.toSorted())).toEqual(Array(12).fill(nodes.slice(0, 2)));
  expect(holders.map((held) => new Set(held).size)).toEqual(Array(16).fill(2));
  expect(placeShards(nodes, 2, (node) => node === nodes[3]).holders).toEqual([[nodes[3]], [nodes[3]]]);
});

test('new shards displace no leader, and the loads stay even', () => {
  const nodes = ['a:1', 'b:1', 'c:1', 'd:1'];
  for (const [before, after] of [
    [1, 2],
    [2, 3],
    [5, 7],
    [8, 21],
  ]) {
    const leaders = placeShards(nodes, before).holders.map(([leader]) => (before === 1 ? 'd:1' : leader));
    const keepers = Object.fromEntries(
      nodes.map((node) => [node, leaders.flatMap((leader, shard) => (leader === node ? shard : []))]),
    );
    const { holders } = placeShards(nodes, after, undefined, keepers);
    expect(holders.slice(0, before).map(([leader]) => leader)).toEqual(leaders);
    expect(holders.map((held) => new Set(held).size)).toEqual(Array(after).fill(2));
    const loads = nodes.map((node) => holders.filter(([leader]) => leader === node).length);
    expect(Math.max(...loads) - Math.min(...loads)).toBeLessThanOrEqual(1);
  }
});

test.each(['ab', 'aab', 'aaab', 'aabb', 'abc', 'aabbcc', 'aaaaabc'])(
  'in the zones %s, each standby is in another zone than its leader',
  (letters) => {
    const nodes = nodesOf(letters.length);
    const zones = new Map(nodes.map((node, index) => [node, letters[index]]));
    for (let count = 2; count <= 64; count++) {
      const { holders } = placeShards(nodes, count, undefined, {}, zones);
      expect(holders.map((held) => new Set(held.map((node) => zones.get(node))).size)).toEqual(
        Array(count).fill(2),
      );
      expect(holders.map(([leader]) => leader)).toEqual(
        placeShards(nodes, count).holders.map(([leader]) => leader),
      );
    }
  },
);
