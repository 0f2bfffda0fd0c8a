import { afterEach, beforeEach, expect, test } from 'vitest';
import { EnginePlanet } from '../../test/kit/engine-planet.ts';

const CONTAINER = { id: 'c', partitionKey: { paths: ['/pk'], kind: 'Hash' } };

let planet: EnginePlanet;
const engine = () => planet.region(0).engine;

beforeEach(async () => {
  planet = await EnginePlanet.open();
  await engine().resources.createDatabase({ id: 'd' }, undefined);
});
afterEach(() => planet.close());

test('a database that is called like the rid of another is not taken for it', async () => {
  const { resources, items } = engine();
  await resources.createDatabase({ id: resources.databaseRid('d') }, undefined);
  await resources.createContainer('d', CONTAINER, undefined);
  const path = { database: 'd', container: 'c' };
  const made = await items.create({ path, partitionKey: ['p'], body: Buffer.from('{"id":"a","pk":"p"}') });
  expect(made.containerPath).toBe('dbs/d/colls/c');
});
