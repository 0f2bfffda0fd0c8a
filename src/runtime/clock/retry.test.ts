import { expect, test } from 'vitest';
import { retry } from './retry.ts';

test('each attempt begins after the wait for the previous failure', async () => {
  const events = [];
  const attempt = async () => (events.push('attempt') < 5 ? Promise.reject('busy') : 'done');
  const backOff = (error) => Promise.resolve().then(() => void events.push(error));
  expect(await retry(attempt, backOff)).toBe('done');
  expect(events).toEqual(['attempt', 'busy', 'attempt', 'busy', 'attempt']);
});

test('the back-off gives up with the failure, or with its own error', async () => {
  const attempt = () => Promise.reject('busy');
  await expect(retry(attempt, () => undefined)).rejects.toBe('busy');
  await expect(retry(attempt, () => Promise.reject('late'))).rejects.toBe('late');
});
