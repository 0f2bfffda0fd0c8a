import { expect, test, vi } from 'vitest';
import { openMongoRegions, withIds } from '../../../kit/mongo-regions.ts';

const { regions, endpoint, connect, run, start, rows, find } = await openMongoRegions();
const operator = await connect('A');
const admin = (command) => operator.run({ ...command, $db: 'admin' });
const documents = withIds(...Array(300).keys());

/** Starts the command, finds it with `currentOp`, and kills it. */
async function killed(command) {
  const outcome = start({ ...command, comment: 'victim' }).catch((error) => error);
  await regions.run(100);
  const { inprog } = await admin({ currentOp: 1, 'command.comment': 'victim' });
  expect(inprog).toMatchObject([{ ns: 'mongo.c', active: true }]);
  await admin({ killOp: 1, op: inprog[0].opid });
  await regions.run(1500);
  expect((await admin({ currentOp: 1, ns: 'mongo.c', opid: { $exists: true } })).inprog).toEqual([]);
  return outcome;
}

function slowDown(target, name) {
  const real = target[name].bind(target);
  return vi.spyOn(target, name).mockImplementation(async (...all) => {
    await regions.runtime.sleep(1000, 'slow');
    return real(...all);
  });
}

test.each([
  { count: 'c', query: { n: null }, limit: 1000 },
  { aggregate: 'c', pipeline: [{ $match: { n: 1 } }], cursor: {} },
  { update: 'c', updates: [{ q: { n: 1 }, u: { $set: { n: 2 } }, multi: true }] },
])('killOp ends %j after the page that it is reading', async (command) => {
  await run({ insert: 'c', documents });
  const scan = slowDown(endpoint('A').engine.items, 'scan');
  expect(await killed(command)).toMatchObject({ code: 11601, ok: 0 });
  expect(scan).toHaveBeenCalledTimes(1);
});

test.each([
  { convertToCapped: 'c', size: 65_536, max: 1 },
  { collStats: 'c', verbose: true },
  { validate: 'c', scandata: true },
])('%j has a field that changes nothing, as in mongod', async (command) => {
  await run({ insert: 'c', documents: withIds(1, 2) });
  await run(command);
  expect(await find('c')).toEqual(withIds(1, 2));
});

test('killOp ends a waiting getMore with its cursor', async () => {
  await run({ create: 'c' });
  const { id } = (await run({ aggregate: 'c', pipeline: [{ $changeStream: {} }], cursor: {} })).cursor;
  const getMore = { getMore: id, collection: 'c', maxTimeMS: 30_000 };
  expect(await killed(getMore)).toMatchObject({ code: 11601 });
  await expect(run(getMore)).rejects.toMatchObject({ code: 43 });
});

test('killOp ends the wait for a write concern, and the write stays', async () => {
  await run({ create: 'c' });
  regions.isolate('C');
  const reply = await killed({ insert: 'c', documents: withIds(1), writeConcern: { w: 3 } });
  expect([reply.writeConcernError.code, await find('c')]).toEqual([11601, withIds(1)]);
});

test('killOp ends an index build', async () => {
  await run({ insert: 'c', documents });
  vi.spyOn(endpoint('A').engine.resources, 'usage').mockReturnValue({ indexPercent: 50 });
  const outcome = await killed({ createIndexes: 'c', indexes: [{ key: { n: 1 }, name: 'n' }] });
  expect([outcome.code, (await rows({ listIndexes: 'c' })).length]).toEqual([11601, 1]);
});

test('serverStatus and top count operations and bytes', async () => {
  const before = await admin({ serverStatus: 1 });
  await run({ insert: 'c', documents });
  await find('c');
  const { opcounters, network, mem, globalLock } = await admin({ serverStatus: 1 });
  expect(opcounters).toMatchObject({
    insert: before.opcounters.insert + 300,
    query: before.opcounters.query + 1,
  });
  for (const name of ['bytesIn', 'bytesOut'])
    expect(network[name] - before.network[name]).toBeGreaterThan(4200);
  expect(Math.min(mem.resident, globalLock.totalTime)).toBeGreaterThan(0);
  expect((await admin({ top: 1 })).totals['mongo.c']).toMatchObject({
    ...{ total: { count: 2 }, readLock: { count: 1 }, writeLock: { count: 1 } },
    ...{ insert: { count: 1 }, queries: { count: 1 }, update: { count: 0 } },
  });
});

test.each([
  ['setParameter', { setParameter: 1 }],
  ['mapReduce', { mapReduce: 'c' }],
])('%s is refused by name', async (name, command) => {
  await expect(run(command)).rejects.toMatchObject({ code: 115, message: expect.stringContaining(name) });
});
