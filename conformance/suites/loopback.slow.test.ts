/** Clients that reach `localhost` as ::1. */
import { readFileSync } from 'node:fs';
import { MongoClient } from 'mongodb';
import { expect, onTestFinished, test } from 'vitest';
import { writersOf } from '../harness/five-apis/writers.mjs';
import { ServerProcess } from '../harness/server-process.ts';

test.each(['--regions=A,B', '--regions=A --workers=2'])('with %s, ::1 counts as 127.0.0.1', async (flags) => {
  const server = await ServerProcess.startAlone({ flags: flags.split(' ') });
  onTestFinished(() => server.dispose());
  const six = JSON.parse(JSON.stringify(server).replaceAll('127.0.0.1', '[::1]'));
  expect((await fetch(`${six.management}/readyz`)).status).toBe(200);
  expect((await fetch(`${six.endpoint}ready`)).status).toBe(200);
  // Azure's HTTP clients for JavaScript take no IPv6 literal.
  const apis = { ...six.apis, table: server.apis.table };
  for (const writer of Object.values(writersOf({ endpoint: server.endpoint, apis }))) {
    await writer.create();
    await writer.write('a');
    expect(await writer.list()).toEqual(['a']);
    await writer.close();
  }
  const tls = { tls: true, ca: readFileSync(server.certificate) };
  const hellos = [];
  for (const [uri, options] of [[server.apis.mongo], [apis.mongo], [apis.mongo, tls]]) {
    const client = new MongoClient(uri, options);
    const { me, hosts } = await client
      .db()
      .command({ hello: 1 })
      .finally(() => client.close());
    hellos.push({ me, hosts });
  }
  expect(hellos).toEqual([hellos[0], hellos[0], hellos[0]]);
  expect(await server.stop()).toMatchObject({ code: 0 });
});
