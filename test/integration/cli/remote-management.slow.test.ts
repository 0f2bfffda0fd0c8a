/** Backups from other machines, and the management listener behind a reverse proxy. */
import { createHmac } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
import { expect, test } from 'vitest';
import { accountResourceId } from '../../../src/api/protocol/index.ts';
import { signBackupRequest } from '../../../src/backup/index.ts';
import { backup } from '../../../src/cli/backup-commands.ts';
import { query } from '../../../src/cli/data/query-command.ts';
import { applySeed } from '../../../src/cli/data/seed.ts';
import { fault } from '../../../src/cli/fault-command.ts';
import { regions } from '../../../src/cli/region-command.ts';
import { status } from '../../../src/cli/status-command.ts';
import { readOptions } from '../../../src/config/index.ts';
import { KEY, REMOTE, run, scratchFolders, serve } from '../server/managed-server.ts';

const folder = scratchFolders();
const A = accountResourceId('orrery');
const DIRECT = { peer: '127.0.0.1' };
const PROXIED = { ...DIRECT, headers: { 'x-forwarded-for': REMOTE } };
const body = JSON.stringify({ kind: 'list', id: 'a', origin: 0, tails: {}, revision: -1, clusterVersion: 4 });
const UNDATED = createHmac('sha256', Buffer.from(KEY, 'base64')).update(`backup\n${body}`).digest('hex');
const start = (...flags) => serve('--ephemeral', '--regions', 'West US', '--apis', 'sql', ...flags);

test('a backup obeys the access settings and its date, except that the owner may call directly', async () => {
  const { ask, putAccount } = await start('--key', KEY);
  const statuses = (authorization = signBackupRequest(KEY, body, Date.now())) =>
    Promise.all(
      [{}, PROXIED, DIRECT].map(async (from) => {
        const headers = { ...from.headers, authorization };
        return (await ask('POST /backup', { ...from, body, headers })).status;
      }),
    );
  const signedAt = (minutes) => signBackupRequest(KEY, body, Date.now() + minutes * 60_000);
  expect(await statuses(signedAt(-14))).toEqual([200, 200, 200]);
  for (const stale of [signedAt(-16), signedAt(16), signedAt(-16).replace(/^\d+/, Date.now())])
    expect(await statuses(stale)).toEqual([401, 401, 401]);
  expect(await statuses(UNDATED), 'without a date').toEqual([401, 401, 401]);
  for (const [settings, expected] of [
    [{ disableLocalAuth: true }, [403, 403, 200]],
    [{ ipRules: [{ ipAddressOrRange: '192.0.2.2' }] }, [403, 403, 200]],
    [{ ipRules: [{ ipAddressOrRange: REMOTE }] }, [200, 403, 200]],
    [{ publicNetworkAccess: 'Disabled' }, [403, 403, 200]],
  ]) {
    await putAccount('orrery', { disableLocalAuth: false, ipRules: [], ...settings });
    expect(await statuses(), JSON.stringify(settings)).toEqual(expected);
  }
  expect((await ask('GET /sql/West%20US/dbs', PROXIED)).status, "the console's data").toBe(403);
});

test('the audit log has each run of a backup once, and each failed sign-in', async () => {
  const { ask, management } = await start('--key', KEY);
  const to = folder();
  for (const base of [management, management, `${management}${A.slice(1)}/management`])
    expect(await run(backup, '--to', to, '--key', KEY, '--management', base)).toMatchObject({ code: 0 });
  await ask('POST /backup', { ...DIRECT, body, headers: { authorization: UNDATED } });
  await ask('GET /account', { token: '' });
  await ask('DELETE /faults', { token: 'mistyped' });
  const form = 'grant_type=client_credentials&client_id=a&client_secret=mistyped';
  await ask('POST /adfs/oauth2/token', { token: '', body: form });
  const audit = await ask('GET /audit');
  expect(audit.json().value.reverse()).toMatchObject([
    ...['/backup', '/backup', `${A}/management/backup`].map((path) => ({
      path,
      caller: 'primary key',
      status: 200,
    })),
    { path: '/backup', status: 401 },
    ...['/account', '/faults', '/adfs/oauth2/token'].map((path) => ({ path, address: REMOTE, status: 401 })),
  ]);
  expect(audit.body).not.toContain('mistyped');
});

test('every command signs in with --key', async () => {
  const { ask, management } = await start('--key', KEY);
  for (const [command, ...words] of [[status], [regions, 'list'], [fault, 'list']]) {
    expect(await run(command, ...words, '--management', management)).toMatchObject({ code: 1 });
    expect(await run(command, ...words, '--management', management, '--key', KEY)).toMatchObject({ code: 0 });
  }
  expect((await ask('GET /audit')).json().value, 'only the runs without a key').toHaveLength(3);
  const refusal = await run(query, 'a/b', 'SELECT 1', '--management', management, '--key', KEY);
  expect(JSON.stringify(refusal), 'only the database is missing').toContain('404');
});

test('behind a proxy the console loads, and a refusal names the flag', async () => {
  const { ask, management } = await start('--key', KEY);
  const page = { ...DIRECT, headers: { ...PROXIED.headers, origin: 'https://db.test' } };
  for (const prefix of ['', `${A}/management`])
    expect((await ask(`GET ${prefix}/assets/none.js`, { ...page, token: '' })).body).toContain('has no file');
  expect(await ask('DELETE /faults', page)).toMatchObject({
    status: 403,
    body: expect.stringContaining('--public-url'),
  });
  const unsigned = await ask('GET /topology', { token: '', headers: { 'x-requested-with': 'console' } });
  expect(unsigned.headers.at(-1), 'no password dialog').toMatch(/^Bearer/);

  // All that nginx sends for a bare proxy_pass.
  const socket = connect(Number(new URL(management).port), '127.0.0.1');
  socket.write('DELETE /faults HTTP/1.0\r\nHost: 127.0.0.1\r\nConnection: close\r\n\r\n');
  expect(await text(socket)).toMatch(/^HTTP\/1.1 401/);
});

test('--public-url admits its pages, and is the address in every link', async () => {
  const origin = 'https://db.example:8443';
  const { ask, endpoint } = await start('--key', KEY, '--public-url', `${origin}/`, '--no-require-sign-in');
  const heal = async (headers, token = KEY) =>
    (await ask('DELETE /faults', { ...DIRECT, headers, token })).status;
  for (const headers of [{ origin }, { origin, host: 'db.example' }, { host: 'db.example:8443' }])
    expect([await heal(headers), await heal(headers, '')]).toEqual([200, 401]);
  expect([await heal({ origin: 'https://other.example' }), await heal({}, '')]).toEqual([403, 200]);

  expect((await ask('GET /metadata/endpoints')).json().authentication.loginEndpoint).toBe(`${origin}/adfs`);
  const form = { grant_type: 'client_credentials', client_id: 'a', client_secret: KEY, resource: origin };
  const granted = await ask('POST /adfs/oauth2/token', { body: String(new URLSearchParams(form)) });
  const { headers } = await ask(`PATCH ${A}`, { ...PROXIED, token: granted.json().access_token, body: {} });
  expect(headers[headers.indexOf('azure-asyncoperation') + 1]).toContain(`${origin}/subscriptions/`);
  const redirect = await fetch(`${endpoint}_explorer/`, { redirect: 'manual' });
  expect(redirect.headers.get('location')).toBe(`${origin}/`);
});

test.each(['db.test', 'ftp://db.test', 'https://db.test/below', 'https://a:b@db.test'])(
  '--public-url %s is refused',
  (url) =>
    expect(readOptions(['--public-url', url], {}).problems).toEqual([expect.stringContaining('must be')]),
);

test('data that has had its own key opens to the public one only with a flag of its own', async () => {
  const flags = ['--data', folder(), '--regions', 'A', '--apis', 'sql'];
  await (await serve(...flags, '--key', KEY)).close();
  const { ask, close } = await serve(...flags, '--allow-key-downgrade');
  expect((await ask(`POST ${A}/listKeys`, PROXIED)).status).toBe(403);
  expect((await ask(`POST ${A}/listKeys`, DIRECT)).status).toBe(200);
  await close();
  for (const more of [[], ['--allow-public-key']])
    await expect(serve(...flags, ...more)).rejects.toThrow('--allow-key-downgrade');
});

test('a seed accepts existing containers of an account whose keys cannot create any', async () => {
  const { endpoint, putAccount } = await start('--key', KEY);
  const path = `${folder()}/seed.json`;
  const seed = (id) => {
    writeFileSync(path, JSON.stringify({ databases: [{ id: 'd', containers: [{ id }] }] }));
    return applySeed({ endpoint, key: KEY, path }, () => undefined);
  };
  await seed('c');
  await putAccount('orrery', { disableKeyBasedMetadataWriteAccess: true });
  await seed('c');
  await expect(seed('absent')).rejects.toThrow('disableKeyBasedMetadataWriteAccess');
});
