import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { Json, JsonObject } from '../../src/base/index.ts';
import { EngineDeployment, type EngineRegion } from '../kit/engine-deployment.ts';

/**
 * Names that every object of JavaScript knows are names like any other, wherever a name may stand. Each query
 * is asked with a usual name and with an odd one: nothing else may differ in the answers.
 */

const USUAL = 'usual';
const NAMES = ['__proto__', 'constructor', 'toString', 'hasOwnProperty', 'valueOf', '__defineGetter__'];
const PATH = { database: 'd' };

const DEFINITION = {
  partitionKey: { paths: ['/pk'], kind: 'Hash', version: 2 },
  computedProperties: [{ name: `${USUAL}2`, query: `SELECT VALUE c.${USUAL} ?? c.o.${USUAL} FROM c` }],
  vectorEmbeddingPolicy: {
    vectorEmbeddings: [
      { path: `/v/${USUAL}`, dataType: 'float32', dimensions: 2, distanceFunction: 'euclidean' },
    ],
  },
  fullTextPolicy: { defaultLanguage: 'en-US', fullTextPaths: [{ path: `/t/${USUAL}`, language: 'en-US' }] },
  indexingPolicy: {
    includedPaths: [{ path: '/*' }, { path: `/${USUAL}/?` }],
    excludedPaths: [{ path: `/hidden/"${USUAL}"/*` }],
    compositeIndexes: [[{ path: `/${USUAL}` }, { path: '/n', order: 'descending' }]],
    spatialIndexes: [{ path: `/at/${USUAL}/*`, types: ['Point'] }],
    fullTextIndexes: [{ path: `/t/${USUAL}` }],
    vectorIndexes: [{ path: `/v/${USUAL}`, type: 'flat' }],
  },
};

const ITEMS = [
  `{"id":"1","n":1,"usual":{"usual":1},"tags":["usual","x"]}`,
  `{"id":"6","n":6,"at":{"usual":{"type":"Point","coordinates":[1,2]}}}`,
  `{"id":"2","n":2,"usual":2,"o":{"usual":7,"x":8},"hidden":{"usual":{"usual":1}}}`,
  `{"id":"7","n":7,"t":{"usual":"a red lake"}}`,
  `{"id":"3","n":3,"v":{"usual":[1,2]},"kids":[{"usual":1,"x":2},{"x":1}]}`,
  `{"id":"4","n":4,"usual":2,"o":{"usual":null},"v":{"usual":[3,4]},"usualty":1}`,
  `{"id":"5","n":5,"usual":"text","tags":[],"kids":[{"usual":{"x":1}}]}`,
];

const QUERIES = [
  'SELECT * FROM c WHERE c.usual = 2',
  'SELECT c.id, c.usual, c["usual"].usual AS inner FROM c',
  'SELECT c.id AS usual FROM c',
  'SELECT usual.id, usual.usual FROM usual',
  'SELECT usual FROM c JOIN usual IN c.tags WHERE usual = "usual"',
  'SELECT VALUE {"usual": c.n, other: c.usual}.usual FROM c',
  'SELECT VALUE c.id FROM c WHERE IS_DEFINED(c.usual)',
  'SELECT VALUE c.id FROM c WHERE NOT IS_DEFINED(c.usual)',
  'SELECT VALUE c.id FROM c WHERE c.usual.usual = 1 OR c.o.usual > 6 OR c.hidden.usual.usual = 2',
  'SELECT VALUE c.id FROM c WHERE c.o = {"x": 8, "usual": 7} OR c.usual IN ({"usual": 1}, "text")',
  'SELECT VALUE c.id FROM c WHERE ARRAY_CONTAINS(c.kids, {"usual": 1}, true)',
  'SELECT VALUE c.id FROM c WHERE EXISTS(SELECT VALUE k FROM k IN c.kids WHERE k.usual.x = 1)',
  'SELECT c.usual, COUNT(1) AS n, MAKELIST(c.id) AS ids FROM c GROUP BY c.usual',
  'SELECT c.pk, COUNT(c.usual) AS usual, MAX(c.o.usual) AS m FROM c GROUP BY c.pk',
  'SELECT DISTINCT c.usual FROM c',
  'SELECT VALUE [c.id, c.usual] FROM c ORDER BY c.usual',
  'SELECT VALUE [c.id, c.usual] FROM c ORDER BY c.usual DESC, c.n',
  'SELECT VALUE [c.id, c.usual2] FROM c WHERE c.usual2 != 2',
  'SELECT s.usual FROM (SELECT DISTINCT c.usual FROM c) AS s',
  'SELECT VALUE [@usual, @usual.usual] FROM c WHERE c.n = 1',
  'SELECT VALUE [udf.usual(c.usual), udf.usual(c.o)] FROM c',
  'SELECT VALUE ObjectToArray(c.o, "usual", "value") FROM c',
  `SELECT VALUE StringToObject('{"usual": {"x": 1}}').usual FROM c WHERE c.n = 1`,
  'SELECT VALUE c.id FROM c WHERE ST_DISTANCE(c.at.usual, {"type": "Point", "coordinates": [1, 2]}) < 10',
  'SELECT VALUE c.id FROM c WHERE FullTextContains(c.t.usual, "lakes")',
  'SELECT TOP 2 c.id FROM c ORDER BY VectorDistance(c.v.usual, [1, 2])',
  'SELECT TOP 2 c.id FROM c ORDER BY RANK FullTextScore(c.t.usual, "red")',
  'SELECT VALUE usual_(c.id) FROM c',
  'SELECT VALUE udf.usualty(c.id) FROM c',
  'SELECT usual FROM c',
];

let deployment: EngineDeployment;
let region: EngineRegion;

beforeAll(async () => {
  deployment = await EngineDeployment.open({ regions: ['A'] });
  region = deployment.region(0);
  await region.engine.resources.createDatabase({ id: 'd' }, undefined);
  for (const name of [USUAL, ...NAMES]) await makeContainer(name);
});
afterAll(() => deployment.close());

function named<T extends Json>(value: T, name: string): T {
  return JSON.parse(JSON.stringify(value).replaceAll(USUAL, name)) as T;
}

async function makeContainer(name: string): Promise<void> {
  const { engine, items } = region;
  const path = { ...PATH, container: name };
  const definition = { ...(named(DEFINITION, name) as JsonObject), id: name };
  await engine.resources.createContainer('d', definition, { kind: 'manual', throughput: 400 });
  for (const text of ITEMS) {
    const body = Buffer.from(text.replaceAll(USUAL, name).replace('{', '{"pk":"p",'));
    await items.create({ path, partitionKey: ['p'], body });
  }
  const body = `function (x) { return { [${JSON.stringify(name)}]: x }; }`;
  await engine.scripts.create({ ...path, kind: 'userDefinedFunction' }, { id: name, body });
}

/** The rows, or the message, with the usual name again. */
async function answer(query: string, name: string): Promise<string> {
  const spec = {
    query: query.replaceAll(USUAL, name),
    parameters: named([{ name: `@${USUAL}`, value: { [USUAL]: 1 } }], name),
  };
  const path = { ...PATH, container: name };
  const asked = region.items.query({ path, spec, partitionKey: ['p'] });
  const text = await asked.then(
    ({ rows }) => rows.map(String).join('\n'),
    (error: unknown) => String(error).replaceAll(/"(start|end)":\d+/g, ''),
  );
  // What follows was made by the server, another one for each item.
  return text.replaceAll(name, USUAL).replaceAll(/,"_rid":.*$/gm, '');
}

describe.each(QUERIES)('%s', (query) => {
  test.each(NAMES)('%s', async (name) => {
    expect(await answer(query, name)).toBe(await answer(query, USUAL));
    expect(Object.keys(Object.prototype)).toEqual([]);
  });
});
