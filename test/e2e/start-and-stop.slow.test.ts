import { mkdir, readdir, writeFile } from 'node:fs/promises';
import { connect, createServer } from 'node:net';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { ownServers } from './kit/own-servers.ts';
import { manage, pause, ServerProcess } from './kit/server-process.ts';
import { SqlClient } from './kit/sql-client.ts';

const DOCS = '/dbs/d/colls/c/docs';

const own = ownServers();
const { running, clients } = own;

async function start(...flags: string[]) {
  const started = await ServerProcess.start('--data', own.data, ...flags);
  running.push(started.server);
  const client = new SqlClient(started.ready.endpoint);
  clients.push(client);
  return { ...started, client };
}

/** A start that is expected to fail: its exit code and what it said. */
async function fail(...flags: string[]): Promise<{ code: number | null; said: string }> {
  const server = new ServerProcess(flags);
  running.push(server);
  const { code } = await server.exited;
  return { code, said: server.stderr + server.stdout };
}

const onData = (...flags: string[]) => fail('--port', '0', '--data', own.data, ...flags);

describe('a start that cannot be', () => {
  test('bad flags: every problem at once, exit 2', async () => {
    const { code, said } = await fail('--write', 'sometimes', '--port', 'x', '--nonsense');
    expect(code).toBe(2);
    for (const problem of ['--write', '--port', '--nonsense']) expect(said).toContain(problem);
  });

  test('a port that is taken, and a second server on the same data', async () => {
    const taken = createServer();
    await new Promise<void>((resolve) => taken.listen(0, '127.0.0.1', resolve));
    const address = taken.address();
    const port = typeof address === 'object' ? (address?.port ?? 0) : 0;
    // The first region listens on the taken port; others may have those beside it at the moment.
    const ports = [-1, 0, 1, 2].map((beside) => port + beside).join('|');
    const said = new RegExp(`^orrery: port (${ports}) is taken; choose another with --port\\n$`);
    for (const isolation of ['none', 'process']) {
      const flags = ['--port', String(port - 1), '--data', own.data, '--isolation', isolation];
      expect(await fail(...flags)).toEqual({ code: 1, said: expect.stringMatching(said) });
    }
    taken.close();

    await start();
    expect(await onData()).toEqual({ code: 1, said: expect.stringContaining('in use by another process') });
  });

  test('a data directory of another account, of a newer version, or of no known one', async () => {
    const { server } = await start('--regions', 'One');
    await server.stop();
    const other = await onData('--regions', 'Two');
    expect(other).toEqual({ code: 1, said: expect.stringContaining('with the regions "One", not "Two"') });
    const single = await onData('--regions', 'One', '--write', 'single');
    expect(single).toEqual({ code: 1, said: expect.stringContaining('--write multi') });

    await writeFile(join(own.data, 'format'), '99\n');
    const newer = await onData('--regions', 'One');
    expect(newer).toEqual({ code: 1, said: expect.stringContaining('format 99') });
    await writeFile(join(own.data, 'format'), 'what?\n');
    const unknown = await onData('--regions', 'One');
    expect(unknown).toEqual({ code: 1, said: expect.stringContaining("unreadable format file ('what?')") });
  });
});

describe('a server', () => {
  test('prints how to connect, keeps its data, and stops with 0 at either signal', async () => {
    const server = new ServerProcess(['--port', '0', '--data', own.data, '--regions', 'One,Two']);
    running.push(server);
    expect(await server.firstLine()).toMatch(/^orrery ready http:\/\/127\.0\.0\.1:\d+\/ \(\d+\.\d\d s\)$/);
    expect(await server.stop('SIGINT')).toEqual({ code: 0, signal: null });
    for (const told of ['AccountEndpoint=http', 'Console', own.data, 'ca.pem'])
      expect(server.stdout).toContain(told);
    expect(server.stderr).toBe('');

    const first = await start('--regions', 'One,Two');
    expect(first.ready.regions.map(({ name }) => name)).toEqual(['One', 'Two']);
    await first.client.makeContainer('d', 'c');
    const { status } = await first.client.create(DOCS, 'kept', { v: 1 });
    expect(status).toBe(201);
    const before = await first.client.read(DOCS, 'kept');
    expect(await first.server.stop('SIGTERM')).toEqual({ code: 0, signal: null });
    expect(first.server.stderr).toBe('');

    const second = await start('--regions', 'One,Two');
    const after = await second.client.read(DOCS, 'kept');
    expect([after.status, after.text]).toEqual([200, before.text]);
    expect(after.headers['x-ms-session-token']).toBe(before.headers['x-ms-session-token']);
    // Nothing of the former life stands in the way of the next write.
    expect((await second.client.create(DOCS, 'more')).status).toBe(201);
    expect((await second.client.create(DOCS, 'kept')).status).toBe(409);
  });

  test.each(['none', 'process'])('finishes requests in flight (isolation %s)', async (isolation) => {
    const { server, client } = await start(
      '--regions',
      'One',
      '--isolation',
      isolation,
      '--operation-timeout',
      '1500',
    );
    await client.makeContainer('d', 'c');
    // A position that no region will ever reach is waited for until the deadline.
    const headers = { 'x-ms-session-token': '0:1#99#1=99' };
    const waiting = Array.from({ length: 5 }, () => client.read(DOCS, 'x', headers));
    await pause(300);
    const stopping = server.stop();
    // On a loaded machine the operation's timeout can overtake the session's, which is 30 ms shorter.
    for (const { json } of await Promise.all(waiting))
      expect(json.message).toMatch(/read session is not available|did not end within 1500 ms/);
    expect(await stopping).toEqual({ code: 0, signal: null });
  });

  test('answers the requests of a paused region when it stops', async () => {
    const { server, ready, client } = await start('--regions', 'One,Two');
    await client.makeContainer('d', 'c');
    const second = new SqlClient(ready.regions[1]?.endpoint ?? '');
    clients.push(second);
    await manage(ready, 'POST', '/faults', { kind: 'pause', region: 'Two' });
    const asked = second.read(DOCS, 'x');
    await pause(100);
    expect(await server.stop()).toEqual({ code: 0, signal: null });
    // A stop that waited out its grace period would cut the connection without an answer.
    expect([404, 503]).toContain((await asked).status);
  });

  test('waits for clients that stand still at several endpoints all at once, and takes no more', async () => {
    const { server, ready, client } = await start('--regions', 'One,Two');
    const endpoints = [ready.endpoint, ...ready.regions.map(({ endpoint }) => endpoint)];
    const standing = endpoints.slice(1).map((endpoint) => {
      const socket = connect(Number(new URL(endpoint).port), '127.0.0.1');
      socket.on('error', () => undefined);
      socket.write('GET / HTTP/1.1\r\nx-half: ');
      return new Promise((resolve) => socket.once('close', resolve));
    });
    await pause(200);
    const stopping = server.stop();
    const refusing = async () => {
      const answers = () => Promise.allSettled(endpoints.map((endpoint) => fetch(endpoint)));
      await expect.poll(answers).toMatchObject(endpoints.map(() => ({ status: 'rejected' })));
      await expect(client.ask('GET', '/dbs')).rejects.toThrow();
      return 'all refuse';
    };
    // If the endpoints closed in turn, the last would accept clients until the first had cut its own.
    expect(await Promise.race([refusing(), ...standing])).toBe('all refuse');
    expect(await stopping).toEqual({ code: 0, signal: null });
    await Promise.all(standing);
  });

  test('goes on when nobody reads any more what it has to say', async () => {
    const { server, ready } = await start('--regions', 'One,Two,Three', '--isolation', 'process');
    server.ignoreOutput();
    // Each end of a region's process is worth a line, which the server writes before it restarts the region.
    const killed = server.children().slice(1);
    for (const pid of killed) {
      process.kill(pid, 'SIGKILL');
      await pause(200);
    }
    await expect.poll(() => server.children().filter((pid) => !killed.includes(pid))).toHaveLength(3);
    await expect.poll(async () => (await manage(ready, 'GET', '/readyz')).status).toBe(200);
    expect(await server.stop()).toEqual({ code: 0, signal: null });
  });

  test('killed while a region is paused, it leaves nothing in the way of the next start', async () => {
    const flags = ['--regions', 'One,Two', '--isolation', 'process'];
    const { server, ready } = await start(...flags);
    await manage(ready, 'POST', '/faults', { kind: 'pause', region: 'Two' });
    await server.stop('SIGKILL');
    await pause(500);
    const next = await start(...flags);
    expect(await next.server.stop()).toEqual({ code: 0, signal: null });
  });

  test('deletes what is ephemeral at its exit', async () => {
    await mkdir(join(own.data, 'tmp'));
    const server = new ServerProcess(['--port', '0', '--ephemeral', '--regions', 'One'], {
      TMPDIR: join(own.data, 'tmp'),
    });
    running.push(server);
    await server.firstLine();
    expect(await readdir(join(own.data, 'tmp'))).toHaveLength(1);
    expect((await server.stop()).code).toBe(0);
    expect(await readdir(join(own.data, 'tmp'))).toEqual([]);
  });
});
