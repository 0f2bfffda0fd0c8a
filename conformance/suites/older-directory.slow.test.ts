import { cp, rename, rm } from 'node:fs/promises';
import { ChangeFeedStartFrom } from '@azure/cosmos';
import { MongoClient } from 'mongodb';
import { expect, onTestFinished } from 'vitest';
import { CREATE_KEYSPACE, cassandraClients } from '../harness/cassandra.ts';
import { oneMachine } from '../harness/deployment.ts';
import { connect, SDKS } from '../harness/sdks.ts';
import { ServerProcess } from '../harness/server-process.ts';

const { test } = oneMachine('it copies the data directory');
const connectCql = cassandraClients();
const FEED = 'SELECT k FROM ks.t WHERE COSMOS_CHANGEFEED_START_TIME() = ?';
const REFUSAL = /names changes that this container does not have/;

async function open(data, flags) {
  const server = await ServerProcess.start({ data, flags });
  onTestFinished(() => server.dispose());
  const mongo = await MongoClient.connect(server.apis.mongo);
  const cql = connectCql(server.apis.cassandra);
  const documents = mongo.db('m').collection('c');
  const nosql = connect(SDKS[0].sdk, server);
  const items = nosql.database('d').container('c').items;
  return {
    server,
    nosql,
    cql,
    documents,
    async write(first, count) {
      for (let k = first; k < first + count; k++) {
        await documents.insertOne({ _id: k });
        await items.create({ id: String(k) });
        await cql.execute('INSERT INTO ks.t (k) VALUES (?)', [k]);
      }
    },
    rows: (pageState) => cql.execute(FEED, [new Date(1000)], { pageState }),
    changes: (changeFeedStartFrom) => items.getChangeFeedIterator({ changeFeedStartFrom }).readNext(),
    stop: () => Promise.all([mongo.close(), cql.shutdown()]).then(() => server.stop()),
  };
}

test.each([{ flags: ['--regions', 'A'] }, { flags: ['--regions', 'A,B'] }])(
  'no NoSQL, MongoDB or CQL reader skips new writes after an older directory is put back: $flags',
  async ({ flags }) => {
    const first = await open(undefined, flags);
    const { data } = first.server;
    await first.cql.execute(CREATE_KEYSPACE);
    await first.cql.execute('CREATE TABLE ks.t (k int PRIMARY KEY)');
    const { database } = await first.nosql.databases.create({ id: 'd' });
    await database.containers.create({ id: 'c', partitionKey: '/id' });
    await first.write(0, 1);
    await first.stop();
    await cp(data, `${data}.copy`, { recursive: true });

    const second = await open(data, flags);
    const stream = second.documents.watch();
    await stream.tryNext();
    await second.write(10, 5);
    const events = [];
    while (events.length < 5) events.push(await stream.next());
    await stream.tryNext();
    const resumeTokens = [events[2]._id, events[4]._id, stream.resumeToken];
    const { pageState } = await second.rows();
    const read = await second.changes(ChangeFeedStartFrom.Beginning());
    const resumed = ChangeFeedStartFrom.Continuation(read.continuationToken);
    await second.stop();

    // An ordinary restart refuses no token.
    const third = await open(data, flags);
    await third.write(20, 1);
    expect((await third.rows(pageState)).rows).toHaveLength(1);
    expect((await third.changes(resumed)).result).toHaveLength(1);
    await third.stop();
    await rm(data, { recursive: true });
    await rename(`${data}.copy`, data);

    const last = await open(data, flags);
    await expect(last.rows(pageState)).rejects.toThrow(REFUSAL);
    await last.write(30, 7);
    await expect(last.rows(pageState)).rejects.toThrow(REFUSAL);
    await expect(last.changes(resumed)).rejects.toThrow(REFUSAL);
    for (const resumeAfter of resumeTokens) {
      const stream = last.documents.watch([], { resumeAfter });
      const outcome = await stream.next().then(
        ({ documentKey }) => documentKey._id,
        ({ codeName }) => codeName,
      );
      expect([30, 'ChangeStreamHistoryLost']).toContain(outcome);
    }
    await last.stop();
  },
  180_000,
);
