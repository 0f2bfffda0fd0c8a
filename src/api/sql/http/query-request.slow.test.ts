import { expect, test } from 'vitest';
import type { Json } from '../../../base/index.ts';
import type { HttpRequest } from '../../../runtime/index.ts';
import { longQuerySpecOf, querySpecOf } from './query-request.ts';

function requestOf(body: string): HttpRequest {
  const headers = { 'content-type': 'application/query+json' };
  return { method: 'POST', target: '/dbs/d/colls/c/docs', headers, body: Buffer.from(body), secure: false };
}

/** A runtime whose clock advances one millisecond on each reading. */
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

test('parsing a query with large parameters yields to other work', async () => {
  const runtime = new CountingRuntime();
  const request = requestOf(specText(LIST));
  expect(await longQuerySpecOf(request, runtime)).toEqual(querySpecOf(request));
  expect(runtime.turns).toBeGreaterThan(10);
});

test('a short query is parsed synchronously', () => {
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

test('a parameter without a value is omitted, and a null one is kept', () => {
  const parameters = [
    { name: '@none', value: undefined },
    { name: '@null', value: null },
  ];
  const body = JSON.stringify({ query: 'SELECT 1', parameters });
  expect(querySpecOf(requestOf(body)).parameters).toEqual([{ name: '@null', value: null }]);
});

test('a long text that is not ASCII is decoded in steps', async () => {
  const request = requestOf(specText(`\ufeffa${'漢é😀'.repeat(100_000)}`));
  const runtime = new CountingRuntime();
  expect(await longQuerySpecOf(request, runtime)).toEqual(querySpecOf(request));
  expect(runtime.turns).toBeGreaterThan(2);
});
