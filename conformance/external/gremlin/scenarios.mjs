// TinkerPop's Gherkin scenarios, sent as scripts over GraphBinary.
import assert from 'node:assert';
import gremlin from 'gremlin';
import { connect, createGraph, submit } from '../../harness/gremlin.mjs';
import { canonical, parseValue } from './notation.mjs';
import { checkNumberTypes } from './number-types.mjs';

/** Lambdas, the graph computer, and scenarios that TinkerPop itself does not run remotely. */
const EXCLUDED =
  /"c\[|withComputer|pageRank\(|peerPressure\(|shortestPath\(|connectedComponent\(|an unsupported test|nothing should happen/;
const GRAPH_FILES = {
  modern: 'tinkerpop-modern-v3.json',
  classic: 'tinkerpop-classic-v3.json',
  crew: 'tinkerpop-crew-v3.json',
  sink: 'tinkerpop-sink-v3.json',
  grateful: 'grateful-dead-v3.json',
};

/** The items of one vertex and its outgoing edges. */
function itemsOf({ id, label, properties = {}, outE = {} }, edgePrefix, weightType) {
  const vertex = { id: `${id}`, label };
  for (const [key, list] of Object.entries(properties))
    vertex[key] = list.map((one) => ({ id: `${one.id}`, _value: one.value, _meta: one.properties }));
  const edges = Object.entries(outE).flatMap(([name, list]) =>
    list.map((edge) => ({
      id: edgePrefix + edge.id,
      label: name,
      _isEdge: true,
      _vertexId: vertex.id,
      _sink: `${edge.inV}`,
      ...edge.properties,
      ...(Number.isInteger(edge.properties?.weight) && weightType && { '_type:weight': weightType }),
    })),
  );
  return [vertex, ...edges];
}

/** Bulk-loads through the SQL API, in order. In the large graph, vertex and edge ids overlap. */
async function load(container, text) {
  const vertices = text.split('\n').map((line) => JSON.parse(line, (_, value) => value?.['@value'] ?? value));
  const weightType = /"weight":\{"@type":"g:(Double|Float)"/.exec(text)?.[1];
  const items = vertices.flatMap((vertex) => itemsOf(vertex, vertices.length > 100 ? 'e' : '', weightType));
  while (items.length > 0) {
    const operations = items
      .splice(0, 100)
      .map((resourceBody) => ({ operationType: 'Create', resourceBody }));
    assert.equal((await container.items.batch(operations, [{}])).code, 200);
  }
}

async function elementsOf(client) {
  const vertices = await submit(client, 'g.V()');
  const names = new Map(
    vertices.map(({ id, properties }) => [id, properties.find(({ key }) => key === 'name')?.value]),
  );
  const edges = await submit(client, 'g.E().limit(100)');
  return new Map([
    ...vertices.map((vertex) => [names.get(vertex.id), vertex]),
    ...edges.map((edge) => [`${names.get(edge.outV.id)}-${edge.label}->${names.get(edge.inV.id)}`, edge]),
  ]);
}

function checkResults(text, results, elements) {
  const kind = /the result should be (\w+)/.exec(text)?.[1];
  const count = /the result should have a count of (\d+)/.exec(text)?.[1];
  const rows = [...text.matchAll(/^\s*\|(.*)\|\s*$/gm)].slice(1);
  const expected = rows.map(([, cell]) => canonical(parseValue(cell.trim(), elements)));
  const actual = results.map(canonical);
  if (kind === 'unordered') for (const list of [actual, expected]) list.sort();
  const message = `got ${actual.join(' ').slice(0, 140)}, not ${expected.join(' ')}`;
  const isOneMap = text.includes('iterated next') && results.length === 1 && results[0] instanceof Map;
  if (count) assert.equal(isOneMap ? results[0].size : results.length, Number(count));
  if (kind === 'of') assert(actual.length > 0 && actual.every((one) => expected.includes(one)), message);
  else if (kind) assert.deepEqual(actual, expected, message);
}

/** Returns what it sent, unless the scenario expects an error. */
async function runScenario(text, { client, elements: loaded }) {
  const block = (title) => new RegExp(`${title} of\\s*"""([^]*?)"""`).exec(text)?.[1].trim();
  if (!loaded) await submit(client, `g.V().drop(); ${block('initializer') ?? ''}`);
  const elements = loaded ?? (await elementsOf(client));
  const bindings = {};
  let script = block('the traversal');
  for (const [, kind, name, predicate, value] of text.matchAll(
    /using the (parameter|side effect) (\w+) (?:defined as |of P\.(\w+)\()"(.*)"/g,
  )) {
    const parsed = parseValue(value, elements);
    bindings[name] = predicate ? gremlin.process.P[predicate](parsed) : parsed;
    if (kind === 'side effect') script = script.replace('g.', `g.withSideEffect('${name}',${name}).`);
  }
  const running = submit(client, script, bindings);
  if (text.includes('will raise an error'))
    return assert.rejects(running, ({ message }) => !/Unable to (find|resolve)/.test(message));
  const results = await running;
  const first =
    results[0] instanceof Set ? [...results[0]] : (results[0]?.objects ?? results.slice(0, 1).flat());
  checkResults(text, text.includes('iterated next') ? first : results, elements);
  for (const [, count, query] of text.matchAll(/should return (\d+) for count of "(.*)"/g))
    assert.equal((await submit(client, query.replaceAll('\\"', '"'), bindings)).length, Number(count), query);
  return { script, bindings };
}

export async function judgeScenarios(server, features, files, check) {
  const graphs = {};
  for (const [name, file] of [...Object.entries(GRAPH_FILES), ['empty']]) {
    const container = await createGraph(server.endpoint, name);
    const client = connect(server.apis.gremlin, name);
    if (file) await load(container, files.get(file));
    graphs[name] = { client, elements: file && (await elementsOf(client)) };
  }
  const scenarios = features.flatMap(([, text]) =>
    text
      .replace(/^\s*#.*$/gm, '')
      .split('Scenario:')
      .slice(1),
  );
  const included = scenarios.filter((text) => !EXCLUDED.test(text));
  console.log(`Excluded ${scenarios.length - included.length} of ${scenarios.length} scenarios.`);
  for (const text of included) {
    const [title, graph] = [text.split('\n')[0].trim(), /Given the (\w+) graph/.exec(text)[1]];
    let sent;
    await check('TinkerPop scenarios', title, async () => {
      sent = await runScenario(text, graphs[graph]);
    });
    const expected = [...text.matchAll(/^\s*\|.*\|\s*$/gm)].join().match(/d\[[-\d.]+\]\.[bsilfdmn]\b/g);
    if (sent && expected && !/add[VE]\(|merge[VE]\(|property\(|drop\(/.test(sent.script))
      await check('Of those that pass with numbers, with their types too', title, () =>
        checkNumberTypes(server.apis.gremlin, graph, sent, expected),
      );
  }
  for (const { client } of Object.values(graphs)) await client.close();
}
