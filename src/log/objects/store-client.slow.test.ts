import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { expect, onTestFinished, test, vi } from 'vitest';
import { S3Mock } from '../../../test/kit/s3-mock.ts';
import { objectVariablesOf, readObjectLocation } from '../../config/index.ts';
import { createNodeDisk, createNodeRuntime, HttpClient } from '../../runtime/index.ts';
import { ObjectStorage } from './object-storage.ts';
import { openObjectStore } from './open-store.ts';

/** Its clock jumps over each wait. */
async function open(mock: S3Mock, env = {}, options = {}) {
  const clock = { ms: 0 };
  const after = (delayMs, task) => {
    clock.ms += delayMs;
    setImmediate(task);
  };
  const runtime = { ...createNodeRuntime(), monotonicMs: () => clock.ms, after };
  const location = readObjectLocation('--to', 's3://bucket', { ...mock.env, ...env });
  expect(readObjectLocation('--to', 's3://bucket', objectVariablesOf(location))).toEqual(location);
  const store = await openObjectStore(runtime, location, { disk: createNodeDisk(), ...options });
  onTestFinished(() => store.close());
  return { store, clock };
}

test('a patient client outwaits minutes of refusals, and then gives up', async () => {
  const mock = await S3Mock.start();
  const { store, clock } = await open(mock, {}, { patienceMs: 300_000 });
  mock.mishap = () => (clock.ms < 200_000 ? 'refuse' : undefined);
  expect(await store.get('a')).toBeUndefined();
  mock.mishap = () => 'drop';
  await expect(store.get('a')).rejects.toThrow('is not reached');
  expect(clock.ms).toBeGreaterThan(500_000);
});

test('a request that the store has timed out is sent again', async () => {
  const mock = await S3Mock.start();
  const { store } = await open(mock);
  const mishaps = ['time out', 'idle'];
  mock.mishap = () => mishaps.shift();
  await store.put('a', Buffer.from('x'));
  expect(mock.requests).toHaveLength(3);
});

test('writes succeed where a key takes one a second', async () => {
  const mock = await S3Mock.start();
  const { store, clock } = await open(mock);
  let freeMs = 0;
  mock.mishap = () => {
    if (clock.ms < freeMs) return 'throttle';
    freeMs = clock.ms + 1000;
  };
  for (let count = 0; count < 10; count++) await store.put('manifest', Buffer.from('x'));
  expect(mock.requests).toHaveLength(19);
});

test('each node probes a key of its own', async () => {
  const mock = await S3Mock.start();
  for (const node of ['a:1', 'b:1']) {
    const storage = new ObjectStorage({ runtime: createNodeRuntime(), ...(await open(mock)), node });
    onTestFinished(() => storage.close());
  }
  await vi.waitFor(() => expect(mock.keys()).toEqual(['probe-a_1', 'probe-b_1']));
});

test('a session token is signed, and a credentials file is read again', async () => {
  const mock = await S3Mock.start();
  mock.sessionToken = 'one';
  await (await open(mock, { AWS_SESSION_TOKEN: 'one' })).store.get('a');
  const folder = mkdtempSync(`${tmpdir()}/orrery-keys-`);
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const env = { AWS_ACCESS_KEY_ID: '', AWS_SHARED_CREDENTIALS_FILE: `${folder}/keys`, AWS_PROFILE: 'p' };
  const { store } = await open(mock, env);
  await expect(store.get('a')).rejects.toThrow('has no keys in [p]');
  const { accessKeyId, secretAccessKey } = mock.location('');
  const keys = `aws_access_key_id = ${accessKeyId}\r\naws_secret_access_key=${secretAccessKey}`;
  for (const token of ['two', 'three']) {
    writeFileSync(
      `${folder}/keys`,
      `[default]\naws_session_token=no\n[p]\n${keys}\naws_session_token=${token}\n`,
    );
    await expect(store.get('a')).rejects.toThrow('400 ExpiredToken; renew');
    mock.sessionToken = token;
    await store.get('a');
  }
});

test("a server's Keep-Alive hint does not shorten the next request's timeout", async () => {
  const delays = [0, 1200];
  const server = createServer({ keepAliveTimeout: 2000 }, (_, response) => {
    setTimeout(() => response.end(), delays.shift());
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close().closeAllConnections());
  const client = new HttpClient(`http://127.0.0.1:${server.address().port}`, {
    silenceMs: 20_000,
    timeoutMs: 20_000,
  });
  for (const _ of [1, 2]) {
    expect((await client.request({ method: 'GET', target: '/', headers: {} })).status).toBe(200);
    await new Promise(setImmediate);
  }
});

test('a connection string of Azure gives an endpoint, with a key or a signature', () => {
  const read = (text) =>
    readObjectLocation('--to', 'azblob://box/a', { AZURE_STORAGE_CONNECTION_STRING: text });
  const place = { bucket: 'box', prefix: 'a', endpoint: 'https://acme.blob.example' };
  const [keyed, signed] = [
    read('DefaultEndpointsProtocol=https;AccountName=acme;AccountKey=a2V5cw==;EndpointSuffix=example'),
    read('BlobEndpoint=https://acme.blob.example/;SharedAccessSignature=sv=1&sig=a%3D'),
  ];
  expect(keyed).toEqual({ ...place, account: 'acme', accountKey: 'a2V5cw==' });
  expect(signed).toEqual({ ...place, sharedAccessSignature: 'sv=1&sig=a%3D' });
  for (const one of [keyed, signed])
    expect(read(objectVariablesOf(one).AZURE_STORAGE_CONNECTION_STRING)).toEqual(one);
  for (const text of ['', 'AccountKey=hidden', 'SharedAccessSignature=hidden'])
    expect(read(text)).toEqual([expect.not.stringContaining('hidden')]);
  expect(read('UseDevelopmentStorage=true')).toMatchObject({ account: 'devstoreaccount1' });
});
