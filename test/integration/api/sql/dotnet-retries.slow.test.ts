/** The writes that the .NET client sends again, on the simulated clock. */
import { describe, expect, onTestFinished, test } from 'vitest';
import { RegionDeployment } from '../../../kit/region-deployment.ts';
import { DOCS, KEY_P, sqlClient } from '../../../kit/sql-client.ts';

const DOTNET = { 'user-agent': 'cosmos-netstandard-sdk/3.64.0|1|X64', ...KEY_P };
const INCREMENT = { operations: [{ op: 'incr', path: '/n', value: 1 }] };
const BULK = { 'x-ms-cosmos-is-batch-request': 'true', 'x-ms-cosmos-batch-continue-on-error': 'true' };
const PATCH = { operationType: 'Patch', id: 'a', partitionKey: '["p"]', resourceBody: INCREMENT };

async function open(home?) {
  const regions = await RegionDeployment.open({ multipleWriteRegions: true, link: { delayMs: 20 } });
  onTestFinished(async () => {
    await regions.close();
    expect(regions.failures).toEqual([]);
  });
  // A region answers forwarded bulk requests once it has its API.
  const clients = new Map();
  regions.onOpen = ({ name }) => clients.set(name, sqlClient(regions, { region: name }));
  for (const name of regions.names) regions.onOpen(regions.region(name));
  const begin = (region, line, body, headers = {}) => clients.get(region).send(line, body, { ...DOTNET, ...headers });
  const send = (...request) => regions.until(begin(...request));
  await send('A', `POST ${DOCS}`, { id: 'a', pk: 'p', n: 0 });
  if (home) await regions.until(regions.changes.setHome(regions.directory.findContainer('d', 'c').rid, home));
  await regions.run(1_000);
  return { regions, begin, send };
}

describe('while its home is away', () => {
  test('a write gets 449 for 15 s and then 503, and again 449 in the next outage', async () => {
    const { regions, send } = await open('B');
    const add = async (headers?) => (await send('C', `PATCH ${DOCS}/a`, INCREMENT, headers)).status;
    regions.crash('B');
    expect([await add(), await add({ 'user-agent': 'azure-cosmos-js/4.9.0' })]).toEqual([449, 503]);
    await regions.run(8_000);
    expect(await add()).toBe(449);
    await regions.run(7_000);
    expect(await add()).toBe(503);
    await regions.start('B');
    await regions.run(5_000);
    expect(await add()).toBe(200);
    regions.crash('B');
    await regions.run(2_000);
    expect(await add()).toBe(449);
  });

  test('each write of a bulk request gets 429 with a retry time', async () => {
    const { regions, send } = await open('B');
    regions.crash('B');
    const throttled = { statusCode: 429, retryAfterMilliseconds: 1_000 };
    expect(await send('C', `POST ${DOCS}`, [PATCH, PATCH], BULK)).toMatchObject({ json: [throttled, throttled] });
  });
});
