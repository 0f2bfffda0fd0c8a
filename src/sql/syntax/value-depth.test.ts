import { expect, test } from 'vitest';
import { ArraySource, NO_POLICY, rows } from '../../../test/kit/array-source.ts';

const source = new ArraySource([{ n: 1 }], NO_POLICY);
const wrapped = (text: string, times: number) => `${'['.repeat(times)}${text}${']'.repeat(times)}`;

function overEachOther(count: number, times: number): string {
  let query = 'SELECT VALUE c.n FROM c';
  for (let i = 0; i < count; i++) query = `SELECT VALUE ${wrapped('x', times)} FROM (${query}) x`;
  return query;
}

test('subqueries in FROM pass on the nested values that they build', async () => {
  expect(await rows(source, overEachOther(30, 10))).toEqual([wrapped('1', 300)]);
});

test('values nested more than 512 deep by subqueries are refused', async () => {
  await expect(rows(source, overEachOther(30, 150))).rejects.toThrow('more than 512 deep');
  const joins = Array.from({ length: 9 }, (_, i) => `JOIN (SELECT VALUE ${wrapped(`a${i}`, 150)}) a${i + 1}`);
  const joined = `SELECT VALUE a9 FROM a0 ${joins.join(' ')}`;
  await expect(rows(source, joined)).rejects.toThrow('more than 512 deep');
});
