/** The account directory against one real etcd, in the set-ups that its operators choose. */
import { execFile } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { LogCandidate, loadLogEngine } from '../../src/log/index.ts';
import { createNodeRuntime, HttpClient } from '../../src/runtime/index.ts';
import { freePort } from '../../test/kit/ports.mjs';
import { ENTRY, until } from './real-cluster.ts';
import { SingleServers } from './single-servers.ts';

const runtime = createNodeRuntime();
const servers = new SingleServers();
const filesOf = (name: string) => ({
  ca: `${servers.path}/ca.pem`,
  cert: `${servers.path}/${name}.pem`,
  key: `${servers.path}/${name}.key`,
});

beforeAll(() => {
  servers.certificate('both');
  servers.certificate('named', { subject: '/CN=orrery' });
  servers.certificate('server', { usage: 'serverAuth' });
});
afterAll(() => servers.close());

/** From a configuration file, in which the gateway is off unless `settings` turns it on. */
async function startEtcd(certificate: string, settings = { 'enable-grpc-gateway': true }) {
  const [name, address] = [randomUUID(), `127.0.0.1:${await freePort()}`];
  const { ca, cert, key } = filesOf(certificate);
  const configuration = {
    'data-dir': name,
    'listen-peer-urls': 'http://127.0.0.1:0',
    'listen-client-urls': `https://${address}`,
    'advertise-client-urls': `https://${address}`,
    'client-transport-security': {
      ...{ 'trusted-ca-file': ca, 'cert-file': cert, 'key-file': key },
      'client-cert-auth': true,
    },
    ...settings,
  };
  writeFileSync(`${servers.path}/${name}.yml`, JSON.stringify(configuration));
  servers.run('etcd', [`--config-file=${name}.yml`]);
  const client = new HttpClient(`https://${address}`, { timeoutMs: 30_000, tls: filesOf('both') });
  await until(() => client.json('GET', '/health').catch(() => undefined));
  return {
    url: (login = '', files = filesOf('both')) => `etcds://${login}${address}?${new URLSearchParams(files)}`,
    call: (path: string, body = {}, headers = {}) => client.json('POST', `/v3/${path}`, body, headers),
  };
}

/** The exit code of `cluster init`, and what it wrote to stderr. */
async function init(directory: string): Promise<string> {
  const flags = [
    `${servers.path}/${randomUUID()}`,
    `--directory=${directory}`,
    '--region=A=http://127.0.0.1',
  ];
  const run = promisify(execFile)(process.execPath, [ENTRY, 'cluster', 'init', ...flags]);
  const { code = 0, stderr } = await run.catch((error) => error);
  return `${code} ${stderr}`;
}

async function lead(url: string) {
  const engine = (await loadLogEngine(url))({ runtime, stream: randomUUID() });
  onTestFinished(() => engine.close());
  return new LogCandidate({ runtime, engine, owner: 't', leaseMs: 3_600_000, silenceMs: 0 }).poll();
}

test('without the JSON gateway, the message names its setting', async () => {
  const etcd = await startEtcd('both', { 'enable-grpc-gateway': false });
  expect(await init(etcd.url())).toMatch(/^1 .*enable-grpc-gateway: true/);
});

test('with a server certificate for serverAuth only, the message names clientAuth', async () => {
  expect(await init((await startEtcd('server')).url())).toMatch(/^1 .*the usage clientAuth/);
});

describe('with client certificates', () => {
  const LOGIN = `orrery:${encodeURIComponent('p@ss/word')}@`;
  let etcd: Awaited<ReturnType<typeof startEtcd>>;
  beforeAll(async () => {
    etcd = await startEtcd('both');
  });

  test('cluster init succeeds, and warns if the release of etcd is old', async () => {
    const { version } = await etcd.call('maintenance/status');
    const isOld = /^3\.(4\.|5\.(\d|1[0-3])$)/.test(version);
    expect(await init(etcd.url())).toMatch(isOld ? `0 orrery: warning: etcd ${version} is fit` : /^0 $/);
  });

  test('a URL without a file gets the name of its parameter', async () => {
    const { ca, cert, key } = filesOf('both');
    await expect(lead(etcd.url('', { cert, key }))).rejects.toThrow('ca=FILE');
    await expect(lead(etcd.url('', { ca }))).rejects.toThrow('cert=FILE');
  });

  test('a term lasts while authentication is turned on, and when its token ends', async () => {
    const log = await lead(etcd.url(LOGIN));
    const perm = { permType: 'READWRITE', key: btoa('/orrery/'), range_end: btoa('/orrery0') };
    for (const [name, password] of Object.entries({ root: 'secret', orrery: 'p@ss/word' })) {
      await etcd.call('auth/user/add', { name, password });
      await etcd.call('auth/role/add', { name });
      await etcd.call('auth/user/grant', { user: name, role: name });
    }
    await etcd.call('auth/role/grant', { name: 'orrery', perm });
    await etcd.call('auth/enable');
    await log.append(2, 0, [Buffer.from('one')]);
    // A change of password ends the user's tokens.
    const { token } = await etcd.call('auth/authenticate', { name: 'root', password: 'secret' });
    await etcd.call(
      'auth/user/changepw',
      { name: 'orrery', password: 'p@ss/word' },
      { authorization: token },
    );
    expect(await log.append(2, 1, [Buffer.from('two')])).toBe(2);
    expect(await init(etcd.url(LOGIN))).toMatch(/^0 /);
  });

  test('with authentication on, each refusal names its cure and no password', async () => {
    await expect(lead(etcd.url())).rejects.toThrow('USER:PASSWORD@');
    await expect(lead(etcd.url(LOGIN, filesOf('named')))).rejects.toThrow('must have no common name');
    await expect(lead(etcd.url(LOGIN).replace('?', '/other?'))).rejects.toThrow('needs readwrite');
    const refusal = await init(etcd.url('orrery:mistyped@'));
    expect(refusal).toMatch(/^1 .*invalid user ID or password/);
    expect(refusal).not.toContain('mistyped');
  });
});
