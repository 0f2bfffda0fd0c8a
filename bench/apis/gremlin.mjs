// Gremlin beside Gremlin Server with TinkerGraph. Both get bytecode in GraphBinary, so neither compiles a script.

import assert from 'node:assert';
import { authenticatorFor, createGraph, gremlin } from '../../conformance/harness/gremlin.mjs';
import { settled } from '../../conformance/harness/process-figures.mjs';
import { startGremlinServer } from '../../conformance/harness/tinkerpop.mjs';
import { Comparison, targetsOf, WARM_CALLS } from '../lib/comparison.mjs';
import { number } from '../lib/report.mjs';
import { disposeAll, startBuilds } from '../lib/servers.mjs';

const { statics: __, scope, t } = gremlin.process;
const range = (count) => [...Array(count).keys()];

const DEGREE = 4;
const LOAD_BATCH = 100;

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

/** By kind. @param {number} vertices */
function operationsOver(vertices) {
  const person = (g, n) => g.V(`v${(n * 37) % vertices}`);
  const twoHops = (g, n) => person(g, n).out().out().values('name').toList();
  const fourHops = (g, n) => person(g, n).out().out().out().out().dedup().count().toList();
  const vertex = (g, n) => person(g, n).values('name').toList();
  const group = (g, n) =>
    g
      .V()
      .has('group', n % 50)
      .limit(100)
      .count()
      .toList();
  const query = {
    'has(), 100 vertices': group,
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
  const write = (g, n) => person(g, n).property('seen', n).iterate();
  const mix = [write, vertex, twoHops, vertex, twoHops, group, vertex, twoHops, vertex, fourHops];
  const mixed = {
    'mixed load, a tenth writes': (g, n) => mix[n % mix.length](g, n),
    'a write, then two hops': (g, n) => write(g, n).then(() => twoHops(g, n)),
  };
  return { point: { 'one vertex': vertex }, query, mixed, warmUps: [vertex, group, twoHops, fourHops] };
}

/** @param {number} edges @param {import('../parts.mjs').Settings} settings */
export async function measureGremlin(edges, settings) {
  const comparison = new Comparison(`Gremlin, ${number(edges, 0)} edges`, 'Gremlin Server', settings);
  const skipped = comparison.skipWithout('mvn');
  if (skipped) return skipped;
  const vertices = Math.ceil(edges / DEGREE);
  const [servers, peer] = await Promise.all([startBuilds(), startGremlinServer({ indexedKeys: ['group'] })]);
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
  const { point, query, mixed, warmUps } = operationsOver(vertices);
  for (const [name, read] of Object.entries({ ...point, ...query }))
    assert.deepEqual((await read(ours, 7)).sort(), (await read(theirs, 7)).sort(), name);
  // The JVM compiles late, and a comparison warms only Orrery by count.
  const warmUp = async (operations) => {
    for (let n = 0; n < settings.seconds * WARM_CALLS; n += 50)
      await Promise.all(
        targets.flatMap(({ client }) =>
          range(50).map((at) => operations[at % operations.length](client, n + at)),
        ),
      );
  };
  await warmUp(warmUps);
  await comparison.measure(targets, { point, query }, { callers: 8 });
  await warmUp([mixed['a write, then two hops']]);
  await comparison.measure(targets, { query: mixed }, { callers: 8, isWrite: true });
  const figures = comparison.finish(targets);
  await Promise.all(remotes.map((remote) => remote.close()));
  await Promise.all([disposeAll(servers), peer.stop()]);
  return figures;
}
