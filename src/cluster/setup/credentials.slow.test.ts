import { X509Certificate } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { setTimeout as pause } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import { createTlsNetwork } from '../../runtime/index.ts';
import { readCredentials, renewCredentials, writeCredentials } from './credentials.ts';

test('a revocation ends old certificates, also on open connections that have not shown a new one, and outlasts a renewal', async () => {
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
        channel.send(Buffer.alloc(0));
      });
  }
  const [member, impostor] = [{ ...leaked }, { ...leaked }];
  const [early, reloaded, pretending] = await Promise.all([leaked, member, impostor].map(connect));
  expect(await early()).toBe(true);
  Object.assign(member, renewed);
  // It shows the new certificate without having its key.
  impostor.cert = renewed.cert;
  await pause(500);
  await renewCredentials(folder, [], { revokes: true });
  await renewCredentials(folder, []);
  Object.assign(own, await read());
  expect([await reloaded(), await pretending()]).toEqual([true, false]);
  const answers = [await early()];
  for (const tls of [leaked, renewed, own]) answers.push(await (await connect(tls))());
  expect(answers).toEqual([false, false, true, true]);
});

test("a region's certificate has the names of all regions, for which it may stand in", async () => {
  const folder = mkdtempSync(`${tmpdir()}/orrery-credentials-`);
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const endpoints = ['a', 'b'].map((name) => ({ name, endpoint: `https://${name}.example.com` }));
  await writeCredentials(folder, { clusterId: 'c', directory: 'd', key: 'k', leaseMs: 1, endpoints });
  await renewCredentials(folder, [{ name: 'c', endpoint: 'https://c.example.com' }]);
  const certificate = new X509Certificate((await readCredentials(`${folder}/a.json`)).tls.cert);
  const names = ['a', 'b', 'c', 'd'].filter((name) => certificate.checkHost(`${name}.example.com`));
  expect(names).toEqual(['a', 'b', 'c']);
});
