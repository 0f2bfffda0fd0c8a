/** How the three protocols with connections end them when a node drains, on the simulated clock. */
import { expect, onTestFinished, test } from 'vitest';
import { openApiDeployment } from '../../kit/api-deployment.ts';
import { CREATE_KEYSPACE, errorCodeOf, queryFrame, signIn } from '../../kit/cql-client.ts';
import { createGraph, gremlinClient } from '../../kit/gremlin-client.ts';
import { connectMongo, messageOf } from '../../kit/mongo-client.ts';

const LEVELS = ['Strong', 'BoundedStaleness', 'Session', 'ConsistentPrefix', 'Eventual'];
const lsid = { id: { $binary: { base64: btoa('0123456789abcdef'), subType: '04' } } };

/** Each returns a client whose `write` rejects on an error. */
const CLIENTS = {
  async mongo(endpoint) {
    const { connection, run } = await connectMongo(endpoint);
    await run({ insert: 'c', documents: [{ _id: 1 }] });
    return {
      connection,
      run,
      write: () => run({ update: 'c', updates: [{ q: {}, u: { $inc: { n: 1 } }, multi: true }] }),
    };
  },
  async cassandra(endpoint) {
    const connection = await signIn(endpoint);
    const run = async (text) =>
      expect(errorCodeOf(await connection.request(queryFrame(text)))).toBeUndefined();
    await run(CREATE_KEYSPACE);
    await run('CREATE TABLE ks.t (id int PRIMARY KEY)');
    return { connection, write: () => run('INSERT INTO ks.t (id) VALUES (1)') };
  },
  async gremlin(endpoint) {
    await createGraph(endpoint);
    const { connection, submit } = gremlinClient(endpoint);
    const write = () => submit("g.addV().property('pk', 'p')");
    await write();
    return { connection, write };
  },
};

async function open(api, level = 'Session') {
  const consistency = { level, stalenessOperations: 100_000, stalenessSeconds: 300 };
  const options = { consistency, multipleWriteRegions: level !== 'Strong', link: { delayMs: 40 } };
  const { regions, endpoint } = await openApiDeployment(api, options);
  onTestFinished(() => regions.close());
  return {
    regions,
    endpoint,
    release: endpoint('A').release,
    ...(await regions.until(CLIENTS[api](endpoint('A')))),
  };
}

test.each(Object.keys(CLIENTS).flatMap((api) => LEVELS.map((level) => [api, level])))(
  '%s at %s: a write in flight gets its response, and the connection then ends',
  async (api, level) => {
    const { regions, release, connection, write } = await open(api, level);
    const writing = write();
    release();
    await regions.until(writing);
    expect(connection.isClosed).toBe(false);
    // A MongoDB driver first gets time to notice that its monitor is gone.
    await regions.run(api === 'mongo' ? 1_100 : 50);
    expect(connection.isClosed).toBe(true);
  },
);

test("a MongoDB driver's monitor ends first, also during its first wait", async () => {
  const { regions, endpoint, release, connection, run, write } = await open('mongo');
  const { topologyVersion } = await regions.until(run({ hello: 1 }));
  const monitor = endpoint('A').connect();
  monitor.send(messageOf({ hello: 1, topologyVersion, maxAwaitTimeMS: 10_000 }));
  await regions.run(10);
  release();
  await regions.until(write());
  await regions.run(50);
  expect([monitor.isClosed, connection.isClosed]).toEqual([true, false]);
  await expect(
    endpoint('A')
      .connect()
      .request(messageOf({ hello: 1 })),
  ).rejects.toThrow('closed');
});

test('a connection of retryable writes stays until the next, which is refused without effect', async () => {
  const { regions, release, connection, run } = await open('mongo');
  const insert = (n) =>
    run({ insert: 'c', documents: [{ _id: n }], lsid, txnNumber: { $numberLong: `${n}` } });
  await regions.until(insert(2));
  release();
  await regions.run(1_400);
  await expect(regions.until(insert(3))).rejects.toMatchObject({
    code: 91,
    errorLabels: ['RetryableWriteError'],
  });
  expect(connection.isClosed).toBe(true);
});
