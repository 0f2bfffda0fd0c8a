import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { connect, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { pipeline } from 'node:stream';
import { connect as connectTls } from 'node:tls';
import { start } from 'orrery';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { LAUNCH, manage, ServerProcess } from './kit/server-process.ts';
import { SqlClient } from './kit/sql-client.ts';

const folder = await mkdtemp(join(tmpdir(), 'orrery-first-'));
const seed = join(folder, 'seed');
let db: Awaited<ReturnType<typeof start>>;

async function save(name, content) {
  const path = join(folder, name);
  await mkdir(dirname(path), { recursive: true });
  await writeFile(path, content);
  return path;
}

function orrery(server, ...words) {
  return new Promise((resolve) => {
    execFile(
      process.execPath,
      [LAUNCH, ...words, '--management', server.management],
      (error, stdout, stderr) => resolve({ code: error?.code ?? 0, stdout, stderr }),
    );
  });
}

async function rows(server, container, query) {
  const { stdout, stderr } = await orrery(server, 'query', container, query, '--json');
  expect(stderr).toBe('');
  return stdout
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line));
}

async function locations(endpoint) {
  const client = new SqlClient(endpoint);
  const { text } = await client.ask('GET', '/').finally(() => client.close());
  return JSON.parse(text).readableLocations.map((one) => one.databaseAccountEndpoint);
}

async function expectHandshake(endpoint, ca) {
  const socket = connectTls({
    host: '127.0.0.1',
    port: Number(new URL(endpoint).port),
    servername: 'cosmos',
    ca,
  });
  await once(socket, 'secureConnect');
  expect(socket.authorized).toBe(true);
  socket.destroy();
}

beforeAll(async () => {
  await save('seed/shop/orders.container.json', '{"partitionKey":"/customer","throughput":30000}');
  await save('seed/shop/orders.csv', 'id,customer,total\n1,ada,5\n');
  db = await start({ regions: ['One', 'Two'], seed, tlsNames: ['cosmos'] });
});

afterAll(async () => {
  await db?.stop();
  await rm(folder, { recursive: true });
});

test('the probes need no signature, and the certificate is valid for --tls-names', async () => {
  for (const path of ['ready', 'alive']) expect((await fetch(db.endpoint + path)).status).toBe(200);
  await expectHandshake(db.endpoint, await (await fetch(`${db.endpoint}_explorer/emulator.pem`)).text());
});

test('behind a mapped port every region is announced at that port', async () => {
  const tunnel = createServer((socket) => {
    pipeline(socket, connect(Number(new URL(db.endpoint).port), '127.0.0.1'), socket, () => undefined);
  });
  await once(tunnel.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void tunnel.close());
  const mapped = `http://127.0.0.1:${tunnel.address().port}/`;
  expect(await locations(mapped)).toEqual([mapped, mapped]);
  expect(await locations(db.endpoint)).toEqual(db.regions.map(({ endpoint }) => endpoint));
});

test.skipIf(process.platform === 'darwin').each([1, 2])(
  'each region can have a host, with %i workers',
  async (workers) => {
    const own = await start({ regions: ['One', 'Two'], regionHosts: true, workers });
    onTestFinished(() => own.stop());
    const announced = await locations(own.endpoint);
    expect(announced).toEqual(
      own.regions.map(({ endpoint }, at) => endpoint.replace('127.0.0.1', `127.0.0.${2 + at}`)),
    );
    const client = new SqlClient(
      announced[1].replace('http:', 'https:'),
      await readFile(own.certificate, 'utf8'),
    );
    onTestFinished(() => client.close());
    expect((await client.ask('GET', '/dbs')).status).toBe(200);
    await own.killRegion('Two');
    client.close();
    expect((await client.ask('GET', '/dbs')).status).toBe(503);
  },
);

test('import, query over several ranges, export, status and reset', async () => {
  const totals = Array.from({ length: 1100 }, (_, n) => n);
  const lines = totals.map((n) => JSON.stringify({ id: `n${n}`, customer: `c${n % 50}`, total: n }));
  const file = await save('more.jsonl', ['{"id":true,"customer":"x"}', '{', ...lines].join('\n'));
  const imported = await orrery(db, 'import', 'shop/orders', file);
  expect(imported).toMatchObject({ code: 1, stdout: 'imported 1100 items; 2 rows failed\n' });
  for (const line of ['line 1: ', 'line 2: ']) expect(imported.stderr).toContain(line);
  const sorted = 'SELECT VALUE c.total FROM c WHERE c.id != "1" ORDER BY c.total';
  expect(await rows(db, 'shop/orders', sorted)).toEqual(totals);
  const table = await orrery(db, 'query', 'shop/orders', 'SELECT COUNT(1) AS n FROM c');
  expect(table.stdout).toBe('n\n----\n1101\n(1 row)\n');
  await orrery(db, 'export', 'shop/orders', '--to', file);
  const exported = (await readFile(file, 'utf8')).trim().split('\n');
  expect(exported.sort()).toEqual(['{"id":"1","customer":"ada","total":5}', ...lines].sort());
  expect((await orrery(db, 'status')).stdout).toMatch(/Regions\n {2}One.*shop\/orders {2}ranges [2-9]/s);
  expect((await orrery(db, 'query', 'shop/orders', 'SELEC')).stderr).toMatch(/400: Syntax error.*\n$/);
  expect((await orrery(db, 'export', 'shop/none')).stderr).toContain('shop/none does not exist');
  await db.reset();
  expect(await rows(db, 'shop/orders', 'SELECT VALUE c.id FROM c')).toEqual(['1']);
});

test('reset() leaves its seed out of the report, and keeps what was counted', async () => {
  const own = await start({ seed, regions: ['One'], report: true });
  try {
    for (const requests of [1, 2]) {
      await rows(own, 'shop/orders', 'SELECT * FROM c WHERE c.customer = "ada"');
      await own.reset();
      const report = await (await fetch(new URL('report', own.management))).json();
      expect(report).toMatchObject({ operations: [{ operation: 'query', requests }], unusedIndexes: [] });
    }
  } finally {
    await own.stop();
  }
});

test('a second start needs no flags, names ignored ones, and its seed changes nothing', async () => {
  const data = join(folder, 'data');
  const first = await start({ data, seed, regions: ['Solo'], write: 'single', consistency: 'Strong' });
  onTestFinished(() => first.stop());
  await orrery(first, 'import', 'shop/orders', await save('edit.csv', 'id,customer,total\n1,ada,6\n'));
  await first.stop();
  expect(await readFile(join(data, '.gitignore'), 'utf8')).toBe('*\n');
  await expect(start({ data, automaticFailover: true })).rejects.toThrow('--no-automatic-failover');
  const { server, ready } = await ServerProcess.start('--data', data, '--seed', seed, '--topology', 'chain');
  onTestFinished(() => server.stop());
  expect(ready.regions.map(({ name }) => name)).toEqual(['Solo']);
  expect(JSON.stringify(await manage(ready, 'GET', '/account'))).toContain('Strong');
  expect(await rows(ready, 'shop/orders', 'SELECT VALUE c.total FROM c')).toEqual([6]);
  expect(JSON.parse(server.stderr)).toMatchObject({
    level: 'warn',
    msg: expect.stringContaining('--topology is ignored'),
  });
});

test("a certificate of one's own and a single endpoint, with process isolation", async () => {
  const pem = (name) => readFile(join(dirname(db.certificate), name), 'utf8');
  const both = await save('both.pem', (await pem('server-key.pem')) + (await pem('server.pem')));
  const own = await start({
    regions: ['One'],
    isolation: 'process',
    singleEndpoint: true,
    tlsCert: both,
    tlsKey: both,
  });
  onTestFinished(() => own.stop());
  await expectHandshake(own.endpoint, await pem('ca.pem'));
  expect(await (await fetch(`${own.endpoint}_explorer/emulator.pem`)).text()).toBe(await pem('server.pem'));
  expect(await locations(own.endpoint)).toEqual([own.endpoint]);
});

test('start() rejects with what is wrong', async () => {
  await expect(start({ region: 'One' })).rejects.toThrow('unknown flag --region');
  const typo = await save('typo.json', '{"databases":[{"id":"d","containers":[{"id":"c","item":[]}]}]}');
  await expect(start({ regions: ['One'], seed: typo })).rejects.toThrow("a container has no 'item'");
  await save('bad/shop/orders.jsonl', '{"id":"1"}\n{\n');
  await expect(start({ regions: ['One'], seed: join(folder, 'bad') })).rejects.toThrow(
    'orders.jsonl, line 2',
  );
});

test('start() kills a region, fails over, reports, and keeps the hits of a healed rule', async () => {
  const own = await start({ seed, regions: ['One', 'Two'], write: 'single', apis: ['nosql'], report: true });
  onTestFinished(() => own.stop());
  const rule = await own.fault({
    kind: 'request',
    match: { operation: 'query' },
    effect: 'throttle',
    count: 1,
  });
  await rows(own, 'shop/orders', 'SELECT * FROM c');
  await own.quiesce();
  await rule.heal();
  expect(await rule.hits()).toBe(1);
  expect((await own.report({ reset: true })).totals.throttled).toBe(1);
  expect((await own.report()).totals.requests).toBe(0);
  await own.killRegion('Two');
  expect((await manage(own, 'GET', '/readyz')).status).toBe(503);
  await own.startRegion('Two');
  await own.quiesce();
  await own.failover('Two');
  expect((await locations(own.endpoint))[0]).toBe(own.regions[1].endpoint);
});

test("query speaks each container's language, and never writes", async () => {
  const cases = [
    ['k/t', 'cassandra', { id: 1 }, 'SELECT * FROM t WHERE id=1', '--schema', 'id int PRIMARY KEY'],
    ['m/c', 'mongo', { _id: 1 }, '{"_id": {"$lt": 2}}'],
    ['g/v', 'gremlin', { id: 'a', label: 'person' }, "g.V('a')"],
    ['TablesDB/people', 'table', { PartitionKey: 'p', RowKey: 'r' }, "RowKey eq 'r'"],
  ];
  for (const [place, api, row, text, ...flags] of cases) {
    const file = await save(`${api}.jsonl`, JSON.stringify(row));
    expect(await orrery(db, 'import', place, file, '--api', api, ...flags)).toMatchObject({ code: 0 });
    expect(await rows(db, place, text)).toMatchObject([row]);
  }
  await orrery(db, 'import', 'k/t', await save('many.csv', ['id', ...Array(250).keys()].join('\n')));
  expect(await orrery(db, 'query', 'k/t', 'TRUNCATE t')).toMatchObject({ code: 1 });
  expect((await orrery(db, 'query', 'k/t', 'SELECT * FROM t', '--api=cassandra')).stdout).toMatch(
    /^id\n.*250 rows/s,
  );
  expect(await rows(db, 'k/t', 'SELECT VALUE COUNT(1) FROM c')).toEqual([250]);
  expect(await orrery(db, 'explain', 'shop/orders', 'SELECT * FROM c')).toMatchObject({ code: 0 });
});

test('the start-up text fits a terminal of 24 lines and 80 columns', async () => {
  const onTerminal = { NODE_OPTIONS: '--import=data:text/javascript,process.stdout.isTTY=true' };
  const server = new ServerProcess(['--port=0', '--data', join(folder, 'screen')], onTerminal);
  await server.firstLine().finally(() => server.stop());
  const lines = server.stdout.replaceAll(folder, '/projects/shop').split('\n');
  expect(
    lines.reduce((sum, { length }) => sum + Math.ceil(length / 80), 0),
    server.stdout,
  ).toBeLessThanOrEqual(24);
});
