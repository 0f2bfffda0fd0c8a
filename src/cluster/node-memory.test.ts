import { expect, test } from 'vitest';
import { NodeMemory } from './node-memory.ts';

test.each([1, 2, 8, 64])('%i shards together stay within one budget of 544 MiB', (shards) => {
  const memory = new NodeMemory();
  memory.hold({}, shards);
  const { cacheBytes } = memory.store;
  const each = memory.dirtyBytesMax() + cacheBytes + memory.standbyCacheBytes;
  expect(shards * (each + memory.recentBytesMax())).toBeLessThanOrEqual(544 << 20);
  expect(shards * memory.dirtyBytesMax()).toBe(96 << 20);
});

test('the shares follow the shards of all accounts', () => {
  const [memory, main, tenant] = [new NodeMemory(), {}, {}];
  memory.hold(main, 2);
  memory.hold(tenant, 2);
  memory.hold(tenant, 4);
  expect(memory.dirtyBytesMax()).toBe(16 << 20);
  memory.hold(tenant, 0);
  expect(memory.dirtyBytesMax()).toBe(48 << 20);
});
