/** Walks every route of the management listener, for each kind of key and of caller. */
import { expect, test } from 'vitest';
import { ISSUER_PATHS } from '../../../src/api/management/index.ts';
import { accountResourceId } from '../../../src/api/protocol/index.ts';
import { WELL_KNOWN_KEY } from '../../../src/config/index.ts';
import { KEY, REMOTE, serve } from './managed-server.ts';
import { MANAGEMENT_LINES, ROUTE_LINES } from './route-lines.ts';

const prefixed = (line) => line.replace(' ', ` ${accountResourceId('orrery')}/management`);
const ISSUER = {
  cloud: 'GET /metadata/endpoints',
  discovery: 'GET /x/.well-known/openid-configuration',
  token: 'POST /x/oauth2/token',
};
const UNLISTED = [
  'GET /unlisted',
  'POST /unlisted',
  'POST /healthz',
  'GET //metrics',
  'GET /healthz/../apis',
];
const ALL = [...ROUTE_LINES, ...MANAGEMENT_LINES.map(prefixed), ...Object.values(ISSUER), ...UNLISTED];
const PROBES = ['GET /healthz', 'GET /readyz'];
const BEFORE_SIGN_IN = [...PROBES, 'GET /', prefixed('GET /'), ...Object.values(ISSUER)];
/** The walk has no signature for a backup. */
const BUT_BACKUPS = ALL.filter((line) => !/^POST .*\/backup$/.test(line));

const LOCAL = { peer: '127.0.0.1' };
const FAR = { peer: REMOTE };
const PROXIED = { ...LOCAL, headers: { 'x-forwarded-for': REMOTE } };
const REBOUND = { ...LOCAL, headers: { host: 'rebind.example.com', 'accept-language': 'en' } };
const start = (...flags) => serve('--ephemeral', '--regions=A', '--apis=sql', ...flags);

/** The lines that pass the guard, and the statuses of the others. An invalid body keeps most from acting. */
async function walk({ ask }, from, token = '') {
  const [passed, refusals] = [[], new Set()];
  for (const line of ALL) {
    const { status } = await ask(line, { ...from, token, body: line.endsWith('/backup') ? '' : '!' });
    if (status === 401 || status === 403) refusals.add(status);
    else passed.push(line);
  }
  return { passed: new Set(passed), refusals: [...refusals] };
}

const only = (lines, status) => ({ passed: new Set(lines), refusals: [status] });

test("the walk has each of the issuer's routes", () => {
  for (const [name, path] of Object.entries(ISSUER_PATHS)) expect(ISSUER[name].split(' ')[1]).toMatch(path);
});

test('with the public key, only a direct loopback caller gets past the probes', async () => {
  const server = await start();
  expect(await walk(server, LOCAL)).toEqual(only(BUT_BACKUPS, 401));
  for (const from of [FAR, PROXIED, REBOUND])
    for (const token of ['', WELL_KNOWN_KEY])
      expect(await walk(server, from, token)).toEqual(only(PROBES, 403));
  expect((await server.ask('POST /faults/wipe', FAR)).json().message).toContain('--allow-public-key');
  expect((await server.ask('GET /metrics', REBOUND)).json().message).toContain('--public-url');
});

test('--allow-public-key admits other addresses, but no page under a foreign name', async () => {
  const server = await start('--allow-public-key');
  for (const from of [FAR, PROXIED]) expect(await walk(server, from)).toEqual(only(BUT_BACKUPS, 401));
  expect(await walk(server, REBOUND)).toEqual(only(PROBES, 403));
});

test('with an own key, every caller signs in', async () => {
  const server = await start('--key', KEY);
  for (const from of [LOCAL, FAR]) {
    expect(await walk(server, from)).toEqual(only(BEFORE_SIGN_IN, 401));
    expect(await walk(server, from, 'AAAA')).toEqual(only(BEFORE_SIGN_IN, 401));
    expect(await walk(server, from, KEY)).toEqual(only(BUT_BACKUPS, 401));
  }
  expect(await walk(server, REBOUND)).toEqual(only(PROBES, 403));
});

test('--no-require-sign-in exempts only direct loopback callers', async () => {
  const server = await start('--key', KEY, '--no-require-sign-in');
  expect((await server.ask('DELETE /faults', { ...LOCAL, token: '' })).status).toBe(200);
  for (const from of [FAR, PROXIED]) expect(await walk(server, from)).toEqual(only(BEFORE_SIGN_IN, 401));
  expect(await walk(server, REBOUND)).toEqual(only(PROBES, 403));
});

test('pages of other sites cannot make a browser change anything', async () => {
  const { ask } = await start();
  const heal = async (headers) => (await ask('DELETE /faults', { ...LOCAL, headers })).status;
  for (const origin of ['https://evil.example', 'http://127.0.0.1:3000', 'null'])
    expect(await heal({ host: '127.0.0.1:8090', origin })).toBe(403);
  expect(await heal({ host: 'evil.example:8090', origin: 'http://evil.example:8090' })).toBe(403);
  expect(await heal({ host: 'orrery.internal:8090' }), 'a script, by any name').toBe(200);
  for (const host of ['localhost:8090', '127.0.0.1:8090', '[::1]:8090'])
    expect(await heal({ host, origin: `http://${host}` }), 'a page of its own').toBe(200);
});
