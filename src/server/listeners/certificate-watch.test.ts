import { expect, test } from 'vitest';
import { createDevelopmentCertificates } from '../../runtime/index.ts';
import { watchCertificate } from './certificate-watch.ts';

const DAY_MS = 86_400_000;
const START_MS = Date.UTC(2030, 0, 1);
const issue = async (day: number) => {
  const { key, cert } = await createDevelopmentCertificates({ nowMs: START_MS + day * DAY_MS });
  return { key, cert };
};

test('a certificate warns daily of its end, survives half a renewal, and follows a whole one', async () => {
  const [old, renewed] = [await issue(0), await issue(390)];
  const served = { ...old };
  const lines = [];
  let files = old;
  let nowMs = START_MS;
  let next: (task: () => void) => void;
  const scheduled = () =>
    new Promise((resolve) => {
      next = resolve;
    });
  let task = scheduled();
  const runtime = { nowMs: () => nowMs, after: (_ms, check) => next(check) };
  const logger = { info: (line) => lines.push(line), warn: (line) => lines.push(line) };
  watchCertificate(served, { runtime, logger, name: 'it', remedy: 'renew it', load: async () => files });
  const checkOn = async (day: number) => {
    const check = await task;
    nowMs = START_MS + day * DAY_MS;
    task = scheduled();
    check();
    await task;
    return lines.splice(0).join('\n');
  };
  expect(await checkOn(360)).toBe('');
  expect(await checkOn(380)).toMatch(/^it expires on 2031-.*; renew it$/);
  expect(await checkOn(380.5)).toBe('');
  expect(await checkOn(398)).toMatch(/^it expired on/);
  files = { ...old, cert: renewed.cert };
  expect(await checkOn(398)).toBe('');
  expect(await checkOn(398)).toMatch(/^it cannot be reloaded, so the former one stays in use/);
  expect(served).toEqual(old);
  files = renewed;
  expect(await checkOn(400)).toMatch(/^it was reloaded; it is valid until 2032-[^\n]*$/);
  expect(served).toEqual(renewed);
});
