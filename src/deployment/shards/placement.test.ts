import { expect, test } from 'vitest';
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
