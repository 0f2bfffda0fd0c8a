import { expect, test } from 'vitest';
import { compareText } from './filter.ts';
import { queryPage } from './query.ts';

test('a page of a query with a long filter yields every few entities', async () => {
  const rows = Array.from({ length: 200 }, (_, n) =>
    Buffer.from(JSON.stringify({ id: `${n}`, $pk: 'p', $id: `${n}` })),
  );
  const engine = { items: { scan: async () => ({ rows, isOrdered: true, charge: 0, examinedCount: 0 }) } };
  const stretches = [0];
  const soon = (task) => {
    stretches.push(0);
    setImmediate(task);
  };
  const render = () => `${stretches[stretches.length - 1]++}`;
  const condition = { kind: 'and', terms: Array(500).fill(compareText('PartitionKey', 'ne', 'q')) };
  const page = await queryPage(
    { engine, runtime: { soon, monotonicMs: () => 0 } },
    { table: 'things', condition, top: 1000, render },
  );
  expect(page.rows).toHaveLength(200);
  expect(Math.max(...stretches)).toBeLessThanOrEqual(50);
});
