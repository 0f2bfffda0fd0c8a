import { MongoClient } from 'mongodb';
import { expect, onTestFinished, test } from 'vitest';
import { startBusyClients } from '../harness/busy-clients.ts';
import { processLayouts } from '../harness/deployment.ts';
import { FaultClient } from '../harness/fault-client.ts';
import { changeRegion, startOnFixedPorts } from '../harness/restartable-server.ts';
import { connect, makeContainer, makeDatabase, SDKS } from '../harness/sdks.ts';
import { QUERY_HEADERS, sendTo } from '../harness/wire.ts';

/** Starts a server, the busy clients and a change stream. */
async function start(flags: string[]) {
  const running = await startOnFixedPorts(flags);
  const clients = await startBusyClients(running.server);
  const watcher = new MongoClient(running.server.apis.mongo);
  onTestFinished(() => Promise.all([clients.close(), watcher.close()]));
  const events = await watcher.db('app').createCollection('events');
  const stream = events.watch();
  const [inserted, seen] = [[], []];
  await stream.tryNext();
  (async () => {
    for await (const { documentKey } of stream) seen.push(documentKey._id);
  })().catch((error) => seen.push(error));
  const expectAllToWork = async (when: string) => {
    await clients.expectAllToWork(when);
    await events.insertOne({ _id: when }, { writeConcern: { w: 'majority' } });
    inserted.push(when);
    await expect.poll(() => seen).toEqual(inserted);
  };
  await expectAllToWork('at the start');
  return { running, expectAllToWork };
}

test.each(processLayouts({ more: [] }, { more: ['--isolation', 'process'] }, { more: ['--workers', '2'] }))(
  'default clients and a change stream outlast a planned failover, a forced one and a restart $more',
  async ({ more }) => {
    const { running, expectAllToWork } = await start(['--regions', 'A,B', '--write', 'single', ...more]);

    await changeRegion(running.server, 'failover', 'B');
    await expectAllToWork('after a planned failover');

    await running.restart();
    await expectAllToWork('after a restart');

    await new FaultClient(running.server.management).kill('B');
    await changeRegion(running.server, 'offline', 'B');
    await expectAllToWork('after a forced failover');
  },
);

test('with the default regions, which all write, they outlast the loss of the first one', async () => {
  const { running, expectAllToWork } = await start([]);
  const { name } = running.server.region(0);

  await new FaultClient(running.server.management).kill(name);
  await expectAllToWork('after the first region was killed');

  await changeRegion(running.server, 'offline', name);
  await expectAllToWork('after it was taken offline');

  await running.restart();
  await expectAllToWork('after a restart');
});

test.each(processLayouts([[]], [['--isolation=process']]))(
  'an offline region refuses each request with the substatus after which .NET and Java retry it %j',
  async (more) => {
    const { server } = await startOnFixedPorts(['--regions=A,B', '--write=single', ...more]);
    await changeRegion(server, 'offline', 'A');
    const refusalOf = async (line, body?, headers?) => {
      const response = await sendTo(server.region(0).endpoint, line, body, headers);
      return `${response.status}/${response.headers['x-ms-substatus']}`;
    };
    const docs = '/dbs/d/colls/c/docs';
    expect(await refusalOf(`GET ${docs}/1`)).toBe('403/1008');
    expect(await refusalOf(`POST ${docs}`, { query: 'SELECT * FROM c' }, QUERY_HEADERS)).toBe('403/1008');
    expect(await refusalOf(`POST ${docs}`, { id: '1' })).toBe('403/3');
    expect(await refusalOf(`DELETE ${docs}/1`)).toBe('403/3');
    expect(await refusalOf('POST /dbs', { id: 'd' })).toBe('403/3');
    // A Table client knows no other region, so it must resolve its endpoint again.
    const table = await fetch(/TableEndpoint=([^;]+)/.exec(server.region(0).apis.table)[1]);
    expect([table.status, table.headers.get('connection')]).toEqual([503, 'close']);
  },
);

test('at Strong with workers, the region of highest priority takes over from outside the quorum set', async () => {
  const { server } = await startOnFixedPorts([
    '--regions=A,B,C',
    '--write=single',
    '--consistency=Strong',
    '--workers=2',
  ]);
  const faults = new FaultClient(server.management);
  const clientOf = (region) =>
    connect(SDKS[0].sdk, { endpoint: server.region(region).endpoint, isPinned: true });
  const container = await makeContainer(await makeDatabase(clientOf(0)), { throughput: 12_000 });
  const ids = [...'abcdefgh'];
  const writeAll = ({ items }) => Promise.all(ids.map((id) => items.upsert({ id, pk: id })));
  const heal = await faults.add({ kind: 'isolate', region: 'B' });
  await expect.poll(() => writeAll(container)).toBeDefined();
  await faults.kill('A');
  await heal();

  await changeRegion(server, 'offline', 'A');

  const regions = await (await fetch(`${server.management}/regions`)).json();
  expect(regions[0]).toMatchObject({ region: 'B', role: 'readWrite' });
  const inB = clientOf(1).database(container.database.id).container(container.id);
  expect((await writeAll(inB)).map(({ statusCode }) => statusCode)).toEqual(ids.map(() => 200));
});
