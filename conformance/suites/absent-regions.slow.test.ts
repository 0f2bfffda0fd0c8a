import { describe, expect, test } from 'vitest';
import { processLayouts } from '../harness/deployment.ts';
import { mongoClients } from '../harness/mongo.ts';
import { changeRegion } from '../harness/restartable-server.ts';
import { makeDatabase, SDKS } from '../harness/sdks.ts';
import { TestedServer } from '../harness/tested-server.ts';

const documents = (length, from = 0) => Array.from({ length }, (_, n) => ({ _id: from + n }));

describe.each(processLayouts({ more: [] }, { more: ['--workers', '2'] }))(
  'while a region is away $more',
  ({ more }) => {
    const server = TestedServer.during({ flags: ['--regions', 'A,B', ...more] });
    const connectMongo = mongoClients();
    const databases = () => [0, 1].map((at) => connectMongo(server.region(at).apis.mongo).db('d'));
    const cut = () => server.faults.quiesce().then(() => server.cutAll());
    const bringBack = async () => {
      await server.faults.healAll();
      await changeRegion(server.process, 'online', 'B');
      await server.faults.quiesce();
    };

    test('a capped collection keeps the newest documents of all regions', async () => {
      const [a, b] = databases();
      await a.createCollection('log', { capped: true, size: 1 << 20, max: 5 });
      await cut();
      await a.collection('log').insertMany(documents(1_000));
      await b.collection('log').insertMany(documents(3, 1_000));
      await server.faults.quiesce();
      for (const database of [a, b])
        await expect.poll(() => database.collection('log').find().toArray()).toEqual(documents(5, 998));
    });

    test("an offline region's writes are all counted, and no copy discards them", async () => {
      const [a, b] = databases();
      const shard = () => a.admin().command({ shardCollection: 'd.c', key: { _id: 'hashed' } });
      const risk = async () => (await (await fetch(`${server.management}/failovers`)).json())[0].atRisk;
      await a.collection('c').insertOne({ _id: -1 });
      await cut();
      await b.collection('c').insertMany(documents(1_000), { ordered: false });
      await changeRegion(server.process, 'offline', 'B');
      await expect.poll(risk).toMatchObject({ writes: 1_000, isExact: true });
      await expect(shard()).rejects.toThrow('The region B is offline');
      await expect(
        a
          .collection('c')
          .aggregate([{ $out: 'c' }])
          .toArray(),
      ).rejects.toThrow('The region B is offline');
      await bringBack();
      await shard();
      expect(await a.collection('c').countDocuments()).toBe(1_001);
    });

    test('a secondary index shows its lag, and hides expired rows', async () => {
      const [a, b] = server.pinned(SDKS[0].sdk);
      const database = await makeDatabase(a);
      const materializedViewDefinition = { sourceCollectionId: 'c', definition: 'SELECT c.g FROM c' };
      const { container } = await database.containers.create({
        id: 'c',
        partitionKey: '/id',
        defaultTtl: -1,
      });
      await database.containers.create({ id: 'i', partitionKey: '/g', materializedViewDefinition });
      const shown = async (client) =>
        (await client.database(database.id).container('i').read()).resource.materializedViewDefinition;
      const rows = async () =>
        (await database.container('i').items.query('SELECT VALUE c._id FROM c').fetchAll()).resources;
      await expect.poll(() => shown(b)).toMatchObject({ status: 'Active', lagSeconds: 0 });
      await cut();
      await expect.poll(async () => (await shown(b)).lagSeconds).toBeGreaterThan(3);
      await changeRegion(server.process, 'offline', 'B');
      await container.items.create({ id: 'x', g: 1 });
      await expect.poll(rows).toEqual(['x']);
      await container.items.upsert({ id: 'x', g: 1, ttl: 3 });
      await expect.poll(rows).toEqual([]);
      await bringBack();
      await expect.poll(() => shown(b)).toMatchObject({ lagSeconds: 0 });
    });
  },
);
