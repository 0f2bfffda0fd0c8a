import { afterAll, expect, test } from 'vitest';
import { ApiConnections } from '../../../../src/deployment/index.ts';
import { openApiDeployment } from '../../../kit/api-deployment.ts';
import { MemoryConnection } from '../../../kit/memory-connection.ts';
import { connectMongo, messageOf, replyOf } from '../../../kit/mongo-client.ts';

const { regions, endpoint, crash } = await openApiDeployment('mongo', {
  regions: ['A', 'B'],
  multipleWriteRegions: false,
});
afterAll(async () => {
  await regions.close();
  expect(regions.failures).toEqual([]);
});

const RETRYABLE = {
  lsid: { id: { $binary: { base64: btoa('0123456789abcdef'), subType: '04' } } },
  txnNumber: { $numberLong: '1' },
};

/** Sends the body of an OP_MSG as an OP_QUERY, and aligns the OP_REPLY's document with that of an OP_MSG. */
async function requestByOpQuery(connection, message: Buffer) {
  const query = Buffer.concat([
    Buffer.alloc(20),
    Buffer.from('admin.$cmd\0'),
    Buffer.alloc(8),
    message.subarray(21),
  ]);
  query.writeInt32LE(query.length, 0);
  query.writeInt32LE(2004, 12);
  const reply = await connection.request(query);
  expect(reply.readInt32LE(12)).toBe(1);
  return reply.subarray(36 - 21);
}

test('a client signs in through OP_QUERY, which serves no data', async () => {
  const connection = endpoint('A').connect();
  const legacy = { connect: () => ({ request: (message) => requestByOpQuery(connection, message) }) };
  await expect(regions.until(connectMongo(legacy, 'a wrong key'))).rejects.toMatchObject({ code: 18 });
  const { run } = await regions.until(connectMongo(legacy));
  for (const name of ['hello', 'isMaster', 'ismaster', 'buildInfo', 'buildinfo', '_isSelf'])
    expect(await run({ [name]: 1 })).toMatchObject({ ok: 1 });
  await expect(run({ authenticate: 1, mechanism: 'MONGODB-X509' })).rejects.toMatchObject({ code: 334 });
  for (const name of ['ping', 'find', 'logout'])
    await expect(run({ [name]: 'c' })).rejects.toMatchObject({ code: 352 });
  expect(replyOf(await regions.until(connection.request(messageOf({ count: 'c' }))))).toMatchObject({ n: 0 });
});

test('an awaitable hello waits only while its version is current', async () => {
  const { run } = await regions.until(connectMongo(endpoint('A')));
  const { topologyVersion } = await run({ hello: 1 });
  const secondsFor = async (change) => {
    const startMs = endpoint('A').nowMs();
    await regions.until(
      run({ hello: 1, maxAwaitTimeMS: 5_000, topologyVersion: { ...topologyVersion, ...change } }),
    );
    return Math.round((endpoint('A').nowMs() - startMs) / 1000);
  };
  expect(await secondsFor({})).toBe(5);
  expect(await secondsFor({ counter: 0 })).toBe(0);
  expect(await secondsFor({ processId: { $oid: '0'.repeat(24) }, counter: 999 })).toBe(0);
  await expect(secondsFor({ counter: 999 })).rejects.toMatchObject({ code: 31382 });
  await expect(secondsFor({ processId: 1 })).rejects.toMatchObject({ code: 14 });
  for (const half of [{ topologyVersion }, { maxAwaitTimeMS: 1 }])
    await expect(run({ hello: 1, ...half })).rejects.toMatchObject({ code: 31368 });
});

test("an awaitable hello does not wait with an error's version, which a driver takes as known", async () => {
  const { run } = await regions.until(connectMongo(endpoint('B')));
  const { topologyVersion } = await run({ insert: 'c', documents: [{}] }).catch((error) => error);
  const startMs = endpoint('B').nowMs();
  await regions.until(run({ hello: 1, topologyVersion, maxAwaitTimeMS: 10_000 }));
  expect(endpoint('B').nowMs() - startMs).toBeLessThan(100);
});

test('a monitor that is between two requests when its port moves sees its next one fail', async () => {
  const targetOf = (name) => ({ accept: (_api, connection) => endpoint(name).accept(connection) });
  let target = targetOf('A');
  const port = new ApiConnections(() => target);
  const monitor = new MemoryConnection((connection) => port.accept('mongo', connection));
  const hello = () => regions.until(monitor.request(messageOf({ hello: 1 })));
  await hello();
  target = targetOf('B');
  port.dropStale();
  await regions.run(1_000);
  expect(monitor.isClosed).toBe(false);
  await expect(hello()).rejects.toThrow('closed');
});

test('a streaming monitor gets heartbeats, and hears early of a state change error and of a failover', async () => {
  const { run } = await regions.until(connectMongo(endpoint('B')));
  const { topologyVersion } = await run({ hello: 1 });
  const request = messageOf({ hello: 1, topologyVersion, maxAwaitTimeMS: 20_000 });
  request.writeInt32LE(1 << 16, 16);
  const monitor = endpoint('B').connect();
  monitor.send(request);
  const heard = [];
  void (async () => {
    for (let message = await monitor.receive(); message; message = await monitor.receive())
      heard.push({ ...replyOf(message), isMoreToCome: message.readInt32LE(16) === 2 });
  })();
  await regions.run(41_000);
  expect(heard.splice(0)).toMatchObject(
    Array(2).fill({ topologyVersion, secondary: true, isMoreToCome: true }),
  );

  const refusal = await run({ insert: 'c', documents: [{}] }).catch((error) => error);
  await regions.run(500);
  const [{ topologyVersion: next }, ...more] = heard.splice(0);
  expect([next.counter > refusal.topologyVersion.counter, more]).toEqual([true, []]);

  await regions.until(regions.changes.failOver('B'));
  await regions.run(500);
  expect(heard.at(-1)).toMatchObject({ isWritablePrimary: true });

  // The old write region refuses its writes only now, which makes a driver wait for another heartbeat.
  heard.length = 0;
  await regions.run(500);
  expect(heard.at(-1)).toMatchObject({ isWritablePrimary: true });
  await regions.run(2_000);
  heard.length = 0;
  await regions.run(5_000);
  expect(heard).toEqual([]);
  monitor.close();
});

test('a write during a planned failover is refused only once its retry can succeed', async () => {
  const [from, to] = regions.directory.state.regions.map(({ name }) => name);
  const [old, next] = await regions.until(
    Promise.all([from, to].map((name) => connectMongo(endpoint(name)))),
  );
  const insert = { insert: 'c', documents: [{}] };
  await regions.until(old.run(insert));
  await regions.run(100);
  regions.isolate(to);
  // The successor passes the rehearsal, and then lacks this write.
  const failover = regions.changes.failOver(to);
  await regions.until(old.run(insert));
  await regions.run(100);
  const retried = old
    .run({ ...insert, ...RETRYABLE })
    .catch(async ({ code }) => [code, (await next.run(insert)).n]);
  await regions.run(1_000);
  regions.heal();
  await regions.until(failover);
  expect(await regions.until(retried)).toEqual([91, 1]);
});

test('a region that stops tells the driver to retry the write under way', async () => {
  const [{ name }] = regions.directory.state.regions;
  const { run } = await regions.until(connectMongo(endpoint(name)));
  const write = run({ insert: 'c', documents: [{}], ...RETRYABLE });
  crash(name);
  await expect(write).rejects.toMatchObject({ code: 91, errorLabels: ['RetryableWriteError'] });
});
