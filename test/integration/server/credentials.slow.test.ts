/** Tries every management and provider route, and every kind of SQL request, with every kind of credential. */

import { createHmac } from 'node:crypto';
import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { exportJWK, generateKeyPair, SignJWT, UnsecuredJWT } from 'jose';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { WebSocket } from 'ws';
import { DATA_ACTIONS } from '../../../src/account/index.ts';
import { accountResourceId, jsonResponse } from '../../../src/api/protocol/index.ts';
import { backUpToFolder, restoreFromFolder, signBackupRequest } from '../../../src/backup/index.ts';
import { loggerOf } from '../../../src/base/index.ts';
import { readOptions, WELL_KNOWN_KEY } from '../../../src/config/index.ts';
import { provesSignIn } from '../../../src/deployment/index.ts';
import { listenHttp } from '../../../src/runtime/index.ts';
import { type RunningServer, startServer } from '../../../src/server/index.ts';
import { ROUTE_LINES } from './route-lines.ts';

const KEY = Buffer.alloc(64, 7).toString('base64');
const A = accountResourceId('orrery');
const C = '/dbs/d/colls/c';
/** Only a label on requests that are handed to the listener's handler. */
const REMOTE = '192.0.2.1';
const signer = await generateKeyPair('ES256');
const jwks = { keys: [await exportJWK(signer.publicKey)] };
const oidc = await listenHttp({
  host: '127.0.0.1',
  port: 0,
  bodyBytesMax: 1024,
  handler: ({ target }) => jsonResponse(target === '/keys' ? jwks : { jwks_uri: `${issuer}/keys` }),
});
const issuer = `http://127.0.0.1:${oidc.port}`;
const CLAIMS = { iss: issuer, aud: 'db', oid: 'nobody', exp: Date.now() / 1000 + 3600 };
const jwt = (claims, key = signer.privateKey) =>
  new SignJWT({ ...CLAIMS, ...claims }).setProtectedHeader({ alg: 'ES256' }).sign(key);
const keys: Record<string, string> = {};
let server: RunningServer;

function start(...flags) {
  return startWith('--ephemeral', '--regions', 'West US', '--key', KEY, ...flags);
}

function startWith(...flags) {
  const argv = ['--port', '0', ...flags];
  return startServer(readOptions(argv, {}).options, { logger: loggerOf(() => undefined) });
}

async function manage(line, { token = KEY, body = '', peer = REMOTE, headers = {}, on = server } = {}) {
  const [method, path] = line.split(' ');
  const response = await on.manage({
    method,
    target: `${path}?api-version=2025-10-15`,
    headers: { host: 'localhost', ...(token && { authorization: `Bearer ${token}` }), ...headers },
    body: Buffer.from(typeof body === 'string' ? body : JSON.stringify(body)),
    secure: false,
    peer,
  });
  return { status: response.status, body: response.body, json: () => JSON.parse(response.body) };
}

/** `secret` is a key, a JWT or a resource token. */
function sql(secret, line, body?, more = {}, on = server) {
  const [method, path] = line.split(' ');
  const segments = path.split('/').filter(Boolean);
  const type = (segments.length % 2 === 1 ? segments.pop() : segments.at(-2)) ?? '';
  const date = new Date().toUTCString();
  const payload = `${method.toLowerCase()}\n${type}\n${segments.join('/')}\n${date.toLowerCase()}\n\n`;
  const signature = createHmac('sha256', Buffer.from(secret, 'base64')).update(payload).digest('base64');
  const signed = secret.includes('.')
    ? `type=aad&ver=1.0&sig=${secret}`
    : `type=master&ver=1.0&sig=${signature}`;
  const authorization = secret.startsWith('type=') ? secret : signed;
  const headers = { authorization, 'x-ms-date': date, 'x-ms-documentdb-partitionkey': '["x"]', ...more };
  return fetch(new URL(path, on.endpoint), { method, headers, body: JSON.stringify(body) });
}

beforeAll(async () => {
  server = await start('--oidc-issuer', issuer, '--oidc-audience', 'db', '--report', '--no-require-sign-in');
  const put = (path, properties) => manage(`PUT ${path}`, { body: { properties } });
  const tenantKeys = () => manage(`POST ${accountResourceId('other')}/listKeys`);
  await put(accountResourceId('other'), { locations: [{ locationName: 'East US' }] });
  await vi.waitUntil(async () => (await tenantKeys()).status === 200, 30_000);
  keys.tenant = (await tenantKeys()).json().primaryMasterKey;
  keys.revoked = (await manage(`POST ${A}/listKeys`)).json().secondaryMasterKey;
  await manage(`POST ${A}/regenerateKey`, { body: { keyKind: 'secondary' } });
  Object.assign(keys, (await manage(`POST ${A}/listKeys`)).json());
  await sql(KEY, 'POST /dbs', { id: 'd' });
  await sql(KEY, 'POST /dbs/d/colls', { id: 'c', partitionKey: { paths: ['/id'] } });
  await sql(KEY, 'POST /dbs/d/users', { id: 'u' });
  const permission = { id: 'p', permissionMode: 'Read', resource: C };
  keys.resource = (await (await sql(KEY, 'POST /dbs/d/users/u/permissions', permission)).json())._token;
  await put(`${A}/sqlRoleDefinitions/custom`, {
    roleName: 'Append',
    assignableScopes: [A],
    permissions: [{ dataActions: [DATA_ACTIONS.create] }],
  });
  for (const [principalId, roleDefinitionId, scope] of [
    ['reader', '00000000-0000-0000-0000-000000000001', '/'],
    ['writers', '00000000-0000-0000-0000-000000000002', C],
    ['neighbour', '00000000-0000-0000-0000-000000000002', `${C}2`],
    ['appender', 'custom', '/dbs/d'],
  ])
    await put(`${A}/sqlRoleAssignments/${principalId}`, { principalId, roleDefinitionId, scope });
});

afterAll(() => Promise.all([server.close(), oidc.close()]));

/** Requests with what each one needs. Placeholders and an invalid body keep them from changing anything. */
const MANAGEMENT = ROUTE_LINES.map((line) => {
  if (/^GET \/(healthz|readyz)?$/.test(line)) return [line, ''];
  if (line === 'GET /audit' || line.includes('databaseAccountNames')) return [line, 'readAll'];
  if (line === 'POST /backup') return [line, 'signature'];
  if (/readonlykeys/.test(line)) return [line, 'readKeys'];
  if (/^(GET|HEAD)|( |management)\/sql\/|BackupInformation$|TemplateHash$/.test(line)) return [line, 'read'];
  return [
    line,
    /Keys?$|ConnectionStrings|(sql|table)Role|mongodb(Role|User)|policyAssignments|locks/.test(line)
      ? 'administer'
      : 'change',
  ];
});

const BATCH = { 'x-ms-cosmos-is-batch-request': 'true', 'x-ms-cosmos-batch-atomic': 'true' };
const QUERY = { 'x-ms-documentdb-isquery': 'true', 'content-type': 'application/query+json' };
const CREATE = { operationType: 'Create', resourceBody: { id: 'x' } };
const DATA = [
  ['account', 'GET /'],
  ...['/dbs', '/dbs/d', '/dbs/d/colls'].map((path) => ['catalog', `GET ${path}`]),
  ...['', '/pkranges', '/docs', '/docs/x'].map((path) => ['read', `GET ${C}${path}`]),
  ['read', `GET ${C}/docs`, undefined, { 'a-im': 'Incremental feed' }],
  ['read', `POST ${C}/docs`, { query: 'SELECT * FROM c' }, QUERY],
  ['create', `POST ${C}/docs`, { id: 'x' }],
  ['create', `POST ${C}/docs`, [CREATE], BATCH],
  ['write', `POST ${C}/docs`, [CREATE, { operationType: 'Delete', id: 'x' }], { ...BATCH, ...QUERY }],
  ['write', `POST ${C}/docs`, { id: 'x' }, { 'x-ms-documentdb-is-upsert': 'true' }],
  ...['PUT', 'PATCH', 'DELETE'].map((method) => ['write', `${method} ${C}/docs/x`]),
  ['write', `POST ${C}/sprocs/x`],
  ['write', `DELETE ${C}/conflicts/x`],
  ...['/offers', '/dbs/d/users'].map((path) => ['inspect', `GET ${path}`]),
  ...[
    'POST /dbs',
    'DELETE /dbs/x',
    'POST /dbs/d/colls',
    `PUT ${C}`,
    `POST ${C}/sprocs`,
    'GET /dbs/d/users/u/permissions/p',
  ].map((line) => ['define', line]),
];

const OWNER = 'read readAll change readKeys administer';
const ALL = 'account catalog read create write inspect define';
const POWERFUL = { roles: ['Owner'], oid: 'writers' };
const isAdmitted = ({ status }) => status !== 401 && status !== 403;

async function wrongManagementResults(rights, request) {
  const wrong = [];
  for (const [line, need] of MANAGEMENT) {
    const response = await manage(line, { ...request, body: need === 'signature' ? '' : '!' });
    const isExpected = need === '' || rights.split(' ').includes(need);
    if (isAdmitted(response) !== isExpected || response.status === 500)
      wrong.push(`${line}: ${response.status}`);
  }
  return wrong;
}

test('the report hides partition keys from a caller who may not read the keys of the account', async () => {
  for (const _ of [1, 2]) await sql(KEY, `GET ${C}/docs/x`);
  const keyShownTo = async (token) => (await manage('GET /report', { token })).json().hotKeys[0].partitionKey;
  expect(await keyShownTo(keys.primaryReadonlyMasterKey)).toBe('"x"');
  expect(await keyShownTo(await jwt({ roles: ['Operator'] }))).toBe('(hidden)');
});

test.each([
  ['the primary key', () => KEY, OWNER, ALL],
  ['the secondary key', () => keys.secondaryMasterKey, OWNER, ALL],
  ['a read-only key', () => keys.primaryReadonlyMasterKey, 'read readKeys', 'account catalog read inspect'],
  ['a resource token', () => keys.resource, '', 'account read'],
  ['an Owner', () => jwt({ roles: ['Owner'] }), OWNER, ''],
  ['an Operator', () => jwt({ roles: ['Operator'] }), 'read readAll change', ''],
  ['a Reader', () => jwt({ roles: ['Reader'] }), 'read readAll', ''],
  ['a Data Reader', () => jwt({ oid: 'reader' }), '', 'account catalog read'],
  ['a group of Data Contributors', () => jwt({ groups: ['writers'] }), '', 'account read create write'],
  ['a role in another container', () => jwt({ oid: 'neighbour' }), '', 'account'],
  ['a custom role', () => jwt({ oid: 'appender' }), '', 'create'],
  ['no credential', () => '', '', ''],
  ['the well-known key', () => WELL_KNOWN_KEY, '', ''],
  ['a regenerated key', () => keys.revoked, '', ''],
  ["another account's key", () => keys.tenant, '', ''],
  ['an expired token', () => jwt({ ...POWERFUL, exp: 1 }), '', ''],
  ['another audience', () => jwt({ ...POWERFUL, aud: 'other' }), '', ''],
  ['another issuer', () => jwt({ ...POWERFUL, iss: 'other' }), '', ''],
  ['another signer', async () => jwt(POWERFUL, (await generateKeyPair('ES256')).privateKey), '', ''],
  ['an unsigned token', () => new UnsecuredJWT({ ...CLAIMS, ...POWERFUL }).encode(), '', ''],
])('%s', async (_, secretOf, managementRights, dataRights) => {
  const token = await secretOf();
  const wrong = await wrongManagementResults(managementRights, { token });
  for (const [need, ...request] of DATA) {
    const response = await sql(token, ...request);
    const text = await response.text();
    if (isAdmitted(response) !== dataRights.split(' ').includes(need)) wrong.push(`${request[0]}: ${text}`);
  }
  expect(wrong).toEqual([]);
});

test('under --no-require-sign-in loopback operates without a credential, but gets no keys', async () => {
  expect(
    await wrongManagementResults('read readAll change', { token: '', peer: '::ffff:127.0.0.1' }),
  ).toEqual([]);
});

test.each([
  ['a wrong key', () => 'x', ''],
  ['a read-only key', () => keys.primaryReadonlyMasterKey, 'read readKeys'],
  ['a Reader', () => jwt({ roles: ['Reader'] }), 'read readAll'],
])('%s gains nothing on loopback', async (_, secretOf, rights) => {
  expect(await wrongManagementResults(rights, { token: await secretOf(), peer: '127.0.0.1' })).toEqual([]);
});

test.each(['x-forwarded-for', 'x-forwarded-proto', 'forwarded', 'x-real-ip', 'via'])(
  'a request with %s is not from loopback',
  async (name) => {
    const proxied = { peer: '127.0.0.1', headers: { [name]: '127.0.0.1' } };
    expect(await wrongManagementResults('', { ...proxied, token: '' })).toEqual([]);
    expect((await manage('DELETE /faults', proxied)).status).toBe(200);
  },
);

test('an own key asks loopback callers to sign in too', async ({ onTestFinished }) => {
  expect(readOptions(['--require-sign-in'], {}).problems).toEqual([expect.stringContaining('needs --key')]);
  const on = await start();
  onTestFinished(() => on.close());
  const local = { on, peer: '127.0.0.1' };
  expect(await wrongManagementResults('', { ...local, token: '' })).toEqual([]);
  expect((await manage('DELETE /faults', local)).status).toBe(200);
  const body = JSON.stringify({
    kind: 'list',
    id: 'a',
    origin: 0,
    tails: {},
    revision: -1,
    clusterVersion: 4,
  });
  const backUp = async (key) => {
    const headers = { authorization: signBackupRequest(key, body, Date.now()) };
    return (await manage(`POST ${A}/management/backup`, { ...local, body, headers })).status;
  };
  expect([await backUp(KEY), await backUp(WELL_KNOWN_KEY)]).toEqual([200, 401]);
});

test('an account refuses the backup command of an earlier release', async () => {
  const body = JSON.stringify({ kind: 'list', id: 'a', origin: 0, tails: {}, revision: -1 });
  const headers = { authorization: signBackupRequest(KEY, body, Date.now()) };
  expect((await manage('POST /backup', { peer: '127.0.0.1', body, headers })).status).toBe(400);
});

test("a browser signs in with a password, and only for the listener's own pages", async () => {
  const from = async (origin) =>
    (
      await manage('DELETE /faults', {
        headers: { authorization: `Basic ${btoa(`:${KEY}`)}`, host: 'db.example', origin },
      })
    ).status;
  expect([await from('http://db.example'), await from('http://other.example')]).toEqual([200, 403]);
  const rebound = {
    token: '',
    peer: '127.0.0.1',
    headers: { host: 'other.example', 'accept-language': 'en' },
  };
  for (const path of [A, '/apis', '/alerts', '/alerts/x', '/audit'])
    expect((await manage(`GET ${path}`, rebound)).status, path).toBe(403);
});

test('a key counts on loopback too: under any host name, and in the audit log', async () => {
  const headers = { host: 'db.example', origin: 'http://db.example' };
  expect((await manage('DELETE /faults', { peer: '127.0.0.1', headers })).status).toBe(200);
  expect((await manage('GET /audit')).json().value[0]).toMatchObject({ caller: 'primary key' });
});

test('a tenant that is backed up with a rotated key and restored stays in its cloud', async ({
  onTestFinished,
}) => {
  const id = accountResourceId('other');
  const { primaryMasterKey } = (
    await manage(`POST ${id}/regenerateKey`, { body: { keyKind: 'primary' } })
  ).json();
  const ask = async (request) => {
    const body = JSON.stringify(request);
    const headers = { authorization: signBackupRequest(primaryMasterKey, body, Date.now()) };
    return (await manage(`POST ${id}/management/backup`, { body, headers, peer: '127.0.0.1' })).body;
  };
  const [from, data] = [`${server.dataPath}/backup`, `${server.dataPath}/restored`];
  const onProgress = vi.fn();
  await backUpToFolder({ to: from, ask, goesOn: () => false, onProgress, onPass: vi.fn(), onRetry: vi.fn() });
  const { warnings } = await restoreFromFolder({ from, data, onProgress, allowedRegions: ['East US'] });
  expect(warnings).toEqual([]);
  const on = await startWith('--data', data, '--key', KEY);
  onTestFinished(() => on.close());
  expect((await manage(`GET ${id}`, { on })).status).toBe(200);
  const added = await manage('POST /regions/add', { on, body: { region: 'China North' } });
  expect(added.json().message).toContain('sovereign-cloud:Public');
});

test('the audit log pages through all its entries', async () => {
  const entries = [];
  for (let before = Number.MAX_SAFE_INTEGER; before !== undefined;) {
    const page = await (await fetch(`${server.management}audit?before=${before}`)).json();
    entries.push(...page.value);
    before = page.before;
  }
  expect(entries).toHaveLength(
    (await readFile(`${server.dataPath}/service/audit.jsonl`, 'utf8')).match(/\n/g).length,
  );
  expect(entries).toContainEqual(
    expect.objectContaining({ caller: 'primary key', address: REMOTE, path: `${A}/regenerateKey` }),
  );
});

test('a development token has the rights of its key, in its own plane, until the key changes', async ({
  onTestFinished,
}) => {
  const on = await start();
  onTestFinished(() => on.close());
  const grant = async (client_secret, scope = 'http://localhost/.default') => {
    const form = new URLSearchParams({
      grant_type: 'client_credentials',
      client_id: 'a',
      client_secret,
      scope,
    });
    return (await manage('POST /adfs/oauth2/token', { on, token: '', body: String(form) })).json()
      .access_token;
  };
  const listKeys = (token) => manage(`POST ${A}/listKeys`, { on, token });
  const owner = await grant(KEY);
  const readOnly = (await listKeys(owner)).json().secondaryReadonlyMasterKey;
  expect([await grant(WELL_KNOWN_KEY), await grant(readOnly, on.endpoint)]).toEqual([undefined, undefined]);
  expect((await listKeys(await grant(readOnly))).status).toBe(403);
  expect((await listKeys(await grant(KEY, on.endpoint))).status).toBe(401);
  await manage(`POST ${A}/regenerateKey`, { on, body: { keyKind: 'primary' } });
  expect([(await listKeys(owner)).status, (await listKeys(KEY)).status]).toEqual([401, 401]);
});

test('a resource token ends with the key that obtained it, and with no other', async ({ onTestFinished }) => {
  const flags = ['--data', `${server.dataPath}/tokens`, '--regions', 'West US', '--key'];
  let on = await startWith(...flags, KEY);
  onTestFinished(() => on.close());
  const ask = (secret, line, body?) => sql(secret, line, body, {}, on);
  await ask(KEY, 'POST /dbs', { id: 'd' });
  await ask(KEY, 'POST /dbs/d/colls', { id: 'c', partitionKey: { paths: ['/id'] } });
  await ask(KEY, 'POST /dbs/d/users', { id: 'u' });
  await ask(KEY, 'POST /dbs/d/users/u/permissions', { id: 'p', permissionMode: 'All', resource: C });
  const tokens = [];
  for (const key of [KEY, (await manage(`POST ${A}/listKeys`, { on })).json().secondaryMasterKey])
    tokens.push((await (await ask(key, 'GET /dbs/d/users/u/permissions/p')).json())._token);
  const statuses = () => Promise.all(tokens.map(async (token) => (await ask(token, `GET ${C}/docs`)).status));
  expect(await statuses()).toEqual([200, 200]);
  await manage(`POST ${A}/regenerateKey`, { on, body: { keyKind: 'primary' } });
  expect(await statuses()).toEqual([401, 200]);
  for (const [rootKey, status] of [
    [KEY, 200],
    [Buffer.alloc(64, 8).toString('base64'), 401],
  ]) {
    await on.close();
    on = await startWith(...flags, rootKey);
    expect(await statuses()).toEqual([401, status]);
  }
});

test('a development token for data ends with its key, in a tenant too', async ({ onTestFinished }) => {
  const on = await start();
  onTestFinished(() => on.close());
  const id = accountResourceId('tenant');
  await manage(`PUT ${id}`, { on, body: { properties: { locations: [{ locationName: 'East US' }] } } });
  await vi.waitUntil(async () => (await manage(`POST ${id}/listKeys`, { on })).status === 200, 30_000);
  const { port } = new URL((await manage(`GET ${id}`, { on })).json().properties.documentEndpoint);
  const form = { grant_type: 'client_credentials', client_id: 'a', client_secret: KEY, scope: on.endpoint };
  const granted = await manage('POST /adfs/oauth2/token', { on, body: String(new URLSearchParams(form)) });
  const statusAt = async (endpoint) =>
    (await sql(granted.json().access_token, 'GET /dbs', undefined, {}, { endpoint })).status;
  const statuses = () => Promise.all([on.endpoint, `http://127.0.0.1:${port}`].map(statusAt));
  expect(await statuses(), 'valid, but without a role').toEqual([403, 403]);
  await manage(`POST ${A}/regenerateKey`, { on, body: { keyKind: 'primary' } });
  expect(await statuses()).toEqual([401, 401]);
});

test.each(['China North', 'usgovtexas', 'Germany Central'])(
  'a public account cannot have %s',
  async (region) => {
    const added = await manage('POST /regions/add', { body: { region } });
    expect([added.status, added.body]).toEqual([403, expect.stringContaining('sovereign-cloud:Public')]);
    await expect(startWith('--ephemeral', '--regions', `West US,${region}`)).rejects.toThrow(
      'sovereign-cloud',
    );
  },
);

test.each([
  ['https://app.example.test', 'open'],
  ['*', 'open'],
  ['https://other.example.test', 'Unexpected server response: 403'],
])('with --cors %s, the Gremlin WebSocket of a page gives: %s', async (origins, expected) => {
  const on = await start('--cors', origins);
  const headers = { 'user-agent': 'Mozilla/5.0', origin: 'https://app.example.test' };
  const socket = new WebSocket(on.apis.gremlin, { headers });
  const outcome = await once(socket, 'open').then(
    () => 'open',
    ({ message }) => message,
  );
  socket.terminate();
  await on.close();
  expect(outcome).toBe(expected);
});

test('a management connection leaves the budget of anonymous ones only by a credential', async () => {
  const signsIn = async (method, target, authorization, body = '') => {
    const headers = { host: 'localhost', authorization, 'content-type': 'application/json' };
    const request = { method, target, headers, body: Buffer.from(body), secure: false, peer: REMOTE };
    return provesSignIn(await server.manage(request));
  };
  const list = JSON.stringify({ id: 'x', kind: 'list', tails: {}, revision: -1, clusterVersion: 4 });
  const backUp = (key) => signsIn('POST', '/backup', signBackupRequest(key, list, Date.now()), list);
  expect([await signsIn('GET', '/account', `Bearer ${KEY}`), await backUp(KEY)]).toEqual([true, true]);
  expect([
    await signsIn('GET', '/account', undefined),
    await signsIn('GET', '/account', `Bearer ${keys.revoked}`),
    await signsIn('GET', '/healthz', undefined),
    await signsIn('GET', '/', undefined),
    await backUp(keys.revoked),
  ]).not.toContain(true);
});
