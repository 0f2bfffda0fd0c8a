/** What the APIs do for a client without a key, and what they tell the listener about it. */
import { expect, test } from 'vitest';
import { KEYS, openApiDeployment } from '../../kit/api-deployment.ts';
import { signIn } from '../../kit/cql-client.ts';
import { createGraph, gremlinClient } from '../../kit/gremlin-client.ts';
import { connectMongo, messageOf, replyOf } from '../../kit/mongo-client.ts';

const WRONG_KEY = btoa('wrong');

test('a MongoDB monitor stays anonymous, and gets a reply every 30 s whatever it asks to wait', async () => {
  const { regions, endpoint } = await openApiDeployment('mongo', { regions: ['A'] });
  const monitor = endpoint('A').connect();
  const hello = async (fields) =>
    replyOf(await regions.until(monitor.request(messageOf({ hello: 1, ...fields }))));
  const { topologyVersion } = await hello({});
  const beforeMs = endpoint('A').nowMs();
  await hello({ topologyVersion, maxAwaitTimeMS: 600_000 });
  expect(endpoint('A').nowMs() - beforeMs).toBeLessThan(31_000);
  expect(monitor).toMatchObject({ isSignedIn: false, keepAlives: 2 });
  expect((await regions.until(connectMongo(endpoint('A')))).connection.isSignedIn).toBe(true);
  await regions.close();
});

test('only the right key signs a Cassandra connection in', async () => {
  const { regions, endpoint } = await openApiDeployment('cassandra', { regions: ['A'] });
  expect(await regions.until(signIn(endpoint('A'), WRONG_KEY))).toMatchObject({
    isSignedIn: false,
    keepAlives: 0,
  });
  expect((await regions.until(signIn(endpoint('A')))).isSignedIn).toBe(true);
  await regions.close();
});

const emptyMaps = (count: number) => `[${Array(count).fill('{}')}]`;
const script = (list: string) => `{"gremlin":"g.inject(1)","bindings":{"x":${list}}}`;

test.each([
  ['id first', (args) => `{"requestId":"r","op":"eval","args":${args}}`],
  ['id last', (args) => `{"args":${args},"op":"eval","requestId":"r"}`],
  ['typed map', (args) => `{"@type":"g:Map","@value":["args",${args},"op","eval","requestId","r"]}`],
])('Gremlin decodes no arguments before sign-in, and bounds them after it: %s', async (_name, requestOf) => {
  const { regions, endpoint } = await openApiDeployment('gremlin', { regions: ['A'] });
  await regions.until(createGraph(endpoint('A')));
  const connection = endpoint('A').connect();
  const ask = async (text) => JSON.parse(String(await regions.until(connection.request(text))));
  const tooMany = { requestId: 'r', status: { message: expect.stringContaining('500000 maps') } };
  // Decoding would refuse the request at once.
  const huge = requestOf(script(emptyMaps(1_390_000)));
  expect(await ask(huge)).toMatchObject({ requestId: 'r', status: { code: 407 } });
  expect(connection.isSignedIn).toBe(false);
  const sasl = btoa(`\0/dbs/db/colls/graph\0${KEYS.primary}`);
  expect(await ask(JSON.stringify({ requestId: 'r', op: 'authentication', args: { sasl } }))).toMatchObject(
    tooMany,
  );
  expect(connection.isSignedIn).toBe(true);
  expect(await ask(huge)).toMatchObject(tooMany);
  expect((await ask(requestOf(script(emptyMaps(30_000))))).result.data).toEqual([1]);
  await regions.close();
});

test('a large first Gremlin request runs after sign-in, and a wrong key signs nothing in', async () => {
  const { regions, endpoint } = await openApiDeployment('gremlin', { regions: ['A'] });
  await regions.until(createGraph(endpoint('A')));
  const x = '"args" } \\'.repeat(100_000);
  expect(await regions.until(gremlinClient(endpoint('A')).submit('g.inject(x)', { x }))).toEqual([x]);
  const stranger = gremlinClient(endpoint('A'), 'graph', WRONG_KEY);
  await expect(regions.until(stranger.submit('g.V()'))).rejects.toMatchObject({ code: 401 });
  expect(stranger.connection.isSignedIn).toBe(false);
  await regions.close();
});
