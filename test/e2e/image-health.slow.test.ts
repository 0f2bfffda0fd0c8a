import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { promisify } from 'node:util';
import { expect, onTestFinished, test } from 'vitest';
import { manage, ServerProcess } from './kit/server-process.ts';

const read = (name: string) => readFileSync(new URL(`../../${name}`, import.meta.url), 'utf8');

test("the image's health check passes while a fault test has killed regions, and fails without a server", async () => {
  expect(read('compose.yaml'), "Compose inherits the image's check").not.toContain('healthcheck');
  const [, ...args] = JSON.parse(/HEALTHCHECK[^[]+(.*)/.exec(read('Dockerfile'))[1]);
  const { server, ready } = await ServerProcess.start('--ephemeral', '--regions=A,B', '--allow-faults');
  onTestFinished(() => void server.signal('SIGKILL'));
  const env = { ORRERY_PORT: new URL(ready.endpoint).port };
  const check = () =>
    promisify(execFile)(process.execPath, args, { env }).then(
      () => 0,
      ({ code }) => code,
    );
  expect(await check()).toBe(0);
  for (const region of ['B', 'A']) {
    expect((await manage(ready, 'POST', '/faults/kill', { region })).status).toBeLessThan(300);
    expect((await manage(ready, 'GET', '/readyz')).status).toBe(503);
    expect(await check()).toBe(0);
  }
  await server.stop();
  expect(await check()).toBe(1);
}, 120_000);
