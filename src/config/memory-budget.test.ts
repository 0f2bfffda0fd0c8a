import { expect, test } from 'vitest';
import { memoryCap } from '../base/index.ts';
import { chooseMemoryBudget } from './memory-budget.ts';

const MIB = 2 ** 20;

function choose(settings, layout = {}) {
  const warnings = [];
  const budget = chooseMemoryBudget(settings, { regions: 3, ...layout }, (line) => warnings.push(line));
  return { warnings, mib: (use, isUnderPressure) => memoryCap(use, { budget, isUnderPressure }) / MIB };
}

test('a budget that is too small is refused if it is explicit, and warns if it is derived', () => {
  expect(() => choose({ memoryBytes: 200 * MIB })).toThrow('--memory of 200MB is too small for 3 regions');
  expect(() => choose({ memoryBytes: 512 * MIB }, { hasChildren: true })).toThrow('4 processes');
  const { warnings, mib } = choose({}, { containerBytes: 100 * MIB });
  expect(warnings).toEqual([expect.stringContaining("the container's memory limit of 100MB")]);
  expect(mib('dirtyItems')).toBeGreaterThan(1);
});

test("a container's limit only lowers the caps, and --memory also raises the caches", () => {
  expect(choose({}).mib('itemCache')).toBe(512);
  expect(choose({}, { containerBytes: 512 * MIB }).mib('itemCache')).toBeLessThan(100);
  expect(choose({}, { containerBytes: 16_384 * MIB }).mib('itemCache')).toBe(512);
  expect(choose({ memoryBytes: 16_384 * MIB }).mib('itemCache')).toBeGreaterThan(2_000);
});

test('pressure shrinks only the caps that refuse nothing', () => {
  const { mib } = choose({ memoryBytes: 512 * MIB });
  expect(mib('stage', true)).toBeLessThan(mib('stage') / 2);
  expect(mib('transactions', true)).toBe(mib('transactions'));
});

test('under a small budget, the caches leave room for buffers in transit and garbage', () => {
  const { mib } = choose({ memoryBytes: 512 * MIB });
  const ofProcess = ['itemCache', 'dirtyItems', 'storeCache', 'spareBuffers'].map((use) => mib(use));
  const ofRegions = ['logTail', 'logOffsets', 'sendWindow', 'sharedChunks'].map((use) => 3 * mib(use));
  expect([...ofProcess, ...ofRegions].reduce((sum, cap) => sum + cap)).toBeLessThan(512 / 6);
  expect(mib('transactions')).toBeGreaterThan(48);
});
