import { describe, expect, onTestFinished, test } from 'vitest';
import { KEY, makeContainer, makeDatabase, SDKS } from '../harness/sdks.ts';
import { runCommand } from '../harness/server-process.ts';
import { TestedServer } from '../harness/tested-server.ts';

// A client that discovers regions by itself, over a slow link and through failovers.

const [{ sdk }] = SDKS;
const ACCOUNT = ['--regions', 'A,B', '--write', 'single'];

describe('over a slow link', () => {
  // The long deadline leaves room for a loaded machine.
  const server = TestedServer.during({ flags: [...ACCOUNT, '--operation-timeout', '15000'] });

  test('every kind of read shows the write of its session', async () => {
    const client = new sdk.CosmosClient({
      endpoint: server.endpoint,
      key: KEY,
      consistencyLevel: 'Session',
      connectionPolicy: { preferredLocations: ['B'] },
    });
    onTestFinished(() => client.dispose());
    const container = await makeContainer(await makeDatabase(client));
    const { items } = container;
    await items.create({ id: 'x', pk: 'p', n: 1 });
    await server.faults.quiesce();
    await server.faults.add({ kind: 'delay', from: 'A', to: 'B', ms: 2_000 });
    await container.item('x', 'p').replace({ id: 'x', pk: 'p', n: 2 });
    const changeFeedStartFrom = sdk.ChangeFeedStartFrom.Beginning('p');
    const [read, query, list, changes] = await Promise.all([
      container.item('x', 'p').read(),
      items.query('SELECT * FROM c ORDER BY c.n').fetchAll(),
      items.readAll().fetchAll(),
      items.getChangeFeedIterator({ changeFeedStartFrom }).readNext(),
    ]);
    for (const found of [[read.resource], query.resources, list.resources, changes.result])
      expect(found).toMatchObject([{ n: 2 }]);
  });
});

describe('with a process for each region', () => {
  const server = TestedServer.during({ flags: [...ACCOUNT, '--isolation', 'process'] });
  const failOver = async (region: string) =>
    (await runCommand(['failover', region, '--management', server.management])).code;

  test('the client writes again after an abandoned handover', async () => {
    const client = new sdk.CosmosClient({ endpoint: server.endpoint, key: KEY });
    onTestFinished(() => client.dispose());
    const { items } = await makeContainer(await makeDatabase(client));
    const write = async () => (await items.upsert({ id: 'x', pk: 'p' })).statusCode;
    expect(await failOver('B')).toBe(0);
    expect(await write()).toBe(201);
    // A passes the rehearsal, and falls further behind meanwhile.
    await server.faults.add({ kind: 'throttle', from: 'B', to: 'A', entriesPerSecond: 3 });
    await Promise.all(Array.from({ length: 6 }, write));
    expect(await write()).toBe(200);

    // Refused by B during the pause, the client falls back to the global endpoint.
    const failingOver = failOver('A');
    const refusalsOfWrite = async () => {
      const { diagnostics } = await items.upsert({ id: 'x', pk: 'p' });
      const { failedAttempts } = diagnostics.clientSideRequestStatistics.retryDiagnostics;
      return failedAttempts.map(({ statusCode }) => statusCode);
    };
    await expect.poll(refusalsOfWrite, { timeout: 45_000 }).toContain(403);

    // Once A has caught up, the second attempt succeeds, and the client follows again.
    await server.faults.healAll();
    expect(await failingOver).toBe(0);
    expect(await write()).toBe(200);
  });
});
