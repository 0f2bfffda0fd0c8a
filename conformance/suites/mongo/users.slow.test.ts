import { readFileSync } from 'node:fs';
import { Long } from 'mongodb';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { describeRights, uriFor } from '../../fixtures/mongo-rights.mjs';
import { codeOf, mongoClients } from '../../harness/mongo.ts';
import { managementClient } from '../../harness/provider.ts';
import { makeDataFolder, runCommand, ServerProcess } from '../../harness/server-process.ts';

const POLL = { timeout: 30_000 };
const flags = ['--regions', 'West US,North Europe'];
let server: ServerProcess;
let root: ReturnType<typeof connect>;
beforeAll(async () => {
  server = await ServerProcess.start({ flags });
  root = connect(server.apis.mongo);
});
afterAll(() => server.dispose());
const connect = mongoClients();

const signIn = (user, db, { at = server, password = 'p', ...options } = {}) =>
  connect(uriFor(at.apis.mongo, user, password, db), options);
const readBy = (client) => codeOf(client.db().collection('c').findOne());
const manage = (method, route, body?) =>
  fetch(`${server.management}${route}`, { method, body: JSON.stringify(body) }).then(async (response) =>
    expect(response.ok, await response.text()).toBe(true),
  );
async function userWith(db, name, ...roles) {
  await root.db(db).command({ createUser: name, pwd: 'p', roles });
  return signIn(name, db);
}

test('roles and the commands on them behave as in mongod', async () => {
  const recorded = readFileSync(new URL('../../fixtures/mongo-rights.txt', import.meta.url), 'utf8');
  expect(await describeRights(root, server.apis.mongo)).toBe(recorded);
});

test('$$USER_ROLES has the inherited roles too, in a view and in an update', async () => {
  const db = root.db('seen');
  await db.command({ createRole: 'outer', privileges: [], roles: ['readWrite'] });
  await db.collection('c').insertMany([{ _id: 'outer' }, { _id: 'other' }, { _id: 'readWrite' }]);
  const mine = { $expr: { $in: ['$_id', '$$USER_ROLES.role'] } };
  await db.command({ create: 'v', viewOn: 'c', pipeline: [{ $match: mine }, { $sort: { _id: 1 } }] });
  const own = (await userWith('seen', 'ann', 'outer')).db();
  await own.collection('c').updateOne({ _id: 'outer' }, [{ $set: { n: { $size: '$$USER_ROLES' } } }]);
  expect(await own.collection('v').find().toArray()).toEqual([{ _id: 'outer', n: 2 }, { _id: 'readWrite' }]);
  expect(await db.collection('v').find().toArray()).toEqual([]);
});

test('a write that names its document has $$USER_ROLES, whichever node runs it', async () => {
  const ann = await userWith('sent', 'ann', 'readWrite');
  const isWriter = { $expr: { $in: ['readWrite', '$$USER_ROLES.role'] } };
  const [_id, by] = [1, ['readWrite']];
  // On a cluster, the collections are in several shards.
  for (const own of ['w', 'x', 'y', 'z'].map((name) => ann.db().collection(name))) {
    await own.insertOne({ _id });
    await own.updateOne({ _id }, [{ $set: { by: '$$USER_ROLES.role' } }]);
    expect(await own.findOneAndUpdate({ _id, ...isWriter }, { $set: { n: 1 } })).toEqual({ _id, by });
    expect(await own.deleteOne({ _id, $nor: [isWriter] })).toMatchObject({ deletedCount: 0 });
  }
});

test.each(['SCRAM-SHA-1', 'SCRAM-SHA-256'])(
  '%s needs the current password and database',
  async (authMechanism) => {
    // For SCRAM-SHA-1, the driver hashes the escaped name by mistake.
    const [name, password] = [authMechanism.endsWith('1') ? 'ann' : 'a,b=c', 'pä\u00a0\u2168\u00ad'];
    await root
      .db('in')
      .command({ createUser: name, pwd: password, roles: ['read'], mechanisms: [authMechanism] });
    const client = signIn(name, 'in', { password });
    expect(
      await Promise.all([client, signIn(name, 'in'), signIn(name, 'admin', { password })].map(readBy)),
    ).toEqual([undefined, 18, 18]);
    await root.db('in').command({ updateUser: name, pwd: 'p' });
    expect(await readBy(signIn(name, 'in', { password }))).toBe(18);
    const kept = signIn(name, 'in', { authMechanism, maxPoolSize: 1 });
    expect((await kept.db().command({ connectionStatus: 1 })).authInfo.authenticatedUsers).toEqual([
      { user: name, db: 'in' },
    ]);
    await root.db('in').removeUser(name);
    await userWith('in', name, 'read');
    expect(await readBy(kept)).toBe(13);
  },
);

test('a cursor or stream serves only its user, and only while that may read', async () => {
  const [ann, bob] = await Promise.all(['ann', 'bob'].map((name) => userWith('cursors', name, 'readWrite')));
  await ann.db().collection('c').insertMany([{}, {}, {}]);
  const more = [];
  for (const pipeline of [[], [{ $changeStream: {} }]]) {
    const { cursor } = await ann.db().command({ aggregate: 'c', pipeline, cursor: { batchSize: 0 } });
    const getMore = Long.fromValue(cursor.id);
    const next = (client) =>
      codeOf(client.db().command({ getMore, collection: 'c', batchSize: 1, maxTimeMS: 500 }));
    await codeOf(bob.db().command({ killCursors: 'c', cursors: [getMore] }));
    expect([await next(bob), await next(ann)]).toEqual([13, undefined]);
    more.push(next);
  }
  await root.db('cursors').command({ revokeRolesFromUser: 'ann', roles: ['readWrite'] });
  for (const next of more) expect(await next(ann)).toBe(13);
});

test('no list, join or view shows what the user may not read', async () => {
  for (const name of ['c', 'secret']) await root.db('theirs').collection(name).insertOne({ _id: name });
  const privileges = [{ resource: { db: 'theirs', collection: 'c' }, actions: ['find'] }];
  await root.db('theirs').command({ createRole: 'one', privileges, roles: [] });
  const ann = await userWith('mine', 'ann', 'dbOwner', { role: 'one', db: 'theirs' });
  const join = (db, coll) => [{ $lookup: { from: { db, coll }, pipeline: [], as: 'x' } }];
  const pipeline = join('theirs', 'secret');
  expect(await codeOf(ann.db().collection('c').aggregate(pipeline).toArray())).toBe(13);
  for (const client of [ann, await userWith('mine', 'bob', 'dbAdmin')])
    expect(await codeOf(client.db().createCollection('v', { viewOn: 'c', pipeline }))).toBe(13);
  await ann.db().collection('c').insertOne({ _id: 1 });
  await ann.db().createCollection('v', { viewOn: 'c', pipeline: [{ $unionWith: 'secret' }] });
  const theirs = ann.db('theirs');
  const listed = await theirs.listCollections({}, { nameOnly: true, authorizedCollections: true }).toArray();
  const { databases } = await theirs.admin().listDatabases();
  expect([...listed, ...databases].map(({ name }) => name).sort()).toEqual(['c', 'mine', 'theirs']);
  expect(await theirs.collection('c').aggregate(join('mine', 'v')).toArray()).toEqual([
    { _id: 'c', x: [{ _id: 1 }] },
  ]);
  expect(await ann.db().collection('c').aggregate(join('theirs', 'c')).toArray()).toEqual([
    { _id: 1, x: [{ _id: 'c' }] },
  ]);
});

test("a home applies the user's roles, and a transaction belongs to its user", async () => {
  await userWith('homed', 'ann', 'readWrite');
  await userWith('homed', 'bob', 'read');
  await root.db('homed').createCollection('c');
  await manage('POST', '/homes', { database: 'homed', region: 'West US' });
  for (const at of server.regions) {
    await expect.poll(() => readBy(signIn('bob', 'homed', { at })), POLL).toBe(undefined);
    const [ann, bob] = ['ann', 'bob'].map((name) => signIn(name, 'homed', { at }));
    expect(await codeOf(bob.db().collection('c').insertOne({}))).toBe(13);
    const session = ann.startSession();
    session.startTransaction();
    await ann.db().collection('c').insertOne({}, { session });
    await bob.db('admin').command({ killSessions: [session.id] });
    expect(await codeOf(bob.db('admin').command({ killAllSessions: [] }))).toBe(13);
    await session.commitTransaction();
  }
  expect(await root.db('homed').collection('c').countDocuments()).toBe(2);
});

test('the provider and the commands edit the same users', async () => {
  const api = managementClient(server).mongoDBResources;
  const account = ['orrery', 'orrery'];
  const privileges = [{ resource: { db: 'arm', collection: 'c' }, actions: ['find'] }];
  await api.beginCreateUpdateMongoRoleDefinitionAndWait(...account, 'arm.Reader', {
    roleName: 'Reader',
    databaseName: 'arm',
    privileges,
  });
  const put = (role) =>
    api.beginCreateUpdateMongoUserDefinitionAndWait(...account, 'arm.Ann', {
      userName: 'Ann',
      password: 'p',
      databaseName: 'arm',
      roles: [{ db: 'arm', role }],
    });
  await expect(put('none')).rejects.toMatchObject({ statusCode: 400 });
  await put('Reader');
  const expectRead = (code) => expect.poll(() => readBy(signIn('Ann', 'arm')), POLL).toBe(code);
  await expectRead(undefined);
  await root.db('arm').command({ dropRole: 'Reader' });
  expect(await api.getMongoUserDefinition(...account, 'arm.Ann')).toMatchObject({ password: '', roles: [] });
  await expectRead(13);
  await api.beginDeleteMongoUserDefinitionAndWait(...account, 'arm.Ann');
  await expectRead(18);
});

test('a monitor sees the lag of a region that is cut off', async () => {
  const monitor = (await userWith('admin', 'monitor', 'clusterMonitor')).db();
  const lagMs = async () => {
    const { serverStatus, replSetGetStatus } = (await monitor.command({ getDiagnosticData: 1 })).data;
    const [own, other] = replSetGetStatus.members;
    expect([own.health, serverStatus.connections.current > 0]).toEqual([1, true]);
    return own.optimeDate - other.optimeDate;
  };
  await root.db('lag').createCollection('c');
  await manage('POST', '/faults', { kind: 'cut', from: 'West US', to: 'North Europe', direction: 'both' });
  await root.db('lag').collection('c').insertOne({});
  await expect.poll(lagMs, POLL).toBeGreaterThan(500);
  await manage('DELETE', '/faults');
  await expect.poll(lagMs, POLL).toBe(0);
});

test('users survive a crash, and a backup has them', async () => {
  await userWith('kept', 'ann', 'read');
  const folder = await makeDataFolder();
  await runCommand(['backup', '--to', `${folder}/b`, '--management', server.management]);
  await runCommand(['restore', '--from', `${folder}/b`, '--data', `${folder}/d`]);
  await connect.closeAll();
  await server.kill();
  server = await ServerProcess.start({ flags, data: server.data });
  const restored = await ServerProcess.startAlone({ flags: ['--workers', '2'], data: `${folder}/d` });
  onTestFinished(() => connect.closeAll().then(() => restored.dispose()));
  for (const at of [server, restored]) {
    const ann = signIn('ann', 'kept', { at });
    expect([await readBy(ann), await codeOf(ann.db().dropDatabase())]).toEqual([undefined, 13]);
  }
});
