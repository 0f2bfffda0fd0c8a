// All that Microsoft.Azure.Cosmos 3.64.0 sent in direct mode, replayed against each kind of deployment.
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { scratchFolders } from '../integration/server/managed-server.ts';
import {
  ADDRESS_REQUESTS,
  connectDirect,
  RECORDED_AT_MS,
  STEPS,
  tokensOf,
  withTokens,
} from '../kit/direct-client.ts';
import { freePort } from '../kit/ports.mjs';
import { LAUNCH, ServerProcess } from './kit/server-process.ts';
import { SqlClient } from './kit/sql-client.ts';

const CONTAINER = '/dbs/d/colls/c';
const [SESSION, ETAG, LEVEL] = [5, 8, 16];
/** The byte 0. */
const STRONG = false;
const folder = scratchFolders();
const statuses = (responses) => responses.map(({ status }) => status);
const json = ({ body }) => JSON.parse(body);

// The frames are signed with their date, so the test and the server's processes run at that time.
beforeEach(() => vi.useFakeTimers({ toFake: ['Date'], now: RECORDED_AT_MS, shouldAdvanceTime: true }));
afterEach(() => vi.useRealTimers());

async function start(command, flags, variables = {}) {
  const clock = `const now = Date.now; Date.now = () => now() + ${Date.now() - vi.getRealSystemTime()};`;
  const env = {
    NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(clock)}`,
    TMPDIR: folder(),
    ORRERY_APIS: 'sql',
    ORRERY_REPORT: 'true',
    ...variables,
  };
  const places =
    command === 'start'
      ? ['--port=0', `--data=${folder()}`]
      : [`--port=${await freePort(10)}`, `--health-port=${await freePort()}`, '--enable-explorer=false'];
  const server = new ServerProcess(['--json', ...places, ...flags], env, LAUNCH, command);
  onTestFinished(async () => void (await server.stop()));
  const ready = JSON.parse(await server.firstLine());
  const { endpoint } = ready.regions.at(-1);
  const client = new SqlClient(endpoint.replace('https', 'http'));
  const connection = connectDirect(endpoint, undefined);
  onTestFinished(() => {
    client.close();
    connection.socket.destroy();
  });
  const post = async (path, body) => expect((await client.ask('POST', path, { body })).status).toBe(201);
  return { management: ready.management, endpoint, client, line: inSession(connection), post };
}

/** A recorded session token names writes of the recorded server. Like the client, this sends the latest one. */
function inSession(connection) {
  let session: string | undefined;
  async function send(frame) {
    const hasToken = [...tokensOf(frame.subarray(0, frame.readUInt32LE()))].some(({ id }) => id === SESSION);
    const response = await connection.send(hasToken ? withTokens(frame, { [SESSION]: session }) : frame);
    session = response.session ?? session;
    return response;
  }
  async function play(frames) {
    const responses = [];
    for (const frame of frames) responses.push(await send(frame));
    return responses;
  }
  return { send, play };
}

test.each(
  [
    ['one region', 'start', ['--regions=A', '--write=single']],
    ['--strict', 'start', ['--regions=A', '--write=single', '--strict']],
    ['several write regions', 'start', ['--regions=A,B']],
    ['several write regions and --strict', 'start', ['--regions=A,B', '--strict']],
    ['--workers', 'start', ['--regions=A', '--write=single', '--workers=2']],
    ['--workers, several write regions and --strict', 'start', ['--regions=A,B', '--workers=2', '--strict']],
    ['orrery emulator', 'emulator', []],
    ['orrery emulator and --strict', 'emulator', [], { ORRERY_STRICT: 'true' }],
  ].map(([name, ...deployment]) => ({ name, deployment })),
)('the frames of .NET are served with $name', async ({ deployment }) => {
  const { management, endpoint, line, post } = await start(...deployment);
  const played = new Set();
  const play = (name) => {
    played.add(name);
    return line.play(STEPS[name]);
  };
  expect(statuses(await play('missingDatabase'))).toEqual([404]);
  await post('/dbs', { id: 'd' });
  await post('/dbs/d/colls', { id: 'c', partitionKey: { paths: ['/pk'], kind: 'Hash', version: 2 } });
  for (const { target, date, authorization } of ADDRESS_REQUESTS) {
    const url = `http://${new URL(endpoint).host}${target}`;
    const response = await fetch(url, { headers: { 'x-ms-date': date, authorization } });
    expect((await response.json()).Addresss[0]).toMatchObject({ isPrimary: true, protocol: 'rntbd' });
  }

  played.add('items');
  const [create, read, ...later] = STEPS.items;
  const created = await line.send(create);
  // Three frames have conditions on the etag that the recorded server gave.
  const conditional = later.slice(0, 3).map((frame) => withTokens(frame, { [ETAG]: created.etag }));
  const items = [created, ...(await line.play([read, ...conditional, ...later.slice(3)]))];
  expect(statuses(items)).toEqual([201, 200, 304, 200, 412, 409, 200, 201, 204, 404]);
  expect([json(items[1]).n, json(items[6]).n, items[7].body.length]).toEqual([1, 7, 0]);
  expect(items[1]).toMatchObject({ owner: 'dbs/d/colls/c', activityId: read.subarray(8, 24) });
  expect(statuses(await play('batch'))).toEqual([200, 207]);

  const body = 'function (x) { console.log("é"); if (x < 0) throw 1; __.response.setBody(x + 1); }';
  await post(`${CONTAINER}/sprocs`, { id: 's', body });
  const trigger = 'function () { __.request.setBody({ ...__.request.getBody(), n: 42 }); }';
  await post(`${CONTAINER}/triggers`, {
    id: 't',
    triggerType: 'Pre',
    triggerOperation: 'All',
    body: trigger,
  });
  const [result, triggered, failed] = await play('scripts');
  expect([json(result), result.log, json(triggered).n, failed.status]).toEqual([2, '%C3%A9', 42, 400]);

  const [page] = await play('query');
  expect(json(page).Documents.map(({ payload }) => payload)).toEqual(['tr', 't1', 'a']);
  played.add('changes');
  const changes = await line.send(STEPS.changes[0]);
  const unchanged = await line.send(withTokens(STEPS.changes[1], { [ETAG]: changes.etag }));
  expect([changes.itemCount, unchanged.status, unchanged.itemCount]).toEqual([3, 304, 0]);
  expect(json((await play('escapes'))[1])).toMatchObject({ id: 'ü 😀%20', pk: 'ü' });
  expect(statuses(await play('bulk'))).toEqual([200]);

  await post('/dbs/d/users', { id: 'm' });
  await post('/dbs/d/users/m/permissions', { id: 'p', permissionMode: 'Read', resource: 'dbs/d/colls/c' });
  expect(statuses(await play('metadata'))).toEqual([200, 200, 200, 200, 200, 204, 200, 200, 200, 404]);
  expect([...played].sort()).toEqual(Object.keys(STEPS).sort());
  // Without `--strict`, the report lists each request that the flag would refuse.
  expect((await (await fetch(new URL('report', management))).json()).strictRefusals).toEqual([]);
});

test('under --strict, a level above that of the account is refused for items, and in gateway mode', async () => {
  const { client, line, post } = await start('start', ['--regions=A', '--write=single', '--strict']);
  await post('/dbs', { id: 'd' });
  await post('/dbs/d/colls', { id: 'c', partitionKey: { paths: ['/pk'], kind: 'Hash', version: 2 } });
  const frames = [STEPS.items[0], STEPS.items[1], STEPS.query[0], STEPS.batch[0]];
  for (const refused of await line.play(frames.map((frame) => withTokens(frame, { [LEVEL]: STRONG }))))
    expect([refused.status, json(refused).message]).toEqual([400, expect.stringContaining('Level Strong')]);
  const headers = { 'x-ms-consistency-level': 'Strong' };
  expect((await client.ask('GET', '/dbs/d', { headers })).status).toBe(400);
});
