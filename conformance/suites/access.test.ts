import type { Database } from '@azure/cosmos';
import { beforeAll, expect, test } from 'vitest';
import { connect, freshName, KEY, refusal, SDKS } from '../harness/sdks.ts';
import { TestedServer } from '../harness/tested-server.ts';
import { QUERY_HEADERS, sendTo } from '../harness/wire.ts';

const server = TestedServer.shared('--regions', 'West US');
const [{ sdk }] = SDKS;
const C = '/dbs/d/colls/c';
const key = (value) => ({ 'x-ms-documentdb-partitionkey': JSON.stringify([value]) });
let database: Database;

beforeAll(async () => {
  ({ database } = await connect(sdk, { endpoint: server.endpoint }).databases.create({ id: 'd' }));
  for (const id of ['c', 'c2']) await database.containers.create({ id, partitionKey: '/pk' });
  for (const [id, pk] of ['xa', 'ya', 'zb']) await database.container('c').items.create({ id, pk });
});

/** A new user with one permission, and a way to send requests with its token. */
async function grant(definition, options = {}) {
  const { user } = await database.users.create({ id: freshName('u') });
  const body = { id: 'p', permissionMode: 'all', resource: C, ...definition };
  const token = (await user.permissions.create(body, options)).resource._token;
  const status = async (line, content?, headers = {}) =>
    (await sendTo(server.endpoint, line, content, { authorization: token, ...headers })).status;
  return { user, body, token, status };
}

test('users and permissions are created, renamed, listed and deleted', async () => {
  const { user, body } = await grant({});
  expect(await refusal(user.permissions.create({ ...body, id: 'same' }))).toMatchObject({ code: 409 });
  expect(await refusal(user.permissions.create({ ...body, resource: 'c' }))).toMatchObject({ code: 400 });
  await user.replace({ id: 'renamed' });
  expect((await database.users.upsert({ id: 'renamed' })).statusCode).toBe(200);
  const renamed = database.user('renamed');
  expect((await renamed.permissions.readAll().fetchAll()).resources).toMatchObject([body]);
  await renamed.delete();
  expect(await refusal(renamed.permission('p').read())).toMatchObject({ code: 404 });
});

test('a read token reads its container and nothing else', async () => {
  const { token, status } = await grant({ permissionMode: 'Read' });
  const client = new sdk.CosmosClient({ endpoint: server.endpoint, resourceTokens: { c: token } });
  const container = client.database('d').container('c');
  expect((await container.items.query('SELECT VALUE COUNT(1) FROM c').fetchAll()).resources).toEqual([3]);
  expect(await refusal(container.item('x', 'a').delete())).toMatchObject({ code: 403 });
  client.dispose();
  for (const path of ['/dbs', '/dbs/d', '/dbs/d/users', '/offers', `${C}2/docs`, `${C}-absent`])
    expect(await status(`GET ${path}`), path).toBe(403);
  expect(await status('POST /_statements/mongo', {})).toBe(403);
  expect(await status('GET /', undefined, { authorization: token.slice(0, -4) })).toBe(401);
});

test('a token for a partition key reaches no other key', async () => {
  const { status } = await grant({ resourcePartitionKey: ['a'] });
  const query = { query: 'SELECT * FROM c' };
  expect(await status(`POST ${C}/docs`, query, { ...QUERY_HEADERS, ...key('a') })).toBe(200);
  expect(await status(`POST ${C}/docs`, query, QUERY_HEADERS)).toBe(403);
  expect(await status(`GET ${C}/docs/z`, undefined, key('b'))).toBe(403);
  for (const line of [`DELETE ${C}`, `GET ${C}/conflicts`, `POST ${C}/sprocs`])
    expect(await status(line, undefined, key('a')), line).toBe(403);
  const bulk = [{ operationType: 'Read', id: 'z', partitionKey: '["b"]' }];
  expect(await status(`POST ${C}/docs`, bulk, { 'x-ms-cosmos-is-batch-request': 'True', ...key('a') })).toBe(
    403,
  );
});

test('a token for an item, named by id or by rid, reaches no other item', async () => {
  const { resource: item } = await database.container('c').item('x', 'a').read();
  for (const resource of [item._self, `${C}/docs/x`]) {
    const { status } = await grant({ resource });
    expect(await status(`PUT ${C}/docs/x`, item, key('a'))).toBe(200);
    expect(await status(`PUT ${C}/docs/x`, { ...item, id: 'other' }, key('a'))).toBe(403);
    expect(await status(`GET ${C}/docs/y`, undefined, key('a'))).toBe(403);
    expect(await status(`GET ${C}/docs`)).toBe(403);
  }
});

test('a token ends when it expires, its scope changes or its user is deleted', async () => {
  const brief = await grant({}, { resourceTokenExpirySeconds: 1 });
  const [changed, deleted] = [await grant({}), await grant({})];
  await changed.user.permissions.upsert(changed.body);
  expect(await changed.status('GET /')).toBe(200);
  await changed.user.permissions.upsert({ ...changed.body, resource: `${C}2` });
  await deleted.user.delete();
  for (const { status } of [brief, changed, deleted])
    await expect.poll(() => status('GET /'), { timeout: 20_000 }).toBe(403);
});

test('a client encrypts a property with a stored key, and the server sees only ciphertext', async () => {
  const keep = async (_id, _algorithm, bytes) => bytes;
  const client = new sdk.CosmosClient({
    endpoint: server.endpoint,
    key: KEY,
    clientEncryptionOptions: {
      keyEncryptionKeyResolver: { encryptionKeyResolverName: 'test', wrapKey: keep, unwrapKey: keep },
    },
  });
  const encryptionAlgorithm = 'AEAD_AES_256_CBC_HMAC_SHA256';
  const path = {
    path: '/secret',
    clientEncryptionKeyId: 'k',
    encryptionType: 'Deterministic',
    encryptionAlgorithm,
  };
  const body = { id: 'vault', partitionKey: '/id', clientEncryptionPolicy: { includedPaths: [path] } };
  expect(await refusal(database.containers.create(body))).toMatchObject({ code: 400 });
  const wrap = { type: 'test', name: 'first', value: 'first', algorithm: 'RSA-OAEP' };
  await client.database('d').createClientEncryptionKey('k', encryptionAlgorithm, wrap);
  const { container } = await client.database('d').containers.create(body);
  await container.items.create({ id: 'x', secret: 'plain text' });
  await client.database('d').rewrapClientEncryptionKey('k', { ...wrap, name: 'second' });
  expect((await container.item('x', 'x').read()).resource.secret).toBe('plain text');
  expect((await database.container('vault').item('x', 'x').read()).resource.secret).toMatch(/^\S{60,}$/);
  const keyless = database.container('vault');
  const { secret } = (await keyless.item('x', 'x').read()).resource;
  await container.items.create({ id: 'nested', secret: { list: [1, true, null, ''], none: null } });
  await container.item('x', 'x').patch([{ op: 'set', path: '/secret', value: 'changed' }]);
  await keyless.items.create({ id: 'copy', secret });
  expect((await container.item('copy', 'copy').read()).resource.secret).toBe('plain text');
  const leak = { id: 'x', secret: '123-45-6789' };
  const script = 'function (item) { __.upsertDocument(__.getSelfLink(), item, (e) => { if (e) throw e; }); }';
  await keyless.scripts.storedProcedures.create({ id: 'put', body: script });
  for (const write of [
    () => keyless.items.create({ id: 'y', secret: [secret, 7] }),
    () => keyless.items.upsert(leak),
    () => keyless.item('x', 'x').replace(leak),
    () => keyless.item('x', 'x').patch([{ op: 'set', path: '/secret', value: leak.secret }]),
    () => keyless.scripts.storedProcedure('put').execute('x', [leak]),
  ])
    expect(await refusal(write())).toMatchObject({
      code: 400,
      message: expect.stringContaining('t encrypted'),
    });
  const operations = [{ operationType: 'Upsert', resourceBody: leak }];
  expect((await keyless.items.batch(operations, 'x')).result[0].statusCode).toBe(400);
  expect((await keyless.items.bulk(operations))[0].statusCode).toBe(400);
  expect((await container.item('x', 'x').read()).resource.secret).toBe('changed');
  client.dispose();
});
