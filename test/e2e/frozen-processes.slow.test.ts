/** Processes of `orrery start` that get SIGSTOP from outside. */
import { execFileSync } from 'node:child_process';
import { expect, test } from 'vitest';
import { ownServers } from './kit/own-servers.ts';
import { pause, ServerProcess } from './kit/server-process.ts';
import { keyHeader, SqlClient } from './kit/sql-client.ts';

const DOCS = '/dbs/d/colls/c/docs';
const IDS = ['a', 'b', 'c', 'd', 'e', 'f'];
const own = ownServers();
const onPosix = test.skipIf(process.platform === 'win32');

async function start(...flags: string[]) {
  const { server, ready } = await ServerProcess.start('--apis=sql', '--data', own.data, ...flags);
  own.running.push(server);
  const connect = ({ endpoint } = ready) => own.clients[own.clients.push(new SqlClient(endpoint)) - 1];
  await connect().makeContainer('d', 'c', 13_000);
  for (const id of IDS) await connect().create(DOCS, id, { n: 0 });
  const childNamed = (name: string) =>
    server.children().find((pid) => String(execFileSync('ps', ['-o', 'args=', `${pid}`])).includes(name));
  return { server, ready, connect, childNamed };
}

const statusesAt = (client: SqlClient) =>
  Promise.all(IDS.map((id) => client.read(DOCS, id).then(({ status }) => status, String)));
const expectItemsAt = (client: SqlClient) =>
  expect.poll(() => statusesAt(client), { timeout: 30_000 }).toEqual(IDS.map(() => 200));

onPosix('a frozen region is restarted each time, and the global port answers meanwhile', async () => {
  const { server, ready, connect, childNamed } = await start('--regions=One,Two', '--isolation=process');
  await expectItemsAt(connect(ready.regions[1]));
  for (let round = 0; round < 2; round++) {
    const pid = childNamed('region-process One');
    process.kill(pid, 'SIGSTOP');
    expect((await connect().read(DOCS, 'a')).status).toBeOneOf([200, 503]);
    await expectItemsAt(connect());
    await expectItemsAt(connect(ready.regions[0]));
    expect(server.children()).not.toContain(pid);
  }
  expect(server.stderr).toContain('is frozen');
});

onPosix('a frozen worker is restarted, and its region keeps running', async () => {
  const { server, connect, childNamed } = await start('--regions=One', '--workers=2');
  const [before, pid] = [server.children(), childNamed('shard-1')];
  process.kill(pid, 'SIGSTOP');
  await expectItemsAt(connect());
  expect(before.filter((one) => !server.children().includes(one))).toEqual([pid]);
});

onPosix('a thawed server does not run the increments that their clients have given up', async () => {
  const { server, connect } = await start('--regions=One');
  const body = { operations: [{ op: 'incr', path: '/n', value: 1 }] };
  const add = (client, id) => client.ask('PATCH', `${DOCS}/${id}`, { body, headers: keyHeader(id) });
  const [known, fresh, patient] = [connect(), connect(), connect()];
  await statusesAt(known);
  process.kill(server.pid, 'SIGSTOP');
  const abandoned = Promise.allSettled(IDS.flatMap((id) => [add(known, id), add(fresh, id)]));
  const repeated = Promise.all(IDS.map((id) => add(patient, id)));
  await pause(2_000);
  for (const client of [known, fresh]) client.close();
  await abandoned;
  process.kill(server.pid, 'SIGCONT');
  await repeated;
  await pause(500);
  for (const id of IDS) expect((await patient.read(DOCS, id)).json.n, id).toBe(1);
});
