import { afterEach, beforeEach, expect, test } from 'vitest';
import { EngineDeployment } from '../../../test/kit/engine-deployment.ts';
import { sqlClient } from '../../../test/kit/sql-client.ts';

const PATH = { database: 'd', container: 'c' };
let deployment: EngineDeployment;

beforeEach(async () => {
  deployment = await EngineDeployment.open({});
  await deployment.makeContainer();
});
afterEach(() => deployment.close());

const bodyOf = (item) => Buffer.from(JSON.stringify({ pk: 'p', ...item }));
const json = ({ body }) => JSON.parse(body.toString());
const byId = (id: string) => ({ path: PATH, id, partitionKey: ['p'] });

function byLink(self: string) {
  const [, database, , container, , id] = self.split('/');
  return { path: { database, container }, id, partitionKey: ['p'] };
}

test.each([false, true])('an item keeps its link when its id changes (flushed: %s)', async (flushes) => {
  const [a, b] = [deployment.region(0), deployment.region(1)];
  const flush = async () => {
    for (const number of flushes ? a.host.numbers() : []) await a.host.flush(a.host.get(number));
  };
  const step = async (answer) => {
    const item = json(await answer);
    await flush();
    return item;
  };
  const write = { path: PATH, partitionKey: ['p'] };
  const { _self } = await step(a.items.create({ ...write, body: bodyOf({ id: 'one' }) }));
  const target = byLink(_self);
  await step(a.items.replace(target, bodyOf({ id: 'two' })));
  await step(a.items.replace(target, bodyOf({ id: 'three' })));
  await step(a.items.replace(byId('three'), bodyOf({ id: 'three', n: 1 })));
  await step(a.items.upsert({ ...write, body: bodyOf({ id: 'three', n: 2 }) }));
  const patch = Buffer.from(JSON.stringify({ operations: [{ op: 'incr', path: '/n', value: 1 }] }));
  const last = await step(a.items.patch(target, patch));
  expect(last).toMatchObject({ id: 'three', n: 3, _self });

  const namesake = await step(a.items.create({ ...write, body: bodyOf({ id: 'one' }) }));
  expect(namesake._self).not.toBe(_self);
  expect(json(await a.items.read({ ...target, id: last._rid }))).toEqual(last);
  await b.items.create({ ...write, body: bodyOf({ id: 'opens the partition' }) });
  await b.pull(a);
  for (const region of [a, b]) expect(json(await region.items.read(target))).toEqual(last);

  await a.items.delete(target);
  await flush();
  await expect(async () => a.items.read(target)).rejects.toMatchObject({ code: 'NotFound' });
  expect(json(await a.items.read(byId('one')))).toEqual(namesake);
});

test('a script goes on with the link of an item whose id it changed', async () => {
  const client = sqlClient(deployment);
  const { _self } = (await client.upsert({ id: 'one', pk: 'p' })).json;
  const body = `function (link) {
    __.replaceDocument(link, { id: 'two', pk: 'p' }, () =>
      __.replaceDocument(link, { id: 'two', pk: 'p', n: 1 }, (e, item) => __.response.setBody(item)));
  }`;
  await client.send('POST /dbs/d/colls/c/sprocs', { id: 's', body });
  const key = { 'x-ms-documentdb-partitionkey': '["p"]' };
  const ran = await client.send('POST /dbs/d/colls/c/sprocs/s', [_self], key);
  expect(ran.json).toMatchObject({ id: 'two', n: 1, _self });
  expect(json(await deployment.region(0).items.read(byLink(_self)))).toMatchObject({ id: 'two', n: 1 });
});
