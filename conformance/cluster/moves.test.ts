import { CosmosClient } from '@azure/cosmos';
import { expect, onTestFinished, test, vi } from 'vitest';
import { WELL_KNOWN_KEY } from '../../src/config/index.ts';
import { checkSharedTotal } from '../harness/shared-throughput.ts';
import { RealCluster, until } from './real-cluster.ts';
import { clientAt, SdkLoad } from './sdk-load.ts';

const REGIONS = ['A', 'B'];
const eventually = (work) => vi.waitFor(work, { timeout: 120_000, interval: 500 });

test('under load a cluster grows, and a merged range with shared throughput moves through crashes', {
  timeout: 900_000,
}, async () => {
  const cluster = new RealCluster(REGIONS);
  onTestFinished(({ task }) => cluster.close({ keepsFiles: task.result.state === 'fail' }));
  await cluster.start(['--nodes=2', '--shards=1']);
  const { local } = cluster;
  const [{ host, ports }] = local.nodes.all;
  const endpoint = `http://${host}:${ports.sql}/`;
  const manage = async (method, path, body?) => (await local.manage(method, path, body)).json();
  const rangesByShard = async () => (await manage('GET', '/shards')).map(({ ranges }) => ranges['d/c'] ?? []);
  const load = new SdkLoad(local.nodes.all, false);
  await eventually(async () => {
    const { databases } = clientAt(endpoint);
    const { database } = await databases.createIfNotExists({ id: 'd', throughput: 4_000 });
    await database.containers.createIfNotExists({ id: 'c', partitionKey: '/id' });
    await load.setUp();
  });
  const { acknowledged, statuses } = load.history;
  const moreWrites = (goal = acknowledged.length + 20) => until(() => acknowledged.length >= goal);

  await load.during(async () => {
    await moreWrites();
    expect(await manage('POST', '/shards/add', { count: 1 })).toMatchObject({ added: [1] });
    await moreWrites();
  });
  const whileGrowing = [...statuses];
  expect(whileGrowing).not.toContain(503);

  const connectionPolicy = { enableEndpointDiscovery: false, retryOptions: { maxRetryAttemptCount: 0 } };
  const impatient = new CosmosClient({ endpoint, key: WELL_KNOWN_KEY, connectionPolicy });
  const rate = await checkSharedTotal(impatient, () => manage('GET', '/shards'));

  /** Repeats the order, because a crash or a loaded machine may abort the move. */
  const moveTo = (range: string, shard: number) =>
    eventually(async () => {
      const answer = await manage('POST', '/move', { container: 'd/c', range, shard });
      expect((await rangesByShard())[shard], JSON.stringify(answer)).toContain(range);
    });
  /** Kills a node while the range is on its way to the shard. */
  async function crashDuringMove(range: string, shard: number, isVictim): Promise<void> {
    const victim = await until(async () => (await cluster.nodes()).find(isVictim));
    // Without its log, region B cannot finish copying.
    for (const { name, region } of local.nodes.all) if (region === 'B') cluster.cutFromLog.add(name);
    const moving = moveTo(range, shard);
    await until(async () => (await manage('GET', '/shards'))[shard]?.incoming);
    cluster.cutFromLog.clear();
    const restart = await cluster.kill([victim]);
    await moving;
    restart();
    await until(async () =>
      (await manage('GET', '/cluster').catch(() => ({}))).nodes?.every(({ isLive }) => isLive),
    );
    await moreWrites();
  }

  await manage('PATCH', '/account', { balancing: false });
  await load.during(async () => {
    expect(await manage('POST', '/split', { container: 'd/c' })).toMatchObject({
      into: ['1', '2'],
      isDone: true,
    });
    await moveTo('1', 0);
    await moveTo('2', 1);
    await moreWrites();
    await eventually(async () => {
      await manage('POST', '/merge', { container: 'd/c', range: '1' });
      expect(await rangesByShard()).toEqual([['3'], []]);
    });
    await moveTo('3', 1);
    await moreWrites();
    const { nodes } = await manage('GET', '/cluster');
    const source = nodes.find(
      ({ region, leads }) => region === 'A' && leads.some(({ shard }) => shard === 1),
    );
    await crashDuringMove('3', 0, ({ address }) => address === source.address);
    await crashDuringMove('3', 1, ({ isCoordinator }) => isCoordinator);
    for (const region of REGIONS) await load.writeEverywhere([region]);
  });
  await eventually(() => load.check());
  process.stdout.write(
    `${acknowledged.length} writes were acknowledged; statuses: ${[...statuses]}, and while growing ${whileGrowing}; ` +
      `two shards got ${Math.round(rate)} of 400 RU/s\n`,
  );
});
