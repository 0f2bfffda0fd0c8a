import { TableClient } from '@azure/data-tables';
import { describe, expect, test } from 'vitest';
import { IS_CLUSTER, processLayouts } from '../../harness/deployment.ts';
import { TestedServer } from '../../harness/tested-server.ts';

const KEY = btoa('a key that is never printed');
const OPTIONS = { allowInsecureConnection: true, retryOptions: { maxRetries: 0 } };
const tableOf = ({ apis }) =>
  TableClient.fromConnectionString(apis.table.replace('<key>', KEY), 'things', OPTIONS);
const write = (place, v) => tableOf(place).upsertEntity({ partitionKey: 'p', rowKey: 'r', v });
const read = async (place) => (await tableOf(place).getEntity('p', 'r')).v;
const eventually = (work) => expect.poll(work, { timeout: 20_000 });

describe.each(processLayouts('none', 'process'))('API endpoints with --isolation %s', (isolation) => {
  const server = TestedServer.during({
    flags: [
      '--regions',
      'A,B',
      '--write',
      'single',
      '--isolation',
      isolation,
      '--key',
      KEY,
      '--apis',
      'sql,table,mongo',
    ],
    spareRegions: ['C'],
  });
  const listed = async () =>
    (await fetch(`${server.management}/apis`, { headers: server.process.signIn })).json();
  const change = async (action, region) => {
    const response = await fetch(`${server.management}/regions/${action}`, {
      method: 'POST',
      headers: server.process.signIn,
      body: JSON.stringify({ region }),
    });
    expect(response.status).toBe(200);
  };

  test('GET /apis repeats the ready line, without the key', async () => {
    // A cluster does not know its global name.
    const { endpoint, apis } = IS_CLUSTER ? server.region(0) : server;
    expect(await listed()).toEqual({
      endpoint,
      apis,
      regions: server.regions,
      resourceId: expect.stringMatching(/\/databaseAccounts\/orrery$/),
    });
    expect(Object.keys(server.apis)).toEqual(['mongo', 'table']);
    expect(JSON.stringify(await listed())).not.toContain(KEY);
  });

  test('the global port follows a failover, a pause and a kill; regional ports stay', async () => {
    const [a, b] = server.regions;
    await tableOf(server).createTable();
    await write(a, 1);
    await eventually(() => read(b)).toBe(1);
    await change('failover', 'B');
    await eventually(() => write(server, 2)).toHaveProperty('etag');
    await server.faults.quiesce();

    const resume = await server.faults.add({ kind: 'pause', region: 'B' });
    const held = read(b);
    await eventually(() => read(server)).toBe(2);
    expect(await Promise.race([held, 'waiting'])).toBe('waiting');
    await resume();
    expect(await held).toBe(2);

    await server.faults.kill('B');
    await expect(read(b)).rejects.toThrow();
    await eventually(() => read(server)).toBe(2);
    await server.faults.start('B');
    await eventually(() => read(b)).toBe(2);
  });

  test('an added region gets ports, and a removed one loses them', async () => {
    await change('add', 'C');
    const added = (await listed()).regions.find(({ name }) => name === 'C');
    await eventually(() => read(added)).toBe(2);
    await change('remove', 'C');
    await expect(read(added)).rejects.toThrow();
    expect((await listed()).regions).toHaveLength(2);
  });
});
