/**
 * Each API's read-modify-write of one item, sent to a node of a simulated cluster.
 *
 * `create` makes a container and an item that holds the strings of `pad`. `connect` gives one of `writers`
 * its write, which resolves to whether it took effect. `effects` reads how many writes the item shows. A
 * conditional write lets half of the writers through, rounded up.
 */
import { expect, vi } from 'vitest';
import { API_LOADERS } from '../../../src/region/index.ts';
import { CREATE_KEYSPACE, cqlRows, errorCodeOf, queryFrame, signIn } from '../../kit/cql-client.ts';
import { createGraph, gremlinClient } from '../../kit/gremlin-client.ts';
import { tableClient } from '../../kit/table-client.ts';
import { connectTo, endpointOf } from './mongo-story.ts';
import { KEY, type SimulatedCluster } from './simulated-cluster.ts';

// Simulated time must not wait for a module to load.
for (const api of ['cassandra', 'gremlin', 'table'] as const) {
  const create = await API_LOADERS[api]();
  vi.spyOn(API_LOADERS, api).mockImplementation(async () => create);
}

/** A client's node, and the name of its container. */
export interface Site {
  readonly cluster: SimulatedCluster;
  readonly node: string;
  readonly name: string;
}

export const winnersOf = (writers: number) => Math.ceil(writers / 2);

const INCREMENT = { op: 'incr', path: '/n', value: 1 };
const KEYED = { 'x-ms-documentdb-partitionkey': '["p"]' };
const BATCH = { 'x-ms-cosmos-is-batch-request': 'true', 'x-ms-cosmos-batch-atomic': 'true' };
/** On a large item, this is too slow to be evaluated without yielding. */
const SLOWLY_TRUE =
  'NOT EXISTS(SELECT VALUE p FROM p IN c.pad JOIN q IN c.pad WHERE IS_NULL(p) != IS_NULL(q))';

function noSql(
  requestOf: (writers: number) => [method: string, end: string, body: object, headers?: object],
) {
  const docs = (name) => `/dbs/d/colls/${name}/docs`;
  return {
    async create({ cluster, node, name }: Site, pad: string[]) {
      await cluster.request(node, 'POST', '/dbs/d/colls', { id: name, partitionKey: { paths: ['/pk'] } });
      const made = await cluster.request(node, 'POST', docs(name), { id: 'a', pk: 'p', n: 0, pad }, KEYED);
      expect(made.status).toBe(201);
    },
    connect: async ({ cluster, node, name }: Site, _writer, writers) => {
      const [method, end, body, more] = requestOf(writers);
      const headers = { ...KEYED, prefer: 'return=minimal', ...more };
      return async () => {
        const { status, body: reply } = await cluster.request(node, method, docs(name) + end, body, headers);
        expect([200, 412], JSON.stringify(reply)?.slice(0, 300)).toContain(status);
        return status === 200;
      };
    },
    effects: async ({ cluster, node, name }: Site) =>
      (await cluster.request(node, 'GET', `${docs(name)}/a`, undefined, KEYED)).body.n,
  };
}

let sessions = 0;

/** A session that the site's node owns. Any other would take its commands to another node. */
async function sessionAt({ cluster, node, name }: Site, run) {
  const call = vi.spyOn(cluster.running.get(node).node.peers, 'call');
  let lsid: object;
  do {
    lsid = { id: ++sessions };
    call.mockClear();
    await run({ find: name, filter: { _id: 'none' }, lsid });
  } while (call.mock.calls.some(([, , argument]) => argument?.message?.kind === 'run'));
  call.mockRestore();
  return lsid;
}

/** As from a driver, each write is retryable. A database's collections move together, so each has its own. */
function mongo(write: (run, name: string, writers: number) => Promise<boolean>) {
  const runAt = async ({ cluster, node, name }: Site) => {
    const { run } = await connectTo(cluster, node);
    return (command) => run({ ...command, $db: name });
  };
  return {
    create: async (site: Site, pad: string[]) =>
      (await runAt(site))({ insert: site.name, documents: [{ _id: 'a', n: 0, pad }] }),
    async connect(site: Site, _writer, writers) {
      const run = await runAt(site);
      const lsid = await sessionAt(site, run);
      return () => write((command) => run({ ...command, lsid, txnNumber: 1 }), site.name, writers);
    },
    effects: async (site: Site) => (await (await runAt(site))({ find: site.name })).cursor.firstBatch[0].n,
  };
}

/** The end of a result whose only cell, `[applied]`, is true. */
const APPLIED = Buffer.of(0, 0, 0, 1, 1);
const frontOf = ({ cluster, node }: Site) =>
  [...cluster.running.get(node).node.shards.values()].find(({ term }) => term !== undefined).term.local;

function cql(changeOf: (writer: number, writers: number) => string) {
  const rows = (site: Site, text: string) =>
    cqlRows({ runStatement: (statement) => frontOf(site).apis.runStatement('cassandra', statement) }, text);
  return {
    async create(site: Site, pad: string[]) {
      await rows(site, CREATE_KEYSPACE.replace('KEYSPACE', 'KEYSPACE IF NOT EXISTS'));
      const columns = 'k int PRIMARY KEY, pad text, marks list<int>, slots map<int, int>';
      await rows(site, `CREATE TABLE ks.${site.name} (${columns})`);
      await rows(site, `INSERT INTO ks.${site.name} (k, pad) VALUES (0, '${pad.join('')}')`);
    },
    async connect({ cluster, node, name }: Site, writer, writers) {
      const connection = await signIn(endpointOf(cluster, node, 'cassandra'), KEY);
      const text = `UPDATE ks.${name} SET marks = marks + [${writer}]${changeOf(writer, writers)}`;
      return async () => {
        const response = await connection.request(queryFrame(text));
        expect(errorCodeOf(response), String(response.subarray(0, 300))).toBeUndefined();
        return !text.includes(' IF ') || response.subarray(-APPLIED.length).equals(APPLIED);
      };
    },
    effects: async (site: Site) => (await rows(site, `SELECT marks FROM ks.${site.name}`))[0][0].length,
  };
}

function table() {
  const entity = (name) => `/${name}(PartitionKey='p',RowKey='a')`;
  const send = async ({ cluster, node }: Site, ...request) => {
    const { machine, node: own } = cluster.running.get(node);
    const handle = async (one) => own.router.apis().handle('table', one);
    const { status, text, json } = await tableClient({ nowMs: () => machine.nowMs(), handle }, KEY).send(
      ...request,
    );
    expect(status, text.slice(0, 300)).toBeLessThan(300);
    return json;
  };
  return {
    async create(site: Site, pad: string[]) {
      await send(site, 'POST', '/Tables', { TableName: site.name });
      const parts = Object.groupBy(pad, (_, at) => `pad${at % 20}`);
      const properties = Object.entries(parts).map(([name, texts]) => [name, texts.join('')]);
      await send(site, 'PUT', entity(site.name), Object.fromEntries(properties));
    },
    connect: async (site: Site, writer) => () =>
      send(site, 'MERGE', entity(site.name), { [`mark${writer}`]: 1 }).then(() => true),
    effects: async (site: Site) =>
      Object.keys(await send(site, 'GET', entity(site.name))).filter((key) => key.startsWith('mark')).length,
  };
}

function gremlin() {
  const clientAt = ({ cluster, node, name }: Site) =>
    gremlinClient(endpointOf(cluster, node, 'gremlin'), name, KEY);
  return {
    async create(site: Site, pad: string[]) {
      await createGraph({ engine: site.cluster.engine(site.node) }, site.name);
      await site.cluster.sleep(200);
      const add = "g.addV().property(id, 'a').property('pk', 'p').property('n', 0).property('pad', pad).id()";
      await clientAt(site).submit(add, { pad: pad.join('') });
    },
    async connect(site: Site) {
      const { submit } = clientAt(site);
      await submit('g.inject(0)');
      const increment = "g.V(['p', 'a']).property(single, 'n', values('n').math('_ + 1')).id()";
      return () => submit(increment).then((ids) => ids.length === 1);
    },
    effects: async (site: Site) => (await clientAt(site).submit("g.V('a').values('n')"))[0],
  };
}

export const WRITES = {
  patch: noSql(() => ['PATCH', '/a', { operations: [INCREMENT] }]),
  'patch with a condition': {
    isConditional: true,
    ...noSql((writers) => [
      'PATCH',
      '/a',
      { operations: [INCREMENT], condition: `FROM c WHERE c.n < ${winnersOf(writers)} AND ${SLOWLY_TRUE}` },
    ]),
  },
  batch: noSql(() => [
    'POST',
    '',
    [3, -2].map((value) => ({
      operationType: 'Patch',
      id: 'a',
      resourceBody: { operations: [{ ...INCREMENT, value }] },
    })),
    BATCH,
  ]),
  $inc: mongo(async (run, name) => {
    const { nModified } = await run({ update: name, updates: [{ q: { _id: 'a' }, u: { $inc: { n: 1 } } }] });
    return nModified === 1;
  }),
  findOneAndUpdate: {
    isConditional: true,
    ...mongo(async (run, name, writers) => {
      const query = { _id: 'a', n: { $lt: winnersOf(writers) } };
      const { value } = await run({
        findAndModify: name,
        query,
        update: { $inc: { n: 1 } },
        fields: { n: 1 },
      });
      return value !== null;
    }),
  },
  'CQL update': cql(() => ' WHERE k = 0'),
  'CQL update with IF': {
    isConditional: true,
    ...cql((writer, writers) => {
      const slot = `slots[${writer % winnersOf(writers)}]`;
      return `, ${slot} = ${writer} WHERE k = 0 IF ${slot} = null`;
    }),
  },
  'Table merge': table(),
  'Gremlin property': gremlin(),
};
