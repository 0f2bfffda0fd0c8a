// Gremlin beside the SQL API, at each given number of edges: `node bench/apis/gremlin.mjs [SECONDS] [EDGES...]`.
// The driver comes from `npm ci --prefix conformance`.
import assert from 'node:assert';
import { connect, createGraph, GRAPHSON_2, submit } from '../../conformance/gremlin-judges/graphs.mjs';
import { compareOperations, startOrreryWithApis } from '../lib/api-bench.mjs';
import { memory, settled } from '../lib/process-figures.mjs';
import { call } from '../lib/wire.mjs';

const [seconds = 2, ...sizes] = process.argv.slice(2).map(Number);
const EDGES_PER_GROUP = 1_000;
const LINK = 'dbs/graphs/colls/bench';

/** A group has 100 members, 10 hubs with an edge to each member, and a root with an edge to one hub. */
const ADD_GROUP = `g.inject(members).unfold().addV('member').property('pk', pk).property('group', pk).property('name', 'a member').fold().as('all')
  .constant(hubs).unfold().addV('hub').property('pk', pk).property(id, identity()).as('hub').select('all').unfold().addE('has').from('hub').count()
  .addV('root').property('pk', pk).property(id, pk).addE('has').to(V([pk, hub])).iterate()`;

const server = await startOrreryWithApis();
try {
  await createGraph(`http://127.0.0.1:${server.port}`, 'bench', '/pk');
  const client = connect(server.apis.gremlin, 'bench', { mimeType: GRAPHSON_2 });
  const traverse = (script, more) => (pk) => submit(client, script, { pk, hub: `${pk}-0`, ...more });
  const sqlFilter = async (pk) => {
    const headers = {
      'content-type': 'application/query+json',
      'x-ms-documentdb-isquery': 'true',
      'x-ms-documentdb-partitionkey': `["${pk}"]`,
      'x-ms-max-item-count': 1_000,
    };
    const body = {
      query: 'SELECT * FROM c WHERE c["group"][0]._value = @pk',
      parameters: [{ name: '@pk', value: pk }],
    };
    return (
      await call(server.port, {
        method: 'POST',
        target: `/${LINK}/docs`,
        type: 'docs',
        link: LINK,
        headers,
        body,
      })
    ).Documents;
  };
  const traversals = {
    'has(), 100 vertices': traverse("g.V().has('group', pk)"),
    'one hop, 100 vertices': traverse('g.V([pk, hub]).out()'),
    'two hops, 100 vertices': traverse('g.V([pk, pk]).out().out()'),
  };
  let groups = 0;
  for (const edges of sizes.length > 0 ? sizes : [100_000, 1_000_000]) {
    for (; groups * EDGES_PER_GROUP < edges; groups++) {
      const hubs = Array.from({ length: 10 }, (_, at) => `g${groups}-${at}`);
      await traverse(ADD_GROUP, { hubs, members: [...Array(100).keys()] })(`g${groups}`);
    }
    await settled(server.pid);
    const targets = [
      { name: 'Gremlin', pid: server.pid, client: (name, pk) => traversals[name](pk) },
      { name: 'an SQL filter for 100 items', pid: server.pid, client: (_name, pk) => sqlFilter(pk) },
    ];
    const operations = {};
    for (const name of Object.keys(traversals))
      operations[name] = async (run, n) =>
        assert.equal((await run(name, `g${(n * 37) % groups}`)).length, 100);
    await compareOperations(`Gremlin, ${edges} edges`, targets, operations, { seconds, callers: 8 });
    console.log(memory(server.pid));
  }
  await client.close();
} finally {
  await server.dispose();
}
