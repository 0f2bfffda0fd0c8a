/** The writes that the .NET client sends again, on the simulated clock. */
import { describe, expect, onTestFinished, test } from 'vitest';
import { RegionDeployment } from '../../../kit/region-deployment.ts';
import { DOCS, KEY_P, sqlClient } from '../../../kit/sql-client.ts';

const DOTNET = { 'user-agent': 'cosmos-netstandard-sdk/3.64.0|1|X64', ...KEY_P };
const INCREMENT = { operations: [{ op: 'incr', path: '/n', value: 1 }] };
const BULK = { 'x-ms-cosmos-is-batch-request': 'true', 'x-ms-cosmos-batch-continue-on-error': 'true' };
const PATCH = { operationType: 'Patch', id: 'a', partitionKey: '["p"]', resourceBody: INCREMENT };

async function open(home?) {
  const regions = await RegionDeployment.open({ multipleWriteRegions: true, link: { delayMs: 20 } });
  onTestFinished(async () => {
    await regions.close();
    expect(regions.failures).toEqual([]);
  });
  // A region answers forwarded bulk requests once it has its API.
  const clients = new Map();
  regions.onOpen = ({ name }) => clients.set(name, sqlClient(regions, { region: name }));
  for (const name of regions.names) regions.onOpen(regions.region(name));
  const begin = (region, line, body, headers = {}) =>
    clients.get(region).send(line, body, { ...DOTNET, ...headers });
  const send = (...request) => regions.until(begin(...request));
  await send('A', `POST ${DOCS}`, { id: 'a', pk: 'p', n: 0 });
  if (home) await regions.until(regions.changes.setHome(regions.directory.findContainer('d', 'c').rid, home));
  await regions.run(1_000);
  return { regions, begin, send };
}

describe('while its home is away', () => {
  test('a write gets 449 for 15 s and then 503, and again 449 in the next outage', async () => {
    const { regions, send } = await open('B');
    const add = async (headers?) => (await send('C', `PATCH ${DOCS}/a`, INCREMENT, headers)).status;
    regions.crash('B');
    expect([await add(), await add({ 'user-agent': 'azure-cosmos-js/4.9.0' })]).toEqual([449, 503]);
    await regions.run(8_000);
    expect(await add()).toBe(449);
    await regions.run(7_000);
    expect(await add()).toBe(503);
    await regions.start('B');
    await regions.run(5_000);
    expect(await add()).toBe(200);
    regions.crash('B');
    await regions.run(2_000);
    expect(await add()).toBe(449);
  });

  test('each write of a bulk request gets 429 with a retry time', async () => {
    const { regions, send } = await open('B');
    regions.crash('B');
    const throttled = { statusCode: 429, retryAfterMilliseconds: 1_000 };
    expect(await send('C', `POST ${DOCS}`, [PATCH, PATCH], BULK)).toMatchObject({
      json: [throttled, throttled],
    });
  });
});

const call = (n) => ({ 'x-ms-activity-id': `6f1c0e5a-0000-4000-8000-${String(n).padStart(12, '0')}` });
const ATOMIC = { 'x-ms-cosmos-is-batch-request': 'true', 'x-ms-cosmos-batch-atomic': 'true' };
const COLLECTION = DOCS.replace('/docs', '');
const ADD = `function () {
  const link = __.getAltLink() + '/docs/a';
  __.readDocument(link, (_, item) =>
    __.replaceDocument(link, { ...item, n: item.n + 1 }, (_, written) => __.response.setBody(written)));
}`;
const seen = ({ status, json, headers }) => ({ status, json, etag: headers.etag });

describe('a write that is sent again', () => {
  async function scripted(home?) {
    const world = await open(home);
    const trigger = { id: 'add', body: ADD, triggerType: 'Post', triggerOperation: 'All' };
    await world.send('A', `POST ${COLLECTION}/sprocs`, { id: 'add', body: ADD });
    await world.send('A', `POST ${COLLECTION}/triggers`, trigger);
    const count = async (region) => (await world.send(region, `GET ${DOCS}/a`, '')).json.n;
    return { ...world, count };
  }
  const INCREMENTS = {
    patch: [`PATCH ${DOCS}/a`, INCREMENT, {}],
    batch: [`POST ${DOCS}`, [PATCH, { operationType: 'Create', resourceBody: { id: 'b', pk: 'p' } }], ATOMIC],
    procedure: [`POST ${COLLECTION}/sprocs/add`, [], {}],
    trigger: [`POST ${DOCS}`, { id: 'b', pk: 'p' }, { 'x-ms-documentdb-post-trigger-include': 'add' }],
  };

  test.each(Object.keys(INCREMENTS))(
    'as a %s gets its first reply, in any region and after a crash',
    async (kind) => {
      const { regions, begin, send, count } = await scripted('B');
      const [line, body, headers] = INCREMENTS[kind];
      const request = [line, body, { ...headers, ...call(1) }];
      const other = begin('A', `POST ${DOCS}`, { id: 'other', pk: 'p' });
      const [first, ...hedged] = await regions.until(
        Promise.all(['A', 'C'].map((one) => begin(one, ...request))),
      );
      await regions.until(other);
      expect(first.status).toBeLessThan(202);
      await regions.run(30_000);
      regions.crash('B');
      await regions.start('B');
      await regions.run(15_000);
      for (const again of [...hedged, await send('C', ...request)]) expect(seen(again)).toEqual(seen(first));
      expect(await count('C')).toBe(1);
    },
  );

  test('as a create, a conditional replace or a delete gets its first reply, whatever has followed', async () => {
    const { send } = await open();
    const create = [`POST ${DOCS}`, { id: 'x', pk: 'p', text: 'one' }, call(1)];
    const created = await send('A', ...create);
    const replace = [
      `PUT ${DOCS}/x`,
      { ...created.json, text: 'two' },
      { 'if-match': created.json._etag, ...call(2) },
    ];
    const remove = [`DELETE ${DOCS}/x`, '', call(3)];
    const firsts = [created, await send('A', ...replace), await send('A', ...remove)];
    expect(firsts.map(({ status }) => status)).toEqual([201, 200, 204]);
    for (const [at, request] of [create, replace, remove].entries())
      expect(seen(await send('A', ...request))).toEqual(seen(firsts[at]));
    expect((await send('A', `GET ${DOCS}/x`, '')).status).toBe(404);
  });

  test('as a local patch to two regions counts once when they meet', async () => {
    const { regions, begin, count } = await scripted();
    await regions.until(
      Promise.all(['A', 'C'].map((one) => begin(one, `PATCH ${DOCS}/a`, INCREMENT, call(1)))),
    );
    await regions.run(3_000);
    for (const region of regions.names) expect(await count(region)).toBe(1);
  });

  test.each([
    ['bulk requests', `POST ${DOCS}`, [PATCH], { ...BULK, ...call(1) }],
    ['requests of another client', `PATCH ${DOCS}/a`, INCREMENT, { 'user-agent': 'other', ...call(1) }],
    ['requests with the empty id', `PATCH ${DOCS}/a`, INCREMENT, { 'x-ms-activity-id': '0'.repeat(32) }],
  ])('is not what equal %s are', async (_, ...request) => {
    const { send, count } = await scripted();
    for (let n = 0; n < 2; n++) await send('A', ...request);
    expect(await count('A')).toBe(2);
  });
});
