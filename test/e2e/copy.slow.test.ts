import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import {
  effectivePartitionKey,
  parsePartitionKeyDefinition,
  parsePartitionKeyHeader,
} from '../../src/resource/index.ts';
import { Account, connectionTo, gatewayTo, KEY, orrery, startCopy } from './kit/copy-accounts.ts';
import { keyHeader } from './kit/sql-client.ts';

const folder = await mkdtemp(join(tmpdir(), 'orrery-copy-'));
const source = new Account(folder, 'source', '--regions', 'One');
const target = new Account(folder, 'target', '--regions', 'One');
const PK = { paths: ['/pk'], kind: 'Hash', version: 2 };
const rate = (throughput) => ({ 'x-ms-offer-throughput': String(throughput) });
const numbered = (count) => Array.from({ length: count }, (_, n) => `{"id":"${n}","pk":"p${n}"}`);
const copy = (...flags) => orrery('copy', ['--from', source.connection, '--to', target.connection, ...flags]);
const lastEvent = ({ stdout }) => JSON.parse(stdout.trim().split('\n').at(-1));

beforeAll(() => Promise.all([source.start(), target.start()]));
afterAll(async () => {
  await Promise.all([source.stop(), target.stop()]);
  await rm(folder, { recursive: true });
});

/** Everything but the items, without what a server sets itself. */
async function definitions(account) {
  const list = async (path, name) => (await account.ask('GET', path)).json[name];
  const offers = await list('/offers', 'Offers');
  const describe = (resource) => ({
    ...Object.fromEntries(Object.entries(resource).filter(([name]) => !name.startsWith('_'))),
    offer: offers.find(({ offerResourceId }) => offerResourceId === resource._rid)?.content,
  });
  const found = [];
  for (const database of await list('/dbs', 'Databases')) {
    found.push(describe(database));
    for (const container of await list(`/dbs/${database.id}/colls`, 'DocumentCollections')) {
      const link = `/dbs/${database.id}/colls/${container.id}`;
      const scripts = [
        ...(await list(`${link}/sprocs`, 'StoredProcedures')),
        ...(await list(`${link}/triggers`, 'Triggers')),
        ...(await list(`${link}/udfs`, 'UserDefinedFunctions')),
      ];
      found.push(describe(container), ...scripts.map(describe));
    }
  }
  return found;
}

async function fillAccount() {
  await source.create('/dbs', { id: 'shop' });
  await source.create('/dbs', { id: 'shared' }, rate(500));
  const orders = {
    id: 'orders',
    partitionKey: { paths: ['/pk', '/user/id'], kind: 'MultiHash', version: 2 },
    defaultTtl: -1,
    indexingPolicy: { includedPaths: [{ path: '/*' }], excludedPaths: [{ path: '/text/?' }] },
    uniqueKeyPolicy: { uniqueKeys: [{ paths: ['/mail'] }] },
    computedProperties: [{ name: 'big', query: 'SELECT VALUE UPPER(c.mail) FROM c' }],
  };
  await source.create('/dbs/shop/colls', orders, {
    'x-ms-cosmos-offer-autopilot-settings':
      '{"maxThroughput":30000,"autoUpgradePolicy":{"throughputPolicy":{"incrementPercent":10}}}',
  });
  const offer = (await source.ask('GET', '/offers')).json.Offers.find(
    ({ content }) => content.offerAutopilotSettings,
  );
  const content = { ...offer.content, throughputBuckets: [{ id: 2, maxThroughputPercentage: 30 }] };
  expect((await source.ask('PUT', `/offers/${offer.id}`, { ...offer, content })).status).toBe(200);
  await source.create(
    '/dbs/shop/colls',
    { id: 'slow', partitionKey: { paths: ['/pk'], kind: 'Hash' } },
    rate(400),
  );
  await source.create('/dbs/shared/colls', { id: 'keyless' }, { 'x-ms-version': '2018-09-17' });
  const keyWrapMetadata = { type: 'vault', name: 'n', value: 'v', algorithm: 'RSA-OAEP' };
  const encryptionAlgorithm = 'AEAD_AES_256_CBC_HMAC_SHA256';
  await source.create('/dbs/shared/clientencryptionkeys', {
    id: 'k',
    encryptionAlgorithm,
    keyWrapMetadata,
    wrappedDataEncryptionKey: 'AAAA',
  });
  const includedPaths = [
    { path: '/pin', clientEncryptionKeyId: 'k', encryptionType: 'Randomized', encryptionAlgorithm },
  ];
  await source.create('/dbs/shared/colls', {
    id: 'secret',
    partitionKey: PK,
    clientEncryptionPolicy: { includedPaths, policyFormatVersion: 2 },
  });
  const link = '/dbs/shop/colls/orders';
  await source.create(`${link}/sprocs`, { id: 's', body: 'function () {}' });
  await source.create(`${link}/udfs`, { id: 'u', body: 'function () { return 1; }' });
  await source.create(`${link}/triggers`, {
    id: 't',
    body: 'function () {}',
    triggerType: 'Pre',
    triggerOperation: 'All',
  });
  await source.load('shop/orders', [
    '{"id":"digits","pk":9007199254740993,"user":{"id":-0},"n":[638676324052177511,1.50,0.12345678901234567890]}',
    '{"id":"é ?%","pk":"日本","user":{"id":null},"_lsn":"mine","in":{"_rid":1}}',
    '{"id":"no key","pk":[1]}',
    `{"id":"large","pk":"é","user":{"id":true},"text":"${'x'.repeat(600_000)}"}`,
    ...numbered(30),
  ]);
  await source.load('shop/slow', numbered(160));
  await source.load('shared/keyless', ['{"id":"1"}']);
}

test('an account arrives whole, through requests that Azure documents', async () => {
  await fillAccount();
  const [from, to] = [await gatewayTo(source), await gatewayTo(target)];
  const run = await orrery('copy', ['--json', '--restart-ttl'], {
    ORRERY_FROM: connectionTo(from.endpoint),
    ORRERY_TO: connectionTo(to.endpoint),
  });
  expect(run.code, run.stderr).toBe(0);
  expect(lastEvent(run)).toEqual({ event: 'copied', copied: 195, scripts: 3, containers: 4, failed: 0 });
  expect(run.stderr).toContain('in shop/orders, the time to live of an item starts again');
  expect(await definitions(target)).toEqual(await definitions(source));
  for (const name of ['shop/orders', 'shop/slow', 'shared/keyless']) {
    const [copied, original] = await Promise.all([target.items(name), source.items(name)]);
    expect(copied).toEqual(original);
  }
  expect(readdirSync('.').filter((name) => name.startsWith('orrery-copy-'))).toEqual([]);

  const all = [...from.exchanges, ...to.exchanges];
  expect(all.flatMap(({ headers }) => Object.keys(headers)).filter((name) => /orrery/.test(name))).toEqual(
    [],
  );
  expect(all.filter(({ status }) => status >= 400 && status !== 429)).toEqual([]);
  expect(to.exchanges.some(({ status, text }) => status === 429 || text.includes('"statusCode":429'))).toBe(
    true,
  );
  // Azure refuses an operation outside the range that its bulk request names.
  const key = parsePartitionKeyDefinition(
    (await target.ask('GET', '/dbs/shop/colls/orders')).json.partitionKey,
  );
  const ranges = (await target.ask('GET', '/dbs/shop/colls/orders/pkranges')).json.PartitionKeyRanges;
  const bulks = to.exchanges.filter(
    ({ path, headers }) => path.includes('/orders/') && headers['x-ms-cosmos-is-batch-request'],
  );
  expect(new Set(bulks.map(({ headers }) => headers['x-ms-documentdb-partitionkeyrangeid'])).size).toBe(3);
  for (const { headers, body } of bulks) {
    const range = ranges.find(({ id }) => id === headers['x-ms-documentdb-partitionkeyrangeid']);
    for (const { partitionKey } of JSON.parse(body)) {
      const position = effectivePartitionKey(key, parsePartitionKeyHeader(partitionKey));
      expect(position >= range.minInclusive && position < range.maxExclusive).toBe(true);
    }
  }
});

test('a refusal says why, changes nothing and prints no key', async () => {
  await source.create('/dbs', { id: 'keys' });
  await source.create('/dbs/keys/colls', { id: 'first', partitionKey: PK });
  await source.client.makeContainer('keys', 'other');
  await target.create('/dbs', { id: 'keys' });
  await target.create('/dbs/keys/colls', { id: 'other', partitionKey: { ...PK, paths: ['/id'] } });
  const foreign = join(folder, 'foreign.json');
  await writeFile(foreign, '{}');
  const from = ['--from', source.connection];
  const both = [...from, '--to', target.connection];
  const cases = [
    [1, ['keys/none', ...both], 'keys/none does not exist in the source'],
    [1, [...both, '--state', foreign], 'is not the state of a copy'],
    [1, [...from, '--to', source.connection], 'name the same account'],
    [1, [...from, '--to', target.connection.replace('C2y6', 'AAAA')], 'does not accept the key'],
    [2, [...both, '--verify', '--follow'], '--verify copies nothing'],
    [2, from, 'give --to or ORRERY_TO'],
    [2, [...from, '--to', KEY], '--to must be the connection string'],
    [2, [...both, KEY.replaceAll('/', '')], 'usage: orrery copy'],
  ];
  for (const [code, flags, message] of cases) {
    const run = await orrery('copy', flags);
    expect(run).toEqual({ code, stdout: '', stderr: expect.stringContaining(message) });
    expect(run.stderr).not.toContain(KEY.slice(30, 60));
  }
  expect((await target.ask('GET', '/dbs/keys/colls/first')).status).toBe(404);
  expect(readFileSync(foreign, 'utf8')).toBe('{}');
  expect(await copy('keys', '--state', join(folder, 'keys.json'))).toEqual({
    code: 1,
    stdout: 'copied 0 items and 0 scripts of 1 container; could not copy 1 container\n',
    stderr: expect.stringContaining(
      'keys/other has the partition key /id in the target and /pk in the source',
    ),
  });
});

test('after kill -9 a copy resumes, unless its target was replaced', async () => {
  await source.client.makeContainer('big', 'items', 10_000);
  // Throttling reorders an import, and item 1500 must not be in the feed's first page.
  await source.load('big/items', numbered(1000));
  await source.load('big/items', numbered(2500).slice(1000));
  const state = join(folder, 'big.json');
  const to = await gatewayTo(target);
  const isSaved = () => existsSync(state) && readFileSync(state, 'utf8').includes('etag');
  // One page stays unacknowledged, and the next run must not skip it.
  to.holds = (body) => JSON.parse(body.startsWith('[') ? body : '[]').some(({ id }) => id === '1500');
  const killed = startCopy(
    'big',
    '--from',
    source.connection,
    '--to',
    connectionTo(to.endpoint),
    '--state',
    state,
  );
  await expect.poll(isSaved).toBe(true);
  await expect.poll(() => killed.stderr).toMatch(/\d+ of about 2500 items, \d+ a second/);
  await killed.stop('SIGKILL');
  const resumed = await copy('big', '--state', state, '--json');
  expect(resumed).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('deleted since the earlier run stay'),
  });
  expect(resumed.stderr).toContain('resuming big/items');
  expect(lastEvent(resumed).copied).toBeLessThan(2500);
  expect(await target.items('big/items')).toEqual(numbered(2500).sort());
  await target.ask('DELETE', '/dbs/big');
  expect((await copy('big/items', '--state', state)).stdout).toBe(
    'copied 2500 items and 0 scripts of 1 container\n',
  );
});

test('a refused item is named, and tried again by the next run', async () => {
  const users = { id: 'users', partitionKey: PK, uniqueKeyPolicy: { uniqueKeys: [{ paths: ['/mail'] }] } };
  const docs = '/dbs/unique/colls/users/docs';
  for (const [account, id] of [
    [source, 'new'],
    [target, 'old'],
  ]) {
    await account.create('/dbs', { id: 'unique' });
    await account.create('/dbs/unique/colls', users);
    await account.create(docs, { id, pk: 'a', mail: 'm' }, keyHeader('a'));
  }
  const flags = ['unique', '--state', join(folder, 'unique.json')];
  const first = await copy(...flags);
  expect(first).toMatchObject({ code: 1, stdout: expect.stringContaining('the target refused 1 item') });
  expect(first.stderr).toMatch(/unique\/users, item 'new' with the partition key \["a"\]: .*nique/);
  await target.ask('DELETE', `${docs}/old`, undefined, keyHeader('a'));
  expect((await copy(...flags, '--allow-partial')).code).toBe(0);
  expect(await target.items('unique/users')).toEqual(['{"id":"new","pk":"a","mail":"m"}']);
});

test('a copy goes through a proxy, and waits while the target is still creating a container', async () => {
  await source.create('/dbs', { id: 'fresh' });
  await source.create('/dbs/fresh/colls', { id: 'c', partitionKey: PK });
  await source.load('fresh/c', numbered(3));
  const proxy = await gatewayTo(target);
  const creating = { status: 404, headers: { 'x-ms-substatus': '1013' }, text: '{}' };
  const ofWrite = {
    status: 207,
    text: JSON.stringify(Array(3).fill({ statusCode: 404, subStatusCode: 1013 })),
  };
  const left = { pkranges: [creating, creating], docs: [creating, ofWrite] };
  proxy.answers = (path) => left[path.split('/').at(-1)]?.shift();
  // Only the proxy knows the target by this name. The source is on loopback, and is reached directly.
  const flags = ['fresh', '--from', source.connection, '--to', connectionTo('http://target.invalid/')];
  const { code, stderr } = await orrery('copy', flags, {
    http_proxy: proxy.endpoint,
    no_proxy: 'other.invalid',
  });
  expect(code, stderr).toBe(0);
  expect(left).toEqual({ pkranges: [], docs: [] });
  expect(await target.items('fresh/c')).toEqual(await source.items('fresh/c'));
});
