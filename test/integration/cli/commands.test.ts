import { createHmac } from 'node:crypto';
import {
  createServer,
  type IncomingHttpHeaders,
  type IncomingMessage,
  type Server,
  type ServerResponse,
} from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { explain } from '../../../src/cli/explain-command.ts';
import { fault } from '../../../src/cli/fault-command.ts';
import { merge, split } from '../../../src/cli/range-commands.ts';
import { start } from '../../../src/cli/start-command.ts';
import { status } from '../../../src/cli/status-command.ts';
import type { Terminal } from '../../../src/cli/terminal.ts';

// A management listener that records its requests and gives scripted answers.
const asked: string[] = [];
let answers: Record<string, { status: number; body?: unknown; headers?: Record<string, string> }> = {};
let server: Server;
let management = '';

beforeAll(async () => {
  server = createServer((request, response) => {
    let body = '';
    request.on('data', (chunk: Buffer) => {
      body += chunk.toString();
    });
    request.on('end', () => {
      const key = `${request.method} ${request.url}`;
      asked.push(body === '' ? key : `${key} ${body}`);
      const answer = answers[key] ?? { status: 200, body: { id: '7' } };
      response
        .writeHead(answer.status, answer.headers)
        .end(answer.body === undefined ? '' : JSON.stringify(answer.body));
    });
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  management = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
});

afterAll(() => server.close());

beforeEach(() => {
  asked.length = 0;
  answers = {};
});

async function run(
  command: (argv: readonly string[], terminal: Terminal) => Promise<number>,
  argv: string[],
): Promise<{ code: number; out: string[]; err: string[] }> {
  const out: string[] = [];
  const err: string[] = [];
  const code = await command(argv, { out: (line) => out.push(line), err: (line) => err.push(line) });
  return { code, out, err };
}

const faultHere = (...argv: string[]) => run(fault, [...argv, '--management', management]);

describe('orrery fault', () => {
  test.each([
    [
      ['add', 'cut', '--from', 'West US', '--to', 'North Europe', '--direction', 'one'],
      '{"kind":"cut","from":"West US","to":"North Europe","direction":"one"}',
    ],
    [
      ['add', 'delay', '--from', 'A', '--to', 'B', '--ms', '300', '--jitter-ms', '50'],
      '{"kind":"delay","from":"A","to":"B","ms":300,"jitterMs":50}',
    ],
    [
      ['add', 'throttle', '--from', 'A', '--to', 'B', '--entries-per-second', '3'],
      '{"kind":"throttle","from":"A","to":"B","entriesPerSecond":3}',
    ],
    [['add', 'skew', '--region', 'A', '--ms', '-30000'], '{"kind":"skew","region":"A","ms":-30000}'],
    [['add', 'drift', '--region', 'A', '--ppm', '200'], '{"kind":"drift","region":"A","ppm":200}'],
    [
      ['add', 'reorder', '--from', 'A', '--to', 'B', '--probability', '0.3'],
      '{"kind":"reorder","from":"A","to":"B","probability":0.3}',
    ],
  ])('%j', async (argv, body) => {
    expect(await faultHere(...argv)).toEqual({ code: 0, out: ['fault 7 added'], err: [] });
    expect(asked).toEqual([`POST /faults ${body}`]);
  });

  test('regions go down, come back and are wiped by name', async () => {
    for (const action of ['kill', 'wipe', 'start', 'collect']) await faultHere(action, 'West US');
    expect(asked).toEqual(
      ['kill', 'wipe', 'start', 'collect'].map((action) => `POST /faults/${action} {"region":"West US"}`),
    );
  });

  test('remove takes an id or all, never neither', async () => {
    expect((await faultHere('remove', 'a/b')).code).toBe(0);
    expect((await faultHere('remove', '--all')).out).toEqual(['all faults removed']);
    expect((await faultHere('remove')).code).toBe(2);
    expect(asked).toEqual(['DELETE /faults/a%2Fb', 'DELETE /faults']);
  });

  test('quiesce reports how the regions still differ when it times out', async () => {
    answers['POST /faults/quiesce'] = { status: 504, body: { message: 'West US lacks 3 entries' } };
    const result = await faultHere('quiesce', '--timeout-ms', '50');
    expect(result).toEqual({
      code: 1,
      out: [],
      err: ['orrery: the server answered 504: West US lacks 3 entries'],
    });
    expect(asked).toEqual(['POST /faults/quiesce {"timeoutMs":50}']);
  });

  test('--json passes the answer on', async () => {
    answers['GET /faults'] = { status: 200, body: [{ id: '1', kind: 'pause', region: 'A' }] };
    expect((await faultHere('list', '--json')).out).toEqual(['[{"id":"1","kind":"pause","region":"A"}]']);
    expect((await faultHere('list')).out).toEqual(['{"id":"1","kind":"pause","region":"A"}']);
  });

  test.each([
    [['add', 'melt'], /needs one of cut, isolate/],
    [['add', 'constructor'], /needs one of cut, isolate/],
    [['add', 'cut', '--from', 'A'], /fault add cut needs --to/],
    [['add', 'isolate', '--region', 'A', '--ppm', '1'], /isolate has no --ppm/],
    [['kill'], /fault kill needs a region/],
    [['kill', 'West', 'US'], /unexpected argument 'US'/],
    [['explode'], /unknown fault command 'explode'/],
    [[], /fault needs one of list/],
  ])('%j is refused before any request is sent', async (argv, message) => {
    const result = await faultHere(...argv);
    expect(result.code).toBe(2);
    expect(result.err.join('\n')).toMatch(message);
    expect(asked).toEqual([]);
  });
});

describe('orrery status', () => {
  const line = { role: 'read/write', siblings: 1, tombstones: 0, conflicts: 0 };

  const sections = [
    expect.stringMatching(/^\nRegions\n {2}West US .*not running$/),
    '\nContainers\n  shop/orders  ranges 2  partition key /customer',
  ];

  beforeEach(() => {
    const region = { region: 'West US', status: 'Online', role: 'readWrite', isRunning: false };
    const orders = { database: 'shop', container: 'orders', partitionKey: ['/customer'], ranges: 2 };
    answers['GET /regions'] = { status: 200, body: [region] };
    answers['GET /overview'] = { status: 200, body: { containers: [orders] } };
    answers['GET /topology'] = { status: 200, body: { regions: [] } };
    for (const path of ['/storage', '/seeding', '/log-groups'])
      answers[`GET ${path}`] = { status: 200, body: [] };
  });

  test('a route that the server lacks is an error', async () => {
    answers['GET /storage'] = { status: 404, body: { message: 'No such route.' } };
    expect(await run(status, ['--management', management])).toEqual({
      code: 1,
      out: [],
      err: ['orrery: the server answered 404: No such route.'],
    });
  });

  test('one line for each region, with its whole lag, and one for each broken link', async () => {
    const [west, north, asia] = ['West US', 'North Europe', 'East Asia'];
    const peer = (region, isConnected, operations, ms) => ({ region, isConnected, lag: { operations, ms } });
    const online = { status: 'online' };
    const regions = [
      {
        name: west,
        ...online,
        isRunning: true,
        peers: [peer(north, false, 3, 40.0563), peer(asia, false, 9, 10)],
      },
      { name: north, ...online, isRunning: true, peers: [peer(west, true, 0, 0), peer(asia, false, 0, 0)] },
      { name: asia, ...online, isRunning: false, peers: [peer(west, false, 5, 7000)] },
      { name: 'Japan East', status: 'offline', isRunning: true, peers: [peer(west, true, 0, 0)] },
    ];
    answers['GET /readyz'] = { status: 200, body: { status: 'ready' } };
    answers['GET /topology'] = { status: 200, body: { regions } };
    answers['GET /replication'] = {
      status: 200,
      body: [west, north, west, 'Japan East'].map((region) => ({ ...line, region })),
    };
    expect((await run(status, ['--management', management])).out).toEqual([
      'ready',
      'West US       read/write  partitions 2  lag 12 operations 40 ms  siblings 2  tombstones 0  conflicts 0',
      'North Europe  read/write  partitions 1  lag 0 operations 0 ms  siblings 1  tombstones 0  conflicts 0',
      'East Asia     not running  lag 5 operations 7000 ms',
      'Japan East    read/write  partitions 1  offline  lag 0 operations 0 ms  siblings 1  tombstones 0  conflicts 0',
      'The link from North Europe to West US is down.',
      ...sections,
    ]);
  });

  test('a server that is not ready gives its reason and exit code 1', async () => {
    answers['GET /readyz'] = { status: 503, body: { reason: 'recovering' } };
    answers['GET /replication'] = { status: 200, body: [] };
    const result = await run(status, ['--management', management]);
    expect(result).toEqual({ code: 1, out: ['not ready: recovering', ...sections], err: [] });
  });

  test('an unreachable server gives one line of error', async () => {
    const result = await run(status, ['--management', 'http://127.0.0.1:1']);
    expect(result.code).toBe(1);
    expect(result.err).toHaveLength(1);
    expect(result.err[0]).toMatch(
      /^orrery: no server answers at http:\/\/127\.0\.0\.1:1 \(.+\); is it running there\?$/,
    );
  });
});

describe('orrery split', () => {
  const splitHere = (...argv: string[]) => run(split, [...argv, '--management', management]);

  test('reports a finished or a running split', async () => {
    const body = { container: 'rid', range: '0', into: ['1', '2'] };
    answers['POST /split'] = { status: 200, body: { ...body, isDone: true } };
    expect(await splitHere('shop/orders')).toMatchObject({
      code: 0,
      out: ['range 0 was split into 1 and 2'],
    });
    answers['POST /split'] = { status: 200, body: { ...body, isDone: false } };
    expect((await splitHere('shop/orders', '--range', '0')).out[0]).toContain('is being split into 1 and 2');
    expect(asked).toEqual([
      'POST /split {"container":"shop/orders"}',
      'POST /split {"container":"shop/orders","range":"0"}',
    ]);
  });

  test('finds the management endpoint from --endpoint, or says which flag to give', async () => {
    const splitAt = () => run(split, ['shop/orders', '--endpoint', `${management}/`]);
    expect(await splitAt()).toMatchObject({ code: 1, err: [expect.stringContaining('--management')] });
    answers['GET /_explorer'] = { status: 302, headers: { location: `${management}/behind/` } };
    answers['POST /behind/split'] = { status: 200, body: { range: '0', into: ['1', '2'], isDone: true } };
    expect(await splitAt()).toMatchObject({ code: 0, out: ['range 0 was split into 1 and 2'] });
  });

  test('exits with 1 when the server refuses, and with 2 without a container', async () => {
    answers['POST /split'] = { status: 409, body: { message: 'it is being split already' } };
    expect(await splitHere('shop/orders')).toMatchObject({ code: 1, out: [] });
    expect(await splitHere()).toMatchObject({ code: 2, out: [] });
    expect(asked).toHaveLength(1);
  });
});

test('orrery merge reports a finished or a running merge', async () => {
  const mergeHere = (...argv: string[]) => run(merge, [...argv, '--management', management]);
  const body = { container: 'rid', ranges: ['1', '2'], into: '3' };
  answers['POST /merge'] = { status: 200, body: { ...body, isDone: true } };
  expect(await mergeHere('shop/orders')).toMatchObject({
    code: 0,
    out: ['ranges 1 and 2 were merged into 3'],
  });
  answers['POST /merge'] = { status: 200, body: { ...body, isDone: false } };
  expect((await mergeHere('shop/orders', '--range', '1')).out[0]).toContain('are being merged into 3');
  expect(asked.at(-1)).toBe('POST /merge {"container":"shop/orders","range":"1"}');
});

test('ORRERY_PORT=0 is an error only for a command that needs the port', async () => {
  vi.stubEnv('ORRERY_PORT', '0');
  onTestFinished(() => void vi.unstubAllEnvs());
  expect(await faultHere('kill', 'A')).toMatchObject({ code: 0, err: [] });
  await run(explain, ['d/c', 'SELECT 1', '--endpoint', management]);
  expect(asked.at(-1)).toContain('/dbs/d/colls/c');
  expect(await run(status, [])).toMatchObject({ code: 2, err: [expect.stringContaining('ORRERY_PORT')] });
});

test('start reports every bad flag at once and exits 2, as JSON when asked', async () => {
  const bad = ['--port', 'x', '--wat'];
  expect(await run(start, bad)).toEqual({
    code: 2,
    out: [],
    err: ['orrery: unknown flag --wat', "orrery: --port must be a whole number from 0 to 65535, not 'x'"],
  });
  const asJson = await run(start, [...bad, '--json']);
  expect(JSON.parse(asJson.err[0] ?? '')).toMatchObject({
    event: 'refused',
    problems: [/wat/, /port/].map((part) => expect.stringMatching(part)),
  });
});

describe('orrery explain', () => {
  const explanation = {
    ...{ rows: 2, requestUnits: 2.5, totalMs: 3, compileMs: 1, retrievedCount: 4, retrievedBytes: 99 },
    operators: [
      { operator: 'project', rows: 2, ms: 0.25 },
      { operator: 'filter', rows: 3, ms: 0.5 },
      { operator: 'turns of others', rows: 0, ms: 0.125 },
    ],
    plan: {
      operator: 'intersection',
      isExact: false,
      estimate: { atLeast: 0, atMost: 9 },
      terms: [
        {
          ...{ operator: 'index', path: '/a/?', values: '1', isExact: true },
          ...{ estimate: { atLeast: 4, atMost: 4 }, read: { calls: 1, entries: 4, ms: 0.5 } },
        },
        { operator: 'index', path: '/b/?', values: '2', isExact: true, estimate: { atLeast: 0, atMost: 9 } },
        { operator: 'union', isExact: true, estimate: { atLeast: 5, atMost: 5 }, terms: [] },
      ],
      further: 3,
    },
    steps: [
      { kind: 'index scan', path: '/a/?', calls: 1, entries: 4, bytes: 0, ms: 0.5 },
      { kind: 'index scan', path: '/c/?', calls: 3, entries: 9, bytes: 0, ms: 0.125, isDropped: true },
      { kind: 'item load', calls: 1, entries: 4, bytes: 99, ms: 0.25 },
    ],
    usedIndexes: ['/a/?'],
    missingIndexes: ['/b/?'],
    missingComposites: [['/a ASC', '/c ASC']],
  };
  let seen: IncomingHttpHeaders = {};
  let sql: Server;
  let endpoint = '';

  beforeAll(async () => {
    sql = createServer((request, response) => {
      if (request.url === '/dbs/d/colls/many/pkranges') return response.writeHead(200).end(RANGES);
      if (request.method === 'GET') return response.writeHead(401).end();
      seen = request.headers;
      if (request.url === '/dbs/d/colls/many/docs') return answerForMany(request, response);
      request.resume();
      if (request.url !== '/dbs/d/colls/c%20c/docs') return response.writeHead(404).end('{"message":"no"}');
      const header = encodeURIComponent(JSON.stringify(explanation));
      return response.writeHead(200, { 'x-orrery-explain': header }).end('{"Documents":[]}');
    });
    await new Promise<void>((resolve) => sql.listen(0, '127.0.0.1', resolve));
    endpoint = `http://127.0.0.1:${(sql.address() as AddressInfo).port}`;
  });
  afterAll(() => sql.close());

  const here = (...argv: string[]) => run(explain, [...argv, '--endpoint', endpoint]);

  /** Leaves queries that span ranges to the client, as the server does. */
  const queries: string[] = [];
  const RANGES = JSON.stringify({
    PartitionKeyRanges: [
      { id: '1', minInclusive: '', maxExclusive: '10' },
      { id: '2', minInclusive: '10', maxExclusive: '20' },
      { id: '3', minInclusive: '20', maxExclusive: 'FF' },
    ],
  });
  const placeholder = (name: string) => `{documentdb-formattablehybridsearchquery-${name}}`;
  const BY_VECTOR = {
    requiresGlobalStatistics: false,
    globalStatisticsQuery: 'STATISTICS',
    componentQueryInfos: [{ rewrittenQuery: 'NEAREST WHERE {documentdb-formattableorderbyquery-filter}' }],
  };
  const BY_TEXT = {
    ...{ requiresGlobalStatistics: true, globalStatisticsQuery: 'STATISTICS' },
    componentQueryInfos: [
      ...BY_VECTOR.componentQueryInfos,
      {
        rewrittenQuery: ['totaldocumentcount', 'totalwordcount-0', 'hitcountsarray-0']
          .map(placeholder)
          .join(),
      },
    ],
  };
  const STATISTICS: Readonly<Record<string, unknown>> = {
    1: { documentCount: 3, fullTextStatistics: [{ totalWordCount: 30, hitCounts: [1, 2] }] },
    2: { documentCount: 1, fullTextStatistics: [{ totalWordCount: 4, hitCounts: [1, 0] }] },
    3: { documentCount: 0, fullTextStatistics: [{ totalWordCount: 0, hitCounts: [0, 0] }] },
  };
  async function answerForMany(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { query } = JSON.parse((await text(request)) || '{}') as { query: string };
    const range = request.headers['x-ms-documentdb-partitionkeyrangeid'];
    queries.push(`${String(range)}: ${query}`);
    const header = encodeURIComponent(JSON.stringify(explanation));
    const documents = query.startsWith('STATISTICS') ? [STATISTICS[String(range)]] : [];
    const body = JSON.stringify({ Documents: documents });
    const isAnswered = range !== undefined && !query.includes('RANK');
    if (isAnswered) response.writeHead(200, { 'x-orrery-explain': header }).end(body);
    else {
      const rewrittenQuery = 'SELECT 2 WHERE {documentdb-formattableorderbyquery-filter}';
      const queryRanges = [
        { min: '05', max: '05', isMaxInclusive: true },
        { min: '20', max: '20', isMaxInclusive: true },
      ];
      const ranked = { queryRanges, hybridSearchQueryInfo: query.includes('FullText') ? BY_TEXT : BY_VECTOR };
      const plan = query.includes('RANK') ? ranked : { queryRanges, queryInfo: { rewrittenQuery } };
      const additionalErrorInfo = JSON.stringify(plan);
      response.writeHead(400).end(JSON.stringify({ message: 'not servable', additionalErrorInfo }));
    }
  }

  test('runs a cross-partition query range by range, and adds up the figures', async () => {
    const { code, out } = await here('d/many', 'SELECT 1 ORDER BY 1');
    expect(code).toBe(0);
    expect(queries.splice(0)).toEqual([
      'undefined: SELECT 1 ORDER BY 1',
      '1: SELECT 2 WHERE true',
      '3: SELECT 2 WHERE true',
    ]);
    expect(out.filter((line) => !/^ |^[├└]/.test(line) && !line.includes('index'))).toEqual([
      'range 1:',
      'page of 2 rows  2.50 RU  3.00 ms',
      'range 3:',
      'page of 2 rows  2.50 RU  3.00 ms',
      'all 2 ranges: 4 rows  5.00 RU  6.00 ms',
    ]);
    const asJson = await here('d/many', 'SELECT 1 ORDER BY 1', '--json');
    expect(asJson.out.map((line) => JSON.parse(line))).toEqual([
      { range: '1', ...explanation },
      { range: '3', ...explanation },
    ]);
  });

  test('asks every range for every score, by the statistics of all ranges, as clients do', async () => {
    queries.length = 0;
    const { code, out } = await here('d/many', 'SELECT 1 ORDER BY RANK FullText');
    expect(code).toBe(0);
    expect(queries.splice(0)).toEqual([
      'undefined: SELECT 1 ORDER BY RANK FullText',
      ...['1: STATISTICS', '2: STATISTICS', '3: STATISTICS'],
      ...['1: NEAREST WHERE true', '3: NEAREST WHERE true'],
      ...['1: 4,34,[2,2]', '3: 4,34,[2,2]'],
    ]);
    expect(out.filter((line) => /^(range|all) /.test(line))).toEqual([
      ...['range 1, statistics:', 'range 2, statistics:', 'range 3, statistics:'],
      ...['range 1, score 1:', 'range 3, score 1:', 'range 1, score 2:', 'range 3, score 2:'],
      'all 3 ranges in 7 queries: 14 rows  17.50 RU  21.00 ms',
    ]);
    const asJson = await here('d/many', 'SELECT 1 ORDER BY RANK Vector', '--json', '--range', '3');
    expect(asJson.out.map((line) => JSON.parse(line))).toEqual([
      { range: '3', query: 'score 1', ...explanation },
    ]);
  });

  test('shows steps and plan as a tree', async () => {
    const { code, out } = await here('d/c c', 'SELECT 1', '--partition-key', '["p"]');
    expect(code).toBe(0);
    expect(out).toEqual([
      'page of 2 rows  2.50 RU  3.00 ms',
      '├─ compile  1.00 ms',
      '├─ turns of others  0.13 ms',
      '├─ plan, wait and the rest  0.25 ms',
      '└─ project  2 rows  0.25 ms',
      '   └─ filter  3 rows  0.50 ms',
      '      ├─ index scan /a/?  4 entries in 1 read  0.50 ms',
      '      ├─ index scan /c/?  9 entries in 3 reads  0.13 ms, not used',
      '      ├─ item load  4 items of 99 bytes in 1 read  0.25 ms',
      '      └─ condition',
      '         └─ intersection  (0 to 9 entries expected besides new writes, items must be loaded)',
      '            ├─ index /a/? 1  (4 entries expected besides new writes, 4 read in 0.50 ms)',
      '            ├─ index /b/? 2  (0 to 9 entries expected besides new writes, not read)',
      '            ├─ union  (5 entries expected besides new writes)',
      '            └─ 3 more',
      'no index on /b/?',
      'a composite index would help: /a ASC, /c ASC',
    ]);
    expect(seen['x-ms-documentdb-partitionkey']).toBe('["p"]');
    expect(seen['x-ms-date']).toMatch(/GMT$/);
    const key = Buffer.from(
      'C2y6yDjf5/R+ob0N8A7Cgv30VRDJIWEHLM+4QDU5DE2nQ9nDuVTqobD4b8mGGyPMbIZnqyMsEcaGQy67XIw/Jw==',
      'base64',
    );
    const payload = `post\ndocs\ndbs/d/colls/c c\n${String(seen['x-ms-date']).toLowerCase()}\n\n`;
    const signature = createHmac('sha256', key).update(payload).digest('base64');
    expect(decodeURIComponent(seen.authorization ?? '')).toBe(`type=master&ver=1.0&sig=${signature}`);
  });

  test('prints JSON on request, and reports a refusal of the server', async () => {
    expect(JSON.parse((await here('d/c c', 'SELECT 1', '--json')).out[0] ?? '')).toEqual(explanation);
    expect(await here('d/x', 'SELECT 1')).toEqual({
      code: 1,
      out: [],
      err: ['orrery: the server answered 404: no'],
    });
  });

  test.each([[[]], [['d']], [['d/c']], [['d/c/x', 'SELECT 1']], [['d/c', 'SELECT', '1']]])(
    'the arguments %j are refused',
    async (words) => {
      expect((await here(...words)).code).toBe(2);
    },
  );
});
