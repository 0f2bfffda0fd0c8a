import { expect, test } from 'vitest';
import { beginEnvironment } from '../../../src/sql/eval/environment.ts';
import { ArraySource, NO_POLICY, values } from '../../kit/array-source.ts';

/** The rows, and the number of random draws. The draws are 0.1, 0.9, 0.1 and so on. */
async function run(query: string, items = [{ id: '1' }]) {
  let draws = 0;
  const environment = beginEnvironment({ nowMs: () => 0, random: () => (draws++ % 2 === 0 ? 0.1 : 0.9) });
  const rows = await values(new ArraySource(items, NO_POLICY), query, { environment });
  return { rows, draws };
}

test('the operand of BETWEEN is evaluated once, however deeply BETWEEN is nested', async () => {
  expect((await run('SELECT VALUE RAND() BETWEEN 0 AND 0.5 FROM c')).rows).toEqual([true]);
  const nested = `${'('.repeat(10)}RAND() < 2${' BETWEEN false AND true)'.repeat(10)}`;
  expect(await run(`SELECT VALUE ${nested} FROM c`)).toEqual({ rows: [true], draws: 1 });
});

test('ToString evaluates an undefined integer function only once', async () => {
  const nested = `${'ToString(IntAdd('.repeat(10)}RAND()${', 1))'.repeat(10)}`;
  expect(await run(`SELECT VALUE ${nested} FROM c`)).toEqual({ rows: [], draws: 1 });
});

test('DISTINCT returns the same random value that it compared', async () => {
  const items = ['1', '2', '3'].map((id) => ({ id }));
  expect(await run('SELECT DISTINCT VALUE RAND() FROM c', items)).toEqual({ rows: [0.1, 0.9], draws: 3 });
});
