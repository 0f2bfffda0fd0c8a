// Gremlin beside Gremlin Server with TinkerGraph, which needs Java. The driver comes from `npm ci --prefix conformance`.
// Reads: `node bench/apis/gremlin.mjs [SECONDS] [EDGES]`.
// Adding an edge, at 6,000 and 60,000 edges: `node bench/apis/gremlin.mjs add-edge [CALLERS]`.
import assert from 'node:assert';
import { randomUUID } from 'node:crypto';
import {
  authenticatorFor,
  connect,
  createGraph,
  GRAPHSON_2,
  gremlin,
  submit,
} from '../../conformance/harness/gremlin.mjs';
import { startGremlinServer } from '../../conformance/harness/tinkerpop.mjs';
import { compareOperations, reportMemory, targetsOf, WARM_CALLS } from '../lib/api-bench.mjs';
import { cpuSeconds, processTree, settled } from '../lib/process-figures.mjs';
import { printComparison } from '../lib/ratios.mjs';
import { disposeAll, startBuilds } from '../lib/servers.mjs';
import { call } from '../lib/wire.mjs';

const { statics: __, scope, t } = gremlin.process;
const range = (count) => [...Array(count).keys()];

const DEGREE = 4;
const LOAD_BATCH = 100;
const VERTICES = 1_000;
const MEASURED_EDGES = 6_000;
/** Longer than an item waits for its flush, which belongs to the cost of a write. */
const FLUSH_MS = 2_300;

const ADD_EDGE = {
  'addE(), ends by id': "g.V(a).addE('knows').to(g.V(b)).property('weight', n)",
  'addE(), ends by key and id': "g.V([pa, a]).addE('knows').to(g.V([pb, b])).property('weight', n)",
};

/** Each vertex has four edges to vertices that look random. */
const sinkOf = (edge, vertices) => (Math.imul(edge + 1, 0x9e3779b1) >>> 0) % vertices;

async function loadPeople(g, vertices) {
  for (let start = 0; start < vertices; start += LOAD_BATCH) {
    const rows = range(Math.min(LOAD_BATCH, vertices - start)).map((n) => start + n);
    const people = rows.map((n) => ({ id: `v${n}`, pk: `p${n % 50}`, name: `person ${n}`, group: n % 50 }));
    let adding = g.inject(people).unfold().addV('person').property(t.id, __.select('id'));
    for (const key of ['pk', 'name', 'group']) adding = adding.property(key, __.select(key));
    await adding.iterate();
  }
  for (let start = 0; start < vertices; start += LOAD_BATCH) {
    const adding = range(Math.min(LOAD_BATCH, vertices - start)).map((at) => {
      const sinks = range(DEGREE).map((n) => `v${sinkOf(DEGREE * (start + at) + n, vertices)}`);
      return g
        .V(`v${start + at}`)
        .as('a')
        .V(...sinks)
        .addE('knows')
        .from_('a')
        .iterate();
    });
    await Promise.all(adding);
  }
}

/** Both servers get bytecode in GraphBinary, so that neither compiles a script. */
async function compareReads(servers, [seconds = 2, edges = 20_000]) {
  const vertices = Math.ceil(edges / DEGREE);
  const peer = await startGremlinServer();
  const remotes = [];
  const load = async (url, options) => {
    remotes.push(new gremlin.driver.DriverRemoteConnection(url, options));
    const g = gremlin.process.AnonymousTraversalSource.traversal().withRemote(remotes.at(-1));
    await loadPeople(g, vertices);
    return g;
  };
  const loadOurs = async ({ port, apis }) => {
    await createGraph(`http://127.0.0.1:${port}`, 'bench', '/pk');
    return load(apis.gremlin, { authenticator: authenticatorFor('bench') });
  };
  const theirs = await load(peer.url);
  const targets = await targetsOf(servers, loadOurs, {
    name: 'Gremlin Server',
    pid: peer.pid,
    client: theirs,
  });
  const ours = targets[0].client;
  await Promise.all(servers.map(({ pid }) => settled(pid)));
  const person = (g, n) => g.V(`v${(n * 37) % vertices}`);
  const twoHops = (g, n) => person(g, n).out().out().values('name').toList();
  const fourHops = (g, n) => person(g, n).out().out().out().out().dedup().count().toList();
  const reads = {
    'one vertex': (g, n) => person(g, n).values('name').toList(),
    'has(), 100 vertices': (g, n) =>
      g
        .V()
        .has('group', n % 50)
        .limit(100)
        .count()
        .toList(),
    'two hops': twoHops,
    'four hops, dedup().count()': fourHops,
    'shortest path': (g, n) =>
      person(g, n)
        .repeat(__.out().simplePath())
        .until(__.hasId(`v${sinkOf(n % 100, vertices)}`))
        .limit(1)
        .path()
        .count(scope.local)
        .toList(),
  };
  for (const [name, read] of Object.entries(reads))
    assert.deepEqual((await read(ours, 7)).sort(), (await read(theirs, 7)).sort(), name);
  // The JVM compiles late, and `compareOperations` warms only the first server by count.
  for (const { client } of targets) {
    for (let n = 0; n < 2 * WARM_CALLS; n += 50)
      await Promise.all(range(50).map((at) => (at % 4 === 0 ? fourHops : twoHops)(client, n + at)));
  }
  const [title, settings] = [`Gremlin, ${edges} edges`, { seconds, callers: 8 }];
  await compareOperations(title, targets, reads, settings);
  // Each write empties Orrery's cache of hops.
  const afterWrite = async (g, n) => {
    await person(g, n).property('seen', n).iterate();
    await twoHops(g, n);
  };
  await compareOperations(title, targets, { 'a write, then two hops': afterWrite }, settings);
  await reportMemory(targets);
  await Promise.all(remotes.map((remote) => remote.close()));
  await peer.stop();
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
const servers = await startBuilds();
try {
  if (args[0] === 'add-edge') await compareAdding(servers[0], ...args.slice(1).map(Number));
  else await compareReads(servers, args.map(Number));
} finally {
  await disposeAll(servers);
}
