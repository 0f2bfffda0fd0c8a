/** The rules for single requests. conformance/suites has each effect with the official clients. */
import { expect, onTestFinished, test, vi } from 'vitest';
import { RequestFaults } from '../../../src/api/protocol/index.ts';
import { createSqlApi } from '../../../src/api/sql/index.ts';
import { FaultRegistry } from '../../../src/deployment/index.ts';
import { createNodeRuntime } from '../../../src/runtime/index.ts';
import { openApiDeployment } from '../../kit/api-deployment.ts';
import { CREATE_KEYSPACE, cqlRows, queryFrame, signIn } from '../../kit/cql-client.ts';
import { createGraph, gremlinClient } from '../../kit/gremlin-client.ts';
import { connectMongo } from '../../kit/mongo-client.ts';
import { tableClient } from '../../kit/table-client.ts';

const CONTEXT = { engine: { region: 'A' } };
const TARGET = {
  api: 'nosql',
  containers: [],
  operations: ['read'],
  keys: () => [],
  loseReply: () => undefined,
};
const rule = (fields) => ({ kind: 'request', match: {}, hits: 0, ...fields });

function open(runtime = createNodeRuntime()) {
  const faults = new RequestFaults({ runtime, claim: async (id) => registry.claim(id) !== 'refused' });
  const registry = new FaultRegistry({ setRequestRules: (rules) => faults.follow(rules) });
  return { faults, registry };
}

/** For each API: makes a container, and returns a function that sends one request on its items. */
const REQUESTS = {
  async nosql({ engine }, faults) {
    const access = { admits: () => true, isProviderToken: () => true };
    const { handler } = createSqlApi({
      engine,
      runtime: createNodeRuntime(),
      faults,
      access,
      keys: () => ({}),
    });
    const headers = { authorization: 'type=aad&ver=1.0&sig=token', 'x-ms-documentdb-partitionkey': '["x"]' };
    return async () =>
      handler({ method: 'GET', target: '/dbs/d/colls/c/docs/x', headers, body: Buffer.alloc(0) });
  },
  async mongo(endpoint) {
    const client = await connectMongo(endpoint);
    return () => client.run({ find: 'c' });
  },
  async cassandra(endpoint) {
    await cqlRows(endpoint, CREATE_KEYSPACE);
    await cqlRows(endpoint, 'CREATE TABLE ks.t (id int PRIMARY KEY)');
    const connection = await signIn(endpoint);
    return () => connection.request(queryFrame('SELECT * FROM ks.t'));
  },
  async gremlin(endpoint) {
    await createGraph(endpoint);
    const client = gremlinClient(endpoint);
    return () => client.submit('g.V()');
  },
  table: async (endpoint) => () => tableClient(endpoint).send('GET', '/things()'),
};

test.each(Object.keys(REQUESTS))(
  '%s: no request is examined without a rule, or once it is used up',
  async (api) => {
    const { faults, registry } = open();
    const examined = vi.spyOn(faults, 'strike');
    const options = { regions: ['A'], context: { faults } };
    const { regions, endpoint } = await openApiDeployment(api === 'nosql' ? 'table' : api, options);
    onTestFinished(() => regions.close());
    const send = await regions.until(REQUESTS[api](endpoint('A'), faults));
    const sendThree = async () => {
      for (const _ of [1, 2, 3]) await regions.until(send().catch(() => undefined));
      return examined.mock.calls.length;
    };
    expect(await sendThree()).toBe(0);
    await registry.add(rule({ effect: 'timeout', count: 2 }));
    expect(await sendThree()).toBe(2);
    expect(await sendThree()).toBe(2);
  },
);

test('a probability strikes its share, and the oldest rule goes first', async () => {
  let draws = 0;
  const { faults, registry } = open({ random: () => (draws++ % 10) / 10 });
  await registry.add(rule({ effect: 'timeout', probability: 0.3 }));
  await registry.add(rule({ effect: 'throttle', count: 5 }));
  for (let count = 0; count < 100; count++) await faults.strike(CONTEXT, TARGET).catch(() => undefined);
  expect(registry.list().map(({ fault }) => fault.hits)).toEqual([30, 5]);
});

test('removing a rule releases the requests that it has delayed', async () => {
  const { faults, registry } = open();
  const id = await registry.add(rule({ effect: 'delay', ms: 600_000, count: 1 }));
  const delayed = faults.strike(CONTEXT, TARGET).then(() => 'released');
  expect(await Promise.race([delayed, new Promise((done) => setImmediate(done, 'waiting'))])).toBe('waiting');
  await registry.remove(id);
  expect(await delayed).toBe('released');
});

test('a counted rule does not strike while its owner is unreachable', async () => {
  const faults = new RequestFaults({
    runtime: createNodeRuntime(),
    claim: () => Promise.reject(new Error('down')),
  });
  faults.follow([{ id: 'a', fault: rule({ effect: 'timeout', count: 1 }) }]);
  await expect(faults.strike(CONTEXT, TARGET)).resolves.toBeUndefined();
  faults.follow([{ id: 'b', fault: rule({ effect: 'timeout', probability: 1 }) }]);
  await expect(faults.strike(CONTEXT, TARGET)).rejects.toMatchObject({ code: 'RequestTimeout' });
});
