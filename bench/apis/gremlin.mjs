// Gremlin beside the NoSQL API. The driver comes from `npm ci --prefix conformance`.
// Reads, at each given number of edges: `node bench/apis/gremlin.mjs [SECONDS] [EDGES...]`.
// Adding an edge, at 6,000 and 60,000 edges: `node bench/apis/gremlin.mjs add-edge [CALLERS]`.
import assert from 'node:assert';
import { randomUUID } from 'node:crypto';
import { connect, createGraph, GRAPHSON_2, submit } from '../../conformance/harness/gremlin.mjs';
import { compareOperations, reportMemory } from '../lib/api-bench.mjs';
import { cpuSeconds, processTree, settled } from '../lib/process-figures.mjs';
import { printComparison } from '../lib/ratios.mjs';
import { startOrrery } from '../lib/servers.mjs';
import { call } from '../lib/wire.mjs';

const EDGES_PER_GROUP = 1_000;
const LINK = 'dbs/graphs/colls/bench';
const VERTICES = 1_000;
const MEASURED_EDGES = 6_000;
/** Longer than an item waits for its flush, which belongs to the cost of a write. */
const FLUSH_MS = 2_300;

/** A group has 100 members, 10 hubs with an edge to each member, and a root with an edge to one hub. */
const ADD_GROUP = `g.inject(members).unfold().addV('member').property('pk', pk).property('group', pk).property('name', 'a member').fold().as('all')
  .constant(hubs).unfold().addV('hub').property('pk', pk).property(id, identity()).as('hub').select('all').unfold().addE('has').from('hub').count()
  .addV('root').property('pk', pk).property(id, pk).addE('has').to(V([pk, hub])).iterate()`;

const ADD_EDGE = {
  'addE(), ends by id': "g.V(a).addE('knows').to(g.V(b)).property('weight', n)",
  'addE(), ends by key and id': "g.V([pa, a]).addE('knows').to(g.V([pb, b])).property('weight', n)",
};

async function compareReads(server, [seconds = 2, ...sizes]) {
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
    await reportMemory(targets);
  }
  await client.close();
}

/** The bindings of the n-th edge. */
function endsOf(n) {
  const [from, to] = [n % VERTICES, (n * 37 + Math.floor(n / VERTICES)) % VERTICES];
  return { a: `v${from}`, pa: `p${from % 50}`, b: `v${to}`, pb: `p${to % 50}`, n };
}

/** A new graph with its vertices and `edges` edges. */
async function loadGraph(server, edges) {
  const name = randomUUID();
  await createGraph(`http://127.0.0.1:${server.port}`, name, '/pk');
  const client = connect(server.apis.gremlin, name, { mimeType: GRAPHSON_2 });
  const rows = Array.from({ length: VERTICES }, (_, n) => endsOf(n));
  const addVertices = "unfold().addV('person').property(id, select('a')).property('pk', select('pa'))";
  await submit(client, `g.inject(rows).${addVertices}.iterate()`, { rows });
  for (let n = 0; n < edges / VERTICES; n++)
    await submit(
      client,
      "g.V(b).as('b').V().addE('knows').to('b').property('weight', n).iterate()",
      endsOf(n),
    );
  return { graph: name, client };
}

/** Creates the item that Gremlin stores for the n-th edge. */
function createEdgeItem(server, graph, n) {
  const { a, pa, b, pb } = endsOf(n);
  const link = `dbs/graphs/colls/${graph}`;
  const source = { _vertexId: a, _vertexLabel: 'person', _vertexRid: a.padEnd(24, 'A') };
  const sink = { _sink: b, _sinkLabel: 'person', _sinkRid: b.padEnd(24, 'A'), _sinkPartition: pb };
  const body = { id: randomUUID(), label: 'knows', pk: pa, _isEdge: true, ...source, ...sink, weight: n };
  const headers = { 'content-type': 'application/json', 'x-ms-documentdb-partitionkey': `["${pa}"]` };
  return call(server.port, { method: 'POST', target: `/${link}/docs`, type: 'docs', link, headers, body });
}

/** Server CPU for each of 6,000 more edges, in µs. Without a script, NoSQL creates add them. */
async function measureAdding(server, { graph, client }, { script, callers, flushMs = FLUSH_MS }) {
  const cpuAfterFlush = async () => {
    await new Promise((resolve) => setTimeout(resolve, flushMs));
    return cpuSeconds(processTree(server.pid));
  };
  const before = await cpuAfterFlush();
  let next = 0;
  const caller = async () => {
    while (next < MEASURED_EDGES) {
      if (script === undefined) await createEdgeItem(server, graph, next++);
      else assert.equal((await submit(client, script, endsOf(next++))).length, 1);
    }
  };
  await Promise.all(Array.from({ length: callers }, caller));
  const seconds = (await cpuAfterFlush()) - before;
  return (1e6 * seconds) / MEASURED_EDGES;
}

const asRounds = (cpuUs) => [{ cpuUs, count: 1 }];

async function compareAdding(server, callers = 32) {
  const scripts = [undefined, ...Object.values(ADD_EDGE)];
  const warmUp = await loadGraph(server, 0);
  for (const script of scripts) await measureAdding(server, warmUp, { script, callers, flushMs: 0 });
  await warmUp.client.close();
  const rows = [];
  for (const edges of [MEASURED_EDGES, 60_000]) {
    // Each way of adding fills a small graph of its own; they extend the large graph one after the other.
    const large = edges > MEASURED_EDGES ? await loadGraph(server, edges - MEASURED_EDGES) : undefined;
    await settled(server.pid);
    const costs = [];
    for (const script of scripts) {
      const target = large ?? (await loadGraph(server, 0));
      costs.push(await measureAdding(server, target, { script, callers }));
      if (large === undefined) await target.client.close();
    }
    await large?.client.close();
    for (const [at, name] of Object.keys(ADD_EDGE).entries())
      rows.push({
        name: `${name}, ${edges} edges`,
        callers,
        rounds: [costs[at + 1], costs[0]].map(asRounds),
      });
  }
  printComparison('Gremlin, adding an edge, beside a NoSQL create of the same item', rows);
}

const args = process.argv.slice(2);
const server = await startOrrery();
try {
  if (args[0] === 'add-edge') await compareAdding(server, ...args.slice(1).map(Number));
  else await compareReads(server, args.map(Number));
} finally {
  await server.dispose();
}
