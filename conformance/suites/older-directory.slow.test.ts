import { cp, rename, rm } from 'node:fs/promises';
import { MongoClient } from 'mongodb';
import { expect, onTestFinished } from 'vitest';
import { CREATE_KEYSPACE, cassandraClients } from '../harness/cassandra.ts';
import { oneMachine } from '../harness/deployment.ts';
import { connect, KEY, SDKS } from '../harness/sdks.ts';
import { runCommand, ServerProcess } from '../harness/server-process.ts';

const [{ sdk }] = SDKS;
const { ChangeFeedMode, ChangeFeedStartFrom } = sdk;
const { test } = oneMachine('it copies the data directory');
const connectCql = cassandraClients();
const FEED = 'SELECT k FROM ks.t WHERE COSMOS_CHANGEFEED_START_TIME() = ?';
const REFUSAL = /names changes that this container does not have/;

async function open(data, flags) {
  const server = await ServerProcess.start({ data, flags: [...flags, '--all-versions-feed'] });
  onTestFinished(() => server.dispose());
  const mongo = await MongoClient.connect(server.apis.mongo);
  const cql = connectCql(server.apis.cassandra);
  const cosmos = connect(sdk, { endpoint: server.endpoint });
  const { items } = cosmos.database('d').container('c');
  const documents = mongo.db('m').collection('c');
  return {
    server,
    cosmos,
    cql,
    documents,
    async write(first, count) {
      for (let k = first; k < first + count; k++) {
        await items.create({ id: String(k) });
        await documents.insertOne({ _id: k });
        await cql.execute('INSERT INTO ks.t (k) VALUES (?)', [k]);
      }
    },
    feed: (changeFeedMode, token) =>
      items
        .getChangeFeedIterator({
          changeFeedMode,
          changeFeedStartFrom: token ? ChangeFeedStartFrom.Continuation(token) : ChangeFeedStartFrom.Now(),
        })
        .readNext(),
    rows: (pageState) => cql.execute(FEED, [new Date(1000)], { pageState }),
    stop: () => Promise.all([mongo.close(), cql.shutdown()]).then(() => server.stop()),
  };
}

test.each([{ flags: ['--regions', 'A'] }, { flags: ['--regions', 'A,B'] }])(
  'no reader skips new writes after an older directory is put back: $flags',
  async ({ flags }) => {
    const first = await open(undefined, flags);
    const { data } = first.server;
    const { database } = await first.cosmos.databases.create({ id: 'd' });
    await database.containers.create({ id: 'c', partitionKey: '/id' });
    await first.cql.execute(CREATE_KEYSPACE);
    await first.cql.execute('CREATE TABLE ks.t (k int PRIMARY KEY)');
    await first.write(0, 1);
    await first.stop();
    await cp(data, `${data}.copy`, { recursive: true });

    const target = await ServerProcess.start({ flags: ['--regions', 'A'] });
    onTestFinished(() => target.dispose());
    const copy = ({ server }) => {
      const [from, to] = [server, target].map(
        ({ endpoint }) => `AccountEndpoint=${endpoint};AccountKey=${KEY}`,
      );
      return runCommand(['copy', 'd', '--from', from, '--to', to, '--state', `${target.data}/state.json`]);
    };
    const second = await open(data, flags);
    const modes = [ChangeFeedMode.LatestVersion, ChangeFeedMode.AllVersionsAndDeletes];
    const starts = await Promise.all(modes.map((mode) => second.feed(mode)));
    const stream = second.documents.watch();
    await stream.tryNext();
    await second.write(10, 5);
    const pages = await Promise.all(modes.map((mode, at) => second.feed(mode, starts[at].continuationToken)));
    expect(pages.map(({ count }) => count)).toEqual([5, 5]);
    const events = [];
    while (events.length < 5) events.push(await stream.next());
    await stream.tryNext();
    const resumeTokens = [events[2]._id, events[4]._id, stream.resumeToken];
    const { pageState } = await second.rows();
    expect((await copy(second)).code).toBe(0);
    await second.stop();

    // An ordinary restart refuses no token.
    const third = await open(data, flags);
    await third.write(20, 1);
    for (const [at, mode] of modes.entries())
      expect((await third.feed(mode, pages[at].continuationToken)).count).toBe(1);
    expect((await third.rows(pageState)).rows).toHaveLength(1);
    await third.stop();
    await rm(data, { recursive: true });
    await rename(`${data}.copy`, data);

    const last = await open(data, flags);
    const expectRefusals = async () => {
      for (const [at, mode] of modes.entries())
        await expect(last.feed(mode, pages[at].continuationToken)).rejects.toThrow(
          /Invalid Continuation Token/,
        );
      await expect(last.rows(pageState)).rejects.toThrow(REFUSAL);
      const { code, stdout, stderr } = await copy(last);
      expect([code, stdout + stderr]).toEqual([1, expect.stringContaining('Invalid Continuation Token')]);
    };
    await expectRefusals();
    await last.write(30, 7);
    await expectRefusals();
    for (const resumeAfter of resumeTokens) {
      const resumed = last.documents.watch([], { resumeAfter });
      const outcome = await resumed.next().then(
        ({ documentKey }) => documentKey._id,
        ({ codeName }) => codeName,
      );
      expect([30, 'ChangeStreamHistoryLost']).toContain(outcome);
    }
    await last.stop();
  },
  180_000,
);
