import { start } from 'orrery';
import { expect, onTestFinished, test } from 'vitest';
import { freePort } from '../kit/ports.mjs';
import { manage } from './kit/server-process.ts';
import { SqlClient } from './kit/sql-client.ts';

const VERSION = '?api-version=2024-11-15';

async function open(options) {
  const db = await start({ regions: ['West US', 'East US'], ...options });
  onTestFinished(() => db.stop());
  const change = async (line, body) => {
    const [method, path] = line.split(' ');
    const response = await fetch(new URL(path, db.management), { method, body: JSON.stringify(body) });
    const text = await response.text();
    expect(response.ok, text).toBe(true);
    return text && JSON.parse(text);
  };
  const settings = async () => {
    const {
      epoch,
      quorum,
      balancing = true,
      rateLimit = false,
      burstCapacity = false,
      ...account
    } = await change('GET /account');
    const regions = (await manage(db, 'GET', '/regions')).json.map(({ isDecider, ...region }) => region);
    return { ...account, balancing, rateLimit, burstCapacity, regions };
  };
  const [{ endpoint }] = db.regions;
  /** The status of a write at the endpoint that the first region had at the start. */
  const write = async () => {
    const client = new SqlClient(endpoint);
    return (await client.ask('POST', '/dbs', { body: { id: 'd' } }).finally(() => client.close())).status;
  };
  return { db, change, settings, write };
}

test('a failover outlives reset(), but not a reset of the account', async () => {
  const { db, write } = await open({ write: 'single' });
  await db.failover('East US');
  await db.reset();
  expect(await write()).toBe(403);
  await db.reset({ account: true });
  expect(await write()).toBe(201);
});

const [WEST, EAST, NORTH] = ['West US', 'East US', 'North Europe'].map((region) => ({ region }));
const REPLACED = [
  ['POST /regions/add', NORTH],
  ['POST /regions/failover', NORTH],
  ['POST /regions/remove', WEST],
];
const POLICIES = { consistency: { level: 'Eventual' }, topology: { kind: 'chain' }, automaticFailover: true };

test.each([
  [
    'an offline region at Strong',
    { write: 'single', consistency: 'Strong' },
    [['POST /regions/offline', WEST]],
  ],
  ['replaced regions', { write: 'single', automaticFailover: false }, REPLACED],
  ['replaced regions of workers', { write: 'single', workers: 2 }, REPLACED],
  ['a second write region', { write: 'single' }, [['POST /regions/role', { ...EAST, role: 'write' }]]],
  ['roles', {}, [['POST /regions/role', { ...WEST, role: 'read' }]]],
  [
    'priorities and policies',
    {},
    [
      [
        'PATCH /account',
        {
          regions: ['East US', 'West US'],
          ...POLICIES,
          rateLimit: true,
          burstCapacity: true,
          balancing: false,
        },
      ],
    ],
  ],
])('the reset undoes %s', async (_name, options, changes) => {
  const { db, change, settings, write } = await open(options);
  const first = await settings();
  for (const [line, body] of changes) await change(line, body);
  expect(await settings()).not.toEqual(first);
  await db.reset({ account: true });
  expect(await settings()).toEqual(first);
  expect(await write()).toBe(201);
});

test.each(['none', 'process'])(
  'a region that returns has the port of its new place, with the isolation %s',
  async (isolation) => {
    const port = await freePort(10);
    const { change } = await open({ regions: ['North Europe', 'West US', 'East US'], port, isolation });
    for (const region of [WEST, EAST]) await change('POST /regions/remove', region);
    await change('POST /regions/add', EAST);
    const client = new SqlClient(`http://127.0.0.1:${port + 3}/`);
    const { status, headers } = await client.ask('GET', '/dbs').finally(() => client.close());
    expect([status, headers['x-ms-substatus']]).toEqual([403, '1008']);
    await change('POST /regions/add', WEST);
    const { regions } = await change('GET /apis');
    const offsets = regions.map(({ name, endpoint }) => [name, new URL(endpoint).port - port]);
    expect(Object.fromEntries(offsets)).toEqual({ 'North Europe': 1, 'East US': 2, 'West US': 3 });
  },
);

test('the reset removes users, and brings back the key', async () => {
  const { db, change, write } = await open({});
  const users = `${db.resourceId}/mongodbUserDefinitions`;
  const properties = { userName: 'ada', password: 'secret', databaseName: 'shop', roles: [] };
  await change(`PUT ${users}/shop.ada${VERSION}`, { properties });
  await change(`POST ${db.resourceId}/regenerateKey${VERSION}`, { keyKind: 'primary' });
  await expect.poll(write).toBe(401);
  expect((await change(`GET ${users}${VERSION}`)).value).toHaveLength(1);
  await db.reset({ account: true });
  expect((await change(`GET ${users}${VERSION}`)).value).toEqual([]);
  expect(await write()).toBe(201);
});

test('a reset after stop() rejects', async () => {
  const { db } = await open({ allowFaults: false });
  await db.stop();
  await expect(db.reset({ account: true })).rejects.toThrow('the server ended with 0');
});
