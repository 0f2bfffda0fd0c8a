/** What the .NET client gets when its session's region is dead or cut off, on the simulated clock. */
import { expect, onTestFinished, test } from 'vitest';
import { createRegionDownRefusal } from '../../../../src/api/sql/index.ts';
import { RegionDeployment } from '../../../kit/region-deployment.ts';
import { createSimulatedClock } from '../../../kit/simulated-clock.ts';
import { DOCS, KEY_P, sqlClient } from '../../../kit/sql-client.ts';

const DOTNET = { 'user-agent': 'cosmos-netstandard-sdk/3.64.0|1|X64' };
const JAVASCRIPT = { 'user-agent': 'azure-cosmos-js/4.10.0' };
const BULK = { 'x-ms-cosmos-is-batch-request': 'true', 'x-ms-cosmos-batch-continue-on-error': 'true' };
const OPERATIONS = [
  { operationType: 'Read', id: 'a', partitionKey: '["p"]' },
  { operationType: 'Create', partitionKey: '["p"]', resourceBody: { id: 'b', pk: 'p' } },
];

/** Writes in A while B is cut off as `cut` says. `send` asks B with that write's token. */
async function open(cut: (regions: RegionDeployment) => void) {
  const regions = await RegionDeployment.open({ multipleWriteRegions: true, link: { delayMs: 20 } });
  onTestFinished(() => regions.close());
  const [a, b] = regions.names.map((region) => sqlClient(regions, { region }));
  await regions.run(1_000);
  cut(regions);
  await regions.run(5_000);
  const { headers } = await regions.until(a.upsert({ id: 'a' }));
  const session = { 'x-ms-session-token': headers['x-ms-session-token'], ...KEY_P };
  return async (line, body, more) => {
    const startMs = regions.machine('B').monotonicMs();
    const answer = await regions.until(b.send(line, body, { ...session, ...more }));
    const code = [answer.status, answer.headers['x-ms-substatus'] ?? []].flat().join('/');
    return { code, json: answer.json, hasWaited: regions.machine('B').monotonicMs() - startMs > 100 };
  };
}

test('a region that is cut off sends only that client on at once', async () => {
  const send = await open((regions) => regions.isolate('B'));
  const requests = [[`GET ${DOCS}/a`], [`GET ${DOCS}`], [`POST ${DOCS}`, { id: 'b', pk: 'p' }]];
  for (const [line, body] of requests) {
    expect(await send(line, body, DOTNET), line).toMatchObject({ code: '404/1002', hasWaited: false });
    expect(await send(line, body, JAVASCRIPT), line).toMatchObject({ code: '404/1002', hasWaited: true });
  }
});

test('a region that reaches the writes through another serves them', async () => {
  const send = await open((regions) => regions.cut('A', 'B'));
  expect(await send(`GET ${DOCS}/a`, '', DOTNET)).toMatchObject({ code: '200', json: { id: 'a' } });
});

test('a bulk request whose operations all lack the session is refused as a whole', async () => {
  const send = await open((regions) => regions.isolate('B'));
  expect(await send(`POST ${DOCS}`, OPERATIONS, { ...BULK, ...DOTNET })).toMatchObject({
    code: '404/1002',
    hasWaited: false,
  });
  const lacking = { statusCode: 404, subStatusCode: 1002 };
  expect(await send(`POST ${DOCS}`, OPERATIONS, { ...BULK, ...JAVASCRIPT })).toMatchObject({
    code: '200',
    json: [lacking, lacking],
  });
});

test.each([
  [DOTNET, true, ['403/1008', '403/3']],
  [DOTNET, false, ['503', '503']],
  [JAVASCRIPT, true, ['503', '503']],
])('a dead region answers a read and a write of %j, with other regions: %s', (headers, hasOthers, codes) => {
  const refuse = createRegionDownRefusal(createSimulatedClock(), 'down', () => hasOthers);
  const codeOf = (method) => {
    const response = refuse({ method, target: `${DOCS}/a`, headers, body: Buffer.alloc(0) });
    const substatus = response.headers[response.headers.indexOf('x-ms-substatus') + 1];
    return response.status === 403 ? `403/${substatus}` : `${response.status}`;
  };
  expect(['GET', 'PUT'].map(codeOf)).toEqual(codes);
});
