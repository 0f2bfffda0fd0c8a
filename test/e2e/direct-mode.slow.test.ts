// Frames that Microsoft.Azure.Cosmos 3.64.0 sent, replayed over TLS against a whole server.
import { isUtf8 } from 'node:buffer';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { get } from 'node:http';
import { connect } from 'node:tls';
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { accountResourceId } from '../../src/api/protocol/index.ts';
import { WELL_KNOWN_KEY } from '../../src/config/index.ts';
import { REMOTE, scratchFolders, serve } from '../integration/server/managed-server.ts';
import {
  ADDRESS_REQUESTS,
  connectDirect,
  RECORDED_AT_MS,
  STEPS,
  tokensOf,
  withTokens,
} from '../kit/direct-client.ts';

// Script threads run only from a build. This mock needs modules of its own, which unit tests do not get.
vi.mock('../../src/script/index.ts', async (importOriginal) => {
  const script = await importOriginal();
  return { ...script, createScriptPool: ({ runtime }) => script.createInProcessRunner(runtime) };
});

const folder = scratchFolders();
const [CREATE, READ] = STEPS.items;
const CONTAINER = '/dbs/d/colls/c';
const statuses = (responses) => responses.map(({ status }) => status);

// The frames are signed with their date.
beforeEach(() => vi.useFakeTimers({ toFake: ['Date'], now: RECORDED_AT_MS, shouldAdvanceTime: true }));
afterEach(() => vi.useRealTimers());

async function start(regions = 'A', ...flags) {
  const server = await serve('--data', folder(), '--regions', regions, '--write', 'single', ...flags);
  await server.client.makeContainer('d', 'c', 400);
  const open = (endpoint = server.endpoint) => {
    const line = connectDirect(endpoint, server.certificatePath);
    onTestFinished(() => void line.socket.destroy());
    return line;
  };
  const post = (path, body) => server.client.ask('POST', path, { body });
  const manage = (line, body) => server.ask(line, { token: WELL_KNOWN_KEY, body });
  return { ...server, open, post, manage, line: open() };
}

/** Sends a recorded request for the address feed; returns the addresses, or the status of a failure. */
function addresses(endpoint, { target, date, authorization }, host = 'localhost:9') {
  const { hostname, port } = new URL(endpoint);
  const headers = { 'x-ms-date': date, authorization, host };
  return new Promise((resolve) => {
    get({ hostname, port, path: target, headers, agent: false }, async (response) => {
      const text = (await response.toArray()).join('');
      resolve(JSON.parse(text).Addresss ?? response.statusCode);
    });
  });
}

/** A reply as one line: the status, then each token's id, type and value in their order, then the body. */
function replyText({ status, head, body }) {
  // An etag, a continuation, the stored size, a rid and timings differ from run to run.
  const varying = [0x03, 0x04, 0x0f, 0x18, 0x28, 0x51];
  const tokens = [...tokensOf(head)].map(
    ({ id, value, bytes }) => `${id}/${bytes[2]}=${varying.includes(id) ? '*' : value}`,
  );
  const text = body
    .toString()
    .replace(/"(_rid|_self|_etag|_token|message)":"(\\.|[^"])*"|"(_ts)":\d+/g, '"$1$3":*');
  return `${status} ${tokens.join(' ')} ${isUtf8(body) && !body.includes(0) ? text : '(binary)'}`.trim();
}

// The .NET client passed its suite with these replies. Change one only if that client's source accepts it.
test('the replies to the .NET client keep their recorded form', async () => {
  const { line, post, manage } = await start();
  await post(`${CONTAINER}/sprocs`, { id: 's', body: 'function (x) { __.response.setBody(x + 1); }' });
  const trigger = { id: 't', triggerType: 'Pre', triggerOperation: 'All', body: 'function () {}' };
  await post(`${CONTAINER}/triggers`, trigger);
  const lines = [];
  const record = async (name, frames) => {
    const replies = await line.play(frames);
    lines.push(...replies.map((reply) => `${name}: ${replyText(reply)}`));
    return replies;
  };
  const [{ etag }] = await record('items', [CREATE]);
  const conditional = STEPS.items.slice(2, 5).map((frame) => withTokens(frame, { 8: etag }));
  await record('items', [READ, ...conditional, ...STEPS.items.slice(5)]);
  for (const name of ['batch', 'scripts', 'query']) await record(name, STEPS[name]);
  await record('changes', [STEPS.changes[0], withTokens(STEPS.changes[1], { 8: '*' })]);
  for (const name of ['escapes', 'bulk', 'metadata']) await record(name, STEPS[name]);
  await record('unsigned', [withTokens(READ, { 23: 'other' })]);
  await manage('POST /split', { container: 'd/c' });
  await record('split', [CREATE, STEPS.query[0]]);
  // A script that a busy machine delays pays for its time.
  const text = lines.join('\n').replace(/^(scripts: .*? 21\/14=)\S+/gm, '$1*');
  await expect(`${text}\n`).toMatchFileSnapshot('../fixtures/direct-replies.txt');
});

test('addresses follow the Host header, and name a secondary where clients read quorums', async () => {
  const { endpoint, manage } = await start();
  const [metadata, range] = ADDRESS_REQUESTS;
  expect(await addresses(endpoint, metadata, 'db.example')).toMatchObject([
    { isPrimary: true, partitionKeyRangeId: 'M', physcialUri: 'rntbd://db.example:80/metadata/replicas/1p/' },
  ]);
  expect(await addresses(endpoint, range)).toMatchObject([
    { partitionKeyRangeId: '0', physcialUri: expect.stringMatching(/^rntbd:\/\/localhost:9\//) },
  ]);
  expect(await addresses(endpoint, { ...range, authorization: metadata.authorization })).toBe(401);
  await manage('PATCH /account', { consistency: { level: 'Strong' } });
  expect(await addresses(endpoint, range)).toMatchObject([{ isPrimary: true }, { isPrimary: false }]);
});

test('a Strong read needs no barrier, even in an empty range', async () => {
  const { line } = await start('A', '--consistency', 'Strong');
  const [missing, , , found] = await line.play(
    [READ, CREATE, STEPS.items[7], READ].map((frame) => withTokens(frame, { 5: undefined })),
  );
  expect(missing).toMatchObject({ status: 404, lsn: 1, quorumLsn: 1, localLsn: 1, replicas: 1 });
  expect(found).toMatchObject({ status: 200, lsn: 2, quorumLsn: 2, localLsn: 2 });
  expect(found.readRegions).toBeUndefined();
});

test('an outdated address gets the 410 that the client handles', async () => {
  const { line, client, manage, endpoint } = await start();
  await manage('POST /split', { container: 'd/c' });
  const gone = await line.play([CREATE, STEPS.query[0], STEPS.bulk[0]]);
  expect(gone.map(({ status, substatus }) => `${status}/${substatus}`)).toEqual([
    '410/1007',
    '410/1002',
    '410/1002',
  ]);
  expect(await addresses(endpoint, ADDRESS_REQUESTS[1])).toEqual([]);
  await client.ask('DELETE', CONTAINER);
  await client.makeContainer('d', 'c');
  const recreated = await line.play([CREATE, STEPS.query[0], STEPS.changes[0], STEPS.bulk[0]]);
  expect(recreated.map(({ substatus }) => substatus)).toEqual([1000, 1002, 1002, 1002]);
});

test('under --strict, a batch with a raised token leaves the session usable', async () => {
  const { line } = await start('A', '--strict');
  const { session } = await line.send(CREATE);
  const raised = session.replace(/#\d+#/, '#9000#');
  const written = await line.send(withTokens(STEPS.bulk[0], { 5: raised }));
  expect(written.session).not.toContain('#9000#');
  expect((await line.send(withTokens(READ, { 5: written.session }))).status).toBe(200);
});

test('a failed procedure has its log, and an optimistic query needs no distribution', async () => {
  const { line, post } = await start();
  await post(`${CONTAINER}/sprocs`, {
    id: 's',
    body: "function () { console.log('one'); throw new Error('no'); }",
  });
  expect(await line.send(withTokens(STEPS.scripts[0], { 5: undefined, 62: true }))).toMatchObject({
    status: 400,
    log: 'one',
  });
  const [query] = STEPS.query;
  const text = Buffer.from('{"query":"SELECT * FROM c"}');
  const plain = Buffer.concat([
    query.subarray(0, query.readUInt32LE()),
    Buffer.of(text.length, 0, 0, 0),
    text,
  ]);
  expect(await line.send(withTokens(plain, { 5: undefined, 200: true }))).toMatchObject({
    status: 200,
    requiresDistribution: 0,
  });
});

test('a region that is offline sends writers on with 403/3, and readers with 403/1008', async () => {
  const { regions, open, manage } = await start('A,B');
  await manage('POST /regions/offline', { region: 'A' });
  const refused = await open(regions[0].endpoint).play([CREATE, READ]);
  expect(refused.map(({ status, substatus }) => `${status}/${substatus}`)).toEqual(['403/3', '403/1008']);
});

test('signatures, resource tokens and IP rules apply', async () => {
  const { line, post, endpoint, manage } = await start();
  expect((await line.send(withTokens(READ, { 23: 'other' }))).status).toBe(401);
  await post('/dbs/d/users', { id: 'u' });
  const permission = { id: 'p', permissionMode: 'Read', resource: 'dbs/d/colls/c' };
  const authorization = (await post('/dbs/d/users/u/permissions', permission)).json._token;
  const frames = [READ, CREATE].map((frame) => withTokens(frame, { 1: authorization, 5: undefined }));
  expect(statuses(await line.play(frames))).toEqual([404, 403]);
  for (const request of ADDRESS_REQUESTS)
    expect(await addresses(endpoint, { ...request, authorization })).toHaveLength(1);
  await manage(`PATCH ${accountResourceId('orrery')}`, {
    properties: { ipRules: [{ ipAddressOrRange: REMOTE }] },
  });
  await vi.waitUntil(async () => (await line.send(frames[0])).status === 403, 10_000);
});

test('a bad frame closes only its own connection, and a stop closes the others', async () => {
  const { line, open, client, close } = await start();
  const bad = open();
  bad.socket.write(Buffer.alloc(40, 0xff));
  await bad.closed;
  expect([(await line.send(CREATE)).status, (await client.ask('GET', CONTAINER)).status]).toEqual([201, 200]);
  await Promise.all([close(), line.closed]);
});

test('a client that keeps refusing the certificate after the handshake causes one warning', async () => {
  const { endpoint, certificatePath, logged } = await start();
  const { hostname: host, port } = new URL(endpoint);
  const ca = readFileSync(certificatePath);
  const leaveThrice = async (ALPNProtocols, text = '') => {
    for (let count = 0; count < 3; count++) {
      const socket = connect({ host, port: Number(port), ca, ALPNProtocols }, () => socket.end(text));
      await once(socket.resume(), 'close');
    }
    return logged.filter((line) => line.includes('refuses the certificate')).length;
  };
  // A browser's spare connections, and HTTPS without ALPN.
  expect(await leaveThrice(['http/1.1'])).toBe(0);
  expect(await leaveThrice(undefined, 'GET / HTTP/1.0\r\n\r\n')).toBe(0);
  expect([await leaveThrice(), await leaveThrice()]).toEqual([1, 1]);
});

test('a frame that is sent again gets its first reply, and one with another activity id does not', async () => {
  const { line, open } = await start();
  const first = await line.send(CREATE);
  expect(await open().send(CREATE)).toMatchObject({ status: 201, etag: first.etag, body: first.body });
  expect((await line.send(Buffer.from(CREATE).fill(1, 8, 24))).status).toBe(409);
});
