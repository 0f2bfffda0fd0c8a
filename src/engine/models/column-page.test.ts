import { serialize } from 'node:v8';
import { expect, test, vi } from 'vitest';
import { ArraySource, DEFAULT_POLICY } from '../../../test/kit/array-source.ts';
import { definedRange } from '../../index/index.ts';
import { indexedPath, NOTHING } from '../../scan/index.ts';
import { scanColumns } from './column-page.ts';
import { ScanPage } from './scan-page.ts';

test('a column table too large for a frame between processes falls back to items', async () => {
  const items = Array.from({ length: 2_000 }, (_, n) => ({ title: `${n}`.padEnd(195, 'x') }));
  const source = new ArraySource(items, DEFAULT_POLICY);
  const index = { pathId: indexedPath(['title']).id, range: definedRange() };
  const block = await source.scanValues(index).next(items.length);
  source.scanValues = () => ({ next: vi.fn().mockResolvedValueOnce(block), close: vi.fn() });
  const tableOf = async (columnCount) => {
    const page = new ScanPage({}, { turn: async () => undefined, isLate: () => false });
    const scope = { source, access: { kind: 'everything', isExact: true }, after: -1, meter: page.meter };
    const found = await scanColumns(scope, { paths: Array(columnCount).fill(['title']) }, NOTHING, page);
    expect(found.numbers).toHaveLength(items.length);
    return page.table;
  };
  // Many columns stand in for many items, so their cost must not rule them out.
  source.estimate = () => ({ atLeast: 0, atMost: items.length });
  expect(175 * serialize(await tableOf(1)).length).toBeGreaterThan(64 << 20);
  expect((await tableOf(175))?.columns.length).toBeUndefined();
});
