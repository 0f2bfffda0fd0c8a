// Runs the client of `azblob://`, a backup and its restores against Azurite.
// Needs: `azurite-blob` 3.35.
import assert from 'node:assert/strict';
import { createHmac, randomBytes } from 'node:crypto';
import { after, test } from 'node:test';
import { CosmosClient } from '@azure/cosmos';
import { readObjectLocation } from '../../../dist/config/index.js';
import { openObjectStore } from '../../../dist/log/index.js';
import { createNodeRuntime } from '../../../dist/runtime/index.js';
import { freePort } from '../../../test/kit/ports.mjs';
import { KEY } from '../../harness/gremlin.mjs';
import * as program from '../../harness/program.mjs';
import { requireProgram } from '../../harness/requirements.mjs';

requireProgram('azurite-blob', 'npm install --global azurite@3.35.0');
after(program.cleanUp);

const key = randomBytes(32);
const port = await freePort(10);
const endpoint = `http://127.0.0.1:${port}/acme`;
const flags = ['--inMemoryPersistence', '--disableTelemetry', '--silent', '--blobHost', '127.0.0.1'];
const azurite = program.startProcess(['azurite-blob', ...flags, '--blobPort', `${port}`], {
  env: { AZURITE_ACCOUNTS: `acme:${key.toString('base64')}` },
});
await program.readyLine(azurite, (line) => line.includes('successfully'));

const fields = { sp: 'rwdlc', ss: 'b', srt: 'sco', st: '', se: '2099-01-01T00:00:00Z', sip: '', spr: '' };
const signed = ['acme', ...Object.values(fields), '2021-08-06', '', ''].join('\n');
const sig = createHmac('sha256', key).update(signed).digest('base64');
const given = Object.entries({ ...fields, sv: '2021-08-06', sig }).filter(([, value]) => value !== '');
const signature = String(new URLSearchParams(given));
assert.equal((await fetch(`${endpoint}/box?restype=container&${signature}`, { method: 'PUT' })).status, 201);

const envOf = (access) => ({ AZURE_STORAGE_CONNECTION_STRING: `BlobEndpoint=${endpoint};${access}` });
const keyOf = (bytes) => envOf(`AccountName=acme;AccountKey=${bytes.toString('base64')}`);
const ACCESS = { key: keyOf(key), signature: envOf(`SharedAccessSignature=${signature}`) };

async function open(context, url, env) {
  const store = await openObjectStore(createNodeRuntime(), readObjectLocation('--to', url, env));
  context.after(() => store.close());
  return store;
}

for (const [name, env] of Object.entries(ACCESS))
  test(`the store's contract holds with a ${name}`, async (context) => {
    const store = await open(context, `azblob://box/${name}/a=b`, env);
    const text = async (...read) => (await store.get(...read))?.bytes.toString();
    await store.put('d/1', Buffer.from('abcdef'));
    await store.put('d/empty', Buffer.alloc(0));
    await store.copy(store.addressOf('d/1'), 'd/2');
    await assert.rejects(store.copy(store.addressOf('none'), 'd/3'), /answered a copy/);
    assert.equal(await text('d/2', { start: 1, stop: 3 }), 'bc');
    assert.equal(await text('d/2', { start: 4, stop: 9 }), 'ef');
    for (const _ of [1, 2]) await store.remove('d/1');
    assert.equal(await text('d/1'), undefined);
    const first = await store.replace('m', Buffer.from('1'), undefined);
    assert.equal((await store.get('m')).etag, first);
    assert.equal(await store.replace('m', Buffer.from('2'), undefined), undefined);
    assert.ok(await store.replace('m', Buffer.from('3'), first));
    assert.equal(await store.replace('m', Buffer.from('4'), first), undefined);
    assert.equal(await text('m'), '3');
    const listed = [];
    for await (const one of store.list('d/')) listed.push([one.key, Date.now() - one.modifiedMs < 60_000]);
    assert.deepEqual(Object.fromEntries(listed), { 'd/2': true, 'd/empty': true });
  });

test('a wrong key and a missing container are explained', async (context) => {
  const get = async (url, env) => (await open(context, url, env)).get('a');
  await assert.rejects(get('azblob://box', keyOf(randomBytes(32))), /403 \w+; check AZURE_STORAGE/);
  await assert.rejects(get('azblob://none', ACCESS.key), /create the container/);
});

test('a backup in a container restores an account, and a container into the running one', async () => {
  const ready = await program.startServer({ data: await program.makeDataFolder() }).ready;
  const client = new CosmosClient({ endpoint: ready.endpoint, key: KEY });
  const { database } = await client.databases.create({ id: 'd' });
  const { container } = await database.containers.create({ id: 'c', partitionKey: '/id' });
  const [place, server] = ['azblob://box/backup', `--management=${ready.management}`];
  async function run(...argv) {
    const { code, stderr } = await program.runCommand(argv, ACCESS.key);
    assert.equal(code, 0, stderr);
  }
  for (const id of ['a', 'b']) {
    await container.items.create({ id });
    await run('backup', `--to=${place}`, server);
  }
  await run('restore', `--from=${place}`, `--data=${await program.makeDataFolder()}`);
  await run('restore', 'd/c', '--as=copy', `--from=${place}`, server);
  assert.equal((await database.container('copy').items.readAll().fetchAll()).resources.length, 2);
  client.dispose();
});
