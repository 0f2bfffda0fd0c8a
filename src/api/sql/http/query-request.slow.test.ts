import { expect, test } from 'vitest';
import type { Json } from '../../../base/index.ts';
import type { HttpRequest } from '../../../runtime/index.ts';
import { longQuerySpecOf, querySpecOf } from './query-request.ts';

function requestOf(body: string): HttpRequest {
  const headers = { 'content-type': 'application/query+json' };
  return { method: 'POST', target: '/dbs/d/colls/c/docs', headers, body: Buffer.from(body), secure: false };
}

/** Time goes on by a millisecond whenever somebody looks. */
class CountingRuntime {
  turns = 0;
  #ms = 0;

  monotonicMs(): number {
    return this.#ms++;
  }

  soon(task: () => void): void {
    this.turns++;
    setImmediate(task);
  }
}

const specText = (value: Json) =>
  JSON.stringify({
    query: 'SELECT * FROM c WHERE ARRAY_CONTAINS(@l, c.a)',
    parameters: [{ name: '@l', value }],
  });
const LIST = Array.from({ length: 200_000 }, (_, i) => i);

test('a query with large parameters is read while others have their turn', async () => {
  const runtime = new CountingRuntime();
  const request = requestOf(specText(LIST));
  expect(await longQuerySpecOf(request, runtime)).toEqual(querySpecOf(request));
  expect(runtime.turns).toBeGreaterThan(10);
});

test('a short one is read at once', () => {
  expect(longQuerySpecOf(requestOf(specText([1, 2])), new CountingRuntime())).toBeUndefined();
});

test.each([
  ['no JSON', specText(LIST).slice(0, -1), /not well-formed JSON/],
  ['no query', JSON.stringify(LIST), /must be an object with a 'query' text/],
])('a long body that is refused: %s', async (_, body, refusal) => {
  const request = requestOf(body);
  await expect(longQuerySpecOf(request, new CountingRuntime())).rejects.toThrow(refusal);
  expect(() => querySpecOf(request)).toThrow(refusal);
});

test('a parameter without a value is not given, and one that is null is', () => {
  const parameters = [
    { name: '@none', value: undefined },
    { name: '@null', value: null },
  ];
  const body = JSON.stringify({ query: 'SELECT 1', parameters });
  expect(querySpecOf(requestOf(body)).parameters).toEqual([{ name: '@null', value: null }]);
});

test('a long text that is not ASCII is decoded piece by piece', async () => {
  const request = requestOf(specText(`\ufeffa${'漢é😀'.repeat(100_000)}`));
  const runtime = new CountingRuntime();
  expect(await longQuerySpecOf(request, runtime)).toEqual(querySpecOf(request));
  expect(runtime.turns).toBeGreaterThan(2);
});
