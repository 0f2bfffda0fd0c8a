import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { pipeline } from 'node:stream';
import { expect, onTestFinished, test } from 'vitest';
import { mongoClients, replicaSetUri } from '../../harness/mongo.ts';
import { ServerProcess } from '../../harness/server-process.ts';

const open = mongoClients();

test('with --mongo-address, the replica set works through one forwarded port', async () => {
  const forwarder = createServer((socket) => pipeline(socket, connect(port, '127.0.0.1'), socket, () => 0));
  await once(forwarder.listen(0, '127.0.0.1'), 'listening');
  const address = `127.0.0.1:${forwarder.address().port}`;
  const server = await ServerProcess.startAlone({ flags: ['--regions=A,B', `--mongo-address=${address}`] });
  onTestFinished(async () => {
    await open.closeAll();
    forwarder.close();
    await server.dispose();
  });
  const uri = new URL(server.apis.mongo);
  const { port } = uri;
  uri.host = address;
  const db = open(replicaSetUri(uri.href)).db('d');
  await db.collection('c').insertOne({ a: 1 });
  expect(await db.command({ hello: 1 })).toMatchObject({ hosts: [address], primary: address, me: address });
});
