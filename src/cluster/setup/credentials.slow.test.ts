import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { setTimeout as pause } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import { createTlsNetwork } from '../../runtime/index.ts';
import { readCredentials, renewCredentials, writeCredentials } from './credentials.ts';

test('a revocation ends old certificates, also on open connections, and outlasts a renewal', async () => {
  const folder = mkdtempSync(`${tmpdir()}/orrery-credentials-`);
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const read = async () => (await readCredentials(`${folder}/A.json`)).tls;
  const endpoints = [{ name: 'A', endpoint: 'https://localhost' }];
  await writeCredentials(folder, { clusterId: 'c', directory: 'd', key: 'k', leaseMs: 1, endpoints });
  const leaked = await read();
  await pause(1000);
  await renewCredentials(folder, []);
  const [renewed, own] = [await read(), await read()];
  const { address, close } = await createTlsNetwork(own).listen('127.0.0.1:0', (channel) =>
    channel.onFrame((frame) => channel.send(frame)),
  );
  onTestFinished(close);
  async function connect(tls) {
    const channel = await createTlsNetwork(tls).connect(address);
    onTestFinished(() => channel.close());
    let settle: (isAnswered: boolean) => void;
    channel.onFrame(() => settle(true));
    channel.onClose(() => settle(false));
    return () =>
      new Promise((resolve) => {
        settle = resolve;
        channel.send(Buffer.from('x'));
      });
  }
  const early = await connect(leaked);
  expect(await early()).toBe(true);
  await renewCredentials(folder, [], { revokes: true });
  await renewCredentials(folder, []);
  Object.assign(own, await read());
  const answers = [await early()];
  for (const tls of [leaked, renewed, own]) answers.push(await (await connect(tls))());
  expect(answers).toEqual([false, false, true, true]);
});
