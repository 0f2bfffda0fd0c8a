import { afterEach, beforeEach, expect, test } from 'vitest';
import type { Json, JsonObject } from '../../../src/base/index.ts';
import { EngineDeployment, type EngineRegion } from '../../kit/engine-deployment.ts';

const PATH = { database: 'd', container: 'c' };

let deployment: EngineDeployment;
let region: EngineRegion;

beforeEach(async () => {
  deployment = await EngineDeployment.open({ regions: ['A'] });
  region = deployment.region(0);
  await region.engine.resources.createDatabase({ id: 'd' }, undefined);
});
afterEach(() => deployment.close());

function definition(computedProperties: readonly JsonObject[]): JsonObject {
  const partitionKey = { paths: ['/pk'], kind: 'Hash', version: 2 };
  return { id: 'c', partitionKey, computedProperties: [...computedProperties] };
}

const lower = { name: 'cp', query: 'SELECT VALUE LOWER(c.name) FROM c' };
const upper = { name: 'cp', query: 'SELECT VALUE UPPER(c.name) FROM c' };

async function rows(query: string): Promise<Json[]> {
  const answer = await region.items.query({ path: PATH, spec: { query, parameters: [] } });
  return answer.rows.map((row) => JSON.parse(row.toString()) as Json);
}

test('definitions can be added, changed and taken away; items stay as they are', async () => {
  const { resources } = region.engine;
  const created = await resources.createContainer('d', definition([lower]), undefined);
  expect(created.computedProperties).toEqual([lower]);
  const body = Buffer.from('{"id":"1","pk":"p","name":"Red"}');
  await region.items.create({ path: PATH, partitionKey: ['p'], body });
  expect(await rows('SELECT VALUE c.cp FROM c')).toEqual(['red']);

  await resources.replaceContainer(PATH, definition([upper]));
  expect(await rows('SELECT VALUE c.cp FROM c')).toEqual(['RED']);
  expect(await rows('SELECT VALUE c.id FROM c WHERE c.cp = "RED"')).toEqual(['1']);

  await resources.replaceContainer(PATH, definition([]));
  expect(await rows('SELECT VALUE c.cp FROM c')).toEqual([]);
  expect((await rows('SELECT * FROM c'))[0]).toEqual(expect.not.objectContaining({ cp: expect.anything() }));
});

test.each<[string, JsonObject]>([
  ['a query that is none', { name: 'cp', query: 'SELECT VALUE' }],
  ['a query over many items', { name: 'cp', query: 'SELECT VALUE COUNT(1) FROM c' }],
  ['the name of the partition key', { name: 'pk', query: 'SELECT VALUE 1 FROM c' }],
  ['the name of a system property', { name: '_ts', query: 'SELECT VALUE 1 FROM c' }],
])('%s is refused', async (_, property) => {
  const { resources } = region.engine;
  const refusal = expect.objectContaining({ code: 'BadRequest' });
  await expect(resources.createContainer('d', definition([property]), undefined)).rejects.toEqual(refusal);
  await resources.createContainer('d', definition([]), undefined);
  await expect(resources.replaceContainer(PATH, definition([property]))).rejects.toEqual(refusal);
});

test('queries in scripts use the computed properties and the vector policy of the container', async () => {
  const { resources, scripts } = region.engine;
  const embedding = { path: '/v', dataType: 'float32', dimensions: 2, distanceFunction: 'euclidean' };
  const vectorEmbeddingPolicy = { vectorEmbeddings: [embedding] };
  await resources.createContainer('d', { ...definition([lower]), vectorEmbeddingPolicy }, undefined);
  const body = Buffer.from('{"id":"1","pk":"p","name":"Red","v":[3,4]}');
  await region.items.create({ path: PATH, partitionKey: ['p'], body });
  const query = 'SELECT c.cp, VectorDistance(c.v, [0, 0]) AS far FROM c WHERE c.cp = "red"';
  const procedure = `function () {
    __.queryDocuments(__.getSelfLink(), ${JSON.stringify(query)}, function (error, feed) {
      getContext().getResponse().setBody(error || feed);
    });
  }`;
  await scripts.create({ ...PATH, kind: 'storedProcedure' }, { id: 'find', body: procedure });
  const answer = await scripts.execute({
    path: PATH,
    id: 'find',
    partitionKey: ['p'],
    arguments: [],
    isLogging: false,
  });
  expect(JSON.parse(answer.body.toString())).toEqual([{ cp: 'red', far: 5 }]);
  expect(await rows(query)).toEqual([{ cp: 'red', far: 5 }]);
});

test('conditions of partial updates use the computed properties of the container', async () => {
  const { resources } = region.engine;
  await resources.createContainer('d', definition([lower]), undefined);
  const body = Buffer.from('{"id":"1","pk":"p","name":"Red"}');
  await region.items.create({ path: PATH, partitionKey: ['p'], body });
  const patch = async (condition: string) => {
    const operations = [{ op: 'set', path: '/seen', value: condition }];
    const change = Buffer.from(JSON.stringify({ condition, operations }));
    const answer = await region.items.patch({ path: PATH, partitionKey: ['p'], id: '1' }, change);
    return answer.status;
  };
  const refusal = expect.objectContaining({ code: 'PreconditionFailed' });
  expect(await patch('FROM c WHERE c.cp = "red"')).toBe(200);
  await expect(patch('FROM c WHERE root.cp = "RED"')).rejects.toEqual(refusal);
  await resources.replaceContainer(PATH, definition([upper]));
  await expect(patch('FROM c WHERE c.cp = "red"')).rejects.toEqual(refusal);
  expect(await patch('FROM c WHERE root.cp = "RED"')).toBe(200);
});
