import { expect, test } from 'vitest';
import { DatabaseError } from '../../errors/index.ts';
import { createNodeRuntime } from '../../runtime/index.ts';
import { hedgedRequest } from './hedged-request.ts';

const runtime = createNodeRuntime();

/** Sends a hedged request to these regions. Returns the outcome, and how many were asked. */
async function ask(...regions: readonly (() => Promise<string>)[]) {
  let count = 0;
  const asks = regions.map((region) => () => {
    count += 1;
    return region();
  });
  const outcome = await hedgedRequest(runtime, asks, ['ServiceUnavailable']).catch((error) => error.code);
  return [outcome, count];
}

const silent = () => new Promise<string>(() => undefined);
const absent = () => Promise.reject(new DatabaseError('ServiceUnavailable', 'nobody there'));
const refusing = () => Promise.reject(new DatabaseError('NotFound', 'no such item'));
const answering = () => Promise.resolve('answer');

test('the next region is asked only when one is unavailable or silent', async () => {
  expect(await ask(answering, answering)).toEqual(['answer', 1]);
  expect(await ask(absent, answering, answering)).toEqual(['answer', 2]);
  expect(await ask(silent, silent, answering, answering)).toEqual(['answer', 3]);
});

test('an error such as NotFound counts as an answer', async () => {
  expect(await ask(refusing, answering)).toEqual(['NotFound', 1]);
  expect(await ask(silent, refusing)).toEqual(['NotFound', 2]);
});

test('the result is undefined when all regions are unavailable, or there are none', async () => {
  const late = () => new Promise((resolve) => setTimeout(resolve, 600)).then(absent);
  expect(await ask(late, late, absent)).toEqual([undefined, 3]);
  expect(await ask()).toEqual([undefined, 0]);
});
