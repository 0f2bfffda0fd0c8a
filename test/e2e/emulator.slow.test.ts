/** `orrery emulator`, started and awaited as each Testcontainers module does it. */
import { once } from 'node:events';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { get } from 'node:https';
import { tmpdir } from 'node:os';
import { fileURLToPath } from 'node:url';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { WELL_KNOWN_KEY } from '../../src/config/index.ts';
import { freePort } from '../kit/ports.mjs';
import { LAUNCH, ServerProcess } from './kit/server-process.ts';
import { SqlClient } from './kit/sql-client.ts';

const PEM = 'cosmos/appdata/.system/profiles/Client/AppData/Local/CosmosDBEmulator/emulator.pem';
const ARCHIVE = fileURLToPath(new URL('../fixtures/localhost.pfx', import.meta.url));
const root = mkdtempSync(`${tmpdir()}/orrery-emulator-`);
afterAll(() => rmSync(root, { recursive: true, force: true }));

async function launch(flags: string[], env = {}) {
  const ports = {
    PORT: `${await freePort(10)}`,
    HEALTH_PORT: `${await freePort()}`,
    EXPLORER_PORT: `${await freePort()}`,
  };
  const own = { ...ports, TMPDIR: root, ORRERY_APIS: 'sql', ...env };
  const server = new ServerProcess(flags, own, LAUNCH, 'emulator');
  onTestFinished(async () => void (await server.stop('SIGKILL')));
  const until = (pattern) =>
    expect.poll(() => server.stdout, { interval: 2, timeout: 30_000 }).toMatch(pattern);
  return { server, until, ...ports };
}

const PYTHON_VARIABLES = {
  AZURE_COSMOS_EMULATOR_PARTITION_COUNT: 'None',
  AZURE_COSMOS_EMULATOR_IP_ADDRESS_OVERRIDE: '10.1.2.3',
  AZURE_COSMOS_EMULATOR_ENABLE_DATA_PERSISTENCE: 'False',
  AZURE_COSMOS_EMULATOR_KEY: WELL_KNOWN_KEY,
};
const QUIET = { ENABLE_EXPLORER: 'false', ENABLE_TELEMETRY: 'false' };

test.each([
  ['Java', 'https', /Started\r\n/, [], {}],
  ['.NET', 'http', /Started/, [], QUIET],
  ['Node.js', 'http', /Now listening on: /, [], { PROTOCOL: 'http', ...QUIET }],
  ['Go', 'http', /Started/, ['--enable-explorer', 'false'], {}],
  ['Python', 'https', /Started\s*$/m, [], PYTHON_VARIABLES],
])('%s can write over %s once it has seen its line', async (_language, scheme, line, flags, env) => {
  const { server, until, PORT } = await launch(flags, env);
  await until(line);
  const endpoint = `${scheme}://127.0.0.1:${PORT}/`;
  const client = new SqlClient(
    endpoint,
    scheme === 'https' ? readFileSync(`${root}/${PEM}`, 'utf8') : undefined,
  );
  await client.makeContainer('d', 'c');
  expect((await client.create('/dbs/d/colls/c/docs', 'a')).status).toBe(201);
  expect((await client.ask('GET', '/')).json.writableLocations).toMatchObject([
    { databaseAccountEndpoint: endpoint },
  ]);
  expect(server.stderr.match(/has no effect/g) ?? []).toHaveLength(Object.keys(env).length > 0 ? 1 : 0);
  expect(await server.stop()).toMatchObject({ code: 0 });
});

test('probes, console, key file, PKCS #12 certificate and init scripts', async () => {
  const key = btoa('a key of our own');
  mkdirSync(`${root}/init`);
  // As `>` of Windows PowerShell writes it.
  writeFileSync(`${root}/key`, `\ufeff${key}\r\n`, 'utf16le');
  writeFileSync(`${root}/init/1.csh`, `mkdb d\ncd d\nmkcon c /pk\nmkitem -container c '{"id":"a","pk":"p"}'`);
  const { until, PORT, HEALTH_PORT, EXPLORER_PORT } = await launch(
    [
      '--protocol',
      'https',
      '--key-file',
      `${root}/key`,
      '--cert-path',
      ARCHIVE,
      '--init-path',
      `${root}/init`,
    ],
    { CERT_SECRET: 'secret', ENABLE_INIT_DATA: 'true' },
  );
  await until(`Now listening on: https://127.0.0.1:${PORT}\n`);
  for (const probe of ['alive', 'ready', 'status'])
    expect(await (await fetch(`http://127.0.0.1:${HEALTH_PORT}/${probe}`)).json()).toMatchObject({
      ready: true,
    });
  expect(await (await fetch(`http://127.0.0.1:${EXPLORER_PORT}/`)).text()).toContain('<html');
  const ca = await (await fetch(`http://127.0.0.1:${PORT}/_explorer/emulator.pem`)).text();
  const [page] = await once(get(`https://127.0.0.1:${PORT}/_explorer/index.html`, { ca }), 'response');
  expect([page.resume().statusCode, page.headers.refresh]).toEqual([
    200,
    `0; url=https://127.0.0.1:${EXPLORER_PORT}/`,
  ]);
  const headers = { 'x-ms-documentdb-partitionkey': '["p"]' };
  const client = new SqlClient(`https://127.0.0.1:${PORT}/`, ca);
  expect((await client.ask('GET', '/dbs/d/colls/c/docs/a', { headers, key })).status).toBe(200);
});

test('init scripts run once on kept data', async () => {
  mkdirSync(`${root}/once`);
  writeFileSync(`${root}/once/1.csh`, 'for $name in ["a", "b"] { mkdb $name }');
  const flags = ['--protocol', 'http', '--init-path', `${root}/once`];
  for (const status of [204, 404]) {
    const { server, until, PORT } = await launch(flags, {
      ENABLE_INIT_DATA: 'true',
      ORRERY_DATA: `${root}/kept`,
    });
    await until('Started');
    const client = new SqlClient(`http://127.0.0.1:${PORT}/`);
    expect((await client.ask('DELETE', '/dbs/b')).status).toBe(status);
    client.close();
    await server.stop('SIGTERM');
  }
});

test('a wrong CERT_SECRET fails the start before any awaited line', async () => {
  const { server } = await launch(['--cert-path', ARCHIVE], { CERT_SECRET: 'wrong' });
  expect(await server.exited).toMatchObject({ code: 1 });
  expect([server.stdout, server.stderr]).toEqual([
    '',
    expect.stringContaining('whose password is CERT_SECRET'),
  ]);
});

// On Linux, /dev/shm is another file system, as a volume is.
test.runIf(process.platform === 'linux')("data goes to a volume at the older emulator's path", async () => {
  const [volume, TMPDIR] = [mkdtempSync('/dev/shm/orrery-'), `${root}/mounted`];
  onTestFinished(() => rmSync(volume, { recursive: true }));
  mkdirSync(`${TMPDIR}/cosmos`, { recursive: true });
  symlinkSync(volume, `${TMPDIR}/cosmos/appdata`);
  for (const ORRERY_DATA of [`${root}/chosen`, '']) {
    const { server, until } = await launch([], {
      TMPDIR,
      ORRERY_DATA,
      AZURE_COSMOS_EMULATOR_ENABLE_DATA_PERSISTENCE: 'true',
    });
    await until(/Started/);
    await server.stop();
    expect(existsSync(`${volume}/orrery/account`)).toBe(ORRERY_DATA === '');
    expect(server.stderr.includes('is unused')).toBe(ORRERY_DATA !== '');
  }
});
