import { afterEach, beforeEach, expect, test } from 'vitest';
import { EngineDeployment } from '../../../test/kit/engine-deployment.ts';

const CONTAINER = { id: 'c', partitionKey: { paths: ['/pk'], kind: 'Hash' } };

let deployment: EngineDeployment;
const engine = () => deployment.region(0).engine;

beforeEach(async () => {
  deployment = await EngineDeployment.open();
  await engine().resources.createDatabase({ id: 'd' }, undefined);
});
afterEach(() => deployment.close());

test('a database whose name equals the rid of another is not confused with it', async () => {
  const { resources, items } = engine();
  await resources.createDatabase({ id: resources.databaseRid('d') }, undefined);
  await resources.createContainer('d', CONTAINER, undefined);
  const path = { database: 'd', container: 'c' };
  const made = await items.create({ path, partitionKey: ['p'], body: Buffer.from('{"id":"a","pk":"p"}') });
  expect(made.containerPath).toBe('dbs/d/colls/c');
});

test('an offer is replaced only while it has the etag that the caller names', async () => {
  const { resources } = engine();
  await resources.createContainer('d', CONTAINER, undefined);
  const [{ _rid: rid, _etag: etag } = {}] = resources.listOffers();
  const replace = (offerThroughput: number) =>
    resources.replaceOffer(String(rid), { content: { offerThroughput } }, String(etag));
  await replace(500);
  await expect(replace(600)).rejects.toMatchObject({ code: 'PreconditionFailed' });
  expect(resources.readOffer(String(rid))).toMatchObject({ content: { offerThroughput: 500 } });
});
